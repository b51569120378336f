//! Puts transitions as marks on their lanes.

use super::{
    CLIENTS, CLUSTER, CUT_OF, DONE, Lane, Mark, Record,
    cluster::{ADDRESS, LEADER, WRITABLE},
    writes::WRITES,
};
use crate::{
    Tone, kubernetes,
    lane_input::MarkPlace,
    line_of,
    system::{self, StoreElection},
    trace,
};
use netsplit_history::{Transition, TransitionKind};
use netsplit_protocol::events::{NodeRole, Payload, Writable};
use netsplit_spec::system::SystemKind;

/// Puts each transition on its lane. If the lane does not exist, only the timeline's table shows the transition.
pub(super) fn place(lanes: &mut [Lane], record: &Record<'_>, transitions: &[Transition]) {
    for transition in transitions {
        let Some((group, name)) = lane_of(record.system, transition) else { continue };
        let about = |lane: &Lane| lane.group == group && lane.name == name;
        // Two cuts of one node have a lane each.
        let then = |lane: &Lane| {
            let (first, last) = (lane.spans.first(), lane.spans.last());
            first.is_some_and(|span| span.from_s <= transition.at_s)
                && last.is_some_and(|span| transition.at_s <= span.to_s)
        };
        let place = lanes.iter().position(|lane| about(lane) && then(lane));
        let Some(lane) = place.or_else(|| lanes.iter().position(about)).and_then(|at| lanes.get_mut(at))
        else {
            continue;
        };
        let shown = line_of(record.system, transition);
        let event = trace::of_transition(record.events, transition);
        lane.marks.push(Mark {
            at_s: transition.at_s,
            tone: shown.tone,
            words: shown.text,
            line: event.and_then(|event| event.line),
        });
    }
}

/// Marks each election on the lane of the DCS.
pub(super) fn place_elections(lanes: &mut [Lane], record: &Record<'_>) {
    let Some(lane) = lanes.iter_mut().find(|lane| lane.group == CLUSTER && lane.name == StoreElection::LANE)
    else {
        return;
    };
    for election in system::store_elections(record.events) {
        let (event, words) = (election.event, election.in_words());
        lane.marks.push(Mark { at_s: record.at(event), tone: Tone::Change, words, line: event.line });
    }
    lane.marks.sort_by(|one, other| one.at_s.total_cmp(&other.at_s));
}

/// Returns the group and the name of the lane for a change.
pub(crate) fn lane_of(kind: SystemKind, transition: &Transition) -> Option<(String, String)> {
    let Transition { what, subject, .. } = transition;
    Some(match system::of(kind).place(*what).or_else(|| general_place(*what))? {
        MarkPlace::Cluster(WRITABLE) => (CLIENTS.to_owned(), WRITABLE.to_owned()),
        MarkPlace::Cluster(name) => (CLUSTER.to_owned(), name.to_owned()),
        MarkPlace::Clients(name) => (CLIENTS.to_owned(), name.to_owned()),
        MarkPlace::Node(name) => (subject.clone(), name.to_owned()),
        MarkPlace::Cut => (DONE.to_owned(), format!("{CUT_OF}{subject}")),
    })
}

fn general_place(what: TransitionKind) -> Option<MarkPlace> {
    Some(match what {
        TransitionKind::CutInForce
        | TransitionKind::CutHit
        | TransitionKind::CutReverted
        | TransitionKind::CutsUnknown
        | TransitionKind::CutsKnown => MarkPlace::Cut,
        TransitionKind::LeaderLost | TransitionKind::LeaderElected | TransitionKind::LeaderMoved => {
            MarkPlace::Cluster(LEADER)
        }
        TransitionKind::TwoPrimariesBegin | TransitionKind::TwoPrimariesEnd => MarkPlace::Cluster(WRITABLE),
        TransitionKind::AddressTaken
        | TransitionKind::AddressGivenUp
        | TransitionKind::TwoHoldersBegin
        | TransitionKind::TwoHoldersEnd => MarkPlace::Cluster(ADDRESS),
        TransitionKind::WritesStopped | TransitionKind::WritesBack => MarkPlace::Clients(WRITES),
        TransitionKind::RoleChanged => MarkPlace::Node(NodeRole::LANE?),
        TransitionKind::NodeWritable | TransitionKind::NodeNotWritable => MarkPlace::Node(Writable::LANE?),
        TransitionKind::KubernetesUnknown | TransitionKind::KubernetesKnown => {
            MarkPlace::Cluster(kubernetes::LABEL)
        }
        _ => kubernetes::place(what)?.0,
    })
}
