//! How the cluster ended.

use std::time::Duration;

use super::{Ground, Timetable, catch_up};
use netsplit_base::clock::{BootInstant, in_seconds};
use netsplit_history::{
    Accepted, Health, RESOLUTION, Unseen, View, WorkInWords, app, checkpoint, health, milliseconds, put_back,
};
use netsplit_protocol::events::RunMethod;
use netsplit_protocol::events::{
    Checkpoint, Environment, EventKind, GapCause, LeftBehind, NodeRole, StepMark, Watched, WriteOutcome,
};
use netsplit_scenario::{Evidence, Scenario};
use netsplit_spec::{accept::TimeLimit, clients::APP};

#[derive(Default)]
pub(super) struct Recovered {
    pub(super) ground: Ground,
    pub(super) after_s: Option<f64>,
    pub(super) limit_s: Option<f64>,
    /// Whether the run ended before its limit, and saw what the cluster still lacked.
    pub(super) ended_unhealthy: bool,
    pub(super) unchecked: Vec<String>,
}

impl Recovered {
    fn new(holds: Accepted, words: impl Into<String>) -> Self {
        Self { ground: Ground::new(holds, words), ..Self::default() }
    }
}

/// A moment from which a time of recovery counts.
#[derive(Clone, Copy)]
struct Origin {
    at: BootInstant,
    name: &'static str,
}

impl Origin {
    fn until(self, moment: BootInstant) -> String {
        format!("{} after {}", in_seconds(moment.since(self.at).as_secs_f64()), self.name)
    }

    fn healthy_at(self, moment: BootInstant, is_exact: bool) -> String {
        if moment <= self.at {
            return format!("the cluster was healthy when {}, and stayed so", self.name);
        }
        format!("the cluster was healthy {}{}", if is_exact { "" } else { "at most " }, self.until(moment))
    }
}

/// The two origins of a run. They differ if its last action, such as a switchover, put nothing back: the effect of that can last as long as
/// the steps do.
struct Origins {
    of_limit: Origin,
    of_recovery: Origin,
}

impl Origins {
    fn find(scenario: &Scenario, evidence: &Evidence<'_>) -> Option<Self> {
        let table = Timetable::of(scenario, evidence);
        let end_of_steps = Origin { at: table.end, name: "the steps ended" };
        let Some(at) = put_back(&evidence.events) else {
            let of_limit = Origin { at: evidence.zero?.at, name: "the run began" };
            let of_recovery = if table.steps.is_empty() { of_limit } else { end_of_steps };
            return Some(Self { of_limit, of_recovery });
        };
        let last =
            table.steps.iter().rfind(|step| step.action.is_some() && step.end == at && !step.restores());
        // A reboot ends its own fault.
        if last.and_then(|step| step.cluster_action()).is_some_and(|action| action.lasts().is_none()) {
            return Some(Self {
                of_limit: Origin { at, name: "the last action ended" },
                of_recovery: end_of_steps,
            });
        }
        // Maintenance mode can end long after the faults, so the cluster's state then says nothing about their removal.
        let name = if !is_to_end_maintenance(&table, evidence, at) {
            "the faults were removed"
        } else if stays_in_maintenance(evidence) {
            "netsplit tried to end maintenance mode"
        } else {
            "maintenance mode ended"
        };
        let put_back = Origin { at, name };
        Some(Self { of_limit: put_back, of_recovery: put_back })
    }
}

/// Returns whether Patroni is in maintenance mode at the end of the record, or may be.
fn stays_in_maintenance(evidence: &Evidence<'_>) -> bool {
    let marks = evidence.events.iter().filter_map(|event| event.after::<StepMark>());
    is_listed_as_paused(evidence) || marks.flat_map(|mark| &mark.left_behind).any(LeftBehind::is_maintenance)
}

fn is_listed_as_paused(evidence: &Evidence<'_>) -> bool {
    evidence.last.list.as_ref().is_some_and(|list| list.paused)
}

/// Returns whether a step or the clean-up was to switch maintenance mode off at this moment.
fn is_to_end_maintenance(table: &Timetable<'_>, evidence: &Evidence<'_>, at: BootInstant) -> bool {
    let Some(last_switch) = table.steps.iter().rfind(|step| step.maintenance().is_some()) else {
        return false;
    };
    if last_switch.maintenance() == Some(false) {
        return last_switch.end == at;
    }
    evidence.events.iter().any(|event| event.boot_ns == at && event.after().is_some_and(StepMark::is_undo))
}

/// Judges whether the cluster became healthy after the faults.
pub(super) fn judge(scenario: &Scenario, evidence: &Evidence<'_>) -> Recovered {
    let Some(environment) = evidence.events.iter().find_map(|event| event.after::<Environment>()) else {
        return Recovered::default();
    };
    if let Some(why) = environment.why_no_health() {
        return Recovered::new(
            Accepted::Unknown,
            format!("whether the cluster is healthy is unknown: {why}"),
        );
    }
    let Some(origins) = Origins::find(scenario, evidence) else { return Recovered::default() };
    let recovery = Recovery::new(evidence, environment, &origins);
    Recovered { limit_s: recovery.wait_limit.map(|limit| limit.as_secs_f64()), ..recovery.judge() }
}

/// The part of a run in which the cluster had to become healthy.
struct Recovery<'r> {
    evidence: &'r Evidence<'r>,
    nodes: Vec<&'r str>,
    /// The moment from which the limits count.
    start: Origin,
    /// The moment from which the reported time of recovery counts.
    reported_from: Origin,
    /// When the run stopped watching the cluster's health.
    end: BootInstant,
    /// Whether the run began to wait for a healthy cluster.
    has_waited: bool,
    /// How long the run would wait. `None` if it did not wait.
    wait_limit: Option<Duration>,
    /// The `recovery` of `[accept]`. Its default does not count here: that only says how long a run waits, and a scenario may wait longer
    /// itself.
    acceptable: Option<Duration>,
}

impl<'r> Recovery<'r> {
    fn new(evidence: &'r Evidence<'r>, environment: &'r Environment, origins: &Origins) -> Self {
        let has_waited = checkpoint(&evidence.events, Checkpoint::PutBack).is_some();
        let acceptable = match environment.accept.as_ref().and_then(|accept| accept.recovery) {
            Some(TimeLimit::AtMost(most)) => Some(most),
            _ => None,
        };
        Self {
            evidence,
            nodes: environment.nodes.iter().map(String::as_str).collect(),
            start: origins.of_limit,
            reported_from: origins.of_recovery,
            end: end_of_watch(evidence),
            has_waited,
            wait_limit: if has_waited { environment.recovery() } else { None },
            acceptable,
        }
    }

    fn judge(&self) -> Recovered {
        match catch_up::delayed(self.health_at_the_end(), &self.evidence.events) {
            Health::Since { at, earliest } => match self.judge_relapse() {
                Some(not_recovered) => not_recovered,
                None => self.judge_healthy(at, earliest),
            },
            _ if self.has_ended_too_soon() => {
                Recovered::new(Accepted::Unknown, "the run ended before it saw whether the cluster recovers")
            }
            Health::Lacks(lacks) => self.judge_unhealthy(&lacks),
            Health::Unsettled => {
                let words = unsettled_in_words(&self.start.until(self.end), &self.work().pending);
                Recovered::new(Accepted::Unknown, words)
            }
            Health::Unseen(gap) => {
                let words = format!(
                    "whether the cluster recovered is unknown, because {} was not seen at the end: {}",
                    gap.of, gap.why
                );
                Recovered::new(Accepted::Unknown, words)
            }
        }
    }

    fn health_at_the_end(&self) -> Health {
        let events = &self.evidence.events;
        let at_the_end = health(events, &self.nodes, self.start.at, self.end);
        // A gap can begin between the recovery and the end of the run.
        if matches!(at_the_end, Health::Unseen(_) | Health::Unsettled)
            && let Some(seen_healthy) = checkpoint(events, Checkpoint::Healthy)
            && let earlier @ Health::Since { .. } = health(events, &self.nodes, self.start.at, seen_healthy)
            && !self.has_seen_node_fail()
        {
            return earlier;
        }
        at_the_end
    }

    /// Returns whether a node that was still seen at the end did not serve then. A gap elsewhere does not hide that.
    fn has_seen_node_fail(&self) -> bool {
        let view =
            View::after(self.evidence.events.iter().copied().take_while(|event| event.boot_ns <= self.end));
        for &node in &self.nodes {
            let sources = [Watched::State(node.to_owned()), Watched::Role(node.to_owned())];
            let is_hidden = self.evidence.coverage.gaps(&sources).any(|gap| gap.end() >= self.end);
            let has_role = !matches!(view.roles.of(node), Some(NodeRole::Unknown(_)));
            if !is_hidden && has_role && !view.serves(node) {
                return true;
            }
        }
        false
    }

    /// Judges a cluster that looked healthy, if a node went down after that, or was behind when the rows were read back.
    fn judge_relapse(&self) -> Option<Recovered> {
        let seen_healthy = checkpoint(&self.evidence.events, Checkpoint::Healthy).unwrap_or(self.end);
        if let Some(node) = went_down(self.evidence, seen_healthy) {
            let words = format!("the cluster had become healthy, but {node} was down when the run ended");
            return Some(Recovered::new(Accepted::No, words));
        }
        let Some(catch_up::Behind { node, writes, at }) = catch_up::still_behind(&self.evidence.events)
        else {
            let node = catch_up::not_read_again(&self.evidence.events)?;
            let words = format!("the node {node} had been behind, and its last `read` failed");
            return Some(Recovered::new(Accepted::Unknown, words));
        };
        let holds = if self.is_wait_over(at) { Accepted::No } else { Accepted::Unknown };
        let when = self.start.until(at);
        let words = format!("the node {node} had not caught up {when}: it lacked the last {writes} writes");
        Some(Recovered::new(holds, words))
    }

    /// Judges a cluster that has been healthy since `at`. If a gap came before that, it may have been healthy since `earliest`.
    fn judge_healthy(&self, at: BootInstant, earliest: BootInstant) -> Recovered {
        let is_exact = at.since(earliest) < RESOLUTION;
        let was_client_seen = self.was_client_seen(at);
        let exceeded_limit = self.acceptable.filter(|most| at > self.start.at + *most);

        let origin = if exceeded_limit.is_some() { self.start } else { self.reported_from };
        let mut words = origin.healthy_at(at, is_exact);
        if !was_client_seen {
            words.push_str(", as far as its nodes show: the client was not seen");
        }
        let mut recovered = match exceeded_limit {
            Some(most) => {
                let holds = if earliest > self.start.at + most { Accepted::No } else { Accepted::Unknown };
                Recovered::new(
                    holds,
                    format!("{words}, and {} is acceptable", in_seconds(most.as_secs_f64())),
                )
            }
            None if was_client_seen => self.judge_caveats(words),
            None => Recovered::new(Accepted::Unknown, words),
        };
        if is_exact && was_client_seen {
            recovered.after_s = Some(milliseconds(at.since(self.reported_from.at).as_secs_f64()));
        }
        recovered
    }

    /// Judges a cluster that has recovered in time, as `healthy` says, by what that leaves out.
    fn judge_caveats(&self, healthy: String) -> Recovered {
        let WorkInWords { unchecked, has_doubt, .. } = self.work();
        let mut words = [vec![healthy], unchecked.clone()].concat().join("; ");
        let is_paused = is_listed_as_paused(self.evidence);
        if is_paused {
            words.push_str("; but Patroni is still in maintenance mode, and would not fail over");
        }
        let are_strict = RunMethod::of(&self.evidence.events).has_strict_defaults;
        if are_strict && is_paused {
            Recovered::new(Accepted::No, words)
        } else if are_strict && has_doubt {
            Recovered::new(Accepted::Unknown, words)
        } else {
            Recovered { unchecked, ..Recovered::new(Accepted::Yes, words) }
        }
    }

    /// Judges a cluster that still lacks something. It has failed only if the run has waited for the whole limit.
    fn judge_unhealthy(&self, lacks: &[String]) -> Recovered {
        let when = self.start.until(self.end);
        let lacks = lacks.join("; ");
        if self.is_wait_over(self.end) {
            return Recovered::new(Accepted::No, format!("the cluster was not healthy {when}: {lacks}"));
        }
        let words = format!("the cluster was not healthy yet when the run ended, {when}: {lacks}");
        Recovered { ended_unhealthy: true, ..Recovered::new(Accepted::Unknown, words) }
    }

    /// Returns whether the run gave the cluster no time at all.
    fn has_ended_too_soon(&self) -> bool {
        self.end < self.start.at || (self.end == self.start.at && !self.has_waited)
    }

    fn is_wait_over(&self, moment: BootInstant) -> bool {
        self.wait_limit.is_some_and(|limit| moment >= self.start.at + limit)
    }

    /// Returns false if the client `app` has a gap until the end, which began by about this moment or while its writes failed.
    fn was_client_seen(&self, moment: BootInstant) -> bool {
        let client = app();
        let lasts = |gap: &&Unseen| {
            gap.until.is_none_or(|until| gap.cause == GapCause::Connection && until + RESOLUTION > self.end)
        };
        let Some(gap) = self.evidence.coverage.gaps(&client).find(lasts) else {
            return true;
        };
        let last = self.evidence.history.client(APP).and_then(|app| app.writes.last());
        let has_failed = last.is_some_and(|write| write.outcome != WriteOutcome::Acknowledged);
        gap.since >= moment + RESOLUTION && !(has_failed && gap.since < self.end)
    }

    fn work(&self) -> WorkInWords {
        WorkInWords::between(&self.evidence.events, &self.nodes, self.start.at, self.end)
    }
}

/// Returns when the run stopped watching the cluster's health.
fn end_of_watch(evidence: &Evidence<'_>) -> BootInstant {
    if let Some(end) = checkpoint(&evidence.events, Checkpoint::End) {
        return end;
    }
    // Without a checkpoint, the clients have ended before the record did.
    let last_write = evidence.history.client(APP).and_then(|app| app.writes.last());
    last_write.map_or(evidence.end, |write| write.end)
}

fn unsettled_in_words(when: &str, pending: &[String]) -> String {
    if pending.is_empty() {
        return format!("the cluster looked healthy for a moment when the run ended, {when}");
    }
    format!("the cluster had not shown that it works when the run ended, {when}: {}", pending.join("; "))
}

/// Returns a node whose server went down after this moment, and was not seen to come back.
fn went_down<'e>(evidence: &'e Evidence<'_>, after: BootInstant) -> Option<&'e str> {
    let later = evidence
        .events
        .iter()
        .filter(|event| event.boot_ns > after && matches!(event.kind(), EventKind::Role | EventKind::Inside));
    later.filter_map(|event| event.node.as_deref()).find(|node| is_down_at_the_end(evidence, node))
}

fn is_down_at_the_end(evidence: &Evidence<'_>, node: &str) -> bool {
    let newest_first = evidence.events.iter().rev().filter(|event| event.node.as_deref() == Some(node));
    let mut roles = newest_first.filter_map(|event| event.after::<NodeRole>());
    let last_known = roles.find(|role| !matches!(role, NodeRole::Unknown(_)));
    matches!(last_known, Some(NodeRole::Down(_))) || evidence.last.inside.get(node) == Some(&None)
}
