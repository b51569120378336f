//! The time of a simulation.

use std::time::Duration;

use netsplit_base::clock::BootInstant;

/// A moment on the boot clock, or a length of time, in milliseconds.
pub(crate) type Ms = u64;

/// When a simulation begins.
pub(crate) const START: Ms = 1_000_000;
/// The time between two steps of the world.
pub(crate) const TICK: Ms = 50;

pub(crate) fn instant(at: Ms) -> BootInstant {
    BootInstant { ns: at * 1_000_000 }
}

/// Rounds up, so that each sleep lets time pass.
pub(crate) fn milliseconds(span: Duration) -> Ms {
    Ms::try_from(span.as_nanos().div_ceil(1_000_000)).expect("a run is shorter than an age")
}

pub(crate) fn seconds(span: Ms) -> f64 {
    Duration::from_millis(span).as_secs_f64()
}

/// The time from one moment to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    pub(crate) from: Ms,
    pub(crate) to: Ms,
}

impl Span {
    pub(crate) fn length(self) -> Ms {
        self.to.saturating_sub(self.from)
    }

    pub(crate) fn contains(self, at: Ms) -> bool {
        (self.from..self.to).contains(&at)
    }

    pub(crate) fn widened(self, by: Ms) -> Self {
        Self { from: self.from - by, to: self.to.saturating_add(by) }
    }

    /// Returns how long both last at the same time.
    pub(crate) fn overlap(self, other: Self) -> Ms {
        self.to.min(other.to).saturating_sub(self.from.max(other.from))
    }
}
