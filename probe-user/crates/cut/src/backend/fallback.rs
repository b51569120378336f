//! `--backend auto`: eBPF if it can be used, otherwise nft.
//!
//! Some obstacles are known beforehand, such as a missing capability. Most show only in the attempt: the verifier refuses a
//! program, bpffs cannot be mounted, a module is missing. So netsplit makes the attempt, and repeats it with nft.

use super::{
    Capabilities, CutError, Enforcer, Nft,
    datapath::{DatapathError, Ebpf},
    doubts::doubts_of_node,
    links::Links,
    nat::NodeWithNat,
    warnings::warn_once,
    why_nft,
};
use netsplit_base::errors::in_a_line;
use netsplit_host::within;
use netsplit_protocol::cut::{Backend, BackendChoice, UnsupportedRule};
use netsplit_spec::{
    policy::{Direction, NodePlan},
    proof::CutDoubt,
};

/// Makes an attempt with the enforcer for this choice. With `auto`, repeats it with nft if eBPF fails, and says why. An
/// attempt that fails must leave nothing in force. It gets the doubts about each node under its enforcer.
pub(crate) fn with_enforcer<T>(
    choice: BackendChoice,
    nodes: &[NodePlan],
    mut attempt: impl FnMut(&'static dyn Enforcer, &[Vec<CutDoubt>]) -> Result<T, CutError>,
) -> Result<T, CutError> {
    let rules = || nodes.iter().flat_map(|node| &node.rules);
    // Only netfilter knows the socket of a packet that arrives.
    let needs_socket =
        rules().any(|rule| rule.narrowing.process.is_some() && rule.direction != Direction::Out);
    let with_nat: Vec<_> = nodes.iter().map(NodeWithNat::read).collect();
    let too_wide = nodes.iter().find_map(too_wide_by_ebpf);
    let mut attempt = |backend: Backend| {
        let by_nft = backend == Backend::Nft;
        if !by_nft && let Some(refusal) = &too_wide {
            return Err(refusal.clone().into());
        }
        let with_nat = nodes.iter().zip(&with_nat);
        let doubts: Vec<_> = with_nat.map(|(node, nat)| doubts_of_node(node, nat.as_ref(), by_nft)).collect();
        let done = attempt(if by_nft { &Nft } else { &Ebpf }, &doubts)?;
        for doubt in doubts.iter().flatten() {
            warn_once(doubt);
        }
        Ok::<_, CutError>(done)
    };
    if choice == BackendChoice::Nft || choice == BackendChoice::Auto && needs_socket {
        return attempt(Backend::Nft);
    }
    if choice != BackendChoice::Auto {
        return attempt(Backend::Tc);
    }
    if (too_wide.is_some() || with_nat.iter().flatten().any(NodeWithNat::needs_nft))
        && rules().all(|rule| Capabilities::of(Backend::Nft).check(rule).is_ok())
    {
        match attempt(Backend::Nft) {
            Err(error @ (CutError::Nft { .. } | CutError::Refused(_))) if !error.is_busy() => {
                tracing::warn!("trying eBPF, because nft failed: {}", in_a_line(&error));
            }
            outcome => return outcome,
        }
    }
    // The controller asks for this reason, and prints it.
    let why = match why_nft() {
        Some(why) => why,
        None => match attempt(Backend::Tc) {
            Err(CutError::Datapath { source, .. }) if !passes(&source) => {
                let why = in_a_line(&source);
                tracing::warn!("using nft, because eBPF failed: {why}");
                why
            }
            outcome => return outcome,
        },
    };
    attempt(Backend::Nft).map_err(|error| of_both(why, error))
}

/// Refuses a rule that judges as iptables does, if eBPF would also stop the packets of an interface on top of those that it names.
fn too_wide_by_ebpf(node: &NodePlan) -> Option<UnsupportedRule> {
    for rule in &node.rules {
        if !rule.narrowing.spares_forwarded()
            || rule.interfaces.is_empty() && rule.spared_interfaces.is_empty()
        {
            continue;
        }
        // The attempt itself reports a node that cannot be read.
        let links = within(&node.target, Links::read).ok()?.ok()?;
        if let Some((lower, upper)) = links.divided_stack(rule) {
            return Some(UnsupportedRule {
                rule: rule.origin,
                backend: Backend::Tc,
                why: format!(
                    "on {}, it would also cut the packets of {}, which iptables spares",
                    lower.name, upper.name
                ),
                fix: "use `--backend nft`".to_owned(),
            });
        }
    }
    None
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
    use netsplit_spec::policy::{Action, PlannedRule};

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
