//! How the cluster ended.

use super::{Ground, Timetable, catch_up};
use netsplit_model::{
    accept::TimeLimit,
    clock::{BootInstant, in_seconds},
    events::{Checkpoint, Environment, EventKind, NodeRole},
};
use netsplit_record::{
    Accepted, Health, RESOLUTION, WorkInWords, app, checkpoint, health, milliseconds, put_back,
};
use netsplit_scenario::{Evidence, Scenario};

#[derive(Default)]
pub(super) struct Recovered {
    pub(super) ground: Ground,
    pub(super) after_s: Option<f64>,
    pub(super) limit_s: Option<f64>,
    /// Whether the run ended before its limit, and saw what the cluster still lacked.
    pub(super) ended_unhealthy: bool,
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
    fn of(scenario: &Scenario, evidence: &Evidence<'_>) -> Option<Self> {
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
        let put_back = Origin { at, name: "the faults were removed" };
        Some(Self { of_limit: put_back, of_recovery: put_back })
    }
}

pub(super) fn of(scenario: &Scenario, evidence: &Evidence<'_>) -> Recovered {
    let events = &evidence.events;
    let Some(on) = events.iter().find_map(|event| event.after::<Environment>()) else {
        return Recovered::default();
    };
    let unknown = |said: String| Ground::new(Accepted::Unknown, said);
    if let Some(why) = on.why_no_health() {
        return Recovered {
            ground: unknown(format!("whether the cluster is healthy is unknown: {why}")),
            ..Recovered::default()
        };
    }
    let waited_from = checkpoint(events, Checkpoint::PutBack);
    let limit = on.recovery().filter(|_| waited_from.is_some());
    // Without a checkpoint, the clients have ended before the record did.
    let last_write = || events.iter().rfind(|event| event.kind() == EventKind::Write).map(|it| it.boot_ns);
    let end = checkpoint(events, Checkpoint::End).or_else(last_write).unwrap_or(evidence.end);
    let Some(Origins { of_limit, of_recovery }) = Origins::of(scenario, evidence) else {
        return Recovered::default();
    };
    let from = of_limit.at;
    let nodes: Vec<_> = on.nodes.iter().map(String::as_str).collect();
    let at = |now| health(events, &nodes, from, now);
    let mut state = at(end);
    // A gap can begin between the recovery and the end of the run.
    if let (Health::Unseen(_) | Health::Unsettled, Some(before @ Health::Since { .. })) =
        (&state, checkpoint(events, Checkpoint::Healthy).map(at))
    {
        state = before;
    }
    let (mut after_s, mut ended_unhealthy) = (None, false);
    let ground = match catch_up::delayed(state, events) {
        Health::Since { .. } if let Some(node) = went_down(evidence, end) => Ground::new(
            Accepted::No,
            format!("the cluster had become healthy, but {node} was down when the run ended"),
        ),
        Health::Since { .. }
            if let Some(catch_up::Behind { node, writes, at }) = catch_up::still_behind(events) =>
        {
            let has_waited = limit.is_some_and(|limit| at >= from + limit);
            Ground::new(
                if has_waited { Accepted::No } else { Accepted::Unknown },
                format!(
                    "the node {node} had not caught up {}: it lacked the last {writes} writes",
                    of_limit.until(at)
                ),
            )
        }
        Health::Since { at, earliest } => {
            let is_exact = at.since(earliest) < RESOLUTION;
            let has_client =
                !evidence.coverage.gaps(&app()).any(|gap| gap.until.is_none() && gap.since < at + RESOLUTION);
            after_s = (is_exact && has_client).then(|| milliseconds(at.since(of_recovery.at).as_secs_f64()));
            // The default only says how long a run waits. A scenario may wait longer itself.
            let broken_limit = match on.accept.as_ref().and_then(|accept| accept.recovery) {
                Some(TimeLimit::AtMost(most)) if at > from + most => Some(most),
                _ => None,
            };
            let said = if broken_limit.is_some() { of_limit } else { of_recovery }.healthy_at(at, is_exact);
            let said = if has_client {
                said
            } else {
                format!("{said}, as far as its nodes show: the client was not seen")
            };
            match broken_limit {
                Some(most) => {
                    let holds = if earliest > from + most { Accepted::No } else { Accepted::Unknown };
                    Ground::new(
                        holds,
                        format!("{said}, and {} is acceptable", in_seconds(most.as_secs_f64())),
                    )
                }
                _ if !has_client => unknown(said),
                _ => {
                    let unchecked = WorkInWords::between(events, &nodes, from, end).unchecked;
                    Ground::new(Accepted::Yes, [vec![said], unchecked].concat().join("; "))
                }
            }
        }
        _ if end < from || (end == from && waited_from.is_none()) => {
            unknown("the run ended before it saw whether the cluster recovers".to_owned())
        }
        Health::Lacks(lacks) if limit.is_some_and(|limit| end >= from + limit) => {
            let said = format!("the cluster was not healthy {}: {}", of_limit.until(end), lacks.join("; "));
            Ground::new(Accepted::No, said)
        }
        Health::Lacks(lacks) => {
            ended_unhealthy = true;
            unknown(format!(
                "the cluster was not healthy yet when the run ended, {}: {}",
                of_limit.until(end),
                lacks.join("; ")
            ))
        }
        Health::Unsettled => {
            let pending = WorkInWords::between(events, &nodes, from, end).pending;
            unknown(unsettled_in_words(&of_limit.until(end), &pending))
        }
        Health::Unseen(gap) => unknown(format!(
            "whether the cluster recovered is unknown, because {} was not seen at the end: {}",
            gap.of, gap.why
        )),
    };
    Recovered { ground, after_s, ended_unhealthy, limit_s: limit.map(|limit| limit.as_secs_f64()) }
}

fn unsettled_in_words(when: &str, pending: &[String]) -> String {
    if pending.is_empty() {
        return format!("the cluster looked healthy for a moment when the run ended, {when}");
    }
    format!("the cluster had not shown that it works when the run ended, {when}: {}", pending.join("; "))
}

/// Returns a node whose server went down after this moment, while the rows were read back.
fn went_down<'e>(evidence: &'e Evidence<'_>, after: BootInstant) -> Option<&'e str> {
    let is_down = |node: &&str| {
        let here = evidence.events.iter().rev().filter(|event| event.node.as_deref() == Some(node));
        let known = here.filter_map(|event| event.after()).find(|role| !matches!(role, NodeRole::Unknown(_)));
        matches!(known, Some(NodeRole::Down(_))) || evidence.last.inside.get(*node) == Some(&None)
    };
    let later = evidence
        .events
        .iter()
        .filter(|event| event.boot_ns > after && matches!(event.kind(), EventKind::Role | EventKind::Inside));
    later.filter_map(|event| event.node.as_deref()).find(is_down)
}
