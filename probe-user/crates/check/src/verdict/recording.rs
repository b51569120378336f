//! What the result of a recording has in addition, and the cuts of other commands.

use std::collections::BTreeMap;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Criterion, RunResult};
use crate::causes::{Explained, Run, each_outage};
use netsplit_base::clock::BootInstant;
use netsplit_history::{
    Accepted, CutByHand, Figure, FigureKind, Figures, History, Outage, OutageEnd, checkpoint, milliseconds,
};
use netsplit_protocol::events::{Checkpoint, Environment, Event, Source};
use netsplit_spec::{
    accept::{Accept, Limit},
    clients::APP,
    system::SystemKind,
};

/// A recording by `netsplit watch --out`.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct RecordingResult {
    /// The time of day of its start.
    #[schemars(with = "String", extend("format" = "date-time"))]
    pub began: Timestamp,
    /// Whether netsplit's clients were to write. If not, outages and lost writes are unknown.
    pub writes: bool,
    /// How far the operator's time zone was ahead of UTC, in seconds.
    pub utc_offset_s: i32,
    /// Whether the record lacks its end, for example because netsplit was killed.
    pub cut_off: bool,
    /// Each time of 2 s or more without an acknowledged write, and each shorter one in which a write of `app` failed.
    pub outages: Vec<OutageRecord>,
    /// Whether its exit code needs the cluster's health and each default limit to be seen. Missing in an older recording, which needed
    /// only the limits of the inventory.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_defaults: bool,
}

/// An outage in a recording.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct OutageRecord {
    /// When it began, or when netsplit began to see it.
    #[schemars(with = "String", extend("format" = "date-time"))]
    pub began: Timestamp,
    /// The same in seconds from the recording's beginning.
    pub from_s: f64,
    /// Its length in seconds.
    pub seconds: f64,
    /// Whether the length is only a lower bound.
    pub at_least: bool,
    /// What kept the client from writing.
    pub because: String,
    /// How it ended.
    pub end: OutageEnd,
    /// How it ended for each client that counts and that waited in this time, by the client's name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub end_by_client: BTreeMap<String, OutageEnd>,
}

/// A cut that another command of netsplit had in force on a node.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct OtherCutRecord {
    /// The cut's id.
    pub cut: String,
    /// The node on which the kernel enforced it.
    pub node: String,
    /// Its rules in words.
    pub rules: String,
    /// When it came into force.
    #[schemars(with = "String", extend("format" = "date-time"))]
    pub began: Timestamp,
    /// When it was last in force, to 0.2 s. `null` if netsplit did not see its end.
    #[schemars(with = "Option<String>", extend("format" = "date-time"))]
    pub ended: Option<Timestamp>,
}

impl From<CutByHand> for OtherCutRecord {
    fn from(cut: CutByHand) -> Self {
        Self {
            cut: cut.id,
            node: cut.node,
            rules: cut.rules,
            began: cut.began,
            ended: cut.end.map(|(_, wall)| wall),
        }
    }
}

impl OutageRecord {
    fn new(run: &Run<'_>, outage: Outage, at_least: bool, because: String, end: OutageEnd) -> Self {
        Self {
            began: wall_at(&run.evidence.events, outage.begin),
            from_s: run.zero.seconds(outage.begin),
            seconds: milliseconds(outage.length().as_secs_f64()),
            at_least,
            because,
            end,
            end_by_client: end_by_client(run.history, outage),
        }
    }
}

/// Returns how each client's wait in an outage ended. One client can write again while another one still waits.
fn end_by_client(history: &History, outage: Outage) -> BTreeMap<String, OutageEnd> {
    let is_part = |wait: &Outage| {
        let is_same = (wait.begin, wait.seen_until) == (outage.begin, outage.seen_until);
        is_same || wait.is_stop() && wait.begin < outage.seen_until && outage.begin < wait.seen_until
    };
    let mut ends = BTreeMap::new();
    for client in history.behind_the_rto() {
        let waits = client.waits().into_iter().map(|(_, wait)| wait).filter(is_part);
        if let Some(worst) = waits.max_by_key(|wait| (wait.end.is_none(), wait.length())) {
            ends.insert(client.name.clone(), OutageEnd::of(worst, client, history));
        }
    }
    ends
}

/// Returns the time of day by the next event, because the wall clock can be set during a long recording.
pub(super) fn wall_at(ordered: &[&Event], at: BootInstant) -> Timestamp {
    let next = ordered.get(ordered.partition_point(|event| event.boot_ns < at)).or(ordered.last());
    next.and_then(|next| next.wall.checked_sub(next.boot_ns.since(at)).ok()).unwrap_or_default()
}

/// Returns the outages that followed an acknowledged write.
pub(super) fn outages(run: &Run<'_>, system: &dyn Explained) -> Vec<OutageRecord> {
    let each = each_outage(run, system).into_iter();
    each.map(|one| {
        OutageRecord::new(run, one.outage, one.has_gap || one.outage.end.is_none(), one.because, one.end)
    })
    .collect()
}

/// Returns the time until the first acknowledged write, if the recording began without one.
pub(super) fn first_outage(run: &Run<'_>) -> Option<OutageRecord> {
    let (events, begin) = (&run.evidence.events, run.zero.at);
    let end = run.history.client(APP).and_then(|app| Some(app.acknowledged().next()?.end));
    let seen_until = end.or(checkpoint(events, Checkpoint::End)).unwrap_or(run.evidence.end);
    if seen_until <= begin {
        return None;
    }
    let mut of_the_client =
        events.iter().filter(|event| event.source == Source::Client && event.boot_ns <= seen_until);
    let error = of_the_client
        .find_map(|event| event.write_by(APP).map_or_else(|| event.trouble(), |write| write.error.clone()));
    let because = format!(
        "The client could not write when the recording began{}.",
        error.map_or_default(|error| format!(": «{error}»"))
    );
    let how = if end.is_some() { OutageEnd::Unknown } else { OutageEnd::Nothing };
    let mut record = OutageRecord::new(run, Outage { begin, end, seen_until }, true, because, how.clone());
    record.end_by_client.insert(APP.to_owned(), how);
    Some(record)
}

/// Adds that time to the figures. A client that never wrote may only lack a login, so its figures stay unknown.
pub(super) fn count_first_outage(figures: &mut Figures, first: &OutageRecord) {
    let raise = |figure: &mut Figure, by: &dyn Fn(f64) -> f64| {
        if let Some(seen) = figure.value {
            let rests_on = "the recording began in an outage".to_owned();
            *figure = Figure { value: Some(by(seen)), at_least: true, rests_on, ..figure.clone() }
                .judge(figure.limit);
        }
    };
    if figures.outage.value.is_some() {
        let mut outage = figures.outage.clone();
        raise(&mut outage, &|longest| longest.max(first.seconds));
        figures.replace_outage(outage);
    }
    if let Some(count) = &mut figures.outages {
        raise(count, &|count| count + 1.0);
    }
    if let Some(sum) = &mut figures.total_outage {
        raise(sum, &|sum| sum + first.seconds);
    }
}

impl RunResult {
    /// Returns whether this is a recording that has seen all that it was asked about. Its verdict can still be `unknown`: without
    /// `--writes`, it is not asked about writes, unless the user's own `[accept]` has a limit for them.
    pub fn is_a_decided_recording(&self) -> bool {
        let Some(recording) = &self.recording else { return false };
        let own: Accept = self.environment.as_ref().and_then(|on| on.accept.clone()).unwrap_or_default();
        let is_set = |limit: &Limit| limit.set_in(&own).is_some_and(f64::is_finite);
        if recording.cut_off {
            return !recording.needs_defaults && !Limit::ALL.iter().any(is_set);
        }
        let kind = self.environment.as_ref().map_or_default(Environment::kind);
        let has_no_health = self.environment.as_ref().is_none_or(|on| on.why_no_health().is_some());
        // An inventory of plain nodes describes no cluster that could be healthy.
        if recording.needs_defaults && has_no_health && kind != SystemKind::Nodes {
            return false;
        }
        let is_asked = |criterion: &Criterion<'_>| match criterion {
            Criterion::Figure(row) => {
                row.kind.row().limit.as_ref().is_some_and(is_set)
                    || row.is_about_lost_writes() && is_set(&Limit::LOST_WRITES_ANYWHERE)
                    || recording.needs_defaults && (recording.writes || !needs_writes(row.kind, kind))
            }
            Criterion::Recovery => recording.needs_defaults || is_set(&Limit::RECOVERY),
            Criterion::FaultLasted | Criterion::NothingLeftBehind => recording.needs_defaults,
        };
        !self.assessment().judged(Accepted::Unknown).iter().any(is_asked)
    }
}

/// Returns whether only netsplit's clients can measure a figure on this kind of system.
fn needs_writes(figure: FigureKind, system: SystemKind) -> bool {
    match figure {
        FigureKind::SplitBrain => system.profile().is_probed_by_writes,
        FigureKind::LostSlots
        | FigureKind::TwoHolders
        | FigureKind::TwoLabelled
        | FigureKind::TwoEndpoints => false,
        FigureKind::Outage
        | FigureKind::Outages
        | FigureKind::TotalOutage
        | FigureKind::Stranded
        | FigureKind::Latency
        | FigureKind::LostWrites
        | FigureKind::StoredTwice
        | FigureKind::FailedButStored
        | FigureKind::Diverged
        | FigureKind::Unreplicated
        | FigureKind::ReadOutage
        | FigureKind::StaleReads => true,
    }
}
