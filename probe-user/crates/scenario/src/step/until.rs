//! `until`: waits until a condition is true of the cluster.

use std::{fmt, time::Duration};

use super::limits;
use crate::{
    Evidence, Expression, Logged, NodeCondition,
    node_condition::{ConditionSpec, words},
    uninterrupted,
};
use netsplit_history::{
    Course, MemberReturn, View, by_group, course, in_order, lacks_now, patroni::renews_the_key, writing,
};
use netsplit_protocol::events::{Environment, Event, EventKind, LogEntry, PatroniRound, StepMark, Watched};
use netsplit_spec::{
    clients::APP,
    cluster::Timings,
    document::{Reported, Table},
    policy::Role,
};

/// How long writes must continue on a healthy cluster without a cut before the step no longer waits for an outage.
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
    /// A node leads at this moment, so that `@leader` means one.
    HasLeader,
    /// Clients' writes have stopped.
    WritesStopped,
    /// Clients can write again after an outage.
    WritesBack,
    /// Clients can write at this moment.
    Writing,
    /// The nodes that were cut or acted on take part again, after the last revert or action.
    MemberBack,
    /// The cluster is [healthy](View::healthy), and acknowledges writes.
    Healthy,
    /// A condition is true at this moment.
    Node(NodeCondition),
    /// An entry was logged, since the run's zero.
    Logged(Logged),
    /// Patroni has renewed the leader key since the step began.
    LeaderRenewed,
    /// No harm goes on that is still within its limit in `[accept]`.
    LimitsDecided,
}

pub(super) const WORDS: [(&str, Condition); 10] = [
    ("leader-lost", Condition::LeaderLost),
    ("new-leader", Condition::NewLeader),
    ("has-leader", Condition::HasLeader),
    ("writes-stopped", Condition::WritesStopped),
    ("writes-back", Condition::WritesBack),
    ("writing", Condition::Writing),
    ("member-back", Condition::MemberBack),
    ("healthy", Condition::Healthy),
    ("leader-renewed", Condition::LeaderRenewed),
    ("limits-decided", Condition::LimitsDecided),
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
    pub fn needs_client(&self) -> bool {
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
        by_group(events).iter().enumerate().all(|(place, group)| {
            let condition = match (self, self.node()) {
                (_, Some(Role::LeaderOf(named))) => {
                    group.name.is_none_or(|name| name == *named).then_some(self)
                }
                (Self::Healthy | Self::Writing | Self::LimitsDecided, _) => Some(self),
                // The other groups may have had no outage.
                (Self::WritesBack, _) if place > 0 => Some(&Self::Writing),
                _ => (place == 0).then_some(self),
            };
            condition.is_none_or(|condition| condition.holds_in_group(&group.events, nodes, timings))
        })
    }

    fn holds_in_group(&self, events: &[Event], nodes: &[&str], timings: Timings) -> bool {
        match self {
            Self::LeaderLost => course(events).leader_lost_s.is_some(),
            Self::NewLeader => course(events).new_leader_s.is_some(),
            Self::HasLeader => View::after(in_order(events)).holder().is_some(),
            Self::WritesStopped => course(events).writes_stopped_s.is_some(),
            Self::WritesBack => writes_back(&in_order(events), &course(events), nodes, timings),
            Self::Writing => writing(&in_order(events)).is_some(),
            Self::MemberBack => MemberReturn::of(&in_order(events))
                .is_some_and(|member| member.back.is_some() || member.lacks_only_a_reader),
            Self::Healthy => lacks_now(&in_order(events), nodes).is_empty(),
            Self::LimitsDecided => limits::are_decided(events),
            Self::LeaderRenewed => is_renewed(&in_order(events)) || is_renewed_in_silence(events, timings),
            Self::Node(condition) => condition.now(&Evidence::new(events, timings)),
            Self::Logged(logged) => {
                let evidence = Evidence::new(events, timings);
                evidence.zero.is_some_and(|zero| logged.first(&evidence, zero.at).is_some())
            }
        }
    }
}

fn last_step<'e>(events: &[&'e Event]) -> Option<&'e Event> {
    let begins = |event: &&&Event| event.after::<StepMark>().is_some_and(StepMark::begins);
    events.iter().rfind(begins).copied()
}

fn is_renewed(events: &[&Event]) -> bool {
    last_step(events).is_some_and(|step| {
        let since = events.iter().filter(|event| event.boot_ns > step.boot_ns);
        since.filter_map(|event| event.after::<LogEntry>()).any(|entry| renews_the_key(&entry.text))
    })
}

/// With `log.deduplicate_heartbeat_logs`, Patroni logs a round only if it has another result than the one before. So a leader that logs
/// nothing from one round to the next has renewed its key.
fn is_renewed_in_silence(events: &[Event], timings: Timings) -> bool {
    let evidence = Evidence::new(events, timings);
    let Some((step, leader)) = last_step(&evidence.events).zip(evidence.last.holder()) else { return false };
    let own = evidence.events.iter().rev().filter(|event| event.node.as_deref() == Some(leader));
    let silent = own.take_while(|event| event.boot_ns > step.boot_ns && event.after::<LogEntry>().is_none());
    let rounds: Vec<_> =
        silent.filter(|event| event.after::<PatroniRound>().is_some()).map(|event| event.boot_ns).collect();
    let [last, .., first] = rounds[..] else { return false };
    // One round can have several queries.
    last.since(first) > Duration::from_secs(timings.loop_wait) / 2
        && evidence.coverage.hiding(&[Watched::Log(leader.to_owned())], first, last).is_none()
}

/// Returns whether clients write again after an outage, or the step has waited long enough for an outage that did not come. Writes to a
/// node that has lost the leader key do not count.
fn writes_back(events: &[&Event], course: &Course, nodes: &[&str], timings: Timings) -> bool {
    let view = View::after(events.iter().copied());
    let last_write = events.iter().rfind(|event| event.write_by(APP).is_some());
    if let Some(written_to) = last_write.and_then(|write| write.node.as_deref())
        && let Some(leader) = view.holder()
        && leader != written_to
    {
        return false;
    }
    if course.writes_back_s.is_some() {
        // That was the first outage, and another one may have begun.
        return writing(events).is_some();
    }
    let Some(patience) = patience_for_an_outage(events, course, &view, nodes, timings) else { return false };
    let goes_on = course.writes_stopped_s.is_none() && view.holder().is_some() && view.writable().len() < 2;
    goes_on && writing(events).is_some() && time_in_step(events).is_some_and(|waited| waited >= patience)
}

/// Returns how long the step waits for an outage that has not come. Returns `None` if one can still come at any time.
fn patience_for_an_outage(
    events: &[&Event],
    course: &Course,
    view: &View,
    nodes: &[&str],
    timings: Timings,
) -> Option<Duration> {
    let is_calm = !has_cut_in_force(events) && view.healthy(nodes);
    if uninterrupted(events, course) {
        let may_fail_over = !is_calm && course.new_leader_s.is_none();
        return Some(if may_fail_over { time_to_fail_over(events, timings) } else { UNDISTURBED });
    }
    if is_calm {
        return Some(time_to_fail_over(events, timings).max(UNDISTURBED));
    }
    // A load balancer can end the sessions at any time while a fault lasts.
    None
}

fn has_cut_in_force(events: &[&Event]) -> bool {
    let applied = events.iter().filter(|event| event.kind() == EventKind::Applied).count();
    let reverted = events.iter().filter(|event| event.kind() == EventKind::Reverted).count();
    applied > reverted
}

/// Returns how long after a fault the old primary may still accept writes.
fn time_to_fail_over(events: &[&Event], timings: Timings) -> Duration {
    match events.iter().find_map(|event| event.after::<Environment>()) {
        Some(environment) if !environment.kind().profile().lead.is_in_store => environment.failover(),
        // A primary that cannot renew its key accepts writes until it notices that, or until the key expires.
        _ => timings.ttl() + Duration::from_secs(timings.loop_wait + 2),
    }
}

/// Returns the time from the beginning of the last step to the last event.
fn time_in_step(events: &[&Event]) -> Option<Duration> {
    Some(events.last()?.boot_ns.since(last_step(events)?.boot_ns))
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
    use netsplit_protocol::events::{Source, WalReceiver};
    use netsplit_stories::{NODES, Story, boot};

    #[test]
    fn a_healthy_cluster_has_standbys_that_say_so_and_a_fresh_write() {
        let says = |story: Story, own| story.tell(0.5, "pg2", Source::Postgres, Some(own));
        let begun = || {
            Story::healthy()
                .streaming(-9.0, "pg1", &["pg2", "pg3"])
                .writing(-5.0, 0.0)
                .step(0.0, 1, "until", "begin")
        };
        let written = || begun().writing(0.2, 1.0);
        for (said, expected, story) in [
            ("all is well", true, says(written(), WalReceiver::Streaming)),
            ("commits hang", false, begun()),
            ("commits fail", false, written().write(3.0, 2.0, "unknown")),
            ("only the primary lists it", false, says(written(), WalReceiver::NotStreaming)),
            ("it is down", false, written().stopped(0.5, "pg2")),
            (
                "it was not rewound",
                false,
                says(written(), WalReceiver::Streaming).inside(0.6, "pg1", true, 2),
            ),
        ] {
            assert_eq!(Condition::Healthy.holds(&story.events, &NODES, Timings::FAST), expected, "{said}");
        }
    }

    #[test]
    fn writes_are_not_back_while_a_failover_can_still_come() {
        let cut = |until: f64| {
            let story = Story::healthy().set_up(|it| it.haproxy = Some(false)).applied(0.0, "pg1");
            story.step(0.1, 1, "until writes-back", "begin").writing(-5.0, until)
        };
        let by = |mut story: Story, node: &str| {
            let last = story.events.iter_mut().rfind(|event| event.write_by(APP).is_some()).unwrap();
            last.node = Some(node.to_owned());
            story
        };
        for (said, expected, story) in [
            ("the key can still expire", false, cut(12.0)),
            ("it has not expired", true, cut(25.0)),
            ("the old primary acknowledges", false, by(cut(25.0).leader(21.0, Some("pg2")), "pg1")),
            ("the new one does", true, by(cut(12.0).leader(5.0, Some("pg2")), "pg2")),
        ] {
            assert_eq!(Condition::WritesBack.holds(&story.events, &NODES, Timings::FAST), expected, "{said}");
        }
    }

    #[test]
    fn a_whole_round_without_an_entry_is_a_renewal() {
        let rounds = |node, moments: &[f64]| {
            let story = Story::healthy().log(-9.0, "pg1", "", "").step(0.1, 1, "until", "begin");
            moments.iter().fold(story, |story, at| story.tell(*at, node, Source::Patroni, PatroniRound {}))
        };
        for (said, expected, story) in [
            ("two rounds", true, rounds("pg1", &[1.0, 11.0])),
            ("one before the step", false, rounds("pg1", &[-5.0, 5.0])),
            ("two queries", false, rounds("pg1", &[1.0, 1.2])),
            ("a standby", false, rounds("pg2", &[1.0, 11.0])),
            (
                "an error",
                false,
                rounds("pg1", &[1.0, 11.0]).log(5.0, "pg1", "ERROR", "failed to update leader lock"),
            ),
        ] {
            assert_eq!(
                Condition::LeaderRenewed.holds(&story.events, &NODES, Timings::DEFAULT),
                expected,
                "{said}"
            );
        }
    }

    #[test]
    fn a_wait_for_writes_that_never_stop_misses_nothing() {
        let calm = |until| Story::healthy().step(0.1, 1, "until", "begin").writing(-5.0, until);
        let holds = |story: &Story| Condition::WritesBack.holds(&story.events, &NODES, Timings::FAST);
        let cut = calm(40.0).applied(0.0, "pg1");
        assert_eq!([&calm(12.0), &calm(40.0), &cut].map(holds), [false, true, false]);
        let missed = |story: &Story| {
            Condition::WritesBack.missed(&story.events, Timings::FAST, boot(0.1), Duration::from_secs(40))
        };
        assert_eq!(missed(&cut), None);
        assert_eq!(missed(&calm(30.0).write(40.0, 9.0, "failed")).as_deref(), Some("not within 40 s"));
    }

    #[test]
    fn the_end_of_an_earlier_outage_does_not_end_a_wait() {
        let first = Story::healthy().writing(-5.0, 0.0).applied(0.0, "pg1").write(9.0, 9.0, "acknowledged");
        let second = first.step(9.1, 3, "until", "begin").write(12.0, 2.5, "failed");
        let holds = |story: &Story| Condition::WritesBack.holds(&story.events, &NODES, Timings::FAST);
        assert!(!holds(&second) && holds(&second.writing(12.5, 13.0)));
    }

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
