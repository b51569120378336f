//! The time in which an expected event must happen.

use std::time::Duration;

use super::{Evaluation, Evidence, ExpectationVerdict, TimeOrigin, gaps::Sighting, origin::Named};
use crate::Expression;
use netsplit_base::clock::BootInstant;
use netsplit_history::RESOLUTION;
use netsplit_protocol::events::Watched;
use netsplit_spec::document::{Reported, Table};

/// The time in which an event must happen.
#[derive(Clone, Debug, PartialEq)]
pub struct Window {
    /// The moment that it counts from.
    pub after: TimeOrigin,
    /// The earliest time; `None` for no delay.
    pub not_before: Option<Expression>,
    /// The latest time.
    pub within: Expression,
}

/// A window in one run: its beginning, and its limits from there.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    pub(super) from: BootInstant,
    not_before: Duration,
    within: Duration,
}

impl Bounds {
    /// Returns the earliest moment that is in time.
    pub(super) fn earliest(self) -> BootInstant {
        self.from + self.not_before
    }

    /// Returns the end of the window.
    pub(super) fn to(self) -> BootInstant {
        self.from + self.within
    }
}

impl Window {
    pub(super) fn read(table: &Table<'_>, steps: Named<'_>) -> Result<Self, Reported> {
        Self::read_or(table, steps, "say by when, as in within = \"ttl + loop_wait + 5s\"")
    }

    /// Reads a window. `help` says what to write if the window is missing.
    pub(super) fn read_or(table: &Table<'_>, steps: Named<'_>, help: &str) -> Result<Self, Reported> {
        let within = table.required("within", help).and_then(Expression::read);
        let not_before = table.optional("not_before").map(Expression::read).transpose();
        let after = TimeOrigin::after(table, steps);
        Ok(Self { after: after?, not_before: not_before?, within: within? })
    }

    /// Returns the window in this run, or the evaluation if it does not exist.
    pub(super) fn bounds(&self, what: &str, evidence: &Evidence<'_>) -> Result<Bounds, Evaluation> {
        let lost = |why: &str| Evaluation::unknown(format!("{what} within {}", self.within), why);
        let from = self.after.moment(evidence).map_err(|why| lost(&why))?;
        let span = |expression| evidence.span(expression).map_err(|why| lost(&why));
        let not_before = self.not_before.as_ref().map_or(Ok(Duration::ZERO), span)?;
        Ok(Bounds { from, not_before, within: span(&self.within)? })
    }

    /// Judges the first change of these things that was seen; `None` is one that was never seen. A gap leaves unknown what it can hide.
    pub(super) fn judge(
        &self,
        what: &str,
        evidence: &Evidence<'_>,
        bounds: Bounds,
        of: &[Watched],
        seen: Option<Sighting>,
    ) -> Evaluation {
        let plain = self.judge_moment(what, evidence, bounds, seen.map(|seen| seen.at));
        let hidden = |to| evidence.hidden(of, &plain.expected, bounds.from, to);
        let Some(seen) = seen else { return hidden(bounds.to()).unwrap_or(plain) };
        let seen = Sighting { earliest: seen.earliest.max(bounds.from).min(seen.at), ..seen };
        let at_earliest = self.judge_moment(what, evidence, bounds, Some(seen.earliest)).verdict;
        let is_met = [at_earliest, plain.verdict] == [ExpectationVerdict::Pass; 2];
        // Another change can have come and gone before this one.
        let unknown = match (is_met, seen.earliest > bounds.to()) {
            (true, _) => hidden(bounds.earliest()).filter(|_| self.not_before.is_some()),
            (false, true) => hidden(bounds.to()),
            (false, false) if seen.at < bounds.earliest() => None,
            (false, false) => {
                let between = format!("unknown: it happened {}", evidence.between(of, seen));
                Some(Evaluation::unknown(&plain.expected, between))
            }
        };
        match unknown {
            Some(unknown) => unknown,
            None if seen.at.since(seen.earliest) < RESOLUTION => plain,
            None => Evaluation::met(is_met, plain.expected, evidence.between(of, seen)),
        }
    }

    /// Judges a moment; `None` is a moment that did not come; it fails only if the window was watched to its end.
    fn judge_moment(
        &self,
        what: &str,
        evidence: &Evidence<'_>,
        bounds: Bounds,
        moment: Option<BootInstant>,
    ) -> Evaluation {
        let origin = |word: &str| match &self.after {
            TimeOrigin::Hit => String::new(),
            after => format!(" {word}{after}"),
        };
        let within = bounds.within.as_secs_f64();
        let expected = if self.not_before.is_none() {
            format!("{what} within {within:.1} s{}", origin("of"))
        } else {
            let not_before = bounds.not_before.as_secs_f64();
            format!("{what} between {not_before:.1} s and {within:.1} s{}", origin("after"))
        };
        let Some(moment) = moment else {
            let watched = evidence.end.since(bounds.from).as_secs_f64();
            if evidence.end < bounds.to() {
                let why = format!("unknown: not in the first {watched:.1} s, and the run ended then");
                return Evaluation::unknown(expected, why).open(evidence, bounds.to());
            }
            let observed = format!("never, in the {watched:.1} s that were watched");
            return Evaluation::met(false, expected, observed);
        };
        let took = moment.since(bounds.from);
        let met = took <= bounds.within && took >= bounds.not_before;
        let observed = match &self.after {
            TimeOrigin::Hit => format!("after {:.1} s", took.as_secs_f64()),
            _ => format!("{:.1} s{}", took.as_secs_f64(), origin("after")),
        };
        Evaluation::met(met, expected, observed).at(evidence.seconds(moment))
    }

    /// Judges the first matching event of these things. `moment` gets the window's beginning, and returns the time of that event.
    pub(super) fn judge_first(
        &self,
        what: &str,
        evidence: &Evidence<'_>,
        of: &[Watched],
        moment: impl FnOnce(BootInstant) -> Option<BootInstant>,
    ) -> Evaluation {
        match self.bounds(what, evidence) {
            Ok(bounds) => {
                let seen = moment(evidence.first_effect(bounds.from)).map(|at| evidence.sighting(of, at));
                self.judge(what, evidence, bounds, of, seen)
            }
            Err(evaluation) => evaluation,
        }
    }
}
