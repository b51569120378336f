//! The timeline: transitions and steps as lines that a person reads.

use netsplit_judge::{
    record::{Transition, TransitionKind, TwoHolders, TwoWritable},
    verdict::RunResult,
};
use netsplit_model::{clock::in_seconds, events::Reverted};

#[derive(Clone, Debug, PartialEq)]
pub struct Line {
    /// Seconds on the run's clock.
    pub at_s: f64,
    pub tone: Tone,
    pub subject: String,
    pub text: String,
}

/// The meaning of a line, which decides its colour and symbol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// A cut was applied, hit or reverted.
    Cut,
    /// Something was lost.
    Bad,
    /// Something came back.
    Good,
    /// Something changed.
    Change,
    /// Two nodes accept writes.
    Alarm,
    /// A step of the scenario.
    Step,
}

impl Tone {
    pub fn symbol(self) -> &'static str {
        match self {
            Self::Cut => "✂",
            Self::Bad => "▼",
            Self::Good => "▲",
            Self::Change => "◆",
            Self::Alarm => "‼",
            Self::Step => "·",
        }
    }

    /// Returns the name of its CSS class.
    pub(super) fn class(self) -> &'static str {
        match self {
            Self::Cut => "cut",
            Self::Bad => "bad",
            Self::Good => "good",
            Self::Change => "change",
            Self::Alarm => "alarm",
            Self::Step => "step",
        }
    }
}

/// Returns the timeline of a run: its transitions, and the steps that cause no transition of their own.
pub(super) fn timeline(result: &RunResult) -> Vec<Line> {
    let mut lines: Vec<Line> = result.transitions.iter().map(line).collect();
    for step in &result.steps {
        let has_transition = step.what.starts_with("apply") || step.what.starts_with("revert");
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
    lines.sort_by(|one, other| one.at_s.total_cmp(&other.at_s));
    lines
}

/// Returns seconds with their sign, but without a sign if they round to zero.
pub(super) fn signed(at_s: f64) -> String {
    if at_s.abs() < 0.05 { "0.0".to_owned() } else { format!("{at_s:+.1}") }
}

pub fn line(transition: &Transition) -> Line {
    let from = transition.from.as_deref().unwrap_or_default();
    let to = transition.to.as_deref().unwrap_or_default();
    let (tone, text) = match transition.what {
        TransitionKind::CutInForce => (Tone::Cut, format!("cut in force: {to}")),
        TransitionKind::CutHit if to.is_empty() => (Tone::Cut, "first packet hit".to_owned()),
        TransitionKind::CutHit => (Tone::Cut, format!("first packet hit: {to}")),
        TransitionKind::CutReverted if to == Reverted::REVERT => (Tone::Cut, "cut reverted".to_owned()),
        TransitionKind::CutReverted if to == Reverted::LEASE => {
            (Tone::Cut, "cut ended by its lease".to_owned())
        }
        TransitionKind::CutReverted => (Tone::Cut, format!("cut reverted: {to}")),
        TransitionKind::CutsUnknown => (Tone::Bad, format!("cuts are unknown: {to}")),
        TransitionKind::CutsKnown => (Tone::Good, "cuts are known".to_owned()),
        TransitionKind::LeaderLost => (Tone::Bad, format!("leader key of {from} is gone")),
        TransitionKind::LeaderElected if from.is_empty() => (Tone::Good, format!("{to} is the leader")),
        TransitionKind::LeaderElected if from == to => (Tone::Good, format!("{to} is the leader again")),
        TransitionKind::LeaderElected => (Tone::Good, format!("{to} is the new leader, after {from}")),
        TransitionKind::LeaderMoved => (Tone::Change, format!("leader key moves from {from} to {to}")),
        TransitionKind::MemberLost => (Tone::Bad, "member key is gone: off the list".to_owned()),
        TransitionKind::MemberBack => (Tone::Good, format!("member key is back, as {to}")),
        TransitionKind::ListState => {
            (Tone::Change, format!("patronictl list: {}, was {}", stated(to), stated(from)))
        }
        TransitionKind::MaintenanceBegins => (Tone::Change, "maintenance mode begins".to_owned()),
        TransitionKind::MaintenanceEnds => (Tone::Change, "maintenance mode ends".to_owned()),
        TransitionKind::StreamingBegins => (Tone::Good, format!("streams from {to}")),
        TransitionKind::StreamingEnds => (Tone::Bad, format!("streams no longer from {from}")),
        TransitionKind::Traceback => (Tone::Bad, format!("traceback in Patroni's log: {to}")),
        TransitionKind::BenignTraceback => (Tone::Change, format!("benign traceback in Patroni's log: {to}")),
        TransitionKind::Demoted => (Tone::Bad, format!("Patroni demotes the primary: {to}")),
        TransitionKind::NotPromoted => (Tone::Change, format!("Patroni does not promote this standby: {to}")),
        TransitionKind::FailsafeHolds => {
            (Tone::Change, "Patroni keeps the primary without the store, by failsafe mode".to_owned())
        }
        TransitionKind::SynchronousChanged => (Tone::Change, synchronous(to)),
        TransitionKind::RewindFailed => (Tone::Bad, format!("pg_rewind from {to} failed")),
        TransitionKind::RestAnswers => (Tone::Good, format!("REST API answers: {to}")),
        TransitionKind::RestSilent => (Tone::Bad, format!("REST API: {to}")),
        TransitionKind::RestRole => (Tone::Change, format!("REST API says {to}, was {from}")),
        TransitionKind::RestStatus => (Tone::Change, format!("REST API answers {to}, was {from}")),
        TransitionKind::PortAccepts => (Tone::Good, "PostgreSQL's port serves clients".to_owned()),
        TransitionKind::PortFails => (Tone::Bad, format!("PostgreSQL's port: {to}")),
        TransitionKind::ServerUp => (Tone::Good, format!("HAProxy: {to}")),
        TransitionKind::ServerDown => (Tone::Bad, format!("HAProxy: {to}")),
        TransitionKind::NoPrimaryBegins => (Tone::Bad, format!("{to} leads, but HAProxy has no primary")),
        TransitionKind::NoPrimaryEnds => {
            (Tone::Change, format!("a node led for {to} while HAProxy had no primary"))
        }
        TransitionKind::PostgresWritable => (Tone::Change, format!("PostgreSQL is writable, was {from}")),
        TransitionKind::PostgresReadOnly => (Tone::Change, format!("PostgreSQL is read-only, was {from}")),
        TransitionKind::PostgresStopped => {
            (Tone::Bad, format!("PostgreSQL does not answer inside, was {from}"))
        }
        TransitionKind::TimelineGrew => (Tone::Change, format!("WAL timeline {to}, was {from}")),
        TransitionKind::RoleChanged => (Tone::Change, format!("{to}, was {from}")),
        TransitionKind::NodeWritable => (Tone::Change, "leads, and acknowledges writes".to_owned()),
        TransitionKind::NodeNotWritable => {
            (Tone::Change, "no longer acknowledges writes as the leader".to_owned())
        }
        TransitionKind::WritesStopped => (Tone::Bad, "writes stop".to_owned()),
        TransitionKind::WritesBack => (Tone::Good, format!("writes are back, {from}")),
        TransitionKind::TwoPrimariesBegin => (Tone::Alarm, format!("TWO WRITABLE PRIMARIES: {to}")),
        TransitionKind::TwoPrimariesEnd => (Tone::Good, format!("one primary again, after {to}")),
        TransitionKind::AddressTaken => (Tone::Change, format!("holds the virtual address {to}")),
        TransitionKind::AddressGivenUp => (Tone::Change, format!("no longer holds the virtual address {to}")),
        TransitionKind::TwoHoldersBegin => (Tone::Alarm, format!("TWO HOLDERS OF {from}: {to}")),
        TransitionKind::TwoHoldersEnd => (Tone::Good, format!("one holder of {from} again, after {to}")),
        TransitionKind::EtcdUnreachable => (Tone::Bad, to.to_owned()),
        TransitionKind::EtcdReachable => (Tone::Good, "reachable".to_owned()),
    };
    let text = if transition.times > 1 { format!("{text} ({} times)", transition.times) } else { text };
    Line { at_s: transition.at_s, tone, subject: transition.subject.clone(), text }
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

/// Returns the metrics as rows of a name and a value with its unit; `–` stands for an event that did not happen.
pub(super) fn rows(result: &RunResult) -> Vec<(&'static str, String)> {
    let metrics = &result.metrics;
    let seconds = |value: Option<f64>| value.map_or("–".to_owned(), in_seconds);
    let count = |value: Option<u64>| value.map_or("–".to_owned(), |value| value.to_string());
    let (clients, all) = (&metrics.clients, metrics.all_clients.clone().unwrap_or_default());
    let postgres = [clients.postgres_timeouts_s, clients.postgres_refusals_s, clients.postgres_resets_s];
    let rest = [clients.rest_timeouts_s, clients.rest_refusals_s, clients.rest_resets_s];
    let timeline = match (metrics.timeline_before, metrics.timeline_after) {
        (Some(before), Some(after)) => format!("{before} → {after}"),
        _ => "–".to_owned(),
    };
    vec![
        ("cluster reacted", seconds(metrics.detection_s)),
        ("leader lost", seconds(metrics.leader_lost_s)),
        ("new leader", seconds(metrics.new_leader_s)),
        ("writes stopped", seconds(metrics.writes_stopped_s)),
        ("first write back", seconds(metrics.writes_back_s)),
        ("longest without writes", seconds(metrics.longest_outage_s())),
        ("node out of service", seconds(metrics.member_lost_s)),
        ("node back in service", seconds(metrics.member_back_s)),
        ("node back after revert", seconds(metrics.member_back_after_revert_s)),
        ("a standby's stream broke", seconds(metrics.streaming_lost_s)),
        ("an open session hung", seconds(metrics.clients.session_hung_s)),
        ("open sessions ended", count(metrics.clients.sessions_ended)),
        ("new connections met", met(postgres)),
        ("REST API requests met", met(rest)),
        ("two writable primaries", seconds(metrics.two_writable_primaries_s)),
        ("writes acknowledged", count(metrics.writes_acknowledged)),
        ("write attempts failed", count(metrics.writes_failed)),
        ("writes with an unknown result", count(metrics.writes_unknown)),
        ("acknowledged writes lost", metrics.lost_writes().map_or("–".to_owned(), |lost| lost.to_string())),
        ("writes duplicated", count(metrics.writes_duplicated)),
        ("lost by all clients", count(all.lost_writes_anywhere)),
        ("longest wait of any client", seconds(all.outage_anywhere_s)),
        ("stalest read", seconds(all.stalest_read_s)),
        ("WAL timeline", timeline),
    ]
}

/// Describes how long new clients met each failure, such as `timeouts 38.1 s, resets 0.4 s`.
fn met(seconds: [Option<f64>; 3]) -> String {
    if seconds.iter().all(Option::is_none) {
        return "–".to_owned();
    }
    let named = ["timeouts", "refusals", "resets"].into_iter().zip(seconds);
    let met: Vec<_> = named
        .filter_map(|(what, seconds)| Some((what, seconds.filter(|seconds| *seconds > 0.0)?)))
        .map(|(what, seconds)| format!("{what} {seconds:.1} s"))
        .collect();
    if met.is_empty() { "answers".to_owned() } else { met.join(", ") }
}

/// Returns the warning that two nodes accepted writes, or that two machines held a virtual address; empty if neither happened.
pub(super) fn warning(result: &RunResult) -> Vec<String> {
    let mut lines = Vec::new();
    let windows = result.metrics.two_writable_primaries.as_deref().unwrap_or_default();
    if !windows.is_empty() {
        lines.push("TWO NODES WERE WRITABLE AT THE SAME TIME".to_owned());
        lines.extend(windows.iter().map(together));
        lines.push(lost_meanwhile(result));
        lines.push("Rows that a client writes to the old primary are discarded when it rejoins.".to_owned());
    }
    for TwoHolders { address, held } in &result.metrics.two_holders {
        lines.extend([
            format!("TWO MACHINES HELD THE VIRTUAL ADDRESS {address} AT THE SAME TIME"),
            together(held),
        ]);
    }
    lines
}

fn together(window: &TwoWritable) -> String {
    let open = if window.open { ", and still when the run ended" } else { "" };
    format!(
        "{} for {}, from {} to {}{open}",
        window.nodes.join(" and "),
        in_seconds(window.to_s - window.from_s),
        in_seconds(window.from_s),
        in_seconds(window.to_s)
    )
}

fn lost_meanwhile(result: &RunResult) -> String {
    let (lost, whose) = match &result.metrics.all_clients {
        Some(all) => (all.lost_writes_anywhere, "netsplit's clients"),
        None => (result.metrics.writes_lost, "the client"),
    };
    match lost {
        Some(0) => format!("No acknowledged write of {whose} was lost."),
        Some(1) => format!("1 acknowledged write of {whose} was LOST."),
        Some(lost) => format!("{lost} acknowledged writes of {whose} were LOST."),
        None => "Whether acknowledged writes were lost is unknown: the rows were not read back.".to_owned(),
    }
}
