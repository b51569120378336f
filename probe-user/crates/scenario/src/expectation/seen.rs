//! Expectations about nodes: that a condition comes true or stays true, and that they take part again.

use std::{slice, time::Duration};

use super::{
    Evaluation, Evidence, ExpectationVerdict, FirstTime, Stretch, Timing, Window, evidence::member_sources,
    timing::Extent,
};
use crate::{ExpectedState, NodeCondition};
use netsplit_base::clock::BootInstant;
use netsplit_history::{MemberReturn, RESOLUTION, View, touched};
use netsplit_protocol::events::Watched;
use netsplit_spec::policy::Role;

/// Within this time, a standby has shown that it follows its leader, or that it stands still.
const TO_SHOW_WORK: Duration = Duration::from_secs(5);

pub(super) fn seen(evidence: &Evidence<'_>, condition: &NodeCondition, timing: &Timing) -> Evaluation {
    let nodes = evidence.nodes_of(&condition.node);
    if nodes.is_empty() {
        let observed = format!("no node was {} in this run", condition.node);
        let unknown = Evaluation::unknown(condition.to_string(), observed);
        // A node can still become the new leader.
        return match (timing, &condition.node) {
            (Timing::Within(window), Role::NewLeader) if let Ok(bounds) = window.bounds("", evidence) => {
                unknown.open(evidence, bounds.to())
            }
            _ => unknown,
        };
    }
    match timing {
        Timing::Within(window) => within(evidence, condition, &nodes, window),
        Timing::Throughout(stretch) => throughout(evidence, condition, &nodes, stretch),
    }
}

/// What is said of nodes that cannot come back, because they were not away.
pub(super) const STAYED: &str = "the nodes take part, and were not seen to leave";

/// Returns whether the nodes that had a cut or an action serve, without having been away.
pub(super) fn have_stayed(evidence: &Evidence<'_>) -> bool {
    MemberReturn::of(&evidence.events).is_none()
        && evidence.course.member_lost_s.is_none()
        && touched(&evidence.events).iter().all(|node| evidence.last.serves(node))
}

/// Checks that every node that was cut took part again after the last revert.
pub(super) fn members_back(evidence: &Evidence<'_>, window: &Window) -> Evaluation {
    let what = "the nodes that were cut take part again";
    let member = MemberReturn::of(&evidence.events);
    let back = member.and_then(|member| member.back);
    let mut evaluation = window.judge_first(what, evidence, &member_sources(&evidence.events), |_| back);
    if evaluation.verdict == ExpectationVerdict::Fail && member.is_some_and(|member| member.is_inexact) {
        let why = "unknown: netsplit did not see when the standbys had caught up, and reads were answered";
        let unknown = Evaluation::unknown(evaluation.expected, why);
        return match window.bounds(what, evidence) {
            Ok(bounds) if member.is_some_and(|member| member.is_pending) => {
                unknown.open(evidence, bounds.to() + TO_SHOW_WORK)
            }
            _ => unknown,
        };
    }
    if evaluation.verdict == ExpectationVerdict::Fail && have_stayed(evidence) {
        STAYED.clone_into(&mut evaluation.observed);
    }
    evaluation
}

/// Checks that the condition was true of all selected nodes at one moment in the window.
fn within(
    evidence: &Evidence<'_>,
    condition: &NodeCondition,
    nodes: &[String],
    window: &Window,
) -> Evaluation {
    let what = condition.in_words(&nodes.join(" and "));
    let bounds = match window.bounds(&what, evidence) {
        Ok(bounds) => bounds,
        Err(evaluation) => return evaluation,
    };
    let sources = sources(evidence, condition, nodes);
    let moment = match evidence
        .first_time(&sources, bounds.from, |view| condition.all(&evidence.start, view, nodes))
    {
        FirstTime::At(moment) => Some(moment),
        FirstTime::Never => None,
        FirstTime::NotSeen => return not_seen(evidence, condition, nodes, what, "was never seen"),
    };
    if moment.is_none_or(|moment| moment > bounds.to()) {
        let in_window = evidence.events.iter().copied().take_while(|event| event.boot_ns <= bounds.to());
        if condition.all(&evidence.start, &View::after(in_window), nodes).is_none() {
            // A host that boots can still be seen in time.
            return not_seen(evidence, condition, nodes, what, "was not seen to the end")
                .open(evidence, bounds.to());
        }
    }
    // What was true when the window began is no change.
    let seen = moment.map(|at| evidence.sighting(if at == bounds.from { &[] } else { &sources }, at));
    let mut evaluation = window.judge(&what, evidence, bounds, &sources, seen);
    if moment.is_none() {
        let last = condition.shown_of(&evidence.last, nodes);
        evaluation.observed = format!("{} ({last} at the end)", evaluation.observed);
    }
    evaluation
}

/// Returns what shows the condition on these nodes.
pub(super) fn sources(evidence: &Evidence<'_>, condition: &NodeCondition, nodes: &[String]) -> Vec<Watched> {
    let each = |of: fn(String) -> Watched| nodes.iter().cloned().map(of);
    match condition.state {
        ExpectedState::Server { .. } => vec![Watched::Proxy],
        ExpectedState::Rest(_) | ExpectedState::Port(_) => vec![Watched::Outside],
        ExpectedState::MemberKey { .. } | ExpectedState::Listed(_) => vec![Watched::Store],
        ExpectedState::Command(_) | ExpectedState::Process { .. } => each(Watched::Node).collect(),
        ExpectedState::Role(_) | ExpectedState::Inside { .. } => {
            each(Watched::State).chain(each(Watched::Role)).collect()
        }
        ExpectedState::Replication { .. } => each(Watched::State)
            .chain(evidence.last.holder().map(|leader| Watched::State(leader.to_owned())))
            .collect(),
    }
}

/// Checks that the condition was true of all selected nodes all the time.
fn throughout(
    evidence: &Evidence<'_>,
    condition: &NodeCondition,
    nodes: &[String],
    stretch: &Stretch,
) -> Evaluation {
    let what = condition.in_words(&nodes.join(" and "));
    let extent = match stretch.extent(evidence) {
        Ok(extent) => extent,
        Err(why) => return Evaluation::unknown(format!("{what} throughout"), why),
    };
    let expected = format!("{what} {}", stretch.in_words(extent));
    let to = evidence.first_effect(extent.to).max(extent.from);
    let sources = sources(evidence, condition, nodes);
    match stay(evidence, condition, nodes, Extent { to, ..extent }) {
        Stay::NotSeen => not_seen(evidence, condition, nodes, expected, "was never seen"),
        Stay::SeenInPart => not_seen(evidence, condition, nodes, expected, "was not seen all the time"),
        Stay::Whole { .. } if let Some(unknown) = evidence.hidden(&sources, &expected, extent.from, to) => {
            unknown
        }
        Stay::Whole { .. } if extent.to > evidence.end => {
            Evaluation::too_early(evidence, expected, extent.to)
        }
        Stay::Whole { has_flickered } => {
            let observed =
                if has_flickered { "true, except for single failed probes" } else { "true the whole time" };
            Evaluation::met(true, expected, observed).at(evidence.seconds(extent.to))
        }
        Stay::Broken(Violation { since, shown }) => evidence.seen_at(false, expected, &shown, since),
    }
}

/// Whether a condition stayed true in a stretch of time.
enum Stay {
    Whole {
        /// Whether a probe failed for too short a time to count.
        has_flickered: bool,
    },
    Broken(Violation),
    /// It was not seen to be false, but was unknown for a part of the time.
    SeenInPart,
    NotSeen,
}

/// A time in which the condition is false.
struct Violation {
    since: BootInstant,
    /// The state of the nodes when it began, in words.
    shown: String,
}

/// How much of a stretch of time shows whether the condition is true.
#[derive(Default)]
struct Visibility {
    was_known: bool,
    /// Whether the condition was unknown for at least the [`RESOLUTION`] without a break.
    has_gap: bool,
    unknown_since: Option<BootInstant>,
}

impl Visibility {
    /// Adds the time between two events.
    fn add(&mut self, from: BootInstant, until: BootInstant, is_known: bool) {
        if is_known {
            self.was_known = true;
            self.unknown_since = None;
        } else {
            let since = *self.unknown_since.get_or_insert(from);
            self.has_gap |= until.since(since) >= RESOLUTION;
        }
    }

    /// Returns the result for a condition without a violation.
    fn without_violation(&self, has_flickered: bool) -> Stay {
        match (self.was_known, self.has_gap) {
            (true, false) => Stay::Whole { has_flickered },
            (true, true) => Stay::SeenInPart,
            (false, _) => Stay::NotSeen,
        }
    }
}

/// A condition on some nodes, with what shows it on each of them.
struct WatchedNodes<'a> {
    evidence: &'a Evidence<'a>,
    condition: &'a NodeCondition,
    sources: Vec<(&'a String, Vec<Watched>)>,
}

impl<'a> WatchedNodes<'a> {
    fn new(evidence: &'a Evidence<'a>, condition: &'a NodeCondition, nodes: &'a [String]) -> Self {
        let sources = nodes.iter().map(|node| (node, sources(evidence, condition, slice::from_ref(node))));
        Self { evidence, condition, sources: sources.collect() }
    }

    /// Corrects what the view says of all nodes (`last_known`) for the gaps at this moment.
    ///
    /// What was last seen of a node before a gap may be out of date in it. So the other nodes can show that the condition is false, but not
    /// that it is true.
    fn despite_gaps(&self, last_known: Option<bool>, view: &View, at: BootInstant) -> Option<bool> {
        let mut in_sight = Vec::new();
        for (node, sources) in &self.sources {
            if !self.evidence.coverage.is_blind(sources, at) {
                in_sight.push(String::clone(node));
            }
        }
        if in_sight.len() == self.sources.len() {
            return last_known;
        }
        match self.condition.all(&self.evidence.start, view, &in_sight) {
            Some(false) => Some(false),
            Some(true) | None => None,
        }
    }
}

/// Follows the condition from event to event. Returns at the first violation that lasts longer than a flicker of the probe.
fn stay(evidence: &Evidence<'_>, condition: &NodeCondition, nodes: &[String], extent: Extent) -> Stay {
    let watched = WatchedNodes::new(evidence, condition, nodes);
    let mut view = View::default();
    let mut events = evidence.events.iter().peekable();
    while let Some(event) = events.next_if(|event| event.boot_ns <= extent.from) {
        view.take(event);
    }

    let mut visibility = Visibility::default();
    let mut violation: Option<Violation> = None;
    let mut has_flickered = false;
    let mut at = extent.from;
    loop {
        // The state at `at` holds until the next event.
        let next = events.next_if(|event| event.boot_ns <= extent.to);
        let until = next.map_or(extent.to, |next| next.boot_ns);

        let last_known = condition.all(&evidence.start, &view, nodes);
        visibility.add(at, until, last_known.is_some());
        match watched.despite_gaps(last_known, &view, at) {
            Some(true) => violation = None,
            Some(false) if violation.is_none() => {
                violation = Some(Violation { since: at, shown: condition.shown_of(&view, nodes) });
            }
            Some(false) | None => {}
        }
        let flicker = condition.flicker(&view, nodes);
        if let Some(lasting) =
            violation.take_if(|open| flicker.is_zero() || until.since(open.since) > flicker)
        {
            return Stay::Broken(lasting);
        }
        has_flickered |= violation.is_some();

        let Some(next) = next else { return visibility.without_violation(has_flickered) };
        view.take(next);
        at = until;
    }
}

/// Returns the evaluation for a record that does not show the condition. `why` says what was not seen of the nodes.
fn not_seen(
    evidence: &Evidence<'_>,
    condition: &NodeCondition,
    nodes: &[String],
    expected: String,
    why: &str,
) -> Evaluation {
    let cause = condition.why_unknown(evidence, nodes).map_or_default(|cause| format!(": {cause}"));
    let observed = format!("{} of {} {why}{cause}", condition.watched(), nodes.join(" and "));
    Evaluation::unknown(expected, observed)
}
