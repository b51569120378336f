//! The record in the form that expectations need, and their evaluations.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Expression, Scope};
use netsplit_base::clock::{BootInstant, in_seconds};
use netsplit_history::{
    Course, Coverage, History, Transition, TransitionKind, View, Zero, before, cut_ends, first_fault,
    in_order, leaders_of_groups, member_back, new_leader, setup, sources_of_lead, touched, transitions, zero,
};
use netsplit_protocol::events::{Environment, Event, EventKind, Watched};
use netsplit_spec::{
    cluster::Timings,
    policy::{Role, Roles},
};

/// The record of one run, prepared once for all its expectations.
#[derive(Debug)]
pub struct Evidence<'run> {
    /// The events, sorted by the boot clock.
    pub events: Vec<&'run Event>,
    pub transitions: Vec<Transition>,
    /// The part of the figures that needs no limits.
    pub course: Course,
    /// The run's zero; `None` if nothing was recorded.
    pub zero: Option<Zero>,
    /// When the first cut came into force.
    pub first_cut: Option<BootInstant>,
    /// When the last cut was reverted.
    pub revert: Option<BootInstant>,
    /// When that revert began.
    revert_began: Option<BootInstant>,
    pub end: BootInstant,
    /// The last known state of everything before the first cut or action.
    pub start: View,
    /// The last known state of everything at the end.
    pub last: View,
    /// The node of each role when the first cut or action began.
    pub roles: Roles,
    /// Every node of the inventory, and every other one with a member key or a REST API, by name.
    pub nodes: Vec<String>,
    pub scope: Scope,
    /// The times in which something was not seen.
    pub coverage: Coverage,
    /// The same with the pauses of the clients beside nodes. An expectation about such a client cannot see into them.
    pub(super) with_pauses: Coverage,
    /// What the clients did. It is empty if nothing was recorded.
    pub history: History,
}

impl<'run> Evidence<'run> {
    pub fn new(events: &'run [Event], timings: Timings) -> Self {
        let ordered = in_order(events);
        let zero = zero(events);
        let first_cut = ordered.iter().find(|event| event.kind() == EventKind::Applied);
        let first_cut = first_cut.map(|event| event.boot_ns);
        let revert = ordered.iter().rfind(|event| event.kind() == EventKind::Reverted);
        let revert = revert.map(|event| event.boot_ns);
        // The first cut or action, whichever came first, fixes the roles.
        let fault = first_fault(&ordered).or(zero.map(|zero| zero.at)).unwrap_or_default();
        let start = View::after(before(&ordered, fault));
        let last = View::after(ordered.iter().copied());
        let (coverage, transitions) = (Coverage::of(&ordered), transitions(events));
        let history = zero.map_or_default(|zero| History::of(&ordered, zero));
        let mut evidence = Self {
            course: zero.map_or_default(|zero| Course::measure(&ordered, &history, &transitions, zero)),
            with_pauses: coverage
                .clone()
                .with(history.clients.iter().flat_map(|client| client.pauses.clone())),
            coverage,
            history,
            transitions,
            zero,
            first_cut,
            revert,
            revert_began: cut_ends(&ordered).map(|(at, _)| at).max(),
            end: ordered.last().map_or_default(|event| event.boot_ns),
            roles: roles_of_run(&ordered, fault, &start, &last),
            nodes: node_names(&ordered, &last),
            scope: scope_of_run(&ordered, timings, first_cut, revert),
            start,
            last,
            events: ordered,
        };
        evidence.forget_times_seen_late();
        evidence
    }

    /// Removes the time of each change that was seen late from the course, because that time is unknown.
    fn forget_times_seen_late(&mut self) {
        let Course { detection_s, leader_lost_s, new_leader_s, streaming_lost_s, member_lost_s, .. } =
            &mut self.course;
        for at_s in [detection_s, streaming_lost_s, member_lost_s] {
            at_s.take_if(|at_s| was_seen_late(&self.transitions, *at_s, false));
        }
        // Another change at the same moment can have been seen late.
        let is_of_lead = |it: &&Transition| it.what.ends_a_leadership() || it.elects_another_than(None);
        let of_lead: Vec<_> = self.transitions.iter().filter(is_of_lead).cloned().collect();
        for at_s in [leader_lost_s, new_leader_s] {
            at_s.take_if(|at_s| was_seen_late(&of_lead, *at_s, false));
        }
        if self.was_leader_lost_unseen() {
            self.course.leader_lost_s = None;
        }
        if let Some((_, back)) = member_back(&self.events)
            && self.coverage.late_since(&member_sources(&self.events), back).is_some()
        {
            self.course.member_back_s = None;
            self.course.member_back_after_revert_s = None;
        }
    }

    /// Returns whether the old leader was not seen when it lost the lead. A successor then shows only that it has lost the lead by now.
    fn was_leader_lost_unseen(&self) -> bool {
        let lost = self.transitions.iter().find(|change| Some(change.at_s) == self.course.leader_lost_s);
        let Some(lost) = lost else { return false };
        let old_leader = self.start.holder().map(str::to_owned);
        let sources = sources_of_lead(self.last.kind, old_leader.as_slice());
        self.coverage.late_since(&sources, lost.at).is_some()
    }

    /// Returns the course for a result. It lacks the times of an outage if a gap hides its beginning or its end.
    pub fn exact_course(&self) -> Course {
        let mut course = self.course.clone();
        let mut times = course.writes_stopped_s.into_iter().chain(course.writes_back_s);
        if times.any(|at_s| was_seen_late(&self.transitions, at_s, true)) {
            (course.writes_stopped_s, course.writes_back_s) = (None, None);
        }
        course
    }

    /// Evaluates a time span for this run, from the cluster's timings and the length of the cut.
    pub fn span(&self, expression: &Expression) -> Result<Duration, String> {
        expression.evaluate(&self.scope).map_err(|error| error.to_string())
    }

    /// Returns what a leader has, in the words of the system.
    pub(super) fn lead(&self) -> &'static str {
        self.last.kind.profile().lead.name
    }

    /// Returns the seconds from the run's zero.
    pub fn seconds(&self, at: BootInstant) -> Option<f64> {
        self.zero.map(|zero| zero.seconds(at))
    }

    /// Returns the nodes that have the role in this run; empty if no node had it.
    pub(crate) fn nodes_of(&self, role: &Role) -> Vec<String> {
        // Without a leader it is unknown which nodes are replicas.
        if self.roles.leader.is_none() && matches!(role, Role::AnyReplica | Role::OtherReplica) {
            return Vec::new();
        }
        let nodes: Vec<_> = self.nodes.iter().map(String::as_str).collect();
        self.roles.nodes(role, &nodes).into_iter().map(str::to_owned).collect()
    }

    /// Returns the evaluation for something that was seen at this moment, such as `pg1 after 2.0 s`.
    pub(super) fn seen_at(&self, met: bool, expected: String, what: &str, at: BootInstant) -> Evaluation {
        let at_s = self.seconds(at);
        Evaluation::met(met, expected, format!("{what} after {}", in_seconds(at_s.unwrap_or_default())))
            .at(at_s)
    }

    /// Returns the earliest time at which the cluster can react to what happened at this moment. For the revert, that is its beginning.
    pub(super) fn first_effect(&self, moment: BootInstant) -> BootInstant {
        self.revert_began.filter(|_| self.revert == Some(moment)).unwrap_or(moment)
    }

    /// Returns the first such transition at or after `from`.
    pub(super) fn first_change(
        &self,
        from: BootInstant,
        wanted: impl Fn(&Transition) -> bool,
    ) -> Option<&Transition> {
        self.transitions.iter().find(|change| change.at >= from && wanted(change))
    }

    /// Returns when a condition on these things was first seen to be true at or after `from`: `from` itself if it was true then.
    pub(super) fn first_time(
        &self,
        of: &[Watched],
        from: BootInstant,
        sees: impl Fn(&View) -> Option<bool>,
    ) -> FirstTime {
        let mut view = View::default();
        let (mut now, mut was_seen, mut is_first) = (None, false, true);
        for event in &self.events {
            if event.boot_ns >= from
                && std::mem::take(&mut is_first)
                && now == Some(true)
                && !self.coverage.is_blind(of, from)
            {
                return FirstTime::At(from);
            }
            view.take(event);
            now = sees(&view);
            was_seen |= now.is_some();
            if event.boot_ns >= from && now == Some(true) && !self.coverage.is_blind(of, event.boot_ns) {
                return FirstTime::At(event.boot_ns);
            }
        }
        if was_seen { FirstTime::Never } else { FirstTime::NotSeen }
    }
}

/// Returns the node of each role when the fault began, and the new leader after it. `start` is the view then, and `last` the view at the
/// end.
fn roles_of_run(ordered: &[&Event], fault: BootInstant, start: &View, last: &View) -> Roles {
    let mut roles = start.roles_now().at_the_start();
    roles.new_leader = new_leader(ordered, fault, start.holder());
    roles.nofailover.clone_from(&last.nofailover);
    roles.of_groups = leaders_of_groups(&before(ordered, fault).collect::<Vec<_>>());
    roles
}

/// Returns the sorted names of the inventory's nodes, and of every other node with a member key or a REST API.
fn node_names(ordered: &[&Event], last: &View) -> Vec<String> {
    let mut names: Vec<String> = last.members.keys().chain(last.rest.keys()).cloned().collect();
    for environment in ordered.iter().filter_map(|event| event.after::<Environment>()) {
        names.extend(environment.nodes.iter().cloned());
    }
    names.sort_unstable();
    names.dedup();
    names
}

/// Returns the values that the names in a time span have in this run.
fn scope_of_run(
    ordered: &[&Event],
    timings: Timings,
    first_cut: Option<BootInstant>,
    revert: Option<BootInstant>,
) -> Scope {
    let environment = ordered.iter().find_map(|event| event.after::<Environment>());
    Scope {
        timings,
        failover: environment.and_then(Environment::described_failover).unwrap_or_else(|| timings.failover()),
        cut: first_cut.zip(revert).map(|(begin, end)| end.since(begin)),
    }
}

/// Returns whether a change of the writes, or another one, at this time was seen after a gap. Several changes have the time at which a gap ends.
fn was_seen_late(transitions: &[Transition], at_s: f64, of_writes: bool) -> bool {
    let kinds = [TransitionKind::WritesStopped, TransitionKind::WritesBack];
    let mut meant = transitions.iter().filter(|change| kinds.contains(&change.what) == of_writes);
    meant.any(|change| change.at_s.total_cmp(&at_s).is_eq() && change.earliest_s.is_some())
}

/// Returns what shows whether the nodes serve that had a cut or an action.
pub(super) fn member_sources(ordered: &[&Event]) -> Vec<Watched> {
    let of_nodes =
        touched(ordered).into_iter().flat_map(|node| [Watched::State(node.clone()), Watched::Role(node)]);
    // The leader lists the standbys that stream.
    let leader =
        View::after(ordered.iter().copied()).holder().map(|leader| Watched::State(leader.to_owned()));
    of_nodes.chain(leader).chain([Watched::Store, Watched::Proxy]).collect()
}

/// Returns whether no outage was seen of clients that may notice none. If they find the leader themselves, an outage begins at once, and a
/// quick failover is too short to be one. A pooler lets them write to a primary whose port is cut.
pub(crate) fn uninterrupted(events: &[&Event], course: &Course) -> bool {
    let setup = setup(events);
    (setup.haproxy == Some(false) || setup.pooled)
        && course.writes_acknowledged.is_some()
        && course.writes_stopped_s.is_none()
}

/// When a condition was first true.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FirstTime {
    At(BootInstant),
    /// Never, as far as it was watched.
    Never,
    /// Unknown, because it was not watched.
    NotSeen,
}

/// Whether an expectation was met.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ExpectationVerdict {
    /// The expectation was met.
    Pass,
    /// The expectation was not met.
    Fail,
    /// The record does not show whether the expectation was met. For example, netsplit did not watch it, or the moment from which it
    /// counts never came.
    Error,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Evaluation {
    pub verdict: ExpectationVerdict,
    pub expected: String,
    pub observed: String,
    /// The moment that decided, in seconds on the run's clock.
    pub at_s: Option<f64>,
    /// The latest moment until which more watching can decide the expectation. `None` if more watching does not help.
    pub open_until: Option<BootInstant>,
}

impl Evaluation {
    pub(super) fn met(met: bool, expected: impl Into<String>, observed: impl Into<String>) -> Self {
        let verdict = if met { ExpectationVerdict::Pass } else { ExpectationVerdict::Fail };
        Self { verdict, expected: expected.into(), observed: observed.into(), at_s: None, open_until: None }
    }

    /// Returns the evaluation for a record that does not show whether the expectation was met.
    pub(super) fn unknown(expected: impl Into<String>, why: impl Into<String>) -> Self {
        Self { verdict: ExpectationVerdict::Error, ..Self::met(false, expected, why) }
    }

    /// Returns the evaluation for a run that ended before the time that the expectation is about.
    pub(super) fn too_early(evidence: &Evidence<'_>, expected: String, to: BootInstant) -> Self {
        let missing = to.since(evidence.end).as_secs_f64();
        Self::unknown(expected, format!("the run ended {missing:.1} s too early to tell")).open(evidence, to)
    }

    /// Adds that watching until this moment can decide the expectation, unless the record reaches that far.
    pub(super) fn open(self, evidence: &Evidence<'_>, until: BootInstant) -> Self {
        Self { open_until: Some(until).filter(|until| *until > evidence.end), ..self }
    }

    pub(super) fn at(self, at_s: Option<f64>) -> Self {
        Self { at_s, ..self }
    }
}

/// An expectation and its result, as `result.json` has them.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Judgement {
    /// The expectation's name.
    pub name: String,
    /// Whether the expectation was met.
    pub verdict: ExpectationVerdict,
    /// What the expectation requires, in words.
    pub expected: String,
    /// What netsplit observed, in words.
    pub observed: String,
    /// The time of the event that decided the verdict, in seconds on the run's clock.
    pub at_s: Option<f64>,
    /// Whether the suite's table shows this expectation. Missing if it does.
    #[serde(default = "yes", skip_serializing_if = "Clone::clone")]
    pub in_table: bool,
    /// Whether it only limits the outage, the lost writes or the split brain, so that a result says what was observed. Missing if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub limits_a_figure: bool,
}

impl Judgement {
    /// Makes a judgement without a time, which stands in a suite's table.
    pub fn new(name: String, verdict: ExpectationVerdict, expected: String, observed: String) -> Self {
        Self { name, verdict, expected, observed, at_s: None, in_table: true, limits_a_figure: false }
    }
}

fn yes() -> bool {
    true
}
