//! Measures for how long a command is busy itself: one of its threads runs, or waits for a CPU. That time says nothing about the cluster.
//!
//! The measure is the state `R` in `/proc`, which is sampled. The kernel's own counters would add up threads that run side by side, and they
//! end with each short process of a script.

use std::{
    collections::BTreeMap,
    iter::successors,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use crate::host::{is_runnable, parent_of, pids};
use netsplit_model::lock;

/// A command that ends within this time is not sampled, so most commands cost nothing.
const QUICK: Duration = Duration::from_millis(200);

/// The most time that one sample stands for. If the agent has stalled for longer, the command's state meanwhile is unknown.
const LONGEST_SAMPLE: Duration = Duration::from_millis(500);

/// A command that is busy for this long is too slow to measure a cluster with.
const TOO_SLOW: Duration = Duration::from_secs(1);

/// How many ancestors of a process are searched for the command.
const DEEPEST: usize = 32;

/// What to say of a command that is too slow.
pub(super) const SLOW: &str = "is slow by itself: it computes, or waits for a CPU; use a tool that starts faster, or a machine with less load";

/// The time in which the commands of one operation were busy. It can be read while they run.
#[derive(Clone, Debug, Default)]
pub(super) struct Busy(Arc<Mutex<Duration>>);

impl Busy {
    pub(super) fn time(&self) -> Duration {
        *lock(&self.0)
    }

    /// Returns whether the commands were busy for at least half of this time.
    pub(super) fn fills(&self, time: Duration) -> bool {
        2 * self.time() >= time
    }

    pub(super) fn is_too_slow(&self) -> bool {
        self.time() >= TOO_SLOW
    }

    /// Returns the sampler for a command that starts now.
    pub(super) fn sampler(&self) -> Sampler {
        let now = Instant::now();
        Sampler { busy: self.clone(), began: now, sampled: now, parents: BTreeMap::new() }
    }
}

pub(super) struct Sampler {
    busy: Busy,
    began: Instant,
    sampled: Instant,
    /// The parent of each process of the machine. It is read once for each process.
    parents: BTreeMap<u32, Option<u32>>,
}

impl Sampler {
    /// Looks at the process `first` and at its descendants. Their state counts for the time since the last sample.
    pub(super) fn sample(&mut self, first: u32) {
        if self.began.elapsed() < QUICK {
            return;
        }
        let known = std::mem::take(&mut self.parents);
        self.parents =
            pids().map(|pid| (pid, known.get(&pid).copied().unwrap_or_else(|| parent_of(pid)))).collect();
        let line = |pid| successors(Some(pid), |pid| *self.parents.get(pid)?).take(DEEPEST);
        let is_busy = self.parents.keys().any(|pid| line(*pid).any(|it| it == first) && is_runnable(*pid));
        let last = std::mem::replace(&mut self.sampled, Instant::now());
        if is_busy {
            *lock(&self.busy.0) += (self.sampled - last).min(LONGEST_SAMPLE);
        }
    }
}
