//! What Kubernetes says of the cluster, and the times in which it took two pods for the primary.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::TwoPrimaries;
use netsplit_protocol::events::{Event, KubernetesUnseen, Observation, PodState, ServiceState};

/// The pods and the Services at one moment. What netsplit does not see now is missing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KubernetesView {
    /// The pod of each node; `None` if there is none.
    pub pods: BTreeMap<String, Option<PodState>>,
    /// The Service for writes.
    pub writes: Option<ServiceState>,
    /// The Service for reads.
    pub reads: Option<ServiceState>,
}

/// A way in which Kubernetes marks the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PrimaryMark {
    /// The pod has the primary's label.
    Label,
    /// The Service for writes leads to the pod.
    Service,
}

impl PrimaryMark {
    pub const ALL: [Self; 2] = [Self::Label, Self::Service];
}

impl KubernetesView {
    pub(crate) fn take(&mut self, event: &Event) {
        match (&event.observation, &event.node) {
            (Observation::Pod(pod), Some(node)) => drop(self.pods.insert(node.clone(), pod.after.clone())),
            (Observation::Service(service), _) => {
                *self.service(service.after.writes) = Some(service.after.clone());
            }
            (Observation::KubernetesUnseen(_), Some(node)) => drop(self.pods.remove(node)),
            (Observation::KubernetesUnseen(unseen), None) => *self.service(unseen.after.writes) = None,
            _ => {}
        }
    }

    fn service(&mut self, writes: bool) -> &mut Option<ServiceState> {
        if writes { &mut self.writes } else { &mut self.reads }
    }

    /// Returns the nodes that have a mark, sorted by name. `None` if that is unknown.
    pub fn marked(&self, mark: PrimaryMark) -> Option<Vec<String>> {
        if mark == PrimaryMark::Service {
            return Some(self.writes.as_ref()?.nodes.iter().cloned().collect());
        }
        let known = self.pods.iter().filter_map(|(node, pod)| Some((node, pod.as_ref()?.primary?)));
        let known: Vec<_> = known.collect();
        let labelled = known.iter().filter(|(_, has_label)| *has_label).map(|(node, _)| (*node).clone());
        (!known.is_empty()).then(|| labelled.collect())
    }
}

/// The times in which several pods had one mark, followed event by event.
#[derive(Clone, Debug, Default)]
pub struct MarkedTwice {
    /// The times that are over. One without an `end` lasted until netsplit no longer saw the mark.
    pub(crate) over: Vec<TwoPrimaries>,
    pub(crate) open: Option<TwoPrimaries>,
    /// Whether netsplit has seen the mark at all.
    pub(crate) was_seen: bool,
}

impl MarkedTwice {
    /// Follows a mark through a record, which must be in order.
    pub fn of(ordered: &[&Event], mark: PrimaryMark) -> Self {
        let (mut all, mut view) = (Self::default(), KubernetesView::default());
        for event in ordered {
            view.take(event);
            all.over.extend(all.open.clone().and_then(|open| ended(open, &view, event, mark)));
            all.take(&view, event, mark);
        }
        all
    }

    /// Follows the time that goes on. `view` has taken the event.
    pub(crate) fn take(&mut self, view: &KubernetesView, event: &Event, mark: PrimaryMark) {
        let (at, marked) = (event.boot_ns, view.marked(mark));
        self.was_seen |= marked.is_some();
        self.open = marked.filter(|nodes| nodes.len() > 1).map(|nodes| {
            let begin = self.open.as_ref().filter(|open| open.nodes == nodes).map_or(at, |open| open.begin);
            TwoPrimaries { nodes, begin, end: None, seen_until: at }
        });
    }

    /// Returns all times, in order.
    pub fn windows(&self) -> impl Iterator<Item = &TwoPrimaries> {
        // The events of one moment can pass through a state that never was.
        self.over.iter().chain(&self.open).filter(|window| window.begin < window.seen_until)
    }
}

/// Returns the time if the event ends it. `view` has taken the event.
pub(crate) fn ended(
    open: TwoPrimaries,
    view: &KubernetesView,
    event: &Event,
    mark: PrimaryMark,
) -> Option<TwoPrimaries> {
    let end = (!hides(event, mark)).then_some(event.boot_ns);
    (view.marked(mark).as_ref() != Some(&open.nodes)).then_some(TwoPrimaries {
        end,
        seen_until: event.boot_ns,
        ..open
    })
}

/// Returns whether the event says that netsplit no longer sees the mark.
fn hides(event: &Event, mark: PrimaryMark) -> bool {
    event.after::<KubernetesUnseen>().is_some_and(|unseen| match mark {
        PrimaryMark::Label => unseen.service.is_none(),
        PrimaryMark::Service => unseen.writes,
    })
}
