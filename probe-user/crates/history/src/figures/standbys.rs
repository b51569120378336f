//! The two figures of the standbys: how long writes reached none of them, and how long reads had no answer.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Accepted, Figure,
    basis::{Basis, ReadBasis, ReplicationBasis},
};
use crate::{HARMFUL_WAIT, History, Outage, RESOLUTION, Reader, WaitEnd, Warning, Zero, milliseconds};

/// A time in which acknowledged writes were on the primary alone.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct WritesAtRisk {
    /// The node that acknowledged them.
    pub primary: String,
    /// When the write that waited longest was acknowledged, in seconds from the start of the fault.
    pub from_s: f64,
    /// How long it waited for a standby, in seconds.
    pub seconds: f64,
    /// The number of writes that a crash of the primary would have lost at the end of that time, give or take those of a second.
    pub writes: usize,
    /// Whether it is harm: it lasted 10 s or more, and longer than standbys need to follow a new primary.
    pub is_harm: bool,
    /// Whether it began with a promotion, and a standby followed the new primary in the usual time.
    pub is_usual: bool,
    /// Whether another node took over without these writes.
    pub ended_by_promotion: bool,
}

impl WritesAtRisk {
    pub(super) fn of(history: &History, zero: Zero) -> Option<Self> {
        let time = history.replication.as_ref()?.worst()?;
        Some(Self {
            primary: time.primary.clone(),
            from_s: zero.seconds(time.longest.acknowledged),
            seconds: rounded_seconds(time.longest.length()),
            writes: time.writes,
            is_harm: time.is_harm(),
            is_usual: time.is_usual,
            ended_by_promotion: time.longest.end == WaitEnd::Promotion,
        })
    }
}

fn rounded_seconds(length: Duration) -> f64 {
    milliseconds(length.as_secs_f64())
}

/// Returns the longest time for which an acknowledged write had reached no standby.
pub(super) fn unreplicated(history: Option<&History>, limit: Option<f64>) -> Option<Figure> {
    let Some(replication) = history.and_then(|history| history.replication.as_ref()) else {
        return limit.map(|_| Figure::unmeasured(ReplicationBasis::NoPositions).judge(limit));
    };
    let longest = replication.waits.iter().map(|time| time.longest.length()).max();
    let seconds = rounded_seconds(longest.unwrap_or_default());
    let figure = match &replication.doubt {
        Some(doubt) => Figure::at_least(seconds, ReplicationBasis::Doubt { doubt }),
        None if longest.is_some() => Figure::exactly(seconds, ReplicationBasis::Positions),
        None if limit.is_some_and(|limit| limit < RESOLUTION.as_secs_f64()) => {
            Figure::at_least(seconds, ReplicationBasis::LimitTooShort)
        }
        None => Figure::exactly(seconds, ReplicationBasis::NoLongWait),
    };
    Some(figure.judge(limit))
}

impl History {
    pub fn reader(&self, name: &str) -> Option<&Reader> {
        self.readers.iter().find(|reader| reader.name == name)
    }

    /// Returns the readers that had an answer before the fault. The others show nothing of what the fault did.
    pub fn working_readers(&self, zero: Zero) -> impl Iterator<Item = &Reader> {
        self.readers.iter().filter(move |reader| reader.was_answered_by(self.start(zero)))
    }

    /// Returns the longest wait of these readers for an answer, from the first fault on.
    pub fn longest_wait_of<'h>(
        &self,
        readers: impl IntoIterator<Item = &'h Reader>,
        zero: Zero,
    ) -> Option<(&'h Reader, Outage)> {
        let waits =
            readers.into_iter().flat_map(|reader| reader.waits().into_iter().map(move |wait| (reader, wait)));
        waits.filter(|(_, wait)| wait.seen_until > self.start(zero)).max_by_key(|(_, wait)| wait.length())
    }
}

/// Returns the longest time in which a reader got no answer.
pub(super) fn read_outage(run: Option<(&History, Zero)>, limit: Option<f64>) -> Option<Figure> {
    match run.and_then(|(history, zero)| measured_read_outage(history, zero)) {
        Some(figure) => Some(figure.judge(limit)),
        None => limit.map(|_| Figure::unmeasured(ReadBasis::NoWorkingReader).judge(limit)),
    }
}

fn measured_read_outage(history: &History, zero: Zero) -> Option<Figure> {
    let (longest_of, longest) = history.longest_wait_of(history.working_readers(zero), zero)?;
    let seconds = longest.seconds();
    for reader in history.working_readers(zero) {
        let client = &reader.name;
        if let Some(gap) = reader.gaps.iter().find(|gap| gap.is_long() && gap.end() > history.start(zero)) {
            return Some(Figure::at_least(seconds, Basis::ClientUnseen { client, why: &gap.why }));
        }
        if reader.waits().last().is_some_and(|wait| wait.end.is_none() && wait.is_stop()) {
            return Some(Figure::at_least(seconds, ReadBasis::StillUnanswered { client }));
        }
    }
    Some(Figure::exactly(seconds, ReadBasis::LongestWait { client: &longest_of.name }))
}

/// Returns a warning for each reader whose reads failed again and again, unless its outage is harm already.
pub(super) fn partial_failures(run: Option<(&History, Zero)>) -> Vec<Warning> {
    let Some((history, zero)) = run else { return Vec::new() };
    let mut warnings = Vec::new();
    for reader in history.working_readers(zero) {
        if history.longest_wait_of([reader], zero).is_some_and(|(_, wait)| wait.length() < HARMFUL_WAIT) {
            warnings.extend(reader.repeated_failures(history.start(zero)));
        }
    }
    warnings
}

/// Keeps reads that failed from meeting a limit on the age of reads.
pub(super) fn unless_unanswered(stale_reads: Figure, run: Option<(&History, Zero)>) -> Figure {
    let longest = run.and_then(|(history, zero)| history.longest_wait_of(&history.readers, zero));
    match (longest, stale_reads.limit) {
        (Some((reader, wait)), Some(limit))
            if stale_reads.accepted == Accepted::Yes && wait.seconds() > limit =>
        {
            let basis = ReadBasis::Unanswered { client: &reader.name, seconds: wait.seconds() };
            Figure::new(stale_reads.value, true, basis).judge(Some(limit))
        }
        _ => stale_reads,
    }
}
