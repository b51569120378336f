//! The hosts that went down during a run. The client beside such a node went down with it.

use crate::{
    ClientHistory, RESOLUTION, Unseen,
    fencing::{DownBy, down_hosts},
};
use netsplit_model::{
    clock::BootInstant,
    events::{Event, InsideState, SilentHost, Source, Writable},
};

/// Returns each node that went down, with the moment. A host that a step may only have hidden is missing.
pub(super) fn went_down(ordered: &[&Event]) -> Vec<(String, BootInstant)> {
    let hosts = down_hosts(ordered).into_iter().filter(|host| host.by != DownBy::Step);
    let mut all: Vec<_> = hosts.map(|host| (host.node.to_owned(), host.since)).collect();
    // A pod has no such event. The controller only reports that its server is gone.
    if !ordered.iter().any(|event| event.after::<SilentHost>().is_some()) {
        for event in ordered.iter().filter(|event| event.source == Source::Agent) {
            if let Some(node) = &event.node
                && (event.after() == Some(&InsideState::Silent) || event.after() == Some(&Writable::No))
            {
                all.push((node.clone(), event.boot_ns));
            }
        }
    }
    all
}

pub(super) fn is_of_a_down_host(
    client: &ClientHistory,
    gap: &Unseen,
    went_down: &[(String, BootInstant)],
) -> bool {
    let machine = client.plan.as_ref().and_then(|plan| plan.machine.as_ref());
    let begins_the_gap = |at: BootInstant| gap.since <= at && at.since(gap.since) < RESOLUTION;
    client.is_beside() && went_down.iter().any(|(node, at)| Some(node) == machine && begins_the_gap(*at))
}
