//! Estimates how far another host's clocks are ahead of this one's. Pure.
//!
//! The controller asks for the time, and notes when it sent the question and when the answer came. The other host read its clocks
//! in between, which gives two bounds. The narrowest bounds of all exchanges count: one question was quick, and another answer.

use jiff::Timestamp;

use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::ClockOffset;

/// How fast two clocks can drift apart, in nanoseconds a millisecond: NTP allows each of them half of that (RFC 5905, PHI).
const DRIFT: u64 = 30;

/// A question for the time, and its answer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Exchange {
    pub(crate) sent: BootInstant,
    pub(crate) received: BootInstant,
    /// This host's wall clock when the answer came, read before `received`.
    pub(crate) wall_here: Timestamp,
    /// The other host's boot clock.
    pub(crate) boot_ns: u64,
    /// The other host's wall clock.
    pub(crate) wall: Timestamp,
}

/// How far another host's clocks are ahead, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ahead {
    pub(crate) boot: i64,
    wall: i64,
    /// The largest possible error of both.
    error: u64,
    /// When `error` was calculated. The possible error grows from then on.
    at: BootInstant,
}

impl Ahead {
    /// Nothing is known yet.
    pub(crate) const UNKNOWN: Self = Self { boot: 0, wall: 0, error: u64::MAX, at: BootInstant { ns: 0 } };

    /// Returns the better one of this estimate and a newer one. If they contradict each other, a clock was set, and the newer one
    /// counts.
    pub(crate) fn or(self, newer: Self) -> Self {
        let drift = newer.at.ns.saturating_sub(self.at.ns) / 1_000_000 * DRIFT;
        let error = self.error.saturating_add(drift);
        let agree = |one: i64, other: i64| one.abs_diff(other) <= error.saturating_add(newer.error);
        if error < newer.error && agree(self.boot, newer.boot) && agree(self.wall, newer.wall) {
            Self { error, at: newer.at, ..self }
        } else {
            newer
        }
    }
}

impl Exchange {
    /// Returns between which two values each clock is ahead: the boot clock, and the wall clock.
    fn bounds(&self) -> [(i128, i128); 2] {
        let took = i128::from(self.received.ns) - i128::from(self.sent.ns);
        let least = [
            i128::from(self.boot_ns) - i128::from(self.received.ns),
            self.wall.as_nanosecond() - self.wall_here.as_nanosecond(),
        ];
        least.map(|least| (least, least + took))
    }
}

/// Returns the best estimate of some exchanges; `None` if there are none, or if a clock was set meanwhile.
pub(crate) fn best(exchanges: &[Exchange]) -> Option<Ahead> {
    let narrower = |one: (i128, i128), other: (i128, i128)| (one.0.max(other.0), one.1.min(other.1));
    let bounds = exchanges.iter().map(Exchange::bounds);
    let [boot, wall] = bounds.reduce(|one, other| [0, 1].map(|clock| narrower(one[clock], other[clock])))?;
    let middle = |(least, most): (i128, i128)| i64::try_from(i128::midpoint(least, most)).ok();
    let error = |(least, most): (i128, i128)| u64::try_from((most - least + 1) / 2).ok();
    Some(Ahead {
        boot: middle(boot)?,
        wall: middle(wall)?,
        error: error(boot)?.max(error(wall)?),
        at: exchanges.last()?.received,
    })
}

impl From<Ahead> for ClockOffset {
    fn from(ahead: Ahead) -> Self {
        Self { ahead_us: ahead.wall / 1000, error_us: ahead.error.div_ceil(1000) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_quickest_question_and_the_quickest_answer_are_the_bounds() {
        let wall = |ns: i128| Timestamp::from_nanosecond(ns).unwrap();
        // The other host's boot clock is 5000 ns behind, its wall clock 300 ns ahead.
        let exchange = |sent: u64, way_there: u64, way_back: u64| {
            let (read, received) = (sent + way_there, sent + way_there + way_back);
            Exchange {
                sent: BootInstant { ns: sent },
                received: BootInstant { ns: received },
                wall_here: wall(1_000_000 + i128::from(received)),
                boot_ns: read - 5000,
                wall: wall(1_000_000 + i128::from(read) + 300),
            }
        };
        let all = [exchange(10_000, 900, 100), exchange(20_000, 60, 40), exchange(30_000, 100, 700)];
        let Ahead { boot, wall, error, .. } = best(&all).unwrap();
        // 60 ns there, and 40 ns back.
        assert_eq!(error, 50);
        assert!((boot + 5000).unsigned_abs() <= error && (wall - 300).unsigned_abs() <= error);
        let Ahead { boot, error, .. } = best(&[all[0], exchange(20_000, 20, 800)]).unwrap();
        assert_eq!(
            (error, (boot + 5000).unsigned_abs() <= error),
            (60, true),
            "20 ns there, and 100 ns back"
        );
        assert_eq!(best(&[]), None);
    }

    #[test]
    fn the_narrower_estimate_counts_while_it_is_fresh() {
        let estimate = |second: u64, boot: i64, error: u64| Ahead {
            boot,
            wall: 0,
            error,
            at: BootInstant { ns: second * 1_000_000_000 },
        };
        let careful = estimate(10, 5000, 50_000);
        for (newer, better) in [
            (estimate(12, 7000, 200_000), estimate(12, 5000, 110_000)),
            (estimate(12, 7000, 100_000), estimate(12, 7000, 100_000)),
            (estimate(20, 7000, 200_000), estimate(20, 7000, 200_000)),
            // The host was suspended.
            (estimate(12, 900_000, 200_000), estimate(12, 900_000, 200_000)),
        ] {
            assert_eq!(careful.or(newer), better);
            assert_eq!(Ahead::UNKNOWN.or(newer), newer);
        }
    }
}
