//! `--backend auto`: eBPF if it can be used, otherwise nft.
//!
//! Some obstacles are known beforehand, such as a missing capability. Most show only in the attempt: the verifier refuses a
//! program, bpffs cannot be mounted, a module is missing. So netsplit makes the attempt, and repeats it with nft.

use super::{
    CutError, Enforcer, Nft,
    datapath::{DatapathError, Ebpf},
    enforcer, why_nft,
};
use netsplit_model::{
    causes::in_a_line,
    cut::BackendChoice,
    policy::{Direction, PlannedRule},
};

/// Makes an attempt with the enforcer for this choice. With `auto`, repeats it with nft if eBPF fails, and says why. An
/// attempt that fails must leave nothing in force.
pub(crate) fn with_enforcer<'r, T>(
    choice: BackendChoice,
    mut rules: impl Iterator<Item = &'r PlannedRule>,
    mut attempt: impl FnMut(&'static dyn Enforcer) -> Result<T, CutError>,
) -> Result<T, CutError> {
    if choice != BackendChoice::Auto {
        return attempt(enforcer(choice));
    }
    // Only netfilter knows the socket of a packet that arrives.
    if rules.any(|rule| rule.narrowing.process.is_some() && rule.direction != Direction::Out) {
        return attempt(&Nft);
    }
    // The controller asks for this reason, and prints it.
    let why = match why_nft() {
        Some(why) => why,
        None => match attempt(&Ebpf) {
            Err(CutError::Datapath { source, .. }) if !passes(&source) => {
                let why = in_a_line(&source);
                tracing::warn!("using nft, because eBPF failed: {why}");
                why
            }
            outcome => return outcome,
        },
    };
    attempt(&Nft).map_err(|error| of_both(why, error))
}

/// Returns whether an error is only the work of another netsplit command, and says nothing about eBPF on this host.
fn passes(error: &DatapathError) -> bool {
    matches!(error, DatapathError::Busy(_) | DatapathError::Overtaken)
}

/// Adds to an error of nft why eBPF was not used.
fn of_both(ebpf: String, error: CutError) -> CutError {
    let nft = match error {
        // Its fix is to use eBPF.
        CutError::Refused(refusal) => format!("it cannot enforce rule {}: {}", refusal.rule + 1, refusal.why),
        CutError::Nft { .. } if !error.is_busy() => in_a_line(&error),
        other => return other,
    };
    CutError::NoBackend { ebpf, nft }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::Capabilities;
    use netsplit_model::{cut::Backend, policy::Action};

    #[test]
    fn a_rule_that_nft_refuses_names_both_reasons_and_does_not_advise_ebpf() {
        let rule = PlannedRule { action: Action::Duplicate, ..PlannedRule::sample() };
        let refusal = Capabilities::of(Backend::Nft).check(&rule).unwrap_err();
        let error = of_both("no bpffs".to_owned(), refusal.into());
        assert!(error.is_hosts_fault());
        assert_eq!(
            error.to_string(),
            "no backend can enforce it; eBPF: no bpffs; nft: it cannot enforce rule 1: it cannot copy, change or \
             delay packets"
        );
        assert!(matches!(of_both(String::new(), CutError::Moment), CutError::Moment));
    }
}
