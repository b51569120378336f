//! Lets a further run begin only if the processors have room for it. On full processors, clients are late, and figures are unknown.

use std::{
    sync::{
        Mutex,
        atomic::{AtomicU32, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use procfs::{KernelStats, process::Stat};

use netsplit_base::threads::lock;
use netsplit_host::{read_proc, read_proc_of_machine};

/// The share of the processors' time that the runs may take.
const FULL: f64 = 0.88;

/// The share that netsplit and its commands may take, whatever the servers do. Under a cut, a server can spin and take all that is left:
/// Sentinel does under a reject.
const OWN: f64 = 0.5;

/// The share of a calm lab's load that its run causes. Its servers need the rest also while it waits.
const CALM_SHARE: f64 = 0.25;

/// The load is measured for this long, at least. A run that has begun has all its clients by then.
const WINDOW: Duration = Duration::from_secs(3);

/// The room on this machine's processors, which several labs share.
pub(crate) struct Room {
    watched_by: WatchedBy,
    under_way: AtomicU32,
    /// The beginning of the current measurement. The run that waits longest holds it.
    since: Mutex<Sample>,
}

/// How netsplit watches a lab.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum WatchedBy {
    /// Each look and each write starts a program, so the runs cause the load.
    Commands,
    /// netsplit keeps its connections, so the servers cause most of the load.
    Connections,
}

/// The shares of the processors' time that were used.
#[derive(Clone, Copy)]
struct Load {
    all: f64,
    /// By netsplit and its commands.
    own: f64,
}

impl Load {
    /// Returns whether this many runs fit, if `measured` runs have caused this load.
    fn fits(self, runs: u32, measured: u32, watched_by: WatchedBy) -> bool {
        let growth = f64::from(runs) / f64::from(measured);
        match watched_by {
            WatchedBy::Commands => self.all * growth <= FULL || self.own * growth <= OWN,
            WatchedBy::Connections => self.all * (1.0 - CALM_SHARE + CALM_SHARE * growth) <= FULL,
        }
    }
}

/// A run that is under way, until this is dropped.
pub(crate) struct Turn<'r>(&'r Room);

/// The ticks of all processors so far.
#[derive(Clone, Copy)]
struct Sample {
    at: Instant,
    idle: f64,
    own: f64,
    all: f64,
}

impl Sample {
    #[expect(clippy::cast_precision_loss, reason = "a count of ticks is far below 2^52")]
    fn now() -> Self {
        let (mut idle, mut all, mut own) = (0, 0, 0);
        if let Ok(KernelStats { total, .. }) = read_proc_of_machine("stat") {
            // Programs with a low priority give way.
            idle = total.nice + total.idle + total.iowait.unwrap_or(0);
            let of_the_kernel: u64 = [total.irq, total.softirq, total.steal].iter().flatten().sum();
            all = idle + total.user + total.system + of_the_kernel;
        }
        if let Ok(stat) = read_proc::<Stat>("self/stat") {
            own = stat.utime + stat.stime + (stat.cutime + stat.cstime).cast_unsigned();
        }
        Self { at: Instant::now(), idle: idle as f64, own: own as f64, all: all as f64 }
    }

    fn load_since(self, earlier: Self) -> Load {
        let ticks = self.all - earlier.all;
        if ticks <= 0.0 {
            return Load { all: 0.0, own: 0.0 };
        }
        Load { all: 1.0 - (self.idle - earlier.idle) / ticks, own: (self.own - earlier.own) / ticks }
    }
}

impl Room {
    pub(crate) fn new(watched_by: WatchedBy) -> Self {
        Self { watched_by, under_way: AtomicU32::new(0), since: Mutex::new(Sample::now()) }
    }

    /// Waits until a further run fits, or until `stop` returns true. A single run always fits.
    pub(crate) fn enter(&self, stop: &dyn Fn() -> bool) -> Turn<'_> {
        let mut since = lock(&self.since);
        // A run that has just ended was a part of the measured load.
        let mut measured = self.under_way.load(Ordering::Relaxed) + u32::from(since.at.elapsed() >= WINDOW);
        while !stop() {
            let under_way = self.under_way.load(Ordering::Relaxed);
            if under_way == 0 {
                break;
            }
            if since.at.elapsed() >= WINDOW {
                let now = Sample::now();
                if now.load_since(*since).fits(under_way + 1, measured.max(under_way), self.watched_by) {
                    break;
                }
                (*since, measured) = (now, under_way);
            }
            thread::sleep(Duration::from_millis(100));
        }
        *since = Sample::now();
        self.under_way.fetch_add(1, Ordering::Relaxed);
        Turn(self)
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.0.under_way.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_begins_if_the_processors_have_room_or_if_it_is_alone() {
        use WatchedBy::{Commands, Connections};
        for (watched_by, all, own, runs, measured, fits) in [
            (Commands, 0.6, 0.5, 4, 3, true),
            (Commands, 0.75, 0.6, 4, 3, false),
            (Commands, 0.5, 0.4, 2, 1, false),
            // A server spins.
            (Commands, 1.0, 0.3, 4, 3, true),
            (Connections, 0.75, 0.2, 4, 3, true),
            (Connections, 0.95, 0.2, 5, 5, false),
        ] {
            assert_eq!(Load { all, own }.fits(runs, measured, watched_by), fits, "{all}, {own}");
        }
        let busy = Room::new(Commands);
        drop(busy.enter(&|| false));
        let _turn = busy.enter(&|| false);
        assert_eq!(busy.under_way.load(Ordering::Relaxed), 1);
    }
}
