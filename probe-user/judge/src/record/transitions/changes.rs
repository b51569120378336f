//! Compares the view of the cluster before and after an event, and finds the changes.

use std::{collections::BTreeSet, mem::discriminant};

use super::Follower;
use crate::record::{FLAP, TransitionKind, View};
use netsplit_model::{
    clock::BootInstant,
    events::{
        ClusterView, Event, Inside, NodeRole, Observation, PortState, RestState, Standbys, Writable,
        inside_in_words,
    },
};

impl Follower {
    /// Adds the transitions that one event causes. Only something that was seen before can change.
    pub(super) fn changed(&mut self, event: &Event, before: &View, view: &View) {
        let at = event.boot_ns;
        let node = event.node.as_deref().unwrap_or_default();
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
                self.leader(at, before, view);
            }
            Observation::Writable(is) => match (before.accepts.get(node), &is.after) {
                (Some(Writable::No), Writable::Yes) => {
                    self.push(at, node, TransitionKind::NodeWritable, None, None);
                }
                (Some(Writable::Yes), Writable::No) => {
                    self.push(at, node, TransitionKind::NodeNotWritable, None, None);
                }
                _ => {}
            },
            Observation::EtcdReachable(etcd) => match (before.etcd, view.etcd) {
                (Some(true), Some(false)) => {
                    let why = etcd.after.clone().into();
                    self.push(at, "etcd", TransitionKind::EtcdUnreachable, None, Some(why));
                }
                (Some(false), Some(true)) => self.push(at, "etcd", TransitionKind::EtcdReachable, None, None),
                _ => {}
            },
            Observation::MemberKey(_) => match (before.members.get(node), view.members.get(node)) {
                (Some(Some(key)), Some(None)) => {
                    self.push(at, node, TransitionKind::MemberLost, Some(key.role.clone()), None);
                }
                (Some(None), Some(Some(key))) => {
                    self.push(at, node, TransitionKind::MemberBack, None, Some(key.role.clone()));
                }
                _ => {}
            },
            Observation::List(list) if let Some(was) = &before.list => self.list(at, was, &list.after.0),
            Observation::Replication(standbys) if let Some(was) = before.replication.get(node) => {
                self.replication(at, node, was.as_ref(), standbys.after.as_ref());
            }
            Observation::Rest(rest) if let Some(was) = before.rest.get(node) => {
                self.rest(at, node, was, &rest.after);
            }
            Observation::Port(port) if let Some(was) = before.ports.get(node) => {
                self.port(at, node, was, &port.after);
            }
            Observation::Server(_) => {
                for ((_, proxy), server) in view.servers.iter().filter(|((name, _), _)| name == node) {
                    let key = (node.to_owned(), proxy.clone());
                    let Some(was) = before.servers.get(&key) else { continue };
                    let what = match (was.is_up(), server.is_up()) {
                        (true, false) => TransitionKind::ServerDown,
                        (false, true) => TransitionKind::ServerUp,
                        _ => continue,
                    };
                    let to = Some(format!("{proxy} {} ({})", server.status, server.check));
                    self.push(at, node, what, Some(format!("{proxy} {}", was.status)), to);
                }
            }
            Observation::Inside(_) if let Some(is) = view.inside.get(node) => {
                let was = before.inside.get(node);
                if let Some(was) = was {
                    self.inside(at, node, was.as_ref(), is.as_ref());
                }
                self.timeline(at, node, was.is_some(), is.as_ref());
            }
            _ => {}
        }
        self.no_primary(at, before.unserved_leader(), view.unserved_leader());
    }

    fn leader(&mut self, at: BootInstant, before: &View, after: &View) {
        let (Some(was), Some(is)) = (&before.leader, &after.leader) else { return };
        let what = match (was, is) {
            (Some(_), None) => TransitionKind::LeaderLost,
            (Some(was), Some(is)) if was != is => TransitionKind::LeaderMoved,
            (None, Some(_)) => TransitionKind::LeaderElected,
            _ => return,
        };
        // After a time without a leader, the previous leader is the node that lost the key.
        let from = was.clone().or_else(|| self.lost_leader.clone());
        if what == TransitionKind::LeaderLost {
            self.lost_leader.clone_from(was);
        }
        self.push(at, "cluster", what, from, is.clone());
    }

    fn list(&mut self, at: BootInstant, before: &ClusterView, after: &ClusterView) {
        for (node, member) in &after.members {
            let Some(was) = before.members.get(node).filter(|was| was.state != member.state) else {
                continue;
            };
            // A promoted node changes to `running`, which is normal.
            let promoted = was.role != member.role && member.role == "leader" && member.state == "running";
            if !promoted {
                let (from, to) = (was.state.clone(), member.state.clone());
                self.push(at, node, TransitionKind::ListState, Some(from), Some(to));
            }
        }
        match (before.paused, after.paused) {
            (false, true) => self.push(at, "cluster", TransitionKind::MaintenanceBegins, None, None),
            (true, false) => self.push(at, "cluster", TransitionKind::MaintenanceEnds, None, None),
            _ => {}
        }
    }

    fn replication(&mut self, at: BootInstant, node: &str, was: Option<&Standbys>, is: Option<&Standbys>) {
        let Some(is) = is else { return };
        let streams = |standbys: &Standbys| -> BTreeSet<String> {
            let streaming = standbys.iter().filter(|(_, standby)| standby.state == "streaming");
            streaming.map(|(name, _)| name.clone()).collect()
        };
        let (before, after) = (was.map(streams).unwrap_or_default(), streams(is));
        for standby in before.difference(&after) {
            self.push(at, standby, TransitionKind::StreamingEnds, Some(node.to_owned()), None);
        }
        for standby in after.difference(&before) {
            self.push(at, standby, TransitionKind::StreamingBegins, None, Some(node.to_owned()));
        }
    }

    fn rest(&mut self, at: BootInstant, node: &str, before: &RestState, after: &RestState) {
        let (from, to) = (Some(before.to_string()), Some(after.to_string()));
        match (before, after) {
            (RestState::Answers { .. }, RestState::Silent(_)) => {
                self.push(at, node, TransitionKind::RestSilent, from, to);
            }
            (RestState::Silent(_), RestState::Answers { .. }) => {
                self.push(at, node, TransitionKind::RestAnswers, from, to);
            }
            (
                RestState::Answers { role: was, status: old, .. },
                RestState::Answers { role, status: new, .. },
            ) => {
                if old != new {
                    let (from, to) = (old.to_string(), new.to_string());
                    self.push(at, node, TransitionKind::RestStatus, Some(from), Some(to));
                }
                if was != role {
                    self.push(at, node, TransitionKind::RestRole, Some(was.clone()), Some(role.clone()));
                }
            }
            (RestState::Silent(_), RestState::Silent(_)) => {}
        }
    }

    fn port(&mut self, at: BootInstant, node: &str, before: &PortState, after: &PortState) {
        let what = match (before == &PortState::Accepts, after == &PortState::Accepts) {
            (true, false) => TransitionKind::PortFails,
            (false, true) => TransitionKind::PortAccepts,
            _ => return,
        };
        self.push(at, node, what, Some(before.to_string()), Some(after.to_string()));
    }

    fn inside(&mut self, at: BootInstant, node: &str, before: Option<&Inside>, after: Option<&Inside>) {
        let (from, to) = (inside_in_words(before), inside_in_words(after));
        if from == to {
            return;
        }
        let what = match after {
            None => TransitionKind::PostgresStopped,
            Some(inside) if inside.writable() => TransitionKind::PostgresWritable,
            Some(_) => TransitionKind::PostgresReadOnly,
        };
        self.push(at, node, what, Some(from.to_owned()), Some(to.to_owned()));
    }

    fn timeline(&mut self, at: BootInstant, node: &str, was_seen: bool, inside: Option<&Inside>) {
        let Some(inside) = inside else { return };
        if inside.in_recovery || self.timeline.is_some_and(|known| inside.timeline <= known) {
            return;
        }
        // At the first observation of a node, its timeline is no change.
        if let Some(known) = self.timeline.replace(inside.timeline).filter(|_| was_seen) {
            let (from, to) = (known.to_string(), inside.timeline.to_string());
            self.push(at, node, TransitionKind::TimelineGrew, Some(from), Some(to));
        }
    }

    /// Compares the leader that `HAProxy` does not serve before and after an event.
    fn no_primary(&mut self, at: BootInstant, before: Option<&str>, after: Option<&str>) {
        match (before, after) {
            (None, Some(leader)) => {
                // If the last gap ended only a moment ago, it continues.
                let goes_on = self.no_primary.filter(|(_, until)| at.since(*until) <= FLAP);
                self.no_primary = Some((goes_on.map_or(at, |(since, _)| since), at));
                self.push(at, "cluster", TransitionKind::NoPrimaryBegins, None, Some(leader.to_owned()));
            }
            (Some(leader), None) => {
                let since = self.no_primary.map_or(at, |(since, _)| since);
                self.no_primary = Some((since, at));
                let lasted = format!("{:.1} s", at.since(since).as_secs_f64());
                self.push(at, "cluster", TransitionKind::NoPrimaryEnds, Some(leader.into()), Some(lasted));
            }
            _ => {}
        }
    }
}
