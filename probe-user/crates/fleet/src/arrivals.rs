//! Says which events of an agent came late or are lost, by their numbers. Pure.

use std::time::Duration;

/// An event that arrives after this time comes late.
const LATE: Duration = Duration::from_secs(5);

/// The events of a session that have arrived.
#[derive(Debug, Default)]
pub(crate) struct Arrivals {
    /// The number of the last one.
    last: u64,
    /// The events that came late since the connection was interrupted: how many, and the longest delay.
    late: Option<(u64, Duration)>,
}

/// What an event shows of those before it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Arrival {
    /// How many are lost.
    pub(crate) missing: u64,
    /// The note about those that came late, if this one is in time again.
    pub(crate) late: Option<(u64, String)>,
}

impl Arrivals {
    /// Adds an event. Returns `None` if it has arrived already.
    pub(crate) fn add(&mut self, number: u64, delay: Duration) -> Option<Arrival> {
        let missing = number.checked_sub(self.last)?.checked_sub(1)?;
        self.last = number;
        let late = if delay > LATE {
            let (count, longest) = self.late.unwrap_or_default();
            self.late = Some((count + 1, longest.max(delay)));
            None
        } else {
            self.late()
        };
        Some(Arrival { missing, late })
    }

    /// Returns the note about late events, after the last of them.
    pub(crate) fn late(&mut self) -> Option<(u64, String)> {
        let (count, longest) = self.late.take()?;
        Some((count, format!("came up to {:.0} s late", longest.as_secs_f64())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_and_lost_events_are_counted() {
        let mut arrivals = Arrivals::default();
        for (number, seconds, expected) in [
            (1, 0, Some((0, None))),
            // The connection is interrupted.
            (2, 9, Some((0, None))),
            (3, 8, Some((0, None))),
            (3, 8, None),
            (7, 6, Some((3, None))),
            (8, 5, Some((0, Some((3, "came up to 9 s late"))))),
            (9, 0, Some((0, None))),
            (1, 20, None),
            // It is interrupted again.
            (10, 7, Some((0, None))),
            (12, 0, Some((1, Some((1, "came up to 7 s late"))))),
            (13, 6, Some((0, None))),
        ] {
            let said = arrivals.add(number, Duration::from_secs(seconds));
            let expected = expected.map(|(missing, late)| Arrival {
                missing,
                late: late.map(|(count, what)| (count, what.to_owned())),
            });
            assert_eq!(said, expected, "event {number} after {seconds} s");
        }
        // The session ends before an event comes in time.
        assert_eq!(arrivals.late(), Some((1, "came up to 6 s late".to_owned())));
        assert_eq!(arrivals.late(), None);
    }

    /// Tries every way to lose some of eight events. Each of the others is sent again whenever a later one is.
    #[test]
    fn each_event_counts_once_as_arrived_or_as_lost() {
        for kept in 1_u32..1 << 8 {
            let sent = || (1..=8_u64).filter(|number| kept & (1 << (number - 1)) != 0);
            let mut arrivals = Arrivals::default();
            let mut arrived = Vec::new();
            let mut lost = 0;
            for number in sent().flat_map(|newest| sent().take_while(move |number| *number <= newest)) {
                if let Some(said) = arrivals.add(number, Duration::ZERO) {
                    arrived.push(number);
                    lost += said.missing;
                }
            }
            assert!(arrived.iter().copied().eq(sent()), "{kept:b}: {arrived:?}");
            assert_eq!(Some(lost + arrived.len() as u64), sent().next_back(), "{kept:b}");
        }
    }
}
