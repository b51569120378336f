//! The times in which netsplit did not see something. Figures, expectations, transitions and causes know of gaps only from here.
//!
//! **Less knowledge never makes a statement false.** A statement that needs a gap is unknown, or a bound.

mod read;
mod sources;

pub use sources::{app, sources_of_lead, watched_by};

use std::time::Duration;

use crate::fencing::{DownBy, down_hosts};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, GapCause, Watched};

/// A shorter gap hides nothing that a statement is about, as a shorter pause of writes is no outage. It can still make a change late.
pub const RESOLUTION: Duration = crate::WRITE_PAUSE;

/// The changes from a gap arrive within this time after its end.
const CATCH_UP: Duration = Duration::from_secs(1);

/// A time in which netsplit did not see one thing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unseen {
    pub of: Watched,
    pub since: BootInstant,
    /// `None` if the gap is not over.
    pub until: Option<BootInstant>,
    pub cause: GapCause,
    /// The reason in words.
    pub why: String,
    /// Whether the source has reported afterwards all that happened meanwhile, as a store and a log do. Only the times are unknown then.
    pub caught_up: bool,
}

impl Unseen {
    /// Returns its end, or the largest instant.
    pub fn end(&self) -> BootInstant {
        self.until.unwrap_or(BootInstant { ns: u64::MAX })
    }

    /// Returns whether it is at least as long as the [`RESOLUTION`], or may become that.
    pub fn is_long(&self) -> bool {
        self.end().since(self.since) >= RESOLUTION
    }

    pub fn overlaps(&self, from: BootInstant, to: BootInstant) -> bool {
        self.since < to && from < self.end()
    }

    /// Returns whether a state can have come and gone in it without a trace.
    pub fn hides(&self) -> bool {
        self.is_long() && !self.caught_up
    }

    /// Returns whether a change that was seen at this moment can have happened earlier, in this gap.
    fn delays(&self, at: BootInstant) -> bool {
        let first = if self.caught_up { self.end() } else { self.since };
        self.since < at && first <= at && at <= self.end() + CATCH_UP
    }
}

/// All gaps of a run.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    gaps: Vec<Unseen>,
    reader: read::Reader,
}

impl Coverage {
    /// Finds the gaps of a record, which must be in order.
    pub fn of(ordered: &[&Event]) -> Self {
        let mut coverage = Self::default();
        for event in ordered {
            coverage.take(event);
        }
        coverage.finish();
        coverage.gaps.extend(hidden_hosts(ordered));
        coverage
    }

    /// Returns it with further gaps.
    #[must_use]
    pub fn with(mut self, gaps: impl IntoIterator<Item = Unseen>) -> Self {
        self.gaps.extend(gaps);
        self
    }

    pub fn all(&self) -> &[Unseen] {
        &self.gaps
    }

    /// Returns the gaps of any of these things.
    pub fn gaps<'c>(&'c self, of: &[Watched]) -> impl Iterator<Item = &'c Unseen> {
        self.gaps.iter().filter(move |gap| of.iter().any(|watched| gap.of.covers(watched)))
    }

    /// Returns the first gap that can hide a state of these things between two moments.
    pub fn hiding(&self, of: &[Watched], from: BootInstant, to: BootInstant) -> Option<&Unseen> {
        self.gaps(of).filter(|gap| gap.hides() && gap.overlaps(from, to)).min_by_key(|gap| gap.since)
    }

    /// Returns whether the last known state of these things may be out of date at this moment.
    pub fn is_blind(&self, of: &[Watched], at: BootInstant) -> bool {
        self.gaps(of).any(|gap| gap.hides() && gap.since < at && at < gap.end())
    }

    /// Returns the earliest moment at which a change of these things can have happened, if it was seen at `at`.
    pub fn earliest(&self, of: &[Watched], at: BootInstant) -> BootInstant {
        let mut earliest = at;
        // One gap can follow another.
        while let Some(since) = self.gaps(of).filter(|gap| gap.delays(earliest)).map(|gap| gap.since).min() {
            earliest = since;
        }
        earliest
    }

    /// Does the same, but only if the time of the change is less exact than the [`RESOLUTION`].
    pub fn late_since(&self, of: &[Watched], at: BootInstant) -> Option<BootInstant> {
        Some(self.earliest(of, at)).filter(|earliest| at.since(*earliest) >= RESOLUTION)
    }
}

/// Returns the times in which a step can have hidden a running host, until it was certain to be down.
fn hidden_hosts(ordered: &[&Event]) -> Vec<Unseen> {
    let hidden = down_hosts(ordered).into_iter().filter(|host| host.by == DownBy::Step);
    hidden
        .map(|host| Unseen {
            of: Watched::Node(host.node.to_owned()),
            since: host.since,
            until: Some(host.latest),
            cause: GapCause::NoAnswer,
            why: "it fell silent with a step, and can have run on".to_owned(),
            caught_up: false,
        })
        .collect()
}
