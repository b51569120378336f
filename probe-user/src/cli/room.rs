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
const FULL: f64 = 0.85;

/// The load is measured for this long, at least. A run that has begun has all its clients by then.
const WINDOW: Duration = Duration::from_secs(3);

/// The room on this machine's processors, which several labs share.
pub(super) struct Room {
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
        // The fourth number is idle time, and the fifth is waiting for disks.
        Self { at: Instant::now(), idle: ticks.iter().skip(3).take(2).sum(), all: ticks.iter().sum() }
    }

    /// Returns the share of the time since an earlier sample in which the processors were busy.
    fn load_since(self, earlier: Self) -> f64 {
        if self.all > earlier.all { 1.0 - (self.idle - earlier.idle) / (self.all - earlier.all) } else { 0.0 }
    }
}

/// Returns whether one more run fits, if it needs as much as each of those that cause this load.
fn fits(load: f64, under_way: u32) -> bool {
    under_way == 0 || load * f64::from(under_way + 1) / f64::from(under_way) <= FULL
}

impl Room {
    pub(super) fn new() -> Self {
        Self { under_way: AtomicU32::new(0), since: Mutex::new(Sample::now()) }
    }

    /// Waits until a further run fits, or until `stop` returns true.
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
                if fits(
                    now.load_since(*since) * f64::from(under_way) / f64::from(measured.max(under_way)),
                    under_way,
                ) {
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
    fn a_run_begins_if_it_is_alone_or_if_the_processors_have_room() {
        assert!(fits(1.0, 0));
        assert!(fits(0.6, 3));
        assert!(!fits(0.75, 3));
        assert!(!fits(0.5, 1));
    }
}
