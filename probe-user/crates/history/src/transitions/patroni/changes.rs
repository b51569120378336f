//! The changes of Patroni's REST API, its list and its store.

use crate::{Follower, TransitionKind, View};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{ClusterView, Event, Observation, Payload, RestState, SynchronousStandbys};

impl Follower {
    pub(in crate::transitions) fn patroni_changed(&mut self, event: &Event, before: &View, view: &View) {
        let (at, node) = (event.boot_ns, event.node.as_deref().unwrap_or_default());
        match &event.observation {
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
            Observation::Rest(rest) if let Some(was) = before.rest.get(node) => {
                self.rest(at, node, was, &rest.after);
            }
            _ => {}
        }
    }

    pub(in crate::transitions) fn synchronous(&mut self, event: &Event) {
        let Some(now) = event.after().map(SynchronousStandbys::in_words) else { return };
        if let Some(before) = self.synchronous.replace(now.clone())
            && before != now
        {
            self.push(event.boot_ns, "cluster", TransitionKind::SynchronousChanged, Some(before), Some(now));
        }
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
}
