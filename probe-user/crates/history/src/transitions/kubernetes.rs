//! Finds the changes of pods, of the primary's label, and of the Services.

use super::Follower;
use crate::{KubernetesView, PrimaryMark, TransitionKind, kubernetes::ended};
use netsplit_base::clock::{BootInstant, in_short_seconds};
use netsplit_protocol::events::{Event, Observation, Payload, PodState};

impl Follower {
    /// Adds the transitions that one event causes. Only something that was seen just before can change.
    pub(super) fn kubernetes(&mut self, event: &Event, before: &KubernetesView, view: &KubernetesView) {
        let (at, node) = (event.boot_ns, event.node.as_deref().unwrap_or_default());
        match &event.observation {
            Observation::Pod(pod) => {
                self.known_again(at, node, None, pod.after.in_words());
                if let Some(was) = before.pods.get(node) {
                    self.pod(at, node, was.as_ref(), pod.after.as_ref());
                }
            }
            Observation::Service(service) => {
                let is = &service.after;
                self.known_again(at, "cluster", Some(is.service.clone()), is.leads_to());
                let (was, what) = if is.writes {
                    (&before.writes, TransitionKind::WriteServiceChanged)
                } else {
                    (&before.reads, TransitionKind::ReadServiceChanged)
                };
                if was.as_ref().is_some_and(|was| was != is) {
                    let nodes = (!is.nodes.is_empty()).then(|| is.leads_to());
                    self.push(at, "cluster", what, Some(is.service.clone()), nodes);
                }
            }
            Observation::KubernetesUnseen(unseen) => {
                let (subject, service) = (event.node.as_deref().unwrap_or("cluster"), &unseen.after.service);
                self.unknown.insert((subject.to_owned(), service.clone()));
                self.push(
                    at,
                    subject,
                    TransitionKind::KubernetesUnknown,
                    service.clone(),
                    Some(unseen.after.why.clone()),
                );
            }
            _ => return,
        }
        for mark in PrimaryMark::ALL {
            self.two_pods(event, view, mark);
        }
    }

    fn known_again(&mut self, at: BootInstant, subject: &str, service: Option<String>, state: String) {
        if self.unknown.remove(&(subject.to_owned(), service.clone())) {
            self.push(at, subject, TransitionKind::KubernetesKnown, service, Some(state));
        }
    }

    fn pod(&mut self, at: BootInstant, node: &str, was: Option<&PodState>, is: Option<&PodState>) {
        let condition = |pod: Option<&PodState>| Some(pod.map_or("gone", PodState::condition).to_owned());
        if is.is_some_and(|is| was.is_none_or(|was| was.uid != is.uid)) {
            self.push(at, node, TransitionKind::PodCreated, None, None);
        } else if condition(was) != condition(is) {
            self.push(at, node, TransitionKind::PodChanged, condition(was), condition(is));
        }
        if was.zip(is).is_some_and(|(was, is)| was.uid == is.uid && was.restarts < is.restarts) {
            self.push(
                at,
                node,
                TransitionKind::ContainerRestarted,
                None,
                is.and_then(|is| is.restarted_by.clone()),
            );
        }
        match [was, is].map(|pod| pod.is_some_and(|pod| pod.primary == Some(true))) {
            [false, true] => self.push(at, node, TransitionKind::PrimaryLabelled, None, None),
            [true, false] => self.push(at, node, TransitionKind::PrimaryUnlabelled, None, None),
            _ => {}
        }
    }

    fn two_pods(&mut self, event: &Event, view: &KubernetesView, mark: PrimaryMark) {
        let (begins, ends) = match mark {
            PrimaryMark::Label => (TransitionKind::TwoLabelledBegin, TransitionKind::TwoLabelledEnd),
            PrimaryMark::Service => (TransitionKind::TwoEndpointsBegin, TransitionKind::TwoEndpointsEnd),
        };
        let marked = self.marked.entry(mark).or_default();
        let was = marked.open.clone();
        marked.take(view, event, mark);
        let begun = marked.open.clone().filter(|is| was.as_ref().is_none_or(|was| was.nodes != is.nodes));
        // A pod that is no longer seen may still have the mark.
        if let Some(over) = was.and_then(|was| ended(was, view, event, mark))
            && let Some(end) = over.end
        {
            let lasted = in_short_seconds(end.since(over.begin).as_secs_f64());
            self.push(end, "cluster", ends, Some(over.nodes.join(" and ")), Some(lasted));
        }
        if let Some(begun) = begun {
            self.push(begun.begin, "cluster", begins, None, Some(begun.nodes.join(" and ")));
        }
    }
}
