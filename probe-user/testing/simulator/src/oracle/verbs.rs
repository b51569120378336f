//! Checks that hunts and maps agree with the verdict, which the oracle holds against the truth.

use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_protocol::events::Event;
use netsplit_run::{hunt::TrialOutcome, map::MapOutcome, policy_run::RunTimes};
use netsplit_spec::cluster::Inventory;

use super::Contradiction;

pub(crate) fn of_verbs(cluster: &Inventory, events: &[Event], result: &RunResult) -> Option<Contradiction> {
    if result.verdict == RunVerdict::Pass {
        return None;
    }
    let hunt = TrialOutcome::of(result.clone(), events, cluster);
    let map = MapOutcome::of(result.clone(), cluster, RunTimes::of(cluster, None), None);
    let is_harm = result.verdict == RunVerdict::NotAcceptable;
    let said = match hunt {
        Ok(TrialOutcome { harm: None, .. }) => "a hunt finds no harm",
        Err(_) if is_harm => "a hunt cannot judge it",
        _ if map.is_accepted && (is_harm || map.is_decided()) => "a map accepts it",
        _ => return None,
    };
    Some(Contradiction {
        subject: "verbs".to_owned(),
        said: said.to_owned(),
        truth: format!("the verdict is {:?}", result.verdict),
    })
}
