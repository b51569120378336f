//! The two clocks: the boot clock for order and arithmetic, the wall clock for people.
//!
//! The boot clock is `CLOCK_BOOTTIME` (`clock_gettime(2)`). `bpf_ktime_get_boot_ns` reads the same clock in the kernel, so packet
//! hits and observers' events can be put in order.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    thread,
    time::Duration,
};

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A time on the boot clock: the nanoseconds since the machine booted, including the time in suspend.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, schemars::JsonSchema)]
#[schemars(transparent)]
pub struct BootInstant {
    /// Nanoseconds since boot.
    pub ns: u64,
}

impl BootInstant {
    pub fn now() -> Self {
        if let Some(time) = virtual_time() {
            return time.now();
        }
        let time = clock_gettime(ClockId::Boottime);
        let (seconds, nanos) = (time.tv_sec.cast_unsigned(), time.tv_nsec.cast_unsigned());
        Self { ns: seconds * 1_000_000_000 + nanos }
    }

    /// Returns the time since `earlier`; zero if `earlier` is later.
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_nanos(self.ns.saturating_sub(earlier.ns))
    }

    /// Returns the seconds since `origin`; negative if `origin` is later.
    #[expect(clippy::cast_precision_loss, reason = "a run is far shorter than 2^52 ns")]
    pub fn seconds_after(self, origin: Self) -> f64 {
        if self.ns >= origin.ns {
            (self.ns - origin.ns) as f64 / 1e9
        } else {
            -((origin.ns - self.ns) as f64 / 1e9)
        }
    }

    /// Moves an instant. Zero and the largest value are not changed, because they mean "never" and "no end".
    fn moved(self, by: i64) -> Self {
        match self.ns {
            0 | u64::MAX => self,
            ns => Self { ns: ns.saturating_add_signed(by).max(1) },
        }
    }
}

thread_local! {
    /// How far the other host's boot clock is ahead of this one, in nanoseconds, while a message is written or read.
    static AHEAD: Cell<i64> = const { Cell::new(0) };
}

/// The time of a simulation. It passes only while the simulated code sleeps.
pub trait VirtualTime {
    fn now(&self) -> BootInstant;

    /// Lets this much time pass.
    fn sleep(&self, span: Duration);
}

thread_local! {
    static VIRTUAL: RefCell<Option<Rc<dyn VirtualTime>>> = const { RefCell::new(None) };
}

pub(crate) fn virtual_time() -> Option<Rc<dyn VirtualTime>> {
    VIRTUAL.with_borrow(Clone::clone)
}

/// Runs `work` in virtual time: on this thread, [`BootInstant::now`] and [`sleep`] use `time`, and [`at_once`](crate::threads::at_once) starts no thread.
pub fn in_virtual_time<T>(time: Rc<dyn VirtualTime>, work: impl FnOnce() -> T) -> T {
    let before = VIRTUAL.replace(Some(time));
    let done = work();
    VIRTUAL.set(before);
    done
}

/// Sleeps on the clock of [`BootInstant::now`].
pub fn sleep(span: Duration) {
    virtual_time().map_or_else(|| thread::sleep(span), |time| time.sleep(span));
}

/// Calls `look` after each `pause`, until it returns something. Returns `None` if `limit` passes first. It looks at least once.
pub fn wait_for<T>(limit: Duration, pause: Duration, mut look: impl FnMut() -> Option<T>) -> Option<T> {
    let deadline = BootInstant::now() + limit;
    loop {
        let found = look();
        if found.is_some() || BootInstant::now() >= deadline {
            return found;
        }
        sleep(pause);
    }
}

/// Does the same as [`wait_for`] for a condition. Returns whether it held in time.
pub fn wait_until(limit: Duration, pause: Duration, mut holds: impl FnMut() -> bool) -> bool {
    wait_for(limit, pause, || holds().then_some(())).is_some()
}

/// Runs `work`, which writes or reads messages of another host. That host's boot clock is ahead of this one by `ahead`
/// nanoseconds. Every instant is converted on the way: each host sees only its own clock.
pub fn on_clock_ahead<T>(ahead: i64, work: impl FnOnce() -> T) -> T {
    let before = AHEAD.replace(ahead);
    let done = work();
    AHEAD.set(before);
    done
}

impl Serialize for BootInstant {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.moved(AHEAD.get()).ns.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for BootInstant {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self { ns: u64::deserialize(deserializer)? }.moved(-AHEAD.get()))
    }
}

/// Prints seconds, such as `1.2 s`. A value that rounds to zero has no sign.
pub fn in_seconds(seconds: f64) -> String {
    format!("{:.1} s", if seconds.abs() < 0.05 { 0.0 } else { seconds })
}

/// Does the same as [`in_seconds`] for a length that must not look like none, such as `0.012 s`.
pub fn in_short_seconds(seconds: f64) -> String {
    if seconds < 0.1 { format!("{seconds:.3} s") } else { in_seconds(seconds) }
}

impl std::ops::Add<Duration> for BootInstant {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        let ns = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        Self { ns: self.ns.saturating_add(ns) }
    }
}

impl std::ops::Sub<Duration> for BootInstant {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        let ns = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        Self { ns: self.ns.saturating_sub(ns) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_boot_clock_goes_forward() {
        let earlier = BootInstant::now();
        let later = BootInstant::now();
        assert!(later >= earlier);
        assert_eq!(earlier.since(later + Duration::from_secs(1)), Duration::ZERO);
    }

    #[test]
    fn a_wait_ends_with_its_answer_or_with_its_limit() {
        let (mut looks, pause) = (0, Duration::from_millis(1));
        let mut third = || {
            looks += 1;
            (looks == 3).then_some(looks)
        };
        assert_eq!(wait_for(Duration::ZERO, pause, &mut third), None);
        assert_eq!(wait_for(Duration::MAX, pause, &mut third), Some(3));
        assert!(wait_until(Duration::ZERO, pause, || true));
        assert!(!wait_until(5 * pause, pause, || false));
    }

    #[test]
    fn instants_cross_to_another_host_and_back() {
        let here = [0, 5_000, 70, u64::MAX].map(|ns| BootInstant { ns });
        let sent = on_clock_ahead(-100, || serde_json::to_string(&here).unwrap());
        assert_eq!(sent, format!("[0,4900,1,{}]", u64::MAX));
        let back: Vec<BootInstant> = on_clock_ahead(-100, || serde_json::from_str(&sent).unwrap());
        assert_eq!(back, [0, 5_000, 101, u64::MAX].map(|ns| BootInstant { ns }));
        assert_eq!(serde_json::to_string(&here[1]).unwrap(), "5000", "the conversion has ended");
    }

    #[test]
    fn a_moment_that_rounds_to_zero_has_no_sign() {
        let shown = [-0.04, -0.0, 0.04, -0.06, 12.34].map(in_seconds);
        assert_eq!(shown, ["0.0 s", "0.0 s", "0.0 s", "-0.1 s", "12.3 s"]);
    }

    #[test]
    fn seconds_after_is_signed() {
        let origin = BootInstant { ns: 5_000_000_000 };
        assert!((BootInstant { ns: 7_500_000_000 }.seconds_after(origin) - 2.5).abs() < 1e-9);
        assert!((BootInstant { ns: 4_000_000_000 }.seconds_after(origin) + 1.0).abs() < 1e-9);
    }
}
