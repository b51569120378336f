//! Puts transitions as marks on their lanes.

use super::{
    CLIENTS, CLUSTER, CUT_OF, DONE, Lane, Mark, Record,
    cluster::{ADDRESS, SERVED, WRITABLE},
    node::{HAPROXY, ROLE},
    writes::WRITES,
};
use crate::{line, trace};
use netsplit_judge::record::{Transition, TransitionKind};
use netsplit_model::events::{EtcdState, InsideState, LeaderKey, MemberList, Payload, PortState, RestState};

/// Puts each transition on its lane. If the lane does not exist, only the timeline's table shows the transition.
pub(super) fn place(lanes: &mut [Lane], record: &Record<'_>, transitions: &[Transition]) {
    for transition in transitions {
        let (group, name) = lane_of(transition);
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
        let shown = line(transition);
        let event = trace::of_transition(record.events, transition);
        lane.marks.push(Mark {
            at_s: transition.at_s,
            tone: shown.tone,
            words: shown.text,
            line: event.and_then(|event| event.line),
        });
    }
}

fn lane_of(transition: &Transition) -> (String, String) {
    let node = || transition.subject.clone();
    let (group, name) = match transition.what {
        TransitionKind::CutInForce
        | TransitionKind::CutHit
        | TransitionKind::CutReverted
        | TransitionKind::CutsUnknown
        | TransitionKind::CutsKnown => {
            return (DONE.to_owned(), format!("{CUT_OF}{}", transition.subject));
        }
        TransitionKind::LeaderLost | TransitionKind::LeaderElected | TransitionKind::LeaderMoved => {
            (CLUSTER.to_owned(), <Option<LeaderKey>>::LANE)
        }
        TransitionKind::TwoPrimariesBegin | TransitionKind::TwoPrimariesEnd => {
            (CLUSTER.to_owned(), Some(WRITABLE))
        }
        TransitionKind::AddressTaken
        | TransitionKind::AddressGivenUp
        | TransitionKind::TwoHoldersBegin
        | TransitionKind::TwoHoldersEnd => (CLUSTER.to_owned(), Some(ADDRESS)),
        TransitionKind::NoPrimaryBegins | TransitionKind::NoPrimaryEnds => (CLUSTER.to_owned(), Some(SERVED)),
        TransitionKind::EtcdUnreachable | TransitionKind::EtcdReachable => {
            (CLUSTER.to_owned(), EtcdState::LANE)
        }
        TransitionKind::MaintenanceBegins | TransitionKind::MaintenanceEnds => {
            (CLUSTER.to_owned(), MemberList::LANE)
        }
        TransitionKind::WritesStopped | TransitionKind::WritesBack => (CLIENTS.to_owned(), Some(WRITES)),
        TransitionKind::MemberLost
        | TransitionKind::MemberBack
        | TransitionKind::ListState
        | TransitionKind::Demoted
        | TransitionKind::NotPromoted
        | TransitionKind::FailsafeHolds
        | TransitionKind::SynchronousChanged
        | TransitionKind::RewindFailed => (node(), Some(ROLE)),
        TransitionKind::RestAnswers
        | TransitionKind::RestSilent
        | TransitionKind::RestRole
        | TransitionKind::RestStatus
        | TransitionKind::Traceback
        | TransitionKind::BenignTraceback => (node(), RestState::LANE),
        TransitionKind::PortAccepts | TransitionKind::PortFails => (node(), PortState::LANE),
        TransitionKind::PostgresWritable
        | TransitionKind::RoleChanged
        | TransitionKind::NodeWritable
        | TransitionKind::NodeNotWritable
        | TransitionKind::PostgresReadOnly
        | TransitionKind::PostgresStopped
        | TransitionKind::TimelineGrew
        | TransitionKind::StreamingBegins
        | TransitionKind::StreamingEnds => (node(), InsideState::LANE),
        TransitionKind::ServerUp | TransitionKind::ServerDown => (node(), Some(HAPROXY)),
    };
    (group, name.unwrap_or_default().to_owned())
}
