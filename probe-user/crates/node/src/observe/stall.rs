//! Notices when the agent does not run, and keeps that time out of its time limits.
//!
//! A busy or suspended machine delays an event loop, and so does SIGSTOP. Each loop of a watch has a ticker. If a tick is late by
//! [`STALL`] or more, the watch reports a gap of all that it watches.

use std::{
    collections::BTreeMap,
    pin::pin,
    sync::{Arc, Mutex},
    time::Duration,
};

use tokio::time::{Instant, error::Elapsed, sleep};

use crate::observe::subject::Reporter;
use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_protocol::events::{GapCause, Watched};

const TICK: Duration = Duration::from_millis(100);

/// A tick that is late by this much shows a stall.
const STALL: Duration = Duration::from_millis(500);

/// A timer may be late by this much on a calm machine.
const JITTER: Duration = Duration::from_millis(20);

/// Stalls with less time between them are one gap. So a gap is reported this long after its end.
const JOINED: Duration = Duration::from_millis(500);

/// The longest time for which further stalls delay the report of a gap.
const HELD_BACK: Duration = Duration::from_secs(5);

/// Waits at most `limit` for `work`. Only the time in which this thread could run counts, so a stall causes no timeout.
pub fn timeout<T>(
    limit: Duration,
    work: impl Future<Output = T>,
) -> impl Future<Output = Result<T, Elapsed>> {
    // An `async fn` would have room for `work` twice.
    let (mut work, mut left) = (Box::pin(work), limit);
    async move {
        loop {
            let (began, slice) = (Instant::now(), left.min(TICK));
            let elapsed = match tokio::time::timeout(slice, &mut work).await {
                Ok(done) => return Ok(done),
                Err(elapsed) => elapsed,
            };
            let took = began.elapsed();
            if took < slice + STALL {
                left = left.saturating_sub(took.min(slice + JITTER));
                if left.is_zero() {
                    return Err(elapsed);
                }
            }
        }
    }
}

/// The stalls of all threads of one watch.
#[derive(Clone, Debug)]
pub(crate) struct Stalls {
    reporter: Reporter,
    why: String,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// What the watch watches. A client that has ended has the time of its end.
    watched: BTreeMap<Watched, Option<BootInstant>>,
    pending: Option<Pending>,
    /// The end of the last gap that was reported.
    reported: BootInstant,
}

/// A gap that the next stall can still extend.
#[derive(Debug)]
struct Pending {
    from: BootInstant,
    until: BootInstant,
    noticed: BootInstant,
}

impl Stalls {
    /// `machine` is the name of this machine in reports.
    pub(crate) fn new(reporter: &Reporter, machine: &str) -> Self {
        Self {
            reporter: reporter.clone(),
            why: format!("netsplit stalled on {machine}"),
            state: Arc::default(),
        }
    }

    /// Adds to the things that a stall hides.
    pub(crate) fn watch(&self, all: impl IntoIterator<Item = Watched>) {
        lock(&self.state).watched.extend(all.into_iter().map(|watched| (watched, None)));
    }

    /// Leaves these things out of the stalls that begin from now on.
    pub(crate) fn unwatch(&self, all: impl IntoIterator<Item = Watched>) {
        let now = BootInstant::now();
        lock(&self.state).watched.extend(all.into_iter().map(|watched| (watched, Some(now))));
    }

    /// Runs `work`, and notices the stalls of this thread meanwhile.
    pub(crate) async fn during(&self, work: impl Future<Output = ()>) {
        let (mut work, mut last) = (pin!(work), BootInstant::now());
        loop {
            let is_done = tokio::select! {
                () = &mut work => true,
                () = sleep(TICK) => false,
            };
            // Unlike the clock of timers, the boot clock goes on while the machine is suspended.
            let now = BootInstant::now();
            self.ticked(last, now);
            last = now;
            if is_done {
                return;
            }
        }
    }

    /// Takes two successive ticks of one thread.
    fn ticked(&self, last: BootInstant, now: BootInstant) {
        let mut state = lock(&self.state);
        let is_stall = now.since(last) >= TICK + STALL;
        let ran_until = if is_stall { last } else { now };
        let is_over =
            |gap: &Pending| ran_until.since(gap.until) > JOINED || now.since(gap.noticed) > HELD_BACK;
        if state.pending.as_ref().is_some_and(is_over) {
            self.report(&mut state);
        }
        if is_stall {
            // If this thread has stalled for longer than the others, a part of its stall may have been reported.
            let from = last.max(state.reported);
            let gap = state.pending.get_or_insert(Pending { from, until: now, noticed: now });
            (gap.from, gap.until) = (gap.from.min(from), gap.until.max(now));
        }
    }

    /// Reports the last gap when the watch ends.
    pub(crate) fn end(&self) {
        self.report(&mut lock(&self.state));
    }

    fn report(&self, state: &mut State) {
        let Some(Pending { from, until, .. }) = state.pending.take() else { return };
        state.reported = until;
        let watched = state.watched.iter().filter(|(_, ended)| ended.is_none_or(|ended| ended > from));
        let of: Vec<_> = watched.map(|(watched, _)| watched.clone()).collect();
        if !of.is_empty() {
            self.reporter.gap(of, GapCause::Stall, &self.why, (from, Some(until)));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{future::pending, thread};

    use super::*;
    use crate::observe::fakes;

    #[tokio::test]
    async fn a_stall_does_not_use_up_a_time_limit() {
        let limit = Duration::from_millis(300);
        let work = async {
            thread::sleep(3 * limit);
            sleep(Duration::from_millis(1)).await;
        };
        assert_eq!(timeout(limit, work).await, Ok(()));
        let began = Instant::now();
        assert!(timeout(limit, pending::<()>()).await.is_err());
        assert!(began.elapsed() >= limit);
    }

    #[tokio::test]
    async fn a_stall_is_a_gap_of_all_that_is_watched_then() {
        let (reporter, events) = fakes::reporter();
        let stalls = Stalls::new(&reporter, "db2");
        let ended = Watched::Client("reader".to_owned());
        stalls.watch([Watched::Node("db2".to_owned()), Watched::Outside, ended.clone()]);
        stalls.unwatch([ended]);
        stalls.during(async { thread::sleep(TICK + STALL) }).await;
        stalls.end();
        let [(from, gap)] = fakes::gaps(&events).try_into().expect("one gap");
        assert_eq!(gap.of, [Watched::Node("db2".to_owned()), Watched::Outside]);
        assert_eq!((gap.cause, gap.why.as_str()), (GapCause::Stall, "netsplit stalled on db2"));
        assert!(gap.until.unwrap().since(from) >= STALL);
    }

    #[test]
    fn stalls_that_overlap_or_follow_closely_are_one_gap() {
        for (ticks, expected) in [
            (&[[1000, 1100], [1100, 1650]][..], &[][..]),
            // Two threads meet the same stall.
            (&[[1000, 3000], [950, 3010], [3010, 3110]], &[[950, 3010]]),
            (&[[1000, 2000], [2000, 2100], [2100, 4000]], &[[1000, 4000]]),
            (&[[1000, 2000], [3000, 4000]], &[[1000, 2000], [3000, 4000]]),
            // One thread stalls for longer.
            (&[[1000, 2000], [2500, 2600], [1000, 4000]], &[[1000, 2000], [2000, 4000]]),
            // Stalls without an end do not delay the report for ever.
            (&[[1000, 2000], [2000, 6000], [6000, 8000]], &[[1000, 6000], [6000, 8000]]),
        ] {
            let (reporter, events) = fakes::reporter();
            let stalls = Stalls::new(&reporter, "db2");
            stalls.watch([Watched::Proxy]);
            let at = |ms: u64| BootInstant { ns: ms * 1_000_000 };
            for [last, now] in ticks {
                stalls.ticked(at(*last), at(*now));
            }
            stalls.end();
            let gaps: Vec<_> =
                fakes::gaps(&events).iter().map(|(from, gap)| [*from, gap.until.unwrap()]).collect();
            assert_eq!(
                gaps,
                expected.iter().map(|gap: &[u64; 2]| gap.map(at)).collect::<Vec<_>>(),
                "{ticks:?}"
            );
        }
    }
}
