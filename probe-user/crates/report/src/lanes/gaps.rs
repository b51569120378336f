//! The times in which netsplit did not see something, as holes in the lanes.

use super::{Lane, Record, Span};
use netsplit_protocol::events::{State, Watched};

/// What stands in a lane where it was not seen.
const UNSEEN: &str = "not seen";

/// Replaces what a lane shows in the gaps of this thing. The last state before a gap may not have lasted.
pub(super) fn cut_out(record: &Record<'_>, lane: &mut Lane, of: &Watched) {
    let of = std::slice::from_ref(of);
    for gap in record.coverage.gaps(of).filter(|gap| gap.hides()) {
        let from_s = record.zero.seconds(gap.since);
        let to_s = gap.until.map_or(record.end_s(), |until| record.zero.seconds(until));
        if to_s <= from_s {
            continue;
        }
        let outside = lane.spans.iter().flat_map(|span| {
            let before = Span { to_s: span.to_s.min(from_s), ..span.clone() };
            let after = Span { from_s: span.from_s.max(to_s), ..span.clone() };
            [before, after].into_iter().filter(|part| part.from_s < part.to_s)
        });
        let first = record.events.iter().find(|event| event.boot_ns >= gap.since);
        let hole = Span {
            from_s,
            to_s,
            state: State::Gone,
            words: format!("{UNSEEN}: {}", gap.why),
            line: first.and_then(|it| it.line),
        };
        lane.spans = outside.chain([hole]).collect();
        lane.spans.sort_by(|one, other| one.from_s.total_cmp(&other.from_s));
    }
}
