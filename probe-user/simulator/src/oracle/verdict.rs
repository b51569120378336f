//! Checks the verdict on the run.

use netsplit_judge::verdict::RunVerdict;

use super::{Fact, Oracle};
use crate::Recovery;

/// A cluster whose standbys receive nothing for this long may be refused.
const ENDLESS: u64 = 30_000;

impl Oracle<'_> {
    pub(super) fn check_verdict(&mut self) {
        let result = self.result;
        let said = format!("{:?}: {}", result.verdict, result.reason.as_deref().unwrap_or("-"));
        if let Some(why) = self.objection(result.verdict) {
            self.object(format!("verdict {:?}", result.verdict), said, why);
        }
    }

    /// Returns why a verdict is wrong.
    fn objection(&self, verdict: RunVerdict) -> Option<&'static str> {
        let (measures, expectations) = (self.measures(), &self.case.script.expectations);
        let is_expected = expectations.iter().map(|it| self.is_met(*it)).min().unwrap_or(Fact::True);
        let is_in_limits = measures.iter().map(|it| it.is_acceptable).min().unwrap_or(Fact::True);
        let is_acceptable = if self.case.script.limits.recovery == Recovery::Any {
            is_in_limits
        } else {
            is_in_limits.min(self.has_recovered())
        };
        let is_unready = self.truth.first_fault.is_none() && self.case.behaviour.backlog > ENDLESS;
        let may_be_open = expectations.iter().any(|it| self.may_be_open(*it));
        Some(match verdict {
            RunVerdict::Error if self.is_disturbed || is_unready || may_be_open => return None,
            RunVerdict::Error => "nothing disturbed the run",
            RunVerdict::Invalid if self.has_cut_held() != Fact::True => return None,
            RunVerdict::Invalid => "the cut held",
            _ if self.has_cut_held() == Fact::False => "the cut ended early",
            RunVerdict::Fail if is_expected == Fact::True => "each expectation is met",
            RunVerdict::Fail => return None,
            _ if is_expected == Fact::False => "an expectation is not met",
            RunVerdict::NotAcceptable if is_acceptable == Fact::True => {
                "all is within the limits, and the cluster recovered"
            }
            RunVerdict::Pass if is_in_limits == Fact::False => "a figure is above its limit",
            RunVerdict::Pass if is_acceptable == Fact::False => "the cluster did not recover",
            RunVerdict::Unknown if !self.is_disturbed && !measures.iter().any(|it| it.may_be_bound) => {
                "nothing disturbed the run"
            }
            RunVerdict::NotAcceptable | RunVerdict::Pass | RunVerdict::Unknown => return None,
        })
    }
}
