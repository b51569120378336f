//! The cuts: when each was in force on a node, and its packet counter over time.

use std::collections::BTreeMap;

use super::{Band, BandKind, CUT_OF, DONE, Lane, Plot, Point, Record, Span, Topic};
use netsplit_history::{CutByHand, hits};
use netsplit_protocol::events::{Applied, Event, HitSummary, Reverted, State};

/// A longer list of points is thinned out to about this many, because a picture has no room for more.
const MOST_POINTS: usize = 400;

/// A cut on one node.
struct Enforced {
    cut: String,
    node: String,
    /// It lasts until the recorded revert, else until the end of its lease or of the record, whichever is first.
    span: Span,
    /// The record has the counters of only the run's own cuts.
    has_counters: bool,
}

/// Events by their cut and their node.
type ByCut<'e> = BTreeMap<(&'e str, Option<&'e str>), Vec<&'e Event>>;

fn enforced(record: &Record<'_>) -> Vec<Enforced> {
    let mut ends = ByCut::new();
    for (event, reverted) in record.of::<Reverted>() {
        ends.entry((reverted.cut.as_str(), event.node.as_deref())).or_default().push(event);
    }
    let begun = record.of::<Applied>().map(|(event, applied)| {
        let mut ends = ends.get(&(applied.cut.as_str(), event.node.as_deref())).into_iter().flatten();
        let reverted = ends.find(|end| end.boot_ns >= event.boot_ns).map(|end| record.at(end));
        let from_s = record.at(event);
        let to_s = reverted.unwrap_or(record.zero.seconds(applied.deadline).min(record.end_s())).max(from_s);
        let words = netsplit_history::rules_in_words(&applied.rules).join("; ");
        let span = Span { from_s, to_s, state: State::Cut, words, line: event.line };
        Enforced {
            cut: applied.cut.clone(),
            node: event.node.as_deref().unwrap_or("cluster").to_owned(),
            span,
            has_counters: true,
        }
    });
    let of_others = CutByHand::all(record.events).into_iter().map(|cut| {
        let to_s = cut.end.map_or(record.end_s(), |(end, _)| record.zero.seconds(end));
        let words = format!("{}, by another command", cut.rules);
        let span =
            Span { from_s: record.zero.seconds(cut.from), to_s, state: State::Cut, words, line: cut.line };
        Enforced { cut: cut.id, node: cut.node, span, has_counters: false }
    });
    begun.chain(of_others).collect()
}

/// Returns one lane for each cut and node.
pub(super) fn lanes(record: &Record<'_>) -> Vec<Lane> {
    let mut counters = ByCut::new();
    for &event in record.events {
        if let Some(hit) = hits(event).next() {
            counters.entry((hit.cut.as_str(), event.node.as_deref())).or_default().push(event);
        }
    }
    let lane = |Enforced { cut, node, span, has_counters }| {
        let events = counters.get(&(cut.as_str(), Some(node.as_str()))).map_or_default(Vec::as_slice);
        let mut points = counted(record, events);
        if let Some(last) = points.last().copied() {
            points.push(Point { at_s: last.at_s.max(span.to_s), ..last });
        }
        let name = format!("{CUT_OF}{node}");
        let plot = if has_counters { Plot::Counter(thinned(points)) } else { Plot::default() };
        Lane { group: DONE.to_owned(), name, spans: vec![span], plot, topic: Topic::Fault, ..Lane::default() }
    };
    enforced(record).into_iter().map(lane).collect()
}

/// Returns when each cut was in force on any node.
pub(super) fn bands(record: &Record<'_>) -> Vec<Band> {
    let mut bands: BTreeMap<String, Band> = BTreeMap::new();
    for Enforced { cut, span: Span { from_s, to_s, words, .. }, .. } in enforced(record) {
        let fresh = Band { from_s, to_s, kind: BandKind::Cut, words: format!("cut in force: {words}") };
        let band = bands.entry(cut).or_insert(fresh);
        (band.from_s, band.to_s) = (band.from_s.min(from_s), band.to_s.max(to_s));
    }
    bands.into_values().collect()
}

/// Returns the counter of a cut on a node over time, as the sum of all its rules. `events` have its counters.
fn counted(record: &Record<'_>, events: &[&Event]) -> Vec<Point> {
    let mut rules: BTreeMap<_, &HitSummary> = BTreeMap::new();
    let mut points: Vec<Point> = Vec::new();
    for event in events {
        for hit in hits(event) {
            let first = hit.first.map(|at| record.zero.seconds(at));
            if let Some(at_s) = first.filter(|_| points.is_empty()) {
                points.push(Point { at_s, count: 0 });
            }
            let known = rules.entry((hit.rule, hit.part)).or_insert(hit);
            if hit.packets >= known.packets {
                *known = hit;
            }
        }
        let count = rules.values().map(|hit| hit.packets).sum();
        // Counters are read some time after the packets that they count.
        let last = rules.values().filter_map(|hit| hit.last).max();
        let at_s = last.map_or_else(|| record.at(event), |last| record.zero.seconds(last));
        points.push(Point { at_s: points.last().map_or(at_s, |last| last.at_s.max(at_s)), count });
    }
    points
}

/// Keeps every n-th point, and always the last.
fn thinned(points: Vec<Point>) -> Vec<Point> {
    let step = points.len().div_ceil(MOST_POINTS).max(1);
    let last = points.len().saturating_sub(1);
    points
        .into_iter()
        .enumerate()
        .filter(|(index, _)| index % step == 0 || *index == last)
        .map(|(_, point)| point)
        .collect()
}
