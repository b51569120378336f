//! Steps that ended a cut between a takeover and the first write. The scenario has to change, and no setting.

use crate::causes::{Cause, ELECTION, Run, Subject, Takeover, lasted, later};
use netsplit_base::clock::BootInstant;

pub(crate) fn reverted_during_the_promotion(run: &Run<'_>) -> Option<Cause> {
    Some(describe(&EarlyRevert::find(run)?, run))
}

/// A step's revert soon after a takeover, before clients could write again.
struct EarlyRevert<'r> {
    /// The last takeover of the run. It is within the outage.
    takeover: Takeover<'r>,
    outage_began: BootInstant,
    reverted: BootInstant,
}

impl<'r> EarlyRevert<'r> {
    fn find(run: &Run<'r>) -> Option<Self> {
        let outage = run.outage()?;
        let takeover = run.takeovers().pop()?;
        let (taken, writable) = (takeover.event.boot_ns, outage.end?);
        let reverted = *run.history.reverts.iter().find(|at| (taken..writable).contains(*at))?;
        let is_of_the_clean_up = run.history.clean_up.is_some_and(|at| at <= reverted);
        if is_of_the_clean_up || taken < outage.begin || reverted > later(taken, ELECTION) {
            return None;
        }
        Some(Self { takeover, outage_began: outage.begin, reverted })
    }
}

fn describe(revert: &EarlyRevert<'_>, run: &Run<'_>) -> Cause {
    let Takeover { new, event, .. } = revert.takeover;
    let what = format!(
        "{new} had taken over {} before the cut was reverted.",
        lasted(event.boot_ns, revert.reverted)
    );
    let because =
        "To see whether clients need the revert, put the step `until = \"writing\"` before it.".to_owned();
    let events = vec![run.witness(event, format!("{new} takes the leader key"))];
    Cause::new("early-revert", Subject::Outage, what, because, events)
        .holding(&[new], revert.outage_began..revert.reverted)
}
