//! Finds the times in which clients could not write.

use std::time::Duration;

use crate::{Unseen, WRITE_PAUSE, Write, milliseconds};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, StepMark, WriteOutcome};
use netsplit_spec::clients::APP;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The beginning of the first attempt that was not acknowledged, or not in time. After a gap of the client, the end of that gap.
    pub begin: BootInstant,
    /// The next acknowledgement; `None` if there was none.
    pub end: Option<BootInstant>,
    /// `end`, the client's last event, or the beginning of a gap of the client.
    pub seen_until: BootInstant,
}

impl Outage {
    /// Returns the length of the outage, as far as it was seen.
    pub fn length(&self) -> Duration {
        self.seen_until.since(self.begin)
    }

    /// Returns the length in seconds, to the millisecond.
    pub fn seconds(&self) -> f64 {
        milliseconds(self.seen_until.seconds_after(self.begin))
    }

    /// Returns whether writes had stopped, and not just paused.
    pub fn is_stop(&self) -> bool {
        self.length() >= WRITE_PAUSE
    }

    /// Returns whether writes had stopped, and were not seen to be back at this moment.
    pub fn lasts_at(&self, at: BootInstant) -> bool {
        // The attempt that meets a fault can begin a moment after it.
        self.is_stop() && self.begin < at + WRITE_PAUSE / 10 && at < self.end.unwrap_or(self.seen_until)
    }

    /// Returns the parts of a wait in which the client worked, and was seen. There is at least one, which can be empty.
    ///
    /// A short gap does not divide a stop that was seen on both sides of it.
    pub(crate) fn without<'g>(self, gaps: impl IntoIterator<Item = &'g Unseen>) -> Vec<Self> {
        let mut gaps: Vec<_> =
            gaps.into_iter().filter(|gap| gap.overlaps(self.begin, self.seen_until)).collect();
        gaps.sort_by_key(|gap| gap.since);
        let (mut pieces, mut begin) = (Vec::new(), self.begin);
        for gap in gaps {
            pieces.extend((begin < gap.since).then_some(Self { begin, seen_until: gap.since, ..self }));
            begin = begin.max(gap.end());
        }
        pieces.extend((begin < self.seen_until).then_some(Self { begin, ..self }));
        let near = pieces.chunk_by(|one, next| next.begin.since(one.seen_until) < WRITE_PAUSE);
        let parts: Vec<_> = near.filter_map(joined).collect();
        if parts.is_empty() { vec![Self { seen_until: self.begin, ..self }] } else { parts }
    }
}

/// Joins pieces of a wait with only short gaps between them, if they are a stop. Otherwise returns the longest piece.
fn joined(pieces: &[Outage]) -> Option<Outage> {
    // A client needs a moment after a gap to find that writes are back.
    let is_sure = |piece: &Outage| piece.length() >= WRITE_PAUSE / 2;
    let sure = pieces.iter().position(is_sure).zip(pieces.iter().rposition(is_sure));
    match sure.map(|(first, last)| &pieces[first..=last]) {
        Some(sure @ [first, .., last])
            if sure.iter().map(Outage::length).sum::<Duration>() >= WRITE_PAUSE =>
        {
            Some(Outage { seen_until: last.seen_until, ..*first })
        }
        _ => pieces.iter().copied().max_by_key(Outage::length),
    }
}

/// Returns the waits of one session, with the client's gaps in them.
pub(crate) fn whole_waits<'w>(writes: impl IntoIterator<Item = &'w Write>) -> Vec<Outage> {
    let mut pace = Pace::default();
    let mut waits: Vec<Outage> = writes.into_iter().filter_map(|write| pace.add(write)).collect();
    waits.extend(pace.wait());
    waits
}

/// Returns the last write of the client `app`, if it shows that clients can write now: it was acknowledged a moment ago, and sent after
/// the last step began. `events` must be in order.
pub fn writing(events: &[&Event]) -> Option<Write> {
    let last = events.iter().rev().find_map(|event| Write::by(APP, event))?;
    let step = events.iter().rfind(|event| event.after::<StepMark>().is_some_and(StepMark::begins));
    let is_fresh = step.is_none_or(|step| last.begin > step.boot_ns)
        && events.last()?.boot_ns.since(last.end) < WRITE_PAUSE;
    (is_fresh && last.outcome == WriteOutcome::Acknowledged).then_some(last)
}

/// The client's writes, followed one by one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pace {
    acknowledged: bool,
    /// The beginning of the first attempt since the last acknowledgement.
    begin: Option<BootInstant>,
    last: Option<BootInstant>,
}

impl Pace {
    /// Takes the next write, and returns the wait that it ends.
    pub(crate) fn add(&mut self, write: &Write) -> Option<Outage> {
        let (attempt, end) = (write.begin, write.end);
        self.last = Some(end);
        if write.outcome == WriteOutcome::Acknowledged {
            let begin = self.begin.take().unwrap_or(attempt);
            let known = std::mem::replace(&mut self.acknowledged, true);
            return known.then_some(Outage { begin, end: Some(end), seen_until: end });
        }
        if self.acknowledged {
            self.begin.get_or_insert(attempt);
        }
        None
    }

    /// Returns the current wait, as far as it was seen.
    pub(crate) fn wait(&self) -> Option<Outage> {
        Some(Outage { begin: self.begin?, end: None, seen_until: self.last? })
    }
}
