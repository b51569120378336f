//! When a condition must be true: at some moment, or throughout.

use std::time::Duration;

use super::{Evidence, TimeOrigin, Window, origin::Named};
use crate::Expression;
use netsplit_base::clock::BootInstant;
use netsplit_spec::document::{Reported, Table};

/// When a condition must be true.
#[derive(Clone, Debug, PartialEq)]
pub enum Timing {
    /// At some moment: `within`.
    Within(Window),
    /// All the time: `throughout = true`.
    Throughout(Stretch),
}

/// A time from one moment to another.
#[derive(Clone, Debug, PartialEq)]
pub struct Stretch {
    /// The moment that it counts from.
    pub after: TimeOrigin,
    /// The delay until it begins; `None` for no delay.
    pub not_before: Option<Expression>,
    /// Its end. Without it, the stretch ends at the last revert if that comes after its beginning, else with the run.
    pub end: Option<StretchEnd>,
}

/// The end of a stretch of time.
#[derive(Clone, Debug, PartialEq)]
pub enum StretchEnd {
    /// This long after its [origin](Stretch::after).
    For(Expression),
    /// At this moment.
    At(TimeOrigin),
    /// At the end of the run.
    Run,
}

/// The beginning and end of a stretch in one run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Extent {
    pub(super) from: BootInstant,
    pub(super) to: BootInstant,
    /// The delay between the origin and the beginning.
    pub(super) not_before: Duration,
}

const HELP: &str =
    "say by when, as in within = \"ttl + loop_wait + 5s\", or throughout = true for all the time";

impl Timing {
    /// Reads the time. `throughout` is the default if neither `within` nor `throughout` is there.
    pub(super) fn read(table: &Table<'_>, steps: Named<'_>, throughout: bool) -> Result<Self, Reported> {
        let wanted = table.optional("throughout").map(|value| Ok((value, value.boolean()?))).transpose()?;
        let Some((value, _)) = wanted.filter(|(_, wanted)| *wanted) else {
            if throughout && wanted.is_none() && !table.has("within") {
                return Stretch::read(table, steps).map(Self::Throughout);
            }
            return Window::read_or(table, steps, HELP).map(Self::Within);
        };
        if table.has("within") {
            table.optional("within");
            return Err(value.refuse(
                "`throughout` and `within` cannot go together",
                "all the time, or at some moment?",
                "leave one of them out; `for` or `until` says how long throughout is",
            ));
        }
        Stretch::read(table, steps).map(Self::Throughout)
    }
}

impl Stretch {
    fn read(table: &Table<'_>, steps: Named<'_>) -> Result<Self, Reported> {
        let after = TimeOrigin::after(table, steps);
        let not_before = table.optional("not_before").map(Expression::read).transpose();
        let length = table.optional("for").map(Expression::read).transpose();
        let until = table.optional("until");
        let end = match (length?, until) {
            (Some(_), Some(until)) => {
                return Err(until.refuse(
                    "`for` and `until` cannot go together",
                    "a second end",
                    "leave one of them out",
                ));
            }
            (Some(length), None) => Some(StretchEnd::For(length)),
            (None, Some(until)) if until.says("end") => Some(StretchEnd::Run),
            (None, Some(until)) => Some(StretchEnd::At(TimeOrigin::read(&until, steps)?)),
            (None, None) => None,
        };
        Ok(Self { after: after?, not_before: not_before?, end })
    }

    /// Returns the beginning and end in this run, or why there are none.
    pub(super) fn extent(&self, evidence: &Evidence<'_>) -> Result<Extent, String> {
        let origin = self.after.moment(evidence)?;
        let span = |expression| evidence.span(expression);
        let not_before = self.not_before.as_ref().map_or(Ok(Duration::ZERO), span)?;
        let from = origin + not_before;
        let to = match &self.end {
            Some(StretchEnd::For(length)) => origin + span(length)?,
            Some(StretchEnd::At(origin)) => origin.moment(evidence)?,
            Some(StretchEnd::Run) => evidence.end,
            None => evidence.revert.filter(|revert| *revert > from).unwrap_or(evidence.end),
        };
        if to < from {
            return Err("it would end before it begins".to_owned());
        }
        Ok(Extent { from, to, not_before })
    }

    /// Describes the stretch.
    pub(super) fn in_words(&self, extent: Extent) -> String {
        let length = extent.to.since(extent.from).as_secs_f64();
        let begin = extent.not_before.as_secs_f64();
        match (&self.after, extent.not_before.is_zero()) {
            (TimeOrigin::Hit, true) => format!("throughout {length:.1} s"),
            (TimeOrigin::Hit, false) => format!("throughout {length:.1} s, from {begin:.1} s on"),
            (after, true) => format!("throughout {length:.1} s from{after} on"),
            (after, false) => format!("throughout {length:.1} s, from {begin:.1} s after{after} on"),
        }
    }
}
