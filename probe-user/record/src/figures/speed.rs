//! How fast the clients were before, under and after the fault.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Figure,
    basis::{LatencyBasis, SlowestClient},
};
use crate::{ClientHistory, History, milliseconds};
use netsplit_model::{clock::BootInstant, events::WriteOutcome};

/// A shorter time has too few operations for a rate.
const SHORTEST: Duration = Duration::from_millis(500);

/// Writes are clearly slower if their median has tripled, and has grown by this many milliseconds.
const SLOWER_BY_MS: u64 = 50;

/// They are also clearly slower if their rate outside outages fell below this share.
const FEWER: f64 = 0.6;

/// Fewer writes say little about a median.
const ENOUGH: f64 = 10.0;

/// How fast a client was in one part of a run. Only acknowledged writes and answered reads count, and not the client's gaps.
#[derive(Clone, Copy, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Speed {
    /// The number of operations in a second.
    pub per_second: f64,
    /// The time within which half of them ended, in milliseconds. `null` if there was none.
    pub median_ms: Option<u64>,
    /// The time within which 99 % of them ended, in milliseconds. `null` if there was none.
    pub p99_ms: Option<u64>,
}

/// A client's speed in the three parts of a run. A part is `null` if netsplit saw the client in it for less than half a second.
#[derive(Clone, Copy, Debug, Default, PartialEq, JsonSchema, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Speeds {
    /// Before the first cut or action.
    pub before: Option<Speed>,
    /// From then until the last revert, or until the last step if an action was the last change.
    pub under: Option<Speed>,
    /// After that.
    pub after: Option<Speed>,
}

/// The beginning and the end of an operation, or of a part of the run.
type Span = (BootInstant, BootInstant);

impl Speeds {
    pub(super) fn of(client: &ClientHistory, history: &History) -> Self {
        let reads = client.reads.iter().filter(|_| client.writes.is_empty()).map(|it| (it.begin, it.end));
        let all: Vec<Span> = client.acknowledged().map(|it| (it.begin, it.end)).chain(reads).collect();
        let Some(&(_, first)) = all.first() else { return Self::default() };
        let last = last_end(history);
        let (begin, end) = history.fault.unwrap_or((last, last));
        // The first operation includes the client's start. One that the fault has delayed belongs to the fault.
        let part = |span: Span, has: &dyn Fn(Span) -> bool| {
            Speed::of(client, span, all[1..].iter().copied().filter(|one| has(*one)))
        };
        Self {
            before: part((first, begin), &|(_, to)| to <= begin),
            under: part((begin, end.min(last)), &|(from, to)| begin < to && from < end),
            after: part((end, last), &|(from, _)| end <= from),
        }
    }
}

/// Returns when the clients ended.
fn last_end(history: &History) -> BootInstant {
    history.clients.iter().filter_map(|client| Some(client.writes.last()?.end)).max().unwrap_or_default()
}

/// Returns how long these spans cover a time. They may overlap each other.
fn covered(spans: impl Iterator<Item = Span>, (from, to): Span) -> Duration {
    let mut spans: Vec<_> = spans.collect();
    spans.sort_unstable();
    let (mut sum, mut done) = (Duration::ZERO, from);
    for (since, until) in spans {
        sum += until.min(to).since(since.max(done));
        done = done.max(until);
    }
    sum
}

fn gaps(client: &ClientHistory) -> impl Iterator<Item = Span> {
    client.gaps.iter().map(|gap| (gap.since, gap.end()))
}

impl Speed {
    #[expect(clippy::cast_precision_loss, reason = "a client writes ten rows a second")]
    fn of(client: &ClientHistory, span: Span, operations: impl Iterator<Item = Span>) -> Option<Self> {
        let seen =
            span.1.since(span.0).checked_sub(covered(gaps(client), span)).filter(|it| *it >= SHORTEST)?;
        let undisturbed =
            operations.filter(|(from, to)| !client.gaps.iter().any(|gap| gap.overlaps(*from, *to)));
        let mut took: Vec<_> =
            undisturbed.map(|(from, to)| to.ns.saturating_sub(from.ns) / 1_000_000).collect();
        took.sort_unstable();
        let within = |percent: usize| took.get((took.len() * percent).div_ceil(100).checked_sub(1)?).copied();
        let per_second = (took.len() as f64 / seen.as_secs_f64() * 10.0).round() / 10.0;
        Some(Self { per_second, median_ms: within(50), p99_ms: within(99) })
    }
}

/// Returns whether the client wrote clearly slower under the fault than before. An outage alone does not make it so.
fn is_slower(client: &ClientHistory, fault: Span, [before, under]: [Speed; 2]) -> bool {
    let stops = client.waits().into_iter().filter(|(_, wait)| wait.is_stop());
    let stops = stops.map(|(_, wait)| (wait.begin, wait.seen_until));
    let length = fault.1.since(fault.0);
    let seen = length.saturating_sub(covered(gaps(client), fault));
    let working = length.saturating_sub(covered(gaps(client).chain(stops), fault));
    let (count, usual) = (under.per_second * seen.as_secs_f64(), before.per_second * working.as_secs_f64());
    let is_rarer = usual >= 2.0 * ENOUGH && count < FEWER * usual;
    let takes_longer = before
        .median_ms
        .zip(under.median_ms)
        .is_some_and(|(before, under)| count >= ENOUGH && under >= (3 * before).max(before + SLOWER_BY_MS));
    is_rarer || takes_longer
}

/// Returns the 99th percentile under the fault of the slowest client that counts, and judges it. Returns `None` if it has no limit, and no such
/// client was clearly slower than before.
pub(super) fn latency(history: Option<&History>, limit: Option<f64>) -> Option<Figure> {
    let unknown = |why: LatencyBasis<'_>| limit.map(|_| Figure::unmeasured(why).judge(limit));
    let Some((history, fault)) = history.and_then(|history| Some((history, history.fault?))) else {
        return unknown(LatencyBasis::NoFault);
    };
    let writers = history.counted().filter(|it| !it.writes.is_empty());
    let mut all: Vec<_> = writers.map(|client| (client, Speeds::of(client, history))).collect();
    let mut gaps = all.iter().flat_map(|(client, _)| &client.gaps);
    if let Some(gap) = gaps.find(|gap| limit.is_some() && gap.is_long() && gap.overlaps(fault.0, fault.1)) {
        return unknown(LatencyBasis::ClientUnseen { gap });
    }
    all.retain(|(client, speeds)| {
        let both = speeds.before.zip(speeds.under);
        limit.is_some() || both.is_some_and(|(before, under)| is_slower(client, fault, [before, under]))
    });
    let known: Option<Vec<_>> =
        all.iter().rev().map(|(client, it)| Some((it.under?.p99_ms?, client, it.before))).collect();
    let Some((p99_ms, client, before)) = known.into_iter().flatten().max_by_key(|(p99_ms, ..)| *p99_ms)
    else {
        return unknown(LatencyBasis::NoAcknowledgement);
    };
    let (_, of_first) = all.first()?;
    let then = client.writes.iter().filter(|write| fault.0 < write.end && write.begin < fault.1);
    let slowest = SlowestClient {
        name: &client.name,
        by_commands: history.roles.by_clients,
        p99_before_ms: before.and_then(|before| before.p99_ms),
        of_first,
        unacknowledged: then.filter(|write| write.outcome != WriteOutcome::Acknowledged).count(),
    };
    let seconds = milliseconds(Duration::from_millis(p99_ms).as_secs_f64());
    Some(Figure::exactly(seconds, LatencyBasis::Measured { slowest }).judge(limit))
}
