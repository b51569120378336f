//! The changes of PostgreSQL under any manager, and of the load balancer in front of it.

use std::collections::BTreeSet;

use super::Follower;
use crate::{FLAP, TransitionKind, View};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, Inside, Observation, PortState, Standbys, inside_in_words};

impl Follower {
    pub(super) fn postgres_changed(&mut self, event: &Event, before: &View, view: &View) {
        let (at, node) = (event.boot_ns, event.node.as_deref().unwrap_or_default());
        match &event.observation {
            Observation::Replication(standbys) if let Some(was) = before.replication.get(node) => {
                self.replication(at, node, was.as_ref(), standbys.after.as_ref());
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

    fn replication(&mut self, at: BootInstant, node: &str, was: Option<&Standbys>, is: Option<&Standbys>) {
        let Some(is) = is else { return };
        let streams = |standbys: &Standbys| -> BTreeSet<String> {
            let streaming = standbys.iter().filter(|(_, standby)| standby.state == "streaming");
            streaming.map(|(name, _)| name.clone()).collect()
        };
        let (before, after) = (was.map_or_default(streams), streams(is));
        for standby in before.difference(&after) {
            self.push(at, standby, TransitionKind::StreamingEnds, Some(node.to_owned()), None);
        }
        for standby in after.difference(&before) {
            self.push(at, standby, TransitionKind::StreamingBegins, None, Some(node.to_owned()));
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
