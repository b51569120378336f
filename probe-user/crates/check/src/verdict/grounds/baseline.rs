//! Whether the first fault met a steady cluster.

use super::Ground;
use netsplit_base::clock::in_seconds;
use netsplit_history::{Accepted, History, WRITE_PAUSE, Zero, ZeroFrom, checkpoint};
use netsplit_protocol::events::Checkpoint;
use netsplit_scenario::Evidence;

pub(super) fn of(evidence: &Evidence<'_>, history: &History, zero: Zero, error: Option<&str>) -> Ground {
    if checkpoint(&evidence.events, Checkpoint::Baseline).is_none() {
        return match error {
            Some(error) if zero.from == ZeroFrom::Start && error != super::super::INTERRUPTED => {
                Ground::new(Accepted::No, error)
            }
            _ => Ground::default(),
        };
    }
    // A cut needs a moment after the runner's check.
    let fault = history.start(zero);
    let counted = history.counted();
    let mut waits =
        counted.flat_map(|client| client.waits().into_iter().map(move |(_, wait)| (&client.name, wait)));
    match waits.find(|(_, wait)| fault.since(wait.begin) >= WRITE_PAUSE && wait.seen_until > fault) {
        Some((name, wait)) => {
            let before = in_seconds(fault.seconds_after(wait.begin));
            let said = format!(
                "the client `{name}` had not written for {before} when the first fault began, so its outage is not that of the fault. Run \
                 the scenario again"
            );
            Ground::new(Accepted::No, said)
        }
        None if history.clients.is_empty() => {
            Ground::new(Accepted::Yes, "the cluster lacked nothing that netsplit watches")
        }
        None => Ground::new(
            Accepted::Yes,
            "the cluster was healthy, and the clients behind the RTO wrote steadily",
        ),
    }
}
