//! The timeline: transitions and steps as lines that a person reads.

use crate::{Tone, kubernetes, system};
use netsplit_base::clock::{in_seconds, in_short_seconds};
use netsplit_check::verdict::{RunResult, StepDoes};
use netsplit_history::{RESOLUTION, Transition, TransitionKind, TwoHolders, TwoWritable};
use netsplit_protocol::events::{Reverted, Watched};
use netsplit_spec::system::SystemKind;

#[derive(Clone, Debug, PartialEq)]
pub struct Line {
    /// Seconds on the run's clock.
    pub at_s: f64,
    pub tone: Tone,
    pub subject: String,
    pub text: String,
}

/// Returns the timeline of a run: its transitions, the steps that cause no transition of their own, and the gaps.
pub(super) fn timeline(result: &RunResult) -> Vec<Line> {
    timeline_of(result, |_| true)
}

/// Returns whether a reader needs this change to follow a run: it is about a cut, the lead, the clients' writes, or an alarm.
pub fn is_main(transition: &Transition) -> bool {
    use TransitionKind as Kind;
    let of_cut = [Kind::CutInForce, Kind::CutHit, Kind::CutReverted, Kind::CutsUnknown];
    let of_lead = [
        Kind::LeaderLost,
        Kind::LeaderElected,
        Kind::LeaderMoved,
        Kind::Demoted,
        Kind::RewindFailed,
        Kind::ContainerRestarted,
    ];
    let of_writes = [Kind::WritesStopped, Kind::WritesBack, Kind::TwoPrimariesBegin, Kind::TwoPrimariesEnd];
    let alarms =
        [Kind::TwoHoldersBegin, Kind::TwoHoldersEnd, Kind::TwoLabelledBegin, Kind::TwoEndpointsBegin];
    [&of_cut[..], &of_lead, &of_writes, &alarms].iter().any(|kinds| kinds.contains(&transition.what))
}

/// Returns the timeline with only the wanted transitions.
pub(super) fn timeline_of(result: &RunResult, wanted: fn(&Transition) -> bool) -> Vec<Line> {
    let kind = system::kind_of(result);
    let mut lines: Vec<Line> =
        result.transitions.iter().filter(|one| wanted(one)).map(|one| line_of(kind, one)).collect();
    for step in &result.steps {
        let has_transition = matches!(step.does, Some(StepDoes::Apply | StepDoes::Revert));
        if !has_transition {
            let text = step.what.clone();
            lines.push(Line { at_s: step.from_s, tone: Tone::Step, subject: "scenario".to_owned(), text });
        }
        if let Some(outcome) = step.action.as_ref().and_then(|action| action.outcome.clone()) {
            let at_s = step.to_s.unwrap_or(step.from_s);
            lines.push(Line { at_s, tone: Tone::Step, subject: "scenario".to_owned(), text: outcome });
        }
        if let Some(error) = &step.error {
            let at_s = step.to_s.unwrap_or(step.from_s);
            let text = format!("{}: {error}", step.what);
            lines.push(Line { at_s, tone: Tone::Bad, subject: "scenario".to_owned(), text });
        }
    }
    for gap in &result.grounds.gaps {
        // What the API server does not say has transitions of its own.
        let has_transition = gap.of.iter().all(|of| matches!(of, Watched::Pod(_) | Watched::Service));
        if has_transition || gap.to_s.is_some_and(|to_s| to_s - gap.from_s < RESOLUTION.as_secs_f64()) {
            continue;
        }
        let of: Vec<_> = gap.of.iter().map(ToString::to_string).collect();
        let until = gap.to_s.map_or("to the end".to_owned(), |to_s| format!("until {} s", signed(to_s)));
        let text = format!("not seen {until}: {}; {}", of.join(", "), gap.why);
        lines.push(Line { at_s: gap.from_s, tone: Tone::Change, subject: "netsplit".to_owned(), text });
    }
    lines.sort_by(|one, other| one.at_s.total_cmp(&other.at_s));
    lines
}

/// Returns seconds with their sign, but without a sign if they round to zero.
pub fn signed(at_s: f64) -> String {
    if at_s.abs() < 0.05 { "0.0".to_owned() } else { format!("{at_s:+.1}") }
}

/// Describes a change in the words of this kind of cluster.
pub fn line_of(kind: SystemKind, transition: &Transition) -> Line {
    let from = transition.from.as_deref().unwrap_or_default();
    let to = transition.to.as_deref().unwrap_or_default();
    let what = transition.what;
    let words = among_peers(what, from, to).filter(|_| transition.is_among_peers());
    let words =
        words.or_else(|| system::of(kind).words(what, from, to)).or_else(|| self::words(what, from, to));
    let (tone, text) = words.unwrap_or_else(|| (Tone::Change, format!("{what:?}: {to}, was {from}")));
    let text = if transition.times > 1 { format!("{text} ({} times)", transition.times) } else { text };
    let late = transition
        .earliest_s
        .map(|since| format!(" (seen late: it happened at some time since {} s)", signed(since)));
    let text = text + &late.unwrap_or_default();
    let subject = transition.group.map_or_else(
        || transition.subject.clone(),
        |group| format!("{} (group {group})", transition.subject),
    );
    Line { at_s: transition.at_s, tone, subject, text }
}

/// Peers have no leader. The node that stands for one is that to which the application writes.
fn among_peers(what: TransitionKind, from: &str, to: &str) -> Option<(Tone, String)> {
    Some(match what {
        TransitionKind::LeaderLost => (Tone::Bad, format!("no peer is left after {from}")),
        TransitionKind::LeaderElected => (Tone::Good, format!("{to} is a peer again")),
        TransitionKind::LeaderMoved => (Tone::Change, format!("the application moves from {from} to {to}")),
        _ => return None,
    })
}

/// Returns the words for a change that any system can have.
pub(crate) fn words(what: TransitionKind, from: &str, to: &str) -> Option<(Tone, String)> {
    Some(match what {
        TransitionKind::CutInForce => (Tone::Cut, format!("cut in force: {to}")),
        TransitionKind::CutHit if to.is_empty() => (Tone::Cut, "first packet hit".to_owned()),
        TransitionKind::CutHit => (Tone::Cut, format!("first packet hit: {to}")),
        TransitionKind::CutReverted if to == Reverted::REVERT => (Tone::Cut, "cut reverted".to_owned()),
        TransitionKind::CutReverted if to == Reverted::LEASE => {
            (Tone::Cut, "cut ended by its time limit".to_owned())
        }
        TransitionKind::CutReverted if to == Reverted::POD_GONE => {
            (Tone::Cut, "cut ended with its pod".to_owned())
        }
        TransitionKind::CutReverted if to == Reverted::REMOVED => {
            (Tone::Bad, "cut last seen; another command has ended it".to_owned())
        }
        TransitionKind::CutReverted if to == Reverted::AGENT_GONE => {
            (Tone::Bad, "cut ended, because its agent was lost".to_owned())
        }
        TransitionKind::CutReverted => (Tone::Cut, format!("cut reverted: {to}")),
        TransitionKind::CutsUnknown => (Tone::Bad, format!("cuts are unknown: {to}")),
        TransitionKind::CutsKnown => (Tone::Good, "cuts are known".to_owned()),
        TransitionKind::LeaderElected if from.is_empty() => (Tone::Good, format!("{to} is the leader")),
        TransitionKind::LeaderElected if from == to => (Tone::Good, format!("{to} is the leader again")),
        TransitionKind::LeaderElected => (Tone::Good, format!("{to} is the new leader, after {from}")),
        TransitionKind::WritesStopped => (Tone::Bad, "writes stop".to_owned()),
        TransitionKind::WritesBack => (Tone::Good, format!("writes are back, {from}")),
        TransitionKind::TwoPrimariesBegin => (Tone::Alarm, format!("TWO WRITABLE PRIMARIES: {to}")),
        TransitionKind::TwoPrimariesEnd => (Tone::Good, format!("one primary again, after {to}")),
        TransitionKind::AddressTaken => (Tone::Change, format!("holds the virtual address {to}")),
        TransitionKind::AddressGivenUp => (Tone::Change, format!("no longer holds the virtual address {to}")),
        TransitionKind::TwoHoldersBegin => (Tone::Alarm, format!("TWO HOLDERS OF {from}: {to}")),
        TransitionKind::TwoHoldersEnd => (Tone::Good, format!("one holder of {from} again, after {to}")),
        TransitionKind::LeaderLost => (Tone::Bad, format!("{from} no longer leads")),
        TransitionKind::LeaderMoved => (Tone::Change, format!("{to} is the new leader, after {from}")),
        TransitionKind::RoleChanged => role(from, to),
        TransitionKind::NodeWritable if !to.is_empty() => {
            (Tone::Change, format!("acknowledges writes as a {to}"))
        }
        TransitionKind::NodeNotWritable if !to.is_empty() => {
            (Tone::Change, "no longer acknowledges writes".to_owned())
        }
        TransitionKind::NodeWritable => (Tone::Change, "leads, and acknowledges writes".to_owned()),
        TransitionKind::NodeNotWritable => {
            (Tone::Change, "no longer acknowledges writes as the leader".to_owned())
        }
        _ => return kubernetes::words(what, from, to),
    })
}

/// Describes a node's new role. A role that is `down` or `unknown` has its reason after a colon.
fn role(from: &str, to: &str) -> (Tone, String) {
    let was = from.split_once(':').map_or(from, |(was, _)| was);
    match to.split_once(':') {
        Some((is, why)) => (Tone::Bad, format!("role is {is}, was {was}:{why}")),
        None => (if was == from { Tone::Change } else { Tone::Good }, format!("role is {to}, was {was}")),
    }
}

/// Returns a sentence for each time in which two nodes accepted writes, two machines held a virtual address, or Kubernetes took two pods for
/// the primary.
pub(super) fn together(result: &RunResult) -> Vec<String> {
    let windows = result.figures.course.two_writable_primaries.as_deref().unwrap_or_default();
    let mut lines: Vec<_> =
        windows.iter().map(|it| format!("Two nodes were writable: {}.", lasting(it, in_seconds))).collect();
    lines.extend(
        system::of(system::kind_of(result))
            .after_split_brain()
            .filter(|_| !windows.is_empty())
            .map(str::to_owned),
    );
    for TwoHolders { address, held } in &result.figures.course.two_holders {
        lines
            .push(format!("Two machines held the virtual address {address}: {}.", lasting(held, in_seconds)));
    }
    for time in &result.figures.course.two_pods {
        let (what, when) = (kubernetes::heading(time.mark), lasting(&time.held, in_short_seconds));
        lines.push(format!(
            "{what}: {when}. This alone is no split brain: it does not say which nodes accepted writes."
        ));
    }
    lines
}

fn lasting(window: &TwoWritable, length: fn(f64) -> String) -> String {
    let open = if window.open { ", and still when the run ended" } else { "" };
    format!(
        "{} for {}, from {} to {}{open}",
        window.nodes.join(" and "),
        length(window.to_s - window.from_s),
        in_seconds(window.from_s),
        in_seconds(window.to_s)
    )
}
