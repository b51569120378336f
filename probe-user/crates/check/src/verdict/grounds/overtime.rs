//! Decides whether a verdict depends on the time for which netsplit was late.

use std::time::Duration;

use netsplit_base::clock::BootInstant;
use netsplit_history::{Accepted, ClientHistory, Figures, History, Transition, Zero, before};
use netsplit_scenario::{Check, Evidence, Expectation};
use netsplit_spec::accept::Accept;

/// A failover that a fault has begun can show this long after its end.
const AFTERMATH: Duration = Duration::from_secs(5);

/// The part of a run that was not as written, because a fault ended or began late.
pub(in crate::verdict) struct Overtime {
    pub(super) from: BootInstant,
    pub(super) to: BootInstant,
    /// How late the fault was.
    pub(super) by: Duration,
    /// Whether it is no more than a busy host causes. Only a limit that was missed by less then depends on it.
    pub(super) is_slight: bool,
    pub(super) said: String,
}

/// What a run has shown, with its overtime.
pub(in crate::verdict) struct MeasuredRun<'r> {
    pub(in crate::verdict) evidence: &'r Evidence<'r>,
    pub(in crate::verdict) history: &'r History,
    pub(in crate::verdict) figures: &'r Figures,
    pub(in crate::verdict) failed: &'r [&'r Expectation],
    pub(in crate::verdict) accept: &'r Accept,
}

impl Overtime {
    /// Joins two. The words are those of the longer one.
    pub(super) fn and(self, other: Self) -> Self {
        let rank = |it: &Self| (!it.is_slight, it.by);
        let (more, less) = if rank(&other) > rank(&self) { (other, self) } else { (self, other) };
        if less.is_slight && !more.is_slight {
            return more;
        }
        Self { from: more.from.min(less.from), to: more.to.max(less.to), ..more }
    }

    /// Returns whether the verdict may be another one without it.
    pub(super) fn matters(&self, outcome: &MeasuredRun<'_>, zero: Zero, recovery: Accepted) -> bool {
        let MeasuredRun { figures, failed, .. } = outcome;
        let is_quiet = self.is_quiet(outcome, zero);
        let is_harmless = if self.is_slight {
            is_quiet || !self.has_tipped_a_limit(outcome)
        } else {
            let is_timeless = |one: &&Expectation| {
                matches!(one.check, Check::WritesLost { .. } | Check::LeaderIs(_) | Check::Timeline { .. })
            };
            let of_standbys = [&figures.stale_reads, &figures.unreplicated, &figures.read_outage];
            let of_standbys =
                of_standbys.into_iter().flatten().map(|it| it.accepted).fold(recovery, Ord::max);
            is_quiet && failed.iter().all(is_timeless) && of_standbys != Accepted::No
        };
        !is_harmless && !self.had_failed_before(outcome, zero)
    }

    /// Returns whether clients wrote all the time, to one leader, and nothing else reacted to the fault.
    fn is_quiet(&self, MeasuredRun { evidence, history, .. }: &MeasuredRun<'_>, zero: Zero) -> bool {
        let is_then = |change: &Transition| {
            let is_before = |to| change.earliest_s.unwrap_or(change.at_s) < zero.seconds(to);
            let moves_the_lead = change.what.ends_a_leadership() || change.elects_another_than(None);
            self.from < change.at
                && (moves_the_lead && is_before(self.to + AFTERMATH)
                    || change.what.is_reaction() && change.at < self.to)
        };
        let counted = history.counted();
        let stops = counted.flat_map(ClientHistory::waits).filter(|(_, wait)| wait.is_stop());
        let stops = stops.map(|(_, stop)| (stop.begin, stop.end.unwrap_or(stop.seen_until)));
        let mut harms = stops.chain(history.roles.two_writable.iter().map(|it| (it.begin, it.seen_until)));
        !evidence.transitions.iter().any(is_then) && !harms.any(|(from, to)| from < self.to && self.from < to)
    }

    fn has_tipped_a_limit(&self, MeasuredRun { evidence, figures, failed, .. }: &MeasuredRun<'_>) -> bool {
        let course = &evidence.course;
        let expected = failed.iter().filter_map(|one| {
            let (value, limit) = match &one.check {
                Check::WritesStop { at_most, .. } => (course.write_outage_longest_s, at_most.as_ref()),
                Check::WritesBack(window) => (course.writes_back_s, Some(&window.within)),
                Check::TwoWritablePrimaries { at_most, .. } => {
                    (course.two_writable_primaries_s, at_most.as_ref())
                }
                _ => return None,
            };
            Some((value?, evidence.span(limit?).ok()?.as_secs_f64()))
        });
        let mut all = figures.growing().filter_map(|(_, it)| it.value.zip(it.limit)).chain(expected);
        all.any(|(value, limit)| limit < value && value <= limit + self.by.as_secs_f64())
    }

    /// Returns whether the verdict was certain while the run was still as written.
    fn had_failed_before(
        &self,
        MeasuredRun { evidence, failed, accept, .. }: &MeasuredRun<'_>,
        zero: Zero,
    ) -> bool {
        let events: Vec<_> = before(&evidence.events, self.from).cloned().collect();
        let then = Evidence::new(&events, evidence.scope.timings);
        if !failed.is_empty() {
            return failed.iter().any(|one| one.has_failed_for_good(&then));
        }
        Figures::broken_limit(&then.history, zero, accept).is_some()
    }
}
