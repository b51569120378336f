//! Compares the view of the cluster before and after an event, and finds the changes.

use std::mem::discriminant;

use super::Follower;
use crate::{TransitionKind, View};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, NodeRole, Observation, Watched, Writable};

impl Follower {
    /// Adds the transitions that one event causes. Only something that was seen before can change.
    pub(super) fn changed(&mut self, event: &Event, before: &View, view: &View) {
        let at = event.boot_ns;
        let node = event.node.as_deref().unwrap_or_default();
        let peer = || view.roles.is_peer(node).then(|| NodeRole::Peer.to_string());
        match &event.observation {
            Observation::LeaderKey(_) => self.leader(at, before, view),
            Observation::Role(role) => {
                // A role that is unknown is no reaction of the cluster.
                let is_known = |role: &&NodeRole| !matches!(role, NodeRole::Unknown(_));
                if let Some(is) = Some(&role.after).filter(is_known)
                    && let Some(was) = self.known_roles.insert(node.to_owned(), is.clone())
                    && discriminant(&was) != discriminant(is)
                {
                    self.push(
                        at,
                        node,
                        TransitionKind::RoleChanged,
                        Some(was.to_string()),
                        Some(is.to_string()),
                    );
                }
                // Which of the peers leads is not settled until each has spoken.
                if role.after != NodeRole::Peer || before.roles.of(node).is_some() {
                    self.leader(at, before, view);
                }
            }
            Observation::WritesTo(to) if are_peers(before, view) => {
                if let Some(was) = to.before.as_ref().filter(|was| **was != to.after) {
                    let (was, is) = (was.0.clone(), to.after.0.clone());
                    self.push(at, "clients", TransitionKind::LeaderMoved, Some(was), Some(is));
                }
            }
            Observation::Writable(is) => match (before.accepts.get(node), &is.after) {
                (Some(Writable::No), Writable::Yes) => {
                    self.push(at, node, TransitionKind::NodeWritable, None, peer());
                }
                (Some(Writable::Yes), Writable::No) => {
                    self.push(at, node, TransitionKind::NodeNotWritable, None, peer());
                }
                _ => {}
            },
            _ => {}
        }
        self.patroni_changed(event, before, view);
        self.postgres_changed(event, before, view);
    }

    fn leader(&mut self, at: BootInstant, before: &View, after: &View) {
        let (Some(was), Some(is)) = (&before.leader, &after.leader) else { return };
        let are_peers = are_peers(before, after);
        let what = match (was, is) {
            (Some(_), None) => TransitionKind::LeaderLost,
            // Among peers, only a write shows where the application has moved.
            (Some(was), Some(is)) if was != is && !are_peers => TransitionKind::LeaderMoved,
            (None, Some(_)) => TransitionKind::LeaderElected,
            _ => return,
        };
        // After a time without a leader, the previous leader is the node that lost the key.
        let from = was.clone().or_else(|| self.lost_leader.clone());
        if what == TransitionKind::LeaderLost {
            self.lost_leader.clone_from(was);
            // A node that is not seen may have taken over before.
            self.source.extend(after.roles.iter().map(|(node, _)| Watched::Role(node.to_owned())));
        }
        self.push(at, if are_peers { "clients" } else { "cluster" }, what, from, is.clone());
        if what == TransitionKind::LeaderLost && self.coverage.is_blind(&self.source, at) {
            self.not_before(self.coverage.earliest(&self.source, at));
        }
    }
}

/// Returns whether the cluster has peers and no leader, around one event.
fn are_peers(before: &View, after: &View) -> bool {
    let both = [&before.roles, &after.roles];
    both.iter().any(|roles| roles.has_peers()) && both.iter().all(|roles| roles.leaders().is_empty())
}
