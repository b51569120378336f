//! What reports show of Kubernetes' own view: the pods, the primary's label, and where the Services lead.

use crate::{
    Tone,
    lane_input::{DerivedState, MarkPlace},
};
use netsplit_history::{KubernetesView, PrimaryMark, TransitionKind};
use netsplit_protocol::events::{
    Event, EventKind, KubernetesUnseen, LaneState, Observation, Payload, PodState, State,
};

pub(crate) const LABEL: &str = "Primary's label";
const WRITES: &str = "Service for writes";
const READS: &str = "Service for reads";

/// Says that two pods have a mark now.
pub(crate) fn alarm(mark: PrimaryMark, nodes: &str) -> String {
    match mark {
        PrimaryMark::Label => format!("TWO PODS HAVE THE PRIMARY'S LABEL: {nodes}"),
        PrimaryMark::Service => format!("THE SERVICE FOR WRITES LEADS TO TWO PODS: {nodes}"),
    }
}

/// Returns the heading of the warning that two pods had a mark.
pub(crate) fn heading(mark: PrimaryMark) -> &'static str {
    match mark {
        PrimaryMark::Label => "Two pods had the primary's label",
        PrimaryMark::Service => "The Service for writes led to two pods",
    }
}

pub(crate) fn words(what: TransitionKind, from: &str, to: &str) -> Option<(Tone, String)> {
    use TransitionKind as Kind;
    Some(match what {
        Kind::PodChanged => (if to == "ready" { Tone::Good } else { Tone::Bad }, format!("its pod is {to}")),
        Kind::KubernetesUnknown if from.is_empty() => (Tone::Bad, format!("its pod is unknown: {to}")),
        Kind::KubernetesUnknown => (Tone::Bad, format!("the Service {from} is unknown: {to}")),
        Kind::KubernetesKnown if from.is_empty() => (Tone::Good, format!("its pod is known again: {to}")),
        Kind::KubernetesKnown => (Tone::Good, format!("the Service {from} is known again: it leads to {to}")),
        Kind::PodCreated => (Tone::Change, "has a new pod".to_owned()),
        Kind::ContainerRestarted if !to.is_empty() => {
            (Tone::Bad, format!("the kubelet has restarted its container, because the {to} probe failed"))
        }
        Kind::ContainerRestarted => (Tone::Change, "the kubelet has restarted its container".to_owned()),
        Kind::PrimaryLabelled => (Tone::Change, "has the primary's label".to_owned()),
        Kind::PrimaryUnlabelled => (Tone::Change, "no longer has the primary's label".to_owned()),
        Kind::WriteServiceChanged | Kind::ReadServiceChanged if to.is_empty() => {
            (Tone::Bad, format!("the Service {from} leads to no pod"))
        }
        Kind::WriteServiceChanged | Kind::ReadServiceChanged => {
            (Tone::Change, format!("the Service {from} leads to {to}"))
        }
        Kind::TwoLabelledBegin => (Tone::Alarm, alarm(PrimaryMark::Label, to)),
        Kind::TwoLabelledEnd => {
            (Tone::Good, format!("{from} no longer share the primary's label, after {to}"))
        }
        Kind::TwoEndpointsBegin => (Tone::Alarm, alarm(PrimaryMark::Service, to)),
        Kind::TwoEndpointsEnd => {
            (Tone::Good, format!("{from} no longer share the Service for writes, after {to}"))
        }
        _ => return None,
    })
}

/// Returns the lane for the mark of a change, and the kind of event that causes it.
pub(crate) fn place(what: TransitionKind) -> Option<(MarkPlace, EventKind)> {
    use TransitionKind as Kind;
    Some(match what {
        Kind::PodChanged
        | Kind::PodCreated
        | Kind::ContainerRestarted
        | Kind::PrimaryLabelled
        | Kind::PrimaryUnlabelled => (MarkPlace::Node(<Option<PodState>>::LANE?), EventKind::Pod),
        Kind::TwoLabelledBegin | Kind::TwoLabelledEnd => (MarkPlace::Cluster(LABEL), EventKind::Pod),
        Kind::WriteServiceChanged | Kind::TwoEndpointsBegin | Kind::TwoEndpointsEnd => {
            (MarkPlace::Cluster(WRITES), EventKind::Service)
        }
        Kind::ReadServiceChanged => (MarkPlace::Cluster(READS), EventKind::Service),
        _ => return None,
    })
}

fn unknown() -> LaneState {
    LaneState::new(State::Gone, "unknown")
}

/// Returns what an event changes in the cluster's lanes. `view` has taken the event.
pub(crate) fn cluster_lane(view: &KubernetesView, event: &Event) -> Option<DerivedState> {
    let of_service = |writes, shown| {
        let mut lane = DerivedState::new(EventKind::Service, if writes { WRITES } else { READS }, shown);
        // The Service for writes comes first.
        lane.key = (!writes).to_string();
        lane
    };
    let of_label = |shown| DerivedState::new(EventKind::Pod, LABEL, shown);
    Some(match &event.observation {
        Observation::KubernetesUnseen(unseen) if event.node.is_none() => {
            of_service(unseen.after.writes, unknown())
        }
        Observation::KubernetesUnseen(_) => of_label(unknown()),
        Observation::Pod(_) => of_label(match view.marked(PrimaryMark::Label)?.as_slice() {
            [] => LaneState::new(State::Bad, "none"),
            [one] => LaneState::new(State::Lead, one),
            several => LaneState::new(State::Alarm, format!("TWO PODS: {}", several.join(" and "))),
        }),
        Observation::Service(service) => {
            let is = &service.after;
            let (state, alarm) = match (is.nodes.len(), is.writes) {
                (0, _) => (State::Bad, ""),
                (_, false) => (State::Well, ""),
                (1, true) => (State::Lead, ""),
                (_, true) => (State::Alarm, "TWO PODS: "),
            };
            of_service(is.writes, LaneState::new(state, format!("{alarm}{}", is.in_words())))
        }
        _ => return None,
    })
}

/// Shows that the pod of the event's node is unknown.
pub(crate) fn unseen_pod(event: &Event) -> Option<DerivedState> {
    event.after::<KubernetesUnseen>()?;
    Some(DerivedState::new(EventKind::Pod, <Option<PodState>>::LANE?, unknown()))
}

/// Returns the line of the live screen that says which pod has the label and where the Service leads, as far as that is known.
pub(crate) fn in_a_line(view: &KubernetesView) -> Option<String> {
    let label = view.marked(PrimaryMark::Label).map(|nodes| {
        format!(
            "the primary's label is on {}",
            if nodes.is_empty() { "no pod".to_owned() } else { nodes.join(" and ") }
        )
    });
    let services = [&view.writes, &view.reads].into_iter().flatten().map(Payload::in_words);
    let parts: Vec<_> = label.into_iter().chain(services).collect();
    (!parts.is_empty()).then(|| format!("Kubernetes: {}", parts.join("; ")))
}
