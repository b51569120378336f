//! The oracle: compares each statement of a result with the truth. It uses the judge's types, and none of its rules.
//!
//! A statement may be unknown, or a bound, only if a disturbance touches what it needs, or if the manual says so. It may never be false.

mod account;
mod changes;
mod ending;
mod excuses;
mod expectations;
mod figures;
mod grounds;
mod shards;
mod standbys;
mod stranded;
mod verbs;
mod verdict;

pub(crate) use shards::of_shards;
pub(crate) use verbs::of_verbs;
pub(crate) use verdict::of_overtime;

use std::fmt;

use netsplit_check::verdict::RunResult;

use crate::{Case, Truth, time::Ms};

/// How exact a time is: the pace of the clients and the observers.
const PACE: Ms = 700;
/// A shorter pause of writes is no outage, and a shorter gap is below the resolution.
const RESOLUTION: Ms = 2000;

/// A statement that is false, or missing without a reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contradiction {
    /// What the statement is about, such as `figure outage`.
    pub subject: String,
    pub said: String,
    pub truth: String,
}

impl fmt::Display for Contradiction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: netsplit says «{}», but {}", self.subject, self.said, self.truth)
    }
}

/// Whether something is true.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fact {
    False,
    /// It is so near its limit that either answer is right.
    Close,
    True,
}

impl From<bool> for Fact {
    fn from(is_true: bool) -> Self {
        if is_true { Self::True } else { Self::False }
    }
}

impl std::ops::Not for Fact {
    type Output = Self;

    fn not(self) -> Self {
        if self == Self::Close { self } else { (self == Self::False).into() }
    }
}

struct Oracle<'run> {
    case: &'run Case,
    truth: &'run Truth,
    result: &'run RunResult,
    /// How far a time may be from the truth.
    slack: Ms,
    found: Vec<Contradiction>,
}

pub(crate) fn contradictions(case: &Case, truth: &Truth, result: &RunResult) -> Vec<Contradiction> {
    let mut oracle = Oracle::new(case, truth, result);
    oracle.check_verdict();
    oracle.check_grounds();
    oracle.check_transitions();
    if truth.first_fault.is_some() {
        oracle.check_figures();
        oracle.check_ending();
        oracle.check_stranded();
        oracle.check_standbys();
        oracle.check_expectations();
        oracle.check_metrics();
        oracle.check_phases();
        oracle.check_losses();
    }
    oracle.found
}

impl<'run> Oracle<'run> {
    fn new(case: &'run Case, truth: &'run Truth, result: &'run RunResult) -> Self {
        let is_disturbed = truth.is_disturbed();
        // A client can miss a moment between two outages that is shorter than its pace. It then meets them as one.
        let outages = truth.outages();
        let near = outages.windows(2).filter(|pair| pair[1].from - pair[0].to < PACE);
        let joined =
            near.map(|pair| pair[1].to - pair[0].from - pair[0].length().max(pair[1].length())).max();
        let slack = if is_disturbed { RESOLUTION } else { PACE } + joined.unwrap_or_default();
        Self { case, truth, result, slack, found: Vec::new() }
    }

    fn object(&mut self, subject: impl Into<String>, said: impl Into<String>, truth: impl Into<String>) {
        self.found.push(Contradiction { subject: subject.into(), said: said.into(), truth: truth.into() });
    }

    /// Compares a length of time with a limit in seconds. What did not happen at all is within every limit.
    fn at_most(&self, length: Ms, limit: u64) -> Fact {
        if length > 0 && length.abs_diff(limit * 1000) <= self.slack {
            return Fact::Close;
        }
        (length <= limit * 1000).into()
    }

    /// Returns whether something happened within so many seconds after a moment.
    fn within(&self, happened: Option<Ms>, from: Ms, limit: u64) -> Fact {
        happened.map_or(Fact::False, |at| self.at_most(at.saturating_sub(from), limit))
    }
}

/// Returns whether a time without writes is long enough to be an outage.
fn is_stop(length: Ms) -> Fact {
    if length.abs_diff(RESOLUTION) <= PACE { Fact::Close } else { (length > RESOLUTION).into() }
}
