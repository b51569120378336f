//! The four grounds that a run rests on. A laboratory checks its instruments before it believes a reading.

mod baseline;
mod catch_up;
mod coverage;
mod fault;
mod overtime;
mod recording;
mod recovery;
#[cfg(test)]
mod tests;
mod timetable;

pub(super) use overtime::MeasuredRun;
pub(super) use timetable::{Done, Timetable};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use netsplit_history::{Accepted, milliseconds};
use netsplit_protocol::events::{GapCause, Watched};
use netsplit_scenario::Scenario;
use netsplit_spec::system::Word;

/// Whether a test was valid.
#[derive(Clone, Debug, Default, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Grounds {
    /// Whether the cluster was healthy before the first fault, every node had what the clients need, and each client that counts wrote
    /// steadily. If not, the verdict is `error`.
    pub baseline: Ground,
    /// Whether each rule met real traffic, and each fault was in force for as long as the scenario says, or the verdict does not depend on the time for which it was late. If
    /// not, the verdict is `invalid`. If that is unknown, the run does not pass.
    pub fault: Ground,
    /// How late netsplit ended or began a fault, in seconds. Missing if it was in time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub late_by_s: Option<f64>,
    /// Whether each observer and each client worked all the time. A statement that needs a gap is unknown, or a bound.
    pub coverage: Ground,
    /// Whether the cluster became healthy after the faults were removed. It counts for the verdict if `recovery_limit_s` is set.
    pub recovery: Ground,
    /// The gaps after the baseline: each stall, and all others of at least 2 seconds.
    pub gaps: Vec<GapRecord>,
    /// The time in seconds from the moment when the faults were removed until the cluster was healthy. If the last action left no fault to
    /// remove, it counts from the end of the steps. `null` if that was not seen.
    pub healthy_after_s: Option<f64>,
    /// How long the run would wait for that, in seconds. `null` if it did not wait.
    pub recovery_limit_s: Option<f64>,
    /// Whether the cluster was seen to be unhealthy at the end of a recording, or of a run that ended before its limit. Missing if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ended_unhealthy: bool,
    /// What a recovery that holds leaves out. `recovery` has the same words. Missing if there is nothing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unchecked_in_recovery: Vec<String>,
}

/// One thing that a run rests on.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Ground {
    /// Whether it holds.
    pub holds: Accepted,
    /// What netsplit saw of it, in words.
    pub said: String,
}

/// A time in which netsplit did not see some things.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct GapRecord {
    /// What netsplit did not see.
    pub of: Vec<Watched>,
    /// When the gap began, in seconds from the start of the fault.
    pub from_s: f64,
    /// When it ended, in seconds from the start of the fault. `null` if it lasted until the run ended.
    pub to_s: Option<f64>,
    /// The kind of the reason.
    pub cause: GapCause,
    /// The reason in words.
    pub why: String,
}

impl GapRecord {
    /// Returns its length in seconds. A gap without an end is the longest.
    pub fn length_s(&self) -> f64 {
        self.to_s.map_or(f64::INFINITY, |to_s| to_s - self.from_s)
    }
}

impl Ground {
    fn new(holds: Accepted, said: impl Into<String>) -> Self {
        Self { holds, said: said.into() }
    }
}

impl Default for Ground {
    fn default() -> Self {
        Self::new(Accepted::Unknown, "the record does not say it")
    }
}

impl Grounds {
    /// Judges the grounds. `error` is the error that ended the run, if one did.
    pub(super) fn of(scenario: &Scenario, outcome: &MeasuredRun<'_>, error: Option<&str>) -> Self {
        let MeasuredRun { evidence, history, .. } = *outcome;
        let Some(zero) = evidence.zero else { return Self::default() };
        if netsplit_history::recording(&evidence.events).is_some() {
            return recording::of(outcome, zero);
        }
        let gaps = coverage::gaps(evidence, zero);
        let recovered = recovery::judge(scenario, evidence);
        let fault::Lasted { ground: mut fault, overtime } = fault::of(scenario, evidence);
        let mut late_by_s = None;
        if let Some(late) = overtime
            && fault.holds != Accepted::No
        {
            let matters = late.matters(outcome, zero, recovered.ground.holds);
            if matters || !late.is_slight {
                late_by_s = Some(milliseconds(late.by.as_secs_f64()));
            }
            if matters {
                fault = Ground::new(Accepted::No, late.said);
            } else if late_by_s.is_some() && fault.holds == Accepted::Yes {
                fault.said = format!("{}; the verdict does not depend on that", late.said);
            }
        }
        Self {
            late_by_s,
            ended_unhealthy: recovered.ended_unhealthy,
            unchecked_in_recovery: recovered.unchecked,
            baseline: baseline::of(evidence, history, zero, error),
            fault,
            coverage: coverage::of(&gaps),
            recovery: recovered.ground,
            gaps,
            healthy_after_s: recovered.after_s,
            recovery_limit_s: recovered.limit_s,
        }
    }

    /// Adds the grounds of another group. The worse one stays.
    pub(super) fn add(&mut self, group: Word, other: Self) {
        let late_by_s = self.late_by_s_with(&other);
        // Of two grounds that hold equally, the one stays whose words explain the merged fields.
        let is_fault_later = other.fault.holds == self.fault.holds && late_by_s > self.late_by_s;
        let is_healthy_later = other.recovery.holds == self.recovery.holds
            && (other.ended_unhealthy, other.healthy_after_s) > (self.ended_unhealthy, self.healthy_after_s);
        let pairs = [
            (&mut self.baseline, other.baseline, false),
            (&mut self.fault, other.fault, is_fault_later),
            (&mut self.recovery, other.recovery, is_healthy_later),
        ];
        for (own, Ground { holds, said }, is_worse) in pairs {
            if holds > own.holds || is_worse {
                *own = Ground {
                    holds,
                    said: if holds == Accepted::Yes { said } else { format!("in the group {group}, {said}") },
                };
            }
        }
        self.late_by_s = late_by_s;
        self.ended_unhealthy |= other.ended_unhealthy;
        self.unchecked_in_recovery.extend(other.unchecked_in_recovery);
        self.healthy_after_s =
            self.healthy_after_s.zip(other.healthy_after_s).map(|(own, other)| own.max(other));
        for mut gap in other.gaps {
            if !self.gaps.contains(&gap) {
                gap.why.insert_str(0, &format!("group {group}: "));
                self.gaps.push(gap);
            }
        }
        self.gaps.sort_by(|one, other| one.from_s.total_cmp(&other.from_s));
        self.coverage = coverage::of(&self.gaps);
    }

    /// Returns the longer delay of two groups. If a fault does not hold, its own delay counts, because that says whether a delay is the reason.
    fn late_by_s_with(&self, other: &Self) -> Option<f64> {
        match (self.fault.holds, other.fault.holds) {
            (Accepted::No, _) => self.late_by_s,
            (_, Accepted::No) => other.late_by_s,
            _ => self.late_by_s.into_iter().chain(other.late_by_s).reduce(f64::max),
        }
    }
}
