//! Gives the warnings of a run, and what it has not checked, their consequences for the verdict.

use super::{Ground, findings::Findings, not_checked::NotChecked, recorded::RecordedRun};
use netsplit_base::consequence::Consequence;
use netsplit_history::Accepted;
use netsplit_spec::accept::TimeLimit;

/// A warning is a doubt about the fault. What was not checked is one about the recovery, or about a figure.
pub(super) fn weigh(run: &RecordedRun<'_>, not_checked: &[NotChecked], findings: &mut Findings) {
    if !run.method.has_strict_defaults {
        return;
    }
    // The rules of a run that ended early may have had no time for a hit.
    if run.error().is_none() && !run.is_aborted {
        for warning in &findings.figures.warnings {
            let said = format!("{}; {}", warning.fact(), warning.next_step());
            worsen(&mut findings.grounds.fault, warning.consequence(), said);
        }
    }
    // The verdict on a cluster that has not recovered, or that was not awaited, does not depend on its state at the end.
    let has_recovered =
        findings.grounds.recovery.holds == Accepted::Yes && run.accept.recovery != Some(TimeLimit::Any);
    for entry in not_checked {
        match entry {
            NotChecked::ShortPartialOutage { .. } => {
                if let Some(stranded) = &mut findings.figures.stranded {
                    stranded.at_least = true;
                    stranded.rests_on = format!("it is unknown {entry}");
                    stranded.accepted = accepted(entry.consequence());
                }
            }
            _ if !has_recovered => {}
            NotChecked::DataOfAllNodes { .. } => {
                if let Some(diverged) = &mut findings.figures.diverged
                    && diverged.limit.is_some()
                {
                    diverged.accepted = diverged.accepted.max(accepted(entry.consequence()));
                }
            }
            _ => {
                let said = format!(
                    "netsplit has not checked {entry}; `recovery = \"any\"` in [accept] does without that"
                );
                worsen(&mut findings.grounds.recovery, entry.consequence(), said);
            }
        }
    }
}

fn worsen(ground: &mut Ground, consequence: Consequence, said: String) {
    let holds = accepted(consequence);
    if holds > ground.holds {
        *ground = Ground { holds, said };
    }
}

fn accepted(consequence: Consequence) -> Accepted {
    match consequence {
        Consequence::Note => Accepted::Yes,
        Consequence::Unknown => Accepted::Unknown,
        Consequence::Harm | Consequence::Invalid => Accepted::No,
    }
}
