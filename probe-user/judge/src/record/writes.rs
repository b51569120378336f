//! Finds the times in which clients could not write.

use std::time::Duration;

use super::{ClientHistory, Write, milliseconds};
use netsplit_model::{
    clients::Session,
    clock::BootInstant,
    events::{ClientWrite, Event, StepMark, WriteOutcome},
};

/// Writes have stopped when none was acknowledged for this long. Shorter pauses (a slow disk, a reconnect) are normal, and are
/// only in `events.jsonl`.
pub const WRITE_PAUSE: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The beginning of the first attempt that was not acknowledged, or not in time.
    pub begin: BootInstant,
    /// The next acknowledgement; `None` if there was none.
    pub end: Option<BootInstant>,
    /// `end`, or the client's last event.
    pub seen_until: BootInstant,
}

impl Outage {
    /// Returns the length of the outage, as far as it was seen.
    pub fn length(&self) -> Duration {
        self.seen_until.since(self.begin)
    }

    /// Returns the length in seconds, to the millisecond.
    pub(super) fn seconds(&self) -> f64 {
        milliseconds(self.seen_until.seconds_after(self.begin))
    }

    /// Returns whether writes had stopped, and not just paused.
    pub fn is_stop(&self) -> bool {
        self.length() >= WRITE_PAUSE
    }
}

/// Returns every outage of the client `app` of at least [`WRITE_PAUSE`], in order.
pub fn outages(events: &[&Event]) -> Vec<Outage> {
    waits(events).into_iter().filter(Outage::is_stop).collect()
}

/// Returns whether the record ends during an outage. That outage may have become the longest one.
pub(crate) fn ends_in_outage(events: &[&Event]) -> bool {
    outages(events).last().is_some_and(|outage| outage.end.is_none())
}

/// Returns every time that the client waited for an acknowledgement, in order, however short.
///
/// Counts from the first acknowledgement on. At the end of the record, a wait ends with the client's last event.
/// `events` must be in order.
pub(super) fn waits(events: &[&Event]) -> Vec<Outage> {
    let writes = events.iter().filter_map(|event| Some(Write::of(event, event.after()?, Session::Kept)));
    waits_of(&writes.collect::<Vec<_>>())
}

/// Does the same for the writes of one session.
fn waits_of<'w>(writes: impl IntoIterator<Item = &'w Write>) -> Vec<Outage> {
    let mut pace = Pace::default();
    let mut waits: Vec<Outage> = writes.into_iter().filter_map(|write| pace.add(write)).collect();
    waits.extend(pace.wait());
    waits
}

impl ClientHistory {
    /// Returns every time that a session of the client waited for an acknowledgement, however short.
    pub fn waits(&self) -> Vec<(Session, Outage)> {
        let of = |session| waits_of(self.writes_of(session)).into_iter().map(move |wait| (session, wait));
        of(Session::Kept).chain(of(Session::New)).collect()
    }
}

/// Returns the last write of the client `app`, if it shows that clients can write now: it was acknowledged a moment ago, and sent after
/// the last step began. `events` must be in order.
pub(crate) fn writing(events: &[&Event]) -> Option<Write> {
    let last = events.iter().rev().find_map(|event| Some(Write::of(event, event.after()?, Session::Kept)))?;
    let step =
        events.iter().rfind(|event| event.after::<StepMark>().is_some_and(|mark| mark.phase == "begin"));
    let is_fresh = step.is_none_or(|step| last.begin > step.boot_ns)
        && events.last()?.boot_ns.since(last.end) < WRITE_PAUSE;
    (is_fresh && last.outcome == WriteOutcome::Acknowledged).then_some(last)
}

/// Returns the longest wait for an acknowledgement that was over at this moment.
pub(crate) fn longest_wait_before(events: &[&Event], at: BootInstant) -> Duration {
    let waits = waits(events).into_iter().filter(|wait| wait.seen_until <= at);
    waits.map(|wait| wait.length()).max().unwrap_or_default()
}

/// The client's writes, followed one by one.
#[derive(Clone, Debug, Default)]
pub(super) struct Pace {
    acknowledged: bool,
    /// The beginning of the first attempt since the last acknowledgement.
    begin: Option<BootInstant>,
    last: Option<BootInstant>,
}

impl Pace {
    /// Processes a write, and returns the wait that it ends. Other kinds of event change nothing.
    pub(super) fn take(&mut self, event: &Event) -> Option<Outage> {
        self.add(&Write::of(event, event.after::<ClientWrite>()?, Session::Kept))
    }

    fn add(&mut self, write: &Write) -> Option<Outage> {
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
    pub(super) fn wait(&self) -> Option<Outage> {
        Some(Outage { begin: self.begin?, end: None, seen_until: self.last? })
    }
}
