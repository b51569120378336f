//! The moment for which the screen is drawn.

use std::time::Duration;

use jiff::{SignedDuration, ZonedDateTime};

use netsplit_base::clock::BootInstant;

#[derive(Clone, Debug)]
pub struct Now {
    /// The time for calculations.
    pub boot: BootInstant,
    /// The time to show, in the operator's time zone.
    pub wall: ZonedDateTime,
}

impl Now {
    /// Converts an earlier or later moment to the time to show.
    pub fn wall_of(&self, at: BootInstant) -> ZonedDateTime {
        let span = |time: Duration| SignedDuration::try_from(time).unwrap_or(SignedDuration::MAX);
        let shift = if at > self.boot {
            self.wall.checked_add(span(at.since(self.boot)))
        } else {
            self.wall.checked_sub(span(self.boot.since(at)))
        };
        shift.unwrap_or_else(|_| self.wall.clone())
    }
}
