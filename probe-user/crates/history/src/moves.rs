//! Finds the cuts whose rules no longer mean the same pods. Rules have addresses, and a new pod has another one.

use std::{fmt, net::IpAddr};

use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Applied, Event, Reverted};
use netsplit_spec::{cluster::PodAddresses, policy::PlannedRule};

/// A cut in force that has lost a pod which it was made for, or has caught another one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutdatedCut {
    pub at: BootInstant,
    cut: String,
    /// The node that has the rule.
    node: String,
    pod: String,
    address: IpAddr,
    was_meant: bool,
}

impl fmt::Display for OutdatedCut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { cut, node, pod, address, was_meant, .. } = self;
        let (effect, named) =
            if *was_meant { ("no longer separates", "do not name") } else { ("also separates", "name") };
        write!(
            f,
            "the cut {cut} {effect} {node} and {pod}: the new pod of {pod} has the address {address}, which the rules on {node} {named}"
        )
    }
}

/// Returns each such cut once for each pod. `ordered` must be in order.
pub fn outdated_cuts(ordered: &[&Event]) -> Vec<OutdatedCut> {
    let (mut now, mut found) = (PodAddresses::default(), Vec::<OutdatedCut>::new());
    let mut in_force: Vec<(&str, &Applied, PodAddresses)> = Vec::new();
    for event in ordered {
        let Some(node) = event.node.as_deref() else { continue };
        if let Some(applied) = event.after::<Applied>() {
            in_force.push((node, applied, now.clone()));
        } else if let Some(reverted) = event.after::<Reverted>() {
            in_force.retain(|(on, applied, _)| (*on, &applied.cut) != (node, &reverted.cut));
        }
        if !event.note_pod_address(&mut now) {
            continue;
        }
        let Some((pod, address)) = now.present().find(|(pod, _)| *pod == node) else { continue };
        // The rules on the pod itself have ended with it.
        for (on, applied, then) in in_force.iter().filter(|it| it.0 != pod && event.boot_ns < it.1.deadline) {
            let Some(before) = then.of_machine(pod) else { continue };
            let changed = applied.rules.iter().find(|rule| names(rule, before) != names(rule, address));
            if let Some(rule) =
                changed.filter(|_| !found.iter().any(|it| it.cut == applied.cut && it.pod == pod))
            {
                let (cut, node, pod) = (applied.cut.clone(), (*on).to_owned(), pod.to_owned());
                found.push(OutdatedCut {
                    at: event.boot_ns,
                    cut,
                    node,
                    pod,
                    address,
                    was_meant: names(rule, before),
                });
            }
        }
    }
    found
}

fn names(rule: &PlannedRule, peer: IpAddr) -> bool {
    rule.peers.iter().any(|prefix| prefix.contains(&peer))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::in_order;
    use netsplit_protocol::events::{PodState, Source};
    use netsplit_stories::{Story, boot};

    fn pod(story: Story, at: f64, node: &str, last: u8) -> Story {
        let state = PodState::at(Some([10, 0, 0, last].into()));
        story.tell(at, node, Source::Kubernetes, Some(state))
    }

    /// Returns three pods, and a cut on pg1 with these peers. Its lease ends at 60 s.
    fn cut(peers: &[&str]) -> Story {
        let story = pod(pod(pod(Story::healthy(), -1.0, "pg1", 1), -1.0, "pg2", 2), -1.0, "pg3", 3);
        let sample =
            Story::healthy().applied(0.0, "pg1").events.iter().find_map(|it| it.after::<Applied>().cloned());
        let rule = PlannedRule {
            peers: peers.iter().map(|peer| peer.parse().unwrap()).collect(),
            ..PlannedRule::sample()
        };
        story.tell(0.0, "pg1", Source::Cut, Applied { rules: vec![rule], ..sample.unwrap() })
    }

    fn found(story: &Story) -> Vec<(BootInstant, String, bool)> {
        outdated_cuts(&in_order(&story.events)).into_iter().map(|it| (it.at, it.pod, it.was_meant)).collect()
    }

    #[test]
    fn a_cut_loses_a_pod_that_moves_and_catches_one_that_takes_its_address() {
        let story = pod(pod(pod(cut(&["10.0.0.2/32"]), 5.0, "pg2", 7), 6.0, "pg2", 7), 9.0, "pg3", 2);
        assert_eq!(
            found(&story),
            [(boot(5.0), "pg2".to_owned(), true), (boot(9.0), "pg3".to_owned(), false)]
        );
    }

    #[test]
    fn a_move_that_changes_nothing_for_a_cut_is_left_out() {
        for story in [
            pod(cut(&[]), 5.0, "pg2", 7),
            pod(cut(&["10.0.0.0/24"]), 5.0, "pg2", 7),
            pod(cut(&["10.0.0.2/32"]), 5.0, "pg2", 2),
            pod(cut(&["10.0.0.2/32"]), 5.0, "pg3", 7),
            pod(cut(&["10.0.0.1/32"]), 5.0, "pg1", 7),
            pod(cut(&["10.0.0.2/32"]), 61.0, "pg2", 7),
            pod(cut(&["10.0.0.2/32"]).reverted(4.0, "pg1"), 5.0, "pg2", 7),
        ] {
            assert_eq!(found(&story), []);
        }
    }
}
