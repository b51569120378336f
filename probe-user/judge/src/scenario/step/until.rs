//! `until`: waits until a condition is true of the cluster.

use std::{fmt, time::Duration};

use crate::{
    record::{Metrics, View, in_order, member_back, metrics},
    scenario::{
        Evidence, Expression, Logged, NodeCondition,
        node_condition::{ConditionSpec, words},
        uninterrupted,
    },
};
use netsplit_model::{
    cluster::Timings,
    document::{Reported, Table},
    events::{ClientWrite, Event, StepMark, WriteOutcome},
    policy::Role,
};

/// How long writes must continue before the step no longer waits for an outage.
const UNDISTURBED: Duration = Duration::from_secs(10);

/// A condition to wait for, with a time limit.
#[derive(Clone, Debug, PartialEq)]
pub struct UntilStep {
    pub condition: Condition,
    pub within: Expression,
    /// Whether the scenario ends if the condition does not come true in time. Otherwise it goes on, and an expectation decides.
    pub required: bool,
}

/// A condition on the record so far.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// The leader key is gone, or another node holds it.
    LeaderLost,
    /// Another node than before the cut holds the leader key.
    NewLeader,
    /// Clients' writes have stopped.
    WritesStopped,
    /// Clients can write again after an outage.
    WritesBack,
    /// Clients can write at this moment.
    Writing,
    /// The nodes that were cut or acted on take part again, after the last revert or action.
    MemberBack,
    /// The cluster is [healthy](View::healthy).
    Healthy,
    /// A condition is true at this moment.
    Node(NodeCondition),
    /// An entry was logged, since the run's zero.
    Logged(Logged),
}

pub(super) const WORDS: [(&str, Condition); 7] = [
    ("leader-lost", Condition::LeaderLost),
    ("new-leader", Condition::NewLeader),
    ("writes-stopped", Condition::WritesStopped),
    ("writes-back", Condition::WritesBack),
    ("writing", Condition::Writing),
    ("member-back", Condition::MemberBack),
    ("healthy", Condition::Healthy),
];

/// The kind of an `until`, as named in scenario files.
#[derive(Clone, Copy)]
enum Word {
    Plain(usize),
    Node(&'static ConditionSpec),
    Log,
}

impl Condition {
    /// Returns whether only netsplit's client can see the condition.
    pub(crate) fn needs_client(&self) -> bool {
        matches!(self, Self::WritesStopped | Self::WritesBack | Self::Writing)
    }

    /// Returns the role of the nodes that the condition is about, if it names one.
    pub(super) fn node(&self) -> Option<&Role> {
        match self {
            Self::Node(condition) => Some(&condition.node),
            Self::Logged(logged) => Some(&logged.node),
            _ => None,
        }
    }

    fn read(table: &Table<'_>) -> Result<Self, Reported> {
        let help = "say what to wait for, as in until = \"new-leader\"";
        let plain = WORDS.iter().enumerate().map(|(index, (text, _))| (*text, Word::Plain(index)));
        let plain: Vec<_> = plain.chain([("log", Word::Log)]).collect();
        match table.required("until", help)?.keyword(&words(&plain, Word::Node))? {
            Word::Plain(index) => Ok(WORDS[index].1.clone()),
            Word::Node(spec) => NodeCondition::read(spec, table).map(Self::Node),
            Word::Log => Logged::read(table, "contains").map(Self::Logged),
        }
    }

    /// Returns whether the condition is true after these events, in a cluster with these nodes and timings.
    pub fn holds(&self, events: &[Event], nodes: &[&str], timings: Timings) -> bool {
        match self {
            Self::LeaderLost => metrics(events).leader_lost_s.is_some(),
            Self::NewLeader => metrics(events).new_leader_s.is_some(),
            Self::WritesStopped => metrics(events).writes_stopped_s.is_some(),
            Self::WritesBack => {
                let metrics = metrics(events);
                metrics.writes_back_s.is_some() || undisturbed(&in_order(events), &metrics)
            }
            Self::Writing => writing(&in_order(events)),
            Self::MemberBack => member_back(&in_order(events)).is_some(),
            Self::Healthy => View::after(in_order(events)).healthy(nodes),
            Self::Node(condition) => condition.now(&Evidence::new(events, timings)),
            Self::Logged(logged) => {
                let evidence = Evidence::new(events, timings);
                evidence.zero.is_some_and(|zero| logged.first(&evidence, zero.at).is_some())
            }
        }
    }
}

fn last_step<'e>(events: &[&'e Event]) -> Option<&'e Event> {
    let begins = |event: &&&Event| event.after::<StepMark>().is_some_and(|mark| mark.phase == "begin");
    events.iter().rfind(begins).copied()
}

/// Returns whether the last write was acknowledged, and was sent after this step began. An older write does not show that clients can write now.
fn writing(events: &[&Event]) -> bool {
    let last = events.iter().rev().find_map(|event| Some((event, event.after::<ClientWrite>()?)));
    last.zip(last_step(events)).is_some_and(|((event, write), step)| {
        let took = Duration::from_millis(write.took_ms);
        write.outcome == WriteOutcome::Acknowledged && event.boot_ns.since(step.boot_ns) > took
    })
}

/// Returns whether this step has waited long enough for an outage that did not come.
fn undisturbed(events: &[&Event], metrics: &Metrics) -> bool {
    let waited = last_step(events).zip(events.last()).map(|(step, last)| last.boot_ns.since(step.boot_ns));
    waited.is_some_and(|waited| waited >= UNDISTURBED) && uninterrupted(events, metrics)
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(condition) => condition.fmt(f),
            Self::Logged(logged) => logged.fmt(f),
            plain => {
                f.pad(WORDS.iter().find(|(_, condition)| condition == plain).map_or("", |(word, _)| word))
            }
        }
    }
}

impl UntilStep {
    pub(super) fn read(table: &Table<'_>) -> Result<Self, Reported> {
        let condition = Condition::read(table);
        let within = table
            .required("within", "say how long to wait at most, as in within = \"2 * ttl\"")
            .and_then(Expression::read);
        let required = table.optional("required").map_or(Ok(false), |value| value.boolean());
        Ok(Self { condition: condition?, within: within?, required: required? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::story::Story;

    #[test]
    fn clients_write_if_the_last_write_of_this_step_was_acknowledged() {
        let story =
            || Story::healthy().write(0.5, 0.1, "acknowledged").step(1.0, 1, "until writing", "begin");
        let holds = |story: Story| Condition::Writing.holds(&story.events, &["pg1"], Timings::FAST);
        for (said, expected, story) in [
            ("nothing since the step began", false, story()),
            ("sent before the step", false, story().write(1.5, 0.6, "acknowledged")),
            ("sent after it began", true, story().write(1.5, 0.4, "acknowledged")),
            ("failed later", false, story().write(1.5, 0.4, "acknowledged").write(2.0, 0.1, "failed")),
            ("back", true, story().write(1.5, 0.4, "failed").write(2.0, 0.1, "acknowledged")),
        ] {
            assert_eq!(holds(story), expected, "{said}");
        }
    }
}
