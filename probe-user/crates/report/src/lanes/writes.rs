//! The client's writes by their outcome, and the times in which none was acknowledged.

use super::{Bin, CLIENTS, Lane, Plot, Record, Span, Topic, gaps};
use netsplit_base::clock::BootInstant;
use netsplit_history::{ClientHistory, Write};
use netsplit_protocol::events::{State, Watched, WriteOutcome};

pub(super) const WRITES: &str = "Writes";

/// The shortest interval in which writes are counted, and the largest number of intervals in a picture.
const SHORTEST_BIN_S: f64 = 0.5;
const MOST_BINS: f64 = 400.0;

/// Returns the lane, if a client wrote.
pub(super) fn lane(record: &Record<'_>, client: &ClientHistory) -> Option<Lane> {
    let writes = &client.writes;
    let (first, last) = (writes.first()?, writes.last()?);
    let mut spans = Vec::new();
    let mut from = first.end;
    for outage in client.stops() {
        spans.extend(served(record, writes, from, outage.begin));
        let attempts = counted(writes, outage.begin, outage.seen_until);
        let open = if outage.end.is_none() && outage.seen_until == last.end { " until the end" } else { "" };
        let met = others(attempts);
        spans.push(Span {
            from_s: record.zero.seconds(outage.begin),
            to_s: record.zero.seconds(outage.seen_until),
            state: State::Bad,
            words: format!("no write{open}{met}"),
            line: writes.iter().find(|write| write.end >= outage.begin).and_then(|write| write.line),
        });
        from = outage.seen_until;
    }
    spans.extend(served(record, writes, from, last.end));
    let plot = Plot::Writes(bins(record, writes));
    let mut lane = Lane {
        group: CLIENTS.to_owned(),
        name: WRITES.to_owned(),
        spans,
        plot,
        topic: Topic::Writes,
        ..Lane::default()
    };
    gaps::cut_out(record, &mut lane, &Watched::Client(client.name.clone()));
    Some(lane)
}

/// Returns the span between two outages.
fn served(record: &Record<'_>, writes: &[Write], from: BootInstant, to: BootInstant) -> Option<Span> {
    let count = counted(writes, from, to);
    let line = writes.iter().find(|write| write.end >= from).and_then(|write| write.line);
    let (from_s, to_s) = (record.zero.seconds(from), record.zero.seconds(to));
    (to_s > from_s).then(|| Span {
        from_s,
        to_s,
        state: State::Well,
        words: format!("{} writes acknowledged{}", count.acknowledged, others(count)),
        line,
    })
}

/// Describes the writes that were not acknowledged.
fn others(count: Bin) -> String {
    let mut words = String::new();
    for (number, word) in [(count.failed, "failed"), (count.unknown, "with an unknown result")] {
        if number > 0 {
            words.extend([", ", &number.to_string(), " ", word]);
        }
    }
    words
}

/// Counts the writes that ended from `from` to `to`.
fn counted(writes: &[Write], from: BootInstant, to: BootInstant) -> Bin {
    let mut bin = Bin::default();
    for write in writes.iter().filter(|write| (from..=to).contains(&write.end)) {
        bin.add(write);
    }
    bin
}

fn bins(record: &Record<'_>, writes: &[Write]) -> Vec<Bin> {
    let at = |index: usize| writes.get(index).map_or(0.0, |write| record.zero.seconds(write.end));
    let (begin, end) = (at(0), at(writes.len() - 1));
    // Round intervals, so that one begins at the zero.
    let width = ((end - begin) / MOST_BINS / SHORTEST_BIN_S).ceil().max(1.0) * SHORTEST_BIN_S;
    let mut bins: Vec<Bin> = Vec::new();
    for write in writes {
        let from_s = (record.zero.seconds(write.end) / width).floor() * width;
        if bins.last().is_none_or(|last| last.from_s < from_s) {
            bins.push(Bin { from_s, to_s: from_s + width, ..Bin::default() });
        }
        if let Some(bin) = bins.last_mut() {
            bin.add(write);
        }
    }
    bins
}

impl Bin {
    fn add(&mut self, write: &Write) {
        match write.outcome {
            WriteOutcome::Acknowledged => self.acknowledged += 1,
            WriteOutcome::Failed => self.failed += 1,
            WriteOutcome::Unknown => self.unknown += 1,
        }
    }
}
