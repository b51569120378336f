//! The changes that only Patroni has: their words, their lanes, and the events behind them.

use super::lanes::ROLE;
use crate::{Tone, lane_input::MarkPlace};
use netsplit_history::TransitionKind;
use netsplit_protocol::events::{EtcdState, EventKind, LeaderKey, MemberList, Payload, RestState};

/// Returns the words for a change, or `None` if the change is not of this family.
pub(crate) fn words(what: TransitionKind, from: &str, to: &str) -> Option<(Tone, String)> {
    Some(match what {
        TransitionKind::LeaderLost => (Tone::Bad, format!("leader key of {from} is gone")),
        TransitionKind::LeaderMoved => (Tone::Change, format!("leader key moves from {from} to {to}")),
        TransitionKind::NoPrimaryBegins => {
            (Tone::Bad, format!("{to} has the leader key, but HAProxy has no primary"))
        }
        TransitionKind::MemberLost => (Tone::Bad, "member key is gone: off the list".to_owned()),
        TransitionKind::MemberBack => (Tone::Good, format!("member key is back, as {to}")),
        TransitionKind::ListState => {
            (Tone::Change, format!("patronictl list: {}, was {}", stated(to), stated(from)))
        }
        TransitionKind::MaintenanceBegins => (Tone::Change, "maintenance mode begins".to_owned()),
        TransitionKind::MaintenanceEnds => (Tone::Change, "maintenance mode ends".to_owned()),
        TransitionKind::Traceback => (Tone::Bad, format!("traceback in Patroni's log: {to}")),
        TransitionKind::BenignTraceback => (Tone::Change, format!("benign traceback in Patroni's log: {to}")),
        TransitionKind::Demoted => (Tone::Bad, format!("Patroni demotes the primary: {to}")),
        TransitionKind::NotPromoted => (Tone::Change, format!("Patroni does not promote this standby: {to}")),
        TransitionKind::FailsafeHolds => {
            (Tone::Change, "Patroni keeps the primary without the DCS, by failsafe mode".to_owned())
        }
        TransitionKind::SynchronousChanged if !from.is_empty() => {
            (Tone::Change, format!("synchronous in the DCS: {to}, was {from}"))
        }
        TransitionKind::SynchronousChanged => (Tone::Change, synchronous(to)),
        TransitionKind::RewindFailed => (Tone::Bad, format!("pg_rewind from {to} failed")),
        TransitionKind::RestAnswers => (Tone::Good, format!("REST API answers: {to}")),
        TransitionKind::RestSilent => (Tone::Bad, format!("REST API: {to}")),
        TransitionKind::RestRole => (Tone::Change, format!("REST API says {to}, was {from}")),
        TransitionKind::RestStatus => (Tone::Change, format!("REST API answers {to}, was {from}")),
        TransitionKind::EtcdUnreachable => (Tone::Bad, to.to_owned()),
        TransitionKind::EtcdReachable => (Tone::Good, "reachable".to_owned()),
        _ => return None,
    })
}

fn synchronous(standbys: &str) -> String {
    match standbys {
        "" => "Patroni has no synchronous standby: commits wait for none".to_owned(),
        "*" => "Patroni has no synchronous standby: commits wait until there is one".to_owned(),
        _ => format!("Patroni makes {standbys} synchronous"),
    }
}

/// Returns a member's state for display; Patroni's can be empty.
fn stated(state: &str) -> &str {
    if state.is_empty() { "no state" } else { state }
}

/// Returns the lane that has the mark for a change.
pub(crate) fn place(what: TransitionKind) -> Option<MarkPlace> {
    Some(match what {
        TransitionKind::LeaderLost | TransitionKind::LeaderElected | TransitionKind::LeaderMoved => {
            MarkPlace::Cluster(<Option<LeaderKey>>::LANE?)
        }
        TransitionKind::EtcdUnreachable | TransitionKind::EtcdReachable => {
            MarkPlace::Cluster(EtcdState::LANE?)
        }
        TransitionKind::MaintenanceBegins | TransitionKind::MaintenanceEnds => {
            MarkPlace::Cluster(MemberList::LANE?)
        }
        TransitionKind::MemberLost
        | TransitionKind::MemberBack
        | TransitionKind::ListState
        | TransitionKind::Demoted
        | TransitionKind::NotPromoted
        | TransitionKind::FailsafeHolds
        | TransitionKind::SynchronousChanged
        | TransitionKind::RewindFailed => MarkPlace::Node(ROLE),
        TransitionKind::RestAnswers
        | TransitionKind::RestSilent
        | TransitionKind::RestRole
        | TransitionKind::RestStatus
        | TransitionKind::Traceback
        | TransitionKind::BenignTraceback => MarkPlace::Node(RestState::LANE?),
        _ => return None,
    })
}

/// Returns the kinds of event that can cause a change.
pub(crate) fn causes(what: TransitionKind) -> &'static [EventKind] {
    match what {
        TransitionKind::LeaderLost
        | TransitionKind::LeaderElected
        | TransitionKind::LeaderMoved
        | TransitionKind::NoPrimaryBegins
        | TransitionKind::NoPrimaryEnds => &[EventKind::LeaderKey],
        TransitionKind::MemberLost | TransitionKind::MemberBack => &[EventKind::MemberKey],
        TransitionKind::ListState | TransitionKind::MaintenanceBegins | TransitionKind::MaintenanceEnds => {
            &[EventKind::List]
        }
        TransitionKind::Traceback
        | TransitionKind::BenignTraceback
        | TransitionKind::Demoted
        | TransitionKind::NotPromoted
        | TransitionKind::FailsafeHolds
        | TransitionKind::SynchronousChanged
        | TransitionKind::RewindFailed => &[EventKind::Log],
        TransitionKind::RestAnswers
        | TransitionKind::RestSilent
        | TransitionKind::RestRole
        | TransitionKind::RestStatus => &[EventKind::Rest],
        TransitionKind::EtcdUnreachable | TransitionKind::EtcdReachable => &[EventKind::EtcdReachable],
        _ => &[],
    }
}
