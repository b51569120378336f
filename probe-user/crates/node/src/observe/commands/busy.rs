//! Measures for how long a command is busy itself: it starts, runs, or waits for a CPU. That time says nothing about the cluster.
//!
//! A command counts as busy unless the last sample has shown that none of its threads has the state `R` in `/proc`. So a machine that is too
//! busy to start or to sample a command does not make it look as if it waited for the cluster. The kernel's own counters would add up
//! threads that run side by side, and they end with each short process of a script.

use std::{
    cell::Cell,
    collections::BTreeMap,
    convert::Infallible,
    iter::successors,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::{Duration, Instant},
};

use tokio::time::sleep;

use netsplit_host::{is_runnable, parent_of, pids_since};

const PERIOD: Duration = Duration::from_millis(50);

/// The time between two samples of a command that waits. Under a cut many commands wait, and each sample reads all of `/proc`.
pub(super) const PERIOD_OF_WAITING: Duration = Duration::from_millis(200);

/// The most time that one period stands for. If it took longer, the agent has stalled.
const LONGEST_PERIOD: Duration = Duration::from_millis(500);

/// Every command may be busy for this long. It includes the time until the first sample.
const USUAL: Duration = Duration::from_millis(300);

/// A command that is busy for this long is too slow to measure a cluster with.
const TOO_SLOW: Duration = Duration::from_secs(1);

/// How many ancestors of a process are searched for the command.
const DEEPEST: usize = 32;

/// What to say of a command that is too slow.
pub const SLOW: &str = "is slow by itself: it computes, or waits for a CPU; use a tool that starts faster, or a machine with less load";

/// How the commands of one operation have spent their time so far.
#[derive(Debug, Default)]
pub(super) struct Busy {
    busy: Cell<Duration>,
    waiting: Cell<Duration>,
}

impl Busy {
    pub(super) fn time(&self) -> Duration {
        self.busy.get()
    }

    /// Returns whether the commands were busy for longer than they have waited.
    pub(super) fn prevails(&self) -> bool {
        self.time() > USUAL.max(self.waiting.get())
    }

    pub(super) fn is_too_slow(&self) -> bool {
        self.time() >= TOO_SLOW
    }

    /// Counts the time of one command. `waits` has its last sample.
    pub(super) async fn count(&self, waits: &AtomicBool) -> Infallible {
        loop {
            let began = Instant::now();
            sleep(PERIOD).await;
            let sum = if waits.load(Relaxed) { &self.waiting } else { &self.busy };
            sum.set(sum.get() + began.elapsed().min(LONGEST_PERIOD));
        }
    }
}

/// Returns whether all threads of the process `first` and of its descendants sleep.
pub(super) fn all_wait(first: u32) -> bool {
    let parents: BTreeMap<_, _> = pids_since(first).filter_map(|pid| Some((pid, parent_of(pid)?))).collect();
    let line = |pid| successors(Some(pid), |pid| parents.get(pid).copied()).take(DEEPEST);
    !parents.keys().any(|pid| line(*pid).any(|it| it == first) && is_runnable(*pid))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_command_that_was_not_seen_to_wait_is_busy() {
        for waits in [false, true] {
            let (busy, sample) = (Busy::default(), AtomicBool::new(waits));
            let counted = async {
                while busy.time() + busy.waiting.get() < TOO_SLOW {
                    sleep(PERIOD).await;
                }
            };
            tokio::select! {
                () = counted => assert_eq!([busy.prevails(), busy.is_too_slow()], [!waits; 2]),
                never = busy.count(&sample) => match never {},
            }
        }
    }
}
