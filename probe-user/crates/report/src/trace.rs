//! Finds the events behind a number in a report.

use std::time::Duration;

use crate::{kubernetes, system};
use netsplit_base::clock::BootInstant;
use netsplit_history::{Transition, TransitionKind, Write, Zero, hits};
use netsplit_protocol::events::{Event, EventKind};
use netsplit_spec::clients::APP;

/// Returns the event that caused a transition. `ordered` is the record, sorted by the boot clock.
pub(crate) fn of_transition<'e>(ordered: &[&'e Event], transition: &Transition) -> Option<&'e Event> {
    let (node, at) = (Some(transition.subject.as_str()), transition.at);
    let from = |moment| ordered[ordered.partition_point(|event| event.boot_ns < moment)..].iter().copied();
    match transition.what {
        // The estimate of another host's clock can change between a hit and its event.
        TransitionKind::CutHit => from(at - Duration::from_secs(1))
            .find(|event| event.node.as_deref() == node && hits(event).any(|hit| hit.first == Some(at))),
        TransitionKind::WritesStopped => from(at).find(|event| attempt(event) == Some(at)),
        TransitionKind::WritesBack => {
            from(at).take_while(|event| event.boot_ns == at).find(|event| event.write_by(APP).is_some())
        }
        what => {
            let of_pods = kubernetes::place(what).map(|(_, kind)| kind);
            let is_cause =
                |kind| kinds(what).contains(&kind) || of_pods == Some(kind) || system::can_cause(kind, what);
            from(at).take_while(|event| event.boot_ns == at).find(|event| is_cause(event.kind()))
        }
    }
}

/// Returns when the write began that ended with this event.
fn attempt(event: &Event) -> Option<BootInstant> {
    Some(Write::by(APP, event)?.begin)
}

/// Returns the kinds of event that can cause this change in any system.
fn kinds(what: TransitionKind) -> &'static [EventKind] {
    match what {
        TransitionKind::CutInForce => &[EventKind::Applied, EventKind::OtherCut],
        TransitionKind::CutHit => &[EventKind::Hit, EventKind::Reverted],
        TransitionKind::CutReverted => &[EventKind::Reverted, EventKind::OtherCutEnded],
        TransitionKind::LeaderLost
        | TransitionKind::LeaderElected
        | TransitionKind::LeaderMoved
        | TransitionKind::NoPrimaryBegins
        | TransitionKind::NoPrimaryEnds
        | TransitionKind::RoleChanged => &[EventKind::Role],
        TransitionKind::NodeWritable
        | TransitionKind::NodeNotWritable
        | TransitionKind::TwoPrimariesBegin
        | TransitionKind::TwoPrimariesEnd => &[EventKind::Writable],
        TransitionKind::AddressTaken
        | TransitionKind::AddressGivenUp
        | TransitionKind::TwoHoldersBegin
        | TransitionKind::TwoHoldersEnd => &[EventKind::Addresses],
        TransitionKind::KubernetesUnknown => &[EventKind::KubernetesUnseen],
        TransitionKind::KubernetesKnown => &[EventKind::Pod, EventKind::Service],
        _ => &[],
    }
}

/// Returns the event for a moment that a report names: that of a transition at this time, else any event in the same millisecond,
/// if possible not a write of `app`.
pub(crate) fn of_moment<'e>(
    ordered: &[&'e Event],
    zero: Zero,
    transitions: &[Transition],
    at_s: f64,
) -> Option<&'e Event> {
    let is_then = |moment_s: f64| (moment_s - at_s).abs() < 5e-4;
    for transition in transitions {
        if is_then(transition.at_s)
            && let Some(cause) = of_transition(ordered, transition)
        {
            return Some(cause);
        }
    }
    let seconds = |event: &Event| zero.seconds(event.boot_ns);
    let later =
        &ordered[ordered.partition_point(|event| seconds(event) < at_s && !is_then(seconds(event)))..];
    let then = &later[..later.partition_point(|event| is_then(seconds(event)))];
    let mut recorded = then.iter().filter(|event| event.line.is_some());
    recorded.clone().find(|event| event.write_by(APP).is_none()).or(recorded.next()).copied()
}
