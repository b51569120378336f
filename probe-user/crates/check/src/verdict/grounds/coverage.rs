//! The gaps of a run, as its result lists them.

use super::{GapRecord, Ground};
use netsplit_base::clock::{BootInstant, in_seconds};
use netsplit_history::{Accepted, RESOLUTION, Unseen, Zero, checkpoint, went_down_with_its_node};
use netsplit_protocol::events::{Checkpoint, GapCause, Watched};
use netsplit_scenario::Evidence;

/// The number of reasons that the words name.
const MOST_REASONS: usize = 3;

/// Returns the gaps in order. Those with the same reason and beginning are one.
pub(super) fn gaps(evidence: &Evidence<'_>, zero: Zero) -> Vec<GapRecord> {
    let from = checkpoint(&evidence.events, Checkpoint::Baseline).unwrap_or(zero.at);
    let to = checkpoint(&evidence.events, Checkpoint::End).unwrap_or(evidence.end);
    let all = evidence.coverage.all();
    let mut listed: Vec<_> =
        all.iter().filter(|gap| gap.overlaps(from, to) && is_listed(gap, all, to)).collect();
    listed.retain(|gap| !is_of_a_fenced_client(gap, evidence));
    listed.sort_by_key(|gap| (gap.since, &gap.why));
    let alike = listed.chunk_by(|gap, next| gap.since == next.since && gap.why == next.why);
    alike.map(|gaps| merge(gaps, zero)).collect()
}

fn is_of_a_fenced_client(gap: &Unseen, evidence: &Evidence<'_>) -> bool {
    let Watched::Client(name) = &gap.of else { return false };
    let history = &evidence.history;
    history.client(name).is_some_and(|client| went_down_with_its_node(client, gap, &history.fencings))
}

/// Returns whether a result lists this gap. It leaves out short gaps, unless they are stalls.
fn is_listed(gap: &Unseen, all: &[Unseen], end_of_run: BootInstant) -> bool {
    if gap.of == Watched::Steps {
        // The agent of a lab is a part of the controller, and reports the same stall.
        return !all.iter().any(|other| other.of != gap.of && is_same_gap(gap, other));
    }
    match gap.cause {
        GapCause::Stall => true,
        GapCause::Connection => gap.is_long(),
        _ => gap.end().min(end_of_run).since(gap.since) >= RESOLUTION,
    }
}

/// Returns whether two gaps have the same cause, and nearly the same beginning and end.
fn is_same_gap(gap: &Unseen, other: &Unseen) -> bool {
    gap.cause == other.cause && is_near(gap.since, other.since) && is_near(gap.end(), other.end())
}

fn is_near(moment: BootInstant, other: BootInstant) -> bool {
    moment.max(other).since(moment.min(other)) < RESOLUTION / 4
}

/// Makes one record of gaps with the same reason and beginning. It ends when the last of them ends.
fn merge(gaps: &[&Unseen], zero: Zero) -> GapRecord {
    let first = gaps[0];
    let last_end = gaps.iter().map(|gap| gap.end()).max();
    let to_s = match last_end {
        Some(end) if end.ns != u64::MAX => Some(zero.seconds(end)),
        _ => None,
    };
    GapRecord {
        of: unseen_parts(gaps),
        from_s: zero.seconds(first.since),
        to_s,
        cause: first.cause,
        why: first.why.clone(),
    }
}

/// Returns what these gaps hide, in order. It leaves out a part if the list has the whole, such as the part's node.
fn unseen_parts(gaps: &[&Unseen]) -> Vec<Watched> {
    let mut parts: Vec<Watched> = gaps.iter().map(|gap| gap.of.clone()).collect();
    parts.sort();
    parts.dedup_by(|part, whole| whole.covers(part));
    let nodes: Vec<_> = parts.iter().filter(|part| matches!(part, Watched::Node(_))).cloned().collect();
    for node in &nodes {
        parts.retain(|part| part == node || !node.covers(part));
    }
    parts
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
