//! The gaps of a run, as its result lists them.

use super::{GapRecord, Ground};
use netsplit_model::{
    clock::{BootInstant, in_seconds},
    events::{Checkpoint, GapCause, Watched},
};
use netsplit_record::{Accepted, RESOLUTION, Unseen, Zero, checkpoint};
use netsplit_scenario::Evidence;

/// The number of reasons that the words name.
const MOST_REASONS: usize = 3;

/// Returns the gaps in order. Those with the same reason and beginning are one.
pub(super) fn gaps(evidence: &Evidence<'_>, zero: Zero) -> Vec<GapRecord> {
    let from = checkpoint(&evidence.events, Checkpoint::Baseline).unwrap_or(zero.at);
    let to = checkpoint(&evidence.events, Checkpoint::End).unwrap_or(evidence.end);
    let all = evidence.coverage.all().iter().filter(|gap| gap.overlaps(from, to));
    // The agent of a lab is a part of the controller, and reports the same stall.
    let is_same = |own: &Unseen, other: &Unseen| {
        let is_near =
            |one: BootInstant, other: BootInstant| one.max(other).since(one.min(other)) < RESOLUTION / 4;
        other.of != own.of
            && other.cause == own.cause
            && is_near(own.since, other.since)
            && is_near(own.end(), other.end())
    };
    let is_told = |gap: &&Unseen| match gap.cause {
        _ if gap.of == Watched::Steps => !evidence.coverage.all().iter().any(|other| is_same(gap, other)),
        GapCause::Stall => true,
        GapCause::Connection => gap.is_long(),
        _ => gap.end().min(to).since(gap.since) >= RESOLUTION,
    };
    let mut all: Vec<_> = all.filter(is_told).collect();
    all.sort_by_key(|gap| (gap.since, &gap.why));
    let each = all.chunk_by(|one, next| (one.since, &one.why) == (next.since, &next.why)).map(|same| {
        let mut of: Vec<Watched> = same.iter().map(|gap| gap.of.clone()).collect();
        of.sort();
        of.dedup_by(|part, whole| whole.covers(part));
        let whole: Vec<_> = of.iter().filter(|it| matches!(it, Watched::Node(_))).cloned().collect();
        of.retain(|part| whole.iter().all(|whole| whole == part || !whole.covers(part)));
        let until = same.iter().map(|gap| gap.end()).max().filter(|until| until.ns != u64::MAX);
        let (from_s, to_s) = (zero.seconds(same[0].since), until.map(|until| zero.seconds(until)));
        GapRecord { of, from_s, to_s, cause: same[0].cause, why: same[0].why.clone() }
    });
    each.collect()
}

pub(super) fn of(gaps: &[GapRecord]) -> Ground {
    let mut reasons: Vec<Vec<&GapRecord>> = Vec::new();
    for gap in gaps {
        match reasons
            .iter_mut()
            .find(|same| same[0].why == gap.why && (gap.cause != GapCause::NoAnswer || same[0].of == gap.of))
        {
            Some(same) => same.push(gap),
            None => reasons.push(vec![gap]),
        }
    }
    if reasons.is_empty() {
        return Ground::new(Accepted::Yes, "no observer and no client had a gap");
    }
    let mut said: Vec<_> = reasons.iter().take(MOST_REASONS).map(|same| in_words(same)).collect();
    said.extend((reasons.len() > MOST_REASONS).then(|| format!("and {} more", reasons.len() - MOST_REASONS)));
    let is_long = gaps.iter().any(|gap| gap.length_s() >= RESOLUTION.as_secs_f64());
    Ground::new(if is_long { Accepted::Unknown } else { Accepted::Yes }, said.join("; "))
}

/// Describes the gaps with one reason.
fn in_words(same: &[&GapRecord]) -> String {
    let first = same[0];
    let when = match (same, same.iter().find(|gap| gap.to_s.is_none())) {
        (_, Some(open)) => format!("from {} on", in_seconds(open.from_s)),
        ([one], None) => {
            format!("from {} to {}", in_seconds(one.from_s), in_seconds(one.to_s.unwrap_or_default()))
        }
        (all, None) => {
            format!("{} times, {} in all", all.len(), in_seconds(all.iter().map(|gap| gap.length_s()).sum()))
        }
    };
    match &first.of[..] {
        [one] if first.cause == GapCause::NoAnswer => format!("{one} was not seen ({when}): {}", first.why),
        _ => format!("{} ({when})", first.why),
    }
}
