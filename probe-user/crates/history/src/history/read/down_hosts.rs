//! The hosts that went down during a run. The client beside such a node went down with it.

use crate::{
    ClientHistory, Fencing, History, RESOLUTION, Unseen,
    fencing::{DownBy, down_hosts},
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, InsideState, SilentHost, Source, Writable};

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

/// Returns whether the client beside a fenced node has this gap because it went down with that host. It has then missed nothing.
pub fn went_down_with_its_node(client: &ClientHistory, gap: &Unseen, fencings: &[Fencing]) -> bool {
    let mut seen = fencings.iter().filter(|fencing| !fencing.was_hidden);
    seen.any(|fencing| is_beside(client, &fencing.node) && fencing.down == Some(gap.since))
}

impl History {
    /// Returns whether a client has this gap because the node beside it went down, in any way. It has then written nothing.
    pub(crate) fn was_down_in(&self, client: &ClientHistory, gap: &Unseen) -> bool {
        let begins_the_gap = |at: BootInstant| gap.since <= at && at.since(gap.since) < RESOLUTION;
        self.went_down.iter().any(|(node, at)| is_beside(client, node) && begins_the_gap(*at))
    }
}

fn is_beside(client: &ClientHistory, node: &str) -> bool {
    client.is_beside() && client.plan.as_ref().and_then(|plan| plan.machine.as_deref()) == Some(node)
}
