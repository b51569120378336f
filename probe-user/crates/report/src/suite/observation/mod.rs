//! What the cluster did in a run, as a DBA would write it into the procedure. This file finds the facts, and `words` says them.

mod request;
mod words;

use super::{findings::state_in_short, run::SuiteRun};
use crate::{summary::longest_phase, system::kind_of, verdict::has_results_in_a_suite};
use netsplit_check::verdict::{RunResult, StepDoes, StepRecord};
use netsplit_history::{Accepted, Course, Figures, Transition, TransitionKind as Kind, WRITE_PAUSE};
use netsplit_protocol::events::{Acted, StepEffect};
use netsplit_scenario::{Check, ExpectationVerdict, Scenario};
use netsplit_spec::system::SystemKind;
use request::Request;

/// The number of facts in one sentence.
const MOST_FACTS: usize = 2;

/// One thing that the cluster did.
struct Fact<'r> {
    what: What<'r>,
    /// `None` if the fact is about no node, or if its name is unknown.
    node: Option<&'r str>,
    when: Option<When<'r>>,
}

#[derive(Clone, Copy, PartialEq)]
enum What<'r> {
    Refused(Request, u16),
    TookOver,
    LedAgain,
    ApplicationMoved,
    Demoted,
    LostTheLead,
    /// The old primary was still writable after the takeover.
    StayedWritable,
    NoneTookOver,
    KeptByFailsafe,
    RewindFailed,
    /// Patroni started PostgreSQL again.
    Restarted,
    Reinitialised,
    Maintenance,
    Traceback {
        is_harmless: bool,
    },
    NoTraceback,
    /// The node went out of service. The change says how that showed.
    Left(&'r Transition),
    /// The same for its return.
    Returned(&'r Transition),
    Stayed,
    NoFailoverSeen,
    KeptWriting,
    /// What kept clients from writing for most of an outage.
    Waited(&'static str),
    NothingSeen,
}

#[derive(Clone, Copy)]
struct When<'r> {
    /// Seconds from the start of the fault.
    at_s: f64,
    /// The last thing that netsplit did before. `None` if that is the first fault.
    after: Option<&'r StepRecord>,
    /// Whether it can have happened earlier, in a gap.
    is_seen_late: bool,
}

/// The changes that show a node out of service, and those that show its return. A DBA would name the first one that happened.
const LEAVING: [Kind; 7] = [
    Kind::ContainerRestarted,
    Kind::ServerDown,
    Kind::MemberLost,
    Kind::StreamingEnds,
    Kind::RoleChanged,
    Kind::PostgresStopped,
    Kind::NodeNotWritable,
];
const RETURNING: [Kind; 7] = [
    Kind::StreamingBegins,
    Kind::ServerUp,
    Kind::MemberBack,
    Kind::RoleChanged,
    Kind::PostgresReadOnly,
    Kind::PostgresWritable,
    Kind::NodeWritable,
];

/// Returns one sentence of what the cluster did. `None` if the run shows nothing about it.
pub(super) fn observation(run: &SuiteRun<'_>) -> Option<String> {
    let figures = run.figures.as_ref()?;
    if !has_results_in_a_suite(run.record) {
        return None;
    }
    let mut facts = match run.result {
        Some(result) => Timeline::of(result, run.scenario.as_ref())?.facts(),
        None => facts_of_course(&figures.course),
    };
    if facts.iter().all(|fact| matches!(fact.what, What::Stayed | What::NoFailoverSeen))
        && kept_writing(figures)
    {
        facts.push(Fact::timeless(What::KeptWriting, None));
    }
    if facts.is_empty() {
        facts.push(Fact::timeless(What::NothingSeen, None));
    }
    facts.truncate(MOST_FACTS);
    if let [Fact { when: Some(first), .. }, Fact { when: Some(second), .. }] = &facts[..]
        && second.at_s < first.at_s
    {
        facts.reverse();
    }
    Some(words::sentence(&facts))
}

impl<'r> Fact<'r> {
    fn timeless(what: What<'r>, node: Option<&'r str>) -> Self {
        Self { what, node, when: None }
    }
}

fn kept_writing(figures: &Figures) -> bool {
    let outage = figures.outage_of_the_cluster();
    !outage.is_open() && outage.value < Some(WRITE_PAUSE.as_secs_f64())
}

/// Returns what a suite's own result knows. It has no names of nodes.
fn facts_of_course(course: &Course) -> Vec<Fact<'static>> {
    let (what, at_s) = match (course.new_leader_s, course.leader_lost_s) {
        (Some(at_s), _) => (What::TookOver, at_s),
        (None, Some(at_s)) => (What::LostTheLead, at_s),
        (None, None) => return vec![Fact::timeless(What::NoFailoverSeen, None)],
    };
    vec![Fact { what, node: None, when: Some(When { at_s, after: None, is_seen_late: false }) }]
}

/// A run from its first fault on.
struct Timeline<'r> {
    result: &'r RunResult,
    scenario: Option<&'r Scenario>,
    changes: Vec<&'r Transition>,
    /// The steps that did something to the cluster.
    interventions: Vec<&'r StepRecord>,
}

impl<'r> Timeline<'r> {
    /// Returns `None` if the run did not begin.
    fn of(result: &'r RunResult, scenario: Option<&'r Scenario>) -> Option<Self> {
        if !result.has_begun() {
            return None;
        }
        let intervenes = |step: &&StepRecord| {
            matches!(step.does, Some(StepDoes::Apply | StepDoes::Revert | StepDoes::Act))
                || step.action.is_some()
        };
        let interventions: Vec<_> = result.steps.iter().filter(intervenes).collect();
        let start_s = interventions.first().map_or(0.0, |step| step.from_s);
        let changes = result.transitions.iter().filter(|change| change.at_s >= start_s).collect();
        Some(Self { result, scenario, changes, interventions })
    }

    /// Returns the facts, the most telling first.
    fn facts(&self) -> Vec<Fact<'r>> {
        let mut facts = Vec::new();
        facts.extend(self.tracebacks());
        facts.extend(self.interventions.iter().find_map(|step| Request::fact(step)));
        let lead = self.changes_of_lead();
        if lead.is_empty() {
            facts.extend(self.changes_under_one_leader());
        }
        facts.extend(lead);
        facts
    }

    fn first(&self, kind: Kind) -> Option<&'r Transition> {
        self.changes.iter().copied().find(|change| change.what == kind)
    }

    fn after(&self, earlier: &Transition) -> impl Iterator<Item = &'r Transition> + Clone {
        let at = earlier.at;
        self.changes.iter().copied().filter(move |change| change.at > at)
    }

    fn when(&self, change: &Transition) -> When<'r> {
        let is_origin = |(index, step): &(usize, &&StepRecord)| {
            step.from_s <= change.at_s && (*index > 0 || Request::of(step).is_some())
        };
        let after = self.interventions.iter().enumerate().rfind(is_origin).map(|(_, step)| *step);
        When { at_s: change.at_s, after, is_seen_late: change.earliest_s.is_some() }
    }

    /// Makes a fact about the subject of a change.
    fn fact(&self, what: What<'r>, change: &'r Transition) -> Fact<'r> {
        Fact { what, node: Some(&change.subject), when: Some(self.when(change)) }
    }

    /// Makes a fact about the node that leads after a change.
    fn fact_of_leader(&self, what: What<'r>, change: &'r Transition) -> Fact<'r> {
        Fact { node: change.to.as_deref(), ..self.fact(what, change) }
    }

    /// Returns nothing if the leader stayed the same all the time.
    fn changes_of_lead(&self) -> Vec<Fact<'r>> {
        let demotion = self.first(Kind::Demoted);
        let Some(end) = self.changes.iter().copied().find(|change| change.what.ends_a_leadership()) else {
            return demotion.map_or_else(Vec::new, |demotion| self.demotion_alone(demotion));
        };
        if end.is_among_peers() {
            let moved = self.first(Kind::LeaderMoved);
            return moved.iter().map(|moved| self.fact_of_leader(What::ApplicationMoved, moved)).collect();
        }
        let old = end.from.as_deref();
        let Some(takeover) = self.changes.iter().copied().find(|change| change.elects_another_than(old))
        else {
            let loss = match demotion {
                Some(demotion) => self.fact(What::Demoted, demotion),
                None => Fact { node: old, ..self.fact(What::LostTheLead, end) },
            };
            let sequel = match self.first(Kind::LeaderElected) {
                Some(election) => self.fact_of_leader(What::LedAgain, election),
                None => Fact::timeless(What::NoneTookOver, None),
            };
            return vec![loss, sequel];
        };
        let mut facts = vec![self.fact_of_leader(What::TookOver, takeover)];
        facts.extend(old.and_then(|old| self.stayed_writable(old)));
        facts.extend(self.next_takeover(takeover, old));
        facts.extend(self.first(Kind::RewindFailed).map(|failure| self.fact(What::RewindFailed, failure)));
        if let Some(demotion) = demotion
            && demotion.at < takeover.at
            && self.when(demotion).after.and_then(Request::of).is_none()
        {
            facts.push(self.fact(What::Demoted, demotion));
        }
        // A failover moves every node in some way. So only a third node that had a fault counts as one that left.
        let is_third =
            |node: &str| ![old, takeover.to.as_deref()].contains(&Some(node)) && self.had_a_fault(node);
        facts.extend(self.departure(is_third).map(|departure| self.fact(What::Left(departure), departure)));
        facts.extend(old.and_then(|old| self.return_of(old, takeover)));
        facts
    }

    /// Returns the facts of a primary that demoted itself, and was not seen to lose the leader key.
    fn demotion_alone(&self, demotion: &'r Transition) -> Vec<Fact<'r>> {
        let mut facts = vec![self.fact(What::Demoted, demotion)];
        let promotion = self.after(demotion).find(|change| change.what == Kind::PostgresWritable);
        facts.extend(promotion.map(|promotion| self.fact(What::Returned(promotion), promotion)));
        facts
    }

    fn stayed_writable(&self, old: &'r str) -> Option<Fact<'r>> {
        let nodes = self.first(Kind::TwoPrimariesBegin)?.to.as_deref()?;
        let is_among_them = nodes.split([' ', ',']).any(|node| node == old);
        is_among_them.then(|| Fact::timeless(What::StayedWritable, Some(old)))
    }

    fn next_takeover(&self, takeover: &Transition, old: Option<&str>) -> Option<Fact<'r>> {
        let next = self.after(takeover).find(|change| change.elects_another_than(takeover.to.as_deref()))?;
        let what = if next.to.as_deref() == old { What::LedAgain } else { What::TookOver };
        Some(self.fact_of_leader(what, next))
    }

    fn changes_under_one_leader(&self) -> Vec<Fact<'r>> {
        let mut facts = Vec::new();
        facts.extend(self.first(Kind::FailsafeHolds).map(|change| self.fact(What::KeptByFailsafe, change)));
        facts.extend(self.first(Kind::MaintenanceBegins).map(|_| Fact::timeless(What::Maintenance, None)));
        let departure = self.most_telling_departure();
        let is_requested =
            self.interventions.iter().any(|step| Request::of(step).is_some_and(Request::stops_a_node));
        if let Some(restart) = self.restart() {
            facts.push(self.fact(What::Restarted, restart));
            facts.extend(self.leader_stayed());
            return facts;
        }
        if let Some(departure) = departure
            && !is_requested
        {
            facts.push(self.fact(What::Left(departure), departure));
        }
        if facts.is_empty() && !kept_writing(&self.result.figures) {
            facts.extend(self.longest_wait());
        }
        let stayed = self.leader_stayed();
        let back = departure.and_then(|departure| self.return_of(&departure.subject, departure));
        // After an outage, a reader first asks whether there was a failover.
        let order = if kept_writing(&self.result.figures) { [back, stayed] } else { [stayed, back] };
        facts.extend(order.into_iter().flatten());
        facts
    }

    /// Prefers a leader that had a fault, and then any node that had one.
    fn most_telling_departure(&self) -> Option<&'r Transition> {
        let leader = self.result.phases.iter().find_map(|phase| phase.node.as_deref());
        self.departure(|node| self.had_a_fault(node) && Some(node) == leader)
            .or_else(|| self.departure(|node| self.had_a_fault(node)))
            .or_else(|| self.departure(|_| true))
    }

    fn longest_wait(&self) -> Option<Fact<'r>> {
        let (_, phase) = longest_phase(self.result)?;
        Some(Fact::timeless(What::Waited(state_in_short(phase.state)?), None))
    }

    fn had_a_fault(&self, node: &str) -> bool {
        let actions = self.interventions.iter().filter_map(|step| step.action.as_ref());
        self.result.cuts.iter().any(|rule| rule.node == node)
            || actions.flat_map(Acted::names).any(|name| name == node)
    }

    /// Returns the most telling sign that one of these nodes went out of service.
    fn departure(&self, is_meant: impl Fn(&str) -> bool) -> Option<&'r Transition> {
        let of_nodes = self.changes.iter().copied().filter(|change| is_meant(&change.subject));
        LEAVING.iter().find_map(|kind| of_nodes.clone().find(|change| change.what == *kind))
    }

    fn return_of(&self, node: &str, departure: &Transition) -> Option<Fact<'r>> {
        let later = self.after(departure).filter(|change| change.subject == node);
        let back =
            RETURNING.iter().find_map(|kind| later.clone().filter(|change| change.what == *kind).last())?;
        Some(self.fact(What::Returned(back), back))
    }

    /// Returns when PostgreSQL answered again, if the scenario had ended a server, and only Patroni can have started it.
    fn restart(&self) -> Option<&'r Transition> {
        let mut steps = self.scenario?.steps.iter();
        let ends_a_server = steps.any(|step| matches!(step.effect(), StepEffect::Stop | StepEffect::Kill));
        let is_managed =
            kind_of(self.result) == SystemKind::Patroni && self.first(Kind::MaintenanceBegins).is_none();
        if !ends_a_server || !is_managed {
            return None;
        }
        let stop = self.first(Kind::PostgresStopped)?;
        let start = self.after(stop).find(|change| {
            change.subject == stop.subject
                && matches!(change.what, Kind::PostgresWritable | Kind::PostgresReadOnly)
        })?;
        let had_help =
            self.interventions.iter().any(|step| stop.at_s < step.from_s && step.from_s < start.at_s);
        if had_help { None } else { Some(start) }
    }

    /// Returns `None` if netsplit knows no roles of this system.
    fn leader_stayed(&self) -> Option<Fact<'r>> {
        let system = self.result.environment.as_ref()?.system.as_ref();
        if system.is_some_and(|system| !system.roles) {
            return None;
        }
        let of_outage = self.result.phases.iter().find_map(|phase| phase.node.as_deref());
        let of_writes = self.result.figures.at_risk.as_ref().map(|writes| writes.primary.as_str());
        // Peers have no leader, and a failover can hide in a gap.
        if system.is_some() || self.result.grounds.coverage.holds != Accepted::Yes {
            return Some(Fact::timeless(What::NoFailoverSeen, None));
        }
        Some(Fact::timeless(What::Stayed, of_outage.or(of_writes)))
    }

    /// Returns what Patroni's log had, if the scenario asks for its tracebacks.
    fn tracebacks(&self) -> Option<Fact<'r>> {
        let mut expectations = self.scenario?.expectations.iter();
        let asked =
            expectations.rfind(|expectation| matches!(expectation.check, Check::Tracebacks { .. }))?;
        if let Some(traceback) = self.first(Kind::Traceback).or_else(|| self.first(Kind::BenignTraceback)) {
            let is_harmless = traceback.what == Kind::BenignTraceback;
            return Some(self.fact(What::Traceback { is_harmless }, traceback));
        }
        let judgement = self.result.expectations.iter().find(|judgement| judgement.name == asked.name)?;
        (judgement.verdict == ExpectationVerdict::Pass).then(|| Fact::timeless(What::NoTraceback, None))
    }
}
