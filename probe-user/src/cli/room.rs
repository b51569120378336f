//! Lets a further run begin only if the processors have room for it. On full processors, clients are late, and figures are unknown.

use std::{
    fs,
    sync::{
        Mutex,
        atomic::{AtomicU32, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use netsplit_model::lock;

/// The share of the processors' time that the runs may take.
const FULL: f64 = 0.88;

/// The load is measured for this long, at least. A run that has begun has all its clients by then.
const WINDOW: Duration = Duration::from_secs(3);

/// The room on this machine's processors, which several labs share.
pub(super) struct Room {
    /// The share of the load that the runs cause, and not their labs.
    share: f64,
    under_way: AtomicU32,
    /// The beginning of the current measurement. The run that waits longest holds it.
    since: Mutex<Sample>,
}

/// A run that is under way, until this is dropped.
pub(super) struct Turn<'r>(&'r Room);

/// The ticks of all processors so far.
#[derive(Clone, Copy)]
struct Sample {
    at: Instant,
    idle: f64,
    all: f64,
}

impl Sample {
    /// Reads the first line of `/proc/stat` (`proc_stat(5)`).
    fn now() -> Self {
        let text = fs::read_to_string("/proc/stat").unwrap_or_default();
        let ticks: Vec<f64> =
            text.split_whitespace().skip(1).take(8).filter_map(|it| it.parse().ok()).collect();
        // Programs with a low priority give way. Their time is the second number, and idle time the fourth and fifth.
        let idle = [1, 3, 4].iter().filter_map(|place| ticks.get(*place)).sum();
        Self { at: Instant::now(), idle, all: ticks.iter().sum() }
    }

    /// Returns the share of the time since an earlier sample in which the processors were busy.
    fn load_since(self, earlier: Self) -> f64 {
        if self.all > earlier.all { 1.0 - (self.idle - earlier.idle) / (self.all - earlier.all) } else { 0.0 }
    }
}

impl Room {
    pub(super) fn new(share: f64) -> Self {
        Self { share, under_way: AtomicU32::new(0), since: Mutex::new(Sample::now()) }
    }

    /// Returns whether this many runs fit, if `measured` runs have caused this load.
    fn fits(&self, runs: u32, load: f64, measured: u32) -> bool {
        load * (1.0 - self.share + self.share * f64::from(runs) / f64::from(measured)) <= FULL
    }

    /// Waits until a further run fits, or until `stop` returns true. A single run always fits.
    pub(super) fn enter(&self, stop: &dyn Fn() -> bool) -> Turn<'_> {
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
                if self.fits(under_way + 1, now.load_since(*since), measured.max(under_way)) {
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
        let (busy, calm) = (Room::new(1.0), Room::new(0.25));
        assert!(busy.fits(4, 0.6, 3) && !busy.fits(4, 0.75, 3) && !busy.fits(2, 0.5, 1));
        assert!(calm.fits(4, 0.75, 3) && !calm.fits(5, 0.95, 5));
        drop(busy.enter(&|| false));
        let _turn = busy.enter(&|| false);
        assert_eq!(busy.under_way.load(Ordering::Relaxed), 1);
    }
}
