//! How fast the clients were before, under and after the fault.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Figure,
    basis::{LatencyBasis, SlowestClient},
};
use crate::{ClientHistory, History, milliseconds};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::WriteOutcome;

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
    let stops = client.stops().into_iter().map(|stop| (stop.begin, stop.seen_until));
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
    let measured = match history {
        Some(history) => measure_latency(history, limit.is_some()),
        None => Err(LatencyBasis::NoFault),
    };
    match measured {
        Ok(figure) => Some(figure.judge(limit)),
        Err(why) if limit.is_some() => Some(Figure::unmeasured(why).judge(limit)),
        Err(_) => None,
    }
}

/// Returns the latency, or why it is unknown. With a limit, all clients that count are compared. Without one, only those are that became
/// clearly slower.
fn measure_latency(history: &History, has_limit: bool) -> Result<Figure, LatencyBasis<'_>> {
    let fault @ (begin, end) = history.fault.ok_or(LatencyBasis::NoFault)?;
    let mut writers = Vec::new();
    for client in history.counted().filter(|client| !client.writes.is_empty()) {
        if has_limit
            && let Some(gap) = client.gaps.iter().find(|gap| gap.is_long() && gap.overlaps(begin, end))
        {
            return Err(LatencyBasis::ClientUnseen { gap });
        }
        let writer = Writer { client, speeds: Speeds::of(client, history) };
        if has_limit || writer.became_slower(fault) {
            writers.push(writer);
        }
    }
    let (writer, p99_ms) = slowest_under_the_fault(&writers).ok_or(LatencyBasis::NoAcknowledgement)?;
    let slowest = SlowestClient {
        name: &writer.client.name,
        by_commands: history.roles.by_clients,
        p99_before_ms: writer.speeds.before.and_then(|before| before.p99_ms),
        of_first: &writers[0].speeds,
        unacknowledged: writer.unacknowledged_in(fault),
    };
    let seconds = milliseconds(Duration::from_millis(p99_ms).as_secs_f64());
    Ok(Figure::exactly(seconds, LatencyBasis::Measured { slowest }))
}

/// A client that wrote, and how fast it was.
struct Writer<'h> {
    client: &'h ClientHistory,
    speeds: Speeds,
}

impl Writer<'_> {
    fn became_slower(&self, fault: Span) -> bool {
        let (Some(before), Some(under)) = (self.speeds.before, self.speeds.under) else { return false };
        is_slower(self.client, fault, [before, under])
    }

    /// Counts the writes in a time that had no acknowledgement.
    fn unacknowledged_in(&self, (begin, end): Span) -> usize {
        let writes = self.client.writes.iter().filter(|write| begin < write.end && write.begin < end);
        writes.filter(|write| write.outcome != WriteOutcome::Acknowledged).count()
    }
}

/// Returns the first writer with the highest 99th percentile under the fault, and that percentile in milliseconds. Returns `None` if any
/// writer has no such percentile.
fn slowest_under_the_fault<'w, 'h>(writers: &'w [Writer<'h>]) -> Option<(&'w Writer<'h>, u64)> {
    let mut slowest = None;
    for writer in writers {
        let p99_ms = writer.speeds.under?.p99_ms?;
        if slowest.is_none_or(|(_, highest_ms)| p99_ms > highest_ms) {
            slowest = Some((writer, p99_ms));
        }
    }
    slowest
}
