//! Checks the verdict on the run.

use netsplit_check::verdict::{RunResult, RunVerdict};

use super::{Contradiction, Fact, Oracle, PACE, RESOLUTION};
use crate::{Recovery, Run, Truth};

/// The manual lets a busy host end a fault this much too late without a word.
const SLOW_HOST: u64 = 5000;

/// A cluster whose standbys receive nothing for this long may be refused.
const ENDLESS: u64 = 30_000;

/// Checks that a run whose fault was too long has no verdict that would be wrong for the same run `in_time`.
pub(crate) fn of_overtime(in_time: &Run, truth: &Truth, result: &RunResult) -> Option<Contradiction> {
    let is_longer = truth.ends().zip(in_time.truth.ends()).any(|((asked, ended), (due, ended_in_time))| {
        ended > ended_in_time + if asked > due + RESOLUTION { RESOLUTION + PACE } else { SLOW_HOST }
    });
    let is_verdict =
        matches!(result.verdict, RunVerdict::Pass | RunVerdict::NotAcceptable | RunVerdict::Fail);
    let oracle = Oracle::new(&in_time.case, &in_time.truth, &in_time.result);
    let unsaid =
        result.grounds.late_by_s.is_none().then_some("it is shorter, and the result does not say that");
    let why = oracle.objection(result.verdict).or(unsaid).filter(|_| is_longer && is_verdict)?;
    Some(Contradiction {
        subject: "verdict after a longer fault".to_owned(),
        said: format!("{:?}: {}", result.verdict, result.reason.as_deref().unwrap_or("-")),
        truth: format!("with the fault as written, {why}"),
    })
}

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
            RunVerdict::Error if self.is_start_hidden() || is_unready || may_be_open => return None,
            RunVerdict::Error => "no gap touches it",
            RunVerdict::Invalid if self.have_faults_held() != Fact::True => return None,
            RunVerdict::Invalid => "each fault held",
            _ if self.have_faults_held() == Fact::False => "a fault ended early",
            RunVerdict::Fail if is_expected == Fact::True => "each expectation is met",
            RunVerdict::Fail => return None,
            RunVerdict::NotAcceptable if may_be_open && is_in_limits != Fact::True => return None,
            _ if is_expected == Fact::False => "an expectation is not met",
            RunVerdict::NotAcceptable if is_acceptable == Fact::True => {
                "all is within the limits, and the cluster recovered"
            }
            RunVerdict::Pass if is_in_limits == Fact::False => "a figure is above its limit",
            RunVerdict::Pass if is_acceptable == Fact::False => "the cluster did not recover",
            RunVerdict::Unknown
                if !self.is_recovery_hidden() && !measures.iter().any(|it| it.may_be_bound) =>
            {
                "no gap touches it"
            }
            RunVerdict::NotAcceptable | RunVerdict::Pass | RunVerdict::Unknown => return None,
        })
    }
}
