//! Finds why a run has its verdict.

use super::validity::grave_harms;
use netsplit_check::verdict::{
    Criterion, RunResult, RunVerdict,
    figures::{all_rows, at_risk, harms},
};
use netsplit_history::{Accepted, FigureKind, Figures, OutageEnd, WRITE_PAUSE, Warning};
use netsplit_scenario::{ExpectationVerdict, Judgement};

/// A run's verdict, with what has decided it.
pub(super) enum Finding<'r> {
    Pass {
        has_expectations: bool,
        caveat: Option<Caveat>,
    },
    Unknown {
        has_expectations: bool,
        undecided: Vec<Criterion<'r>>,
    },
    NotAcceptable {
        has_expectations: bool,
        broken: Vec<Criterion<'r>>,
    },
    Fail {
        first: &'r Judgement,
    },
    /// The result says FAIL, but has no expectation that failed.
    FailWithoutExpectation {
        reason: Option<&'r str>,
    },
    Invalid {
        reason: Option<&'r str>,
        /// Whether the run has shown wrong data or a split brain all the same.
        has_harm: bool,
    },
    /// A recording lacks its end, and nothing else.
    CutOff,
    /// The run ended while the cluster was not healthy, and nothing else is undecided.
    EndedUnhealthy {
        is_recording: bool,
    },
    /// A recording ended while the cluster was not healthy, and has broken no other limit.
    LeftUnhealthy,
    Interrupted,
    Error {
        reason: Option<&'r str>,
    },
}

/// What a reader has to know of a run that has passed.
pub(super) enum Caveat {
    /// The run did harm that passes only because the scenario allows it.
    AllowedHarm { harms: Vec<&'static str> },
    /// The run did harm of a kind that needs no permission.
    HarmWithinLimits { harms: Vec<&'static str> },
    /// The only harm is that writes reached no standby, or that reads had no answer, or both.
    UselessStandbys {
        could_write: bool,
        unreplicated: Option<String>,
        read_outage: Option<String>,
        /// What a crash would have lost.
        at_risk: Option<String>,
    },
    /// Writes stopped several times, and that has no limit.
    SeveralOutages,
    /// An outage without a limit did not end by itself.
    OutageNeededHelp,
    /// An outage without a limit is only a lower bound.
    OpenOutage,
    /// None of the three figures is known.
    NoFigures,
    /// Some reads failed again and again.
    FailedReads,
    /// The run has another warning.
    Warned,
}

impl<'r> Finding<'r> {
    pub(super) fn of(result: &'r RunResult) -> Self {
        let has_expectations = !result.expectations.is_empty();
        let reason = result.reason.as_deref();
        match result.verdict {
            RunVerdict::Pass => Self::Pass { has_expectations, caveat: gravest_caveat(&result.figures) },
            RunVerdict::Unknown if result.recording.is_some() && result.accepted == Accepted::Yes => {
                Self::CutOff
            }
            RunVerdict::Unknown
                if result.grounds.ended_unhealthy
                    && result.figures.accepted() == Accepted::Yes
                    && result.expectations.iter().all(|one| one.verdict == ExpectationVerdict::Pass) =>
            {
                Self::EndedUnhealthy { is_recording: result.recording.is_some() }
            }
            RunVerdict::Unknown => {
                Self::Unknown { has_expectations, undecided: criteria_judged(result, Accepted::Unknown) }
            }
            RunVerdict::NotAcceptable
                if result.recording.is_some()
                    && matches!(criteria_judged(result, Accepted::No)[..], [Criterion::Recovery]) =>
            {
                Self::LeftUnhealthy
            }
            RunVerdict::NotAcceptable => {
                Self::NotAcceptable { has_expectations, broken: criteria_judged(result, Accepted::No) }
            }
            RunVerdict::Fail => match first_failed(result) {
                Some(first) => Self::Fail { first },
                None => Self::FailWithoutExpectation { reason },
            },
            RunVerdict::Invalid => {
                Self::Invalid { reason, has_harm: !grave_harms(&result.figures).is_empty() }
            }
            RunVerdict::Error if result.interrupted => Self::Interrupted,
            RunVerdict::Error => Self::Error { reason },
        }
    }
}

pub(super) fn gravest_caveat(figures: &Figures) -> Option<Caveat> {
    let harms = harms(figures);
    if !harms.is_empty() {
        if let Some(caveat) = useless_standbys(figures, harms.len()) {
            return Some(caveat);
        }
        let has_lost_elsewhere = figures.uncounted.iter().any(|client| client.lost_writes > 0);
        if has_lost_elsewhere || all_rows(figures).any(|row| row.needs_reason()) {
            return Some(Caveat::AllowedHarm { harms });
        }
        return Some(Caveat::HarmWithinLimits { harms });
    }
    if has_unjudged_outages(figures) {
        return Some(Caveat::SeveralOutages);
    }
    if needed_help(figures) && figures.outage.limit.is_none() {
        return Some(Caveat::OutageNeededHelp);
    }
    if has_open_outage(figures) {
        return Some(Caveat::OpenOutage);
    }
    if figures.each().iter().all(|figure| figure.value.is_none()) {
        return Some(Caveat::NoFigures);
    }
    if figures.warnings.iter().any(|warning| matches!(warning, Warning::FailedReads { .. })) {
        return Some(Caveat::FailedReads);
    }
    if !figures.warnings.is_empty() {
        return Some(Caveat::Warned);
    }
    None
}

/// Returns that caveat if it has all `harms` of the run.
fn useless_standbys(figures: &Figures, harms: usize) -> Option<Caveat> {
    let time =
        |kind| all_rows(figures).find(|row| row.kind == kind && row.shows_harm()).map(|row| row.value());
    let (unreplicated, read_outage) = (time(FigureKind::Unreplicated), time(FigureKind::ReadOutage));
    let is_all = unreplicated.iter().chain(&read_outage).count() == harms;
    if !is_all || figures.lost_writes.value > Some(0.0) {
        return None;
    }
    Some(Caveat::UselessStandbys {
        could_write: !figures.outage.is_open() && figures.outage.value < Some(WRITE_PAUSE.as_secs_f64()),
        at_risk: unreplicated.as_ref().and_then(|_| at_risk(figures)),
        unreplicated,
        read_outage,
    })
}

/// Returns whether the verdict's own line says what a crash would have lost.
pub(crate) fn has_risk_in_the_verdict(result: &RunResult) -> bool {
    result.verdict == RunVerdict::Pass
        && super::opening(result).is_none_or(|opening| !opening.is_complete)
        && matches!(gravest_caveat(&result.figures), Some(Caveat::UselessStandbys { at_risk: Some(_), .. }))
}

/// Returns whether the cluster or an application did not end an outage by itself.
pub(crate) fn needed_help(figures: &Figures) -> bool {
    let of_applications = figures.applications.iter().flat_map(|application| &application.end);
    figures.outage_end.iter().chain(of_applications).any(OutageEnd::needed_help)
}

/// Returns the criteria that are unknown, or those that are not acceptable. If there are none, the run was aborted.
fn criteria_judged(result: &RunResult, judged: Accepted) -> Vec<Criterion<'_>> {
    let criteria = result.assessment().judged(judged);
    if criteria.is_empty() { vec![Criterion::FaultLasted] } else { criteria }
}

fn first_failed(result: &RunResult) -> Option<&Judgement> {
    if result.verdict != RunVerdict::Fail {
        return None;
    }
    result.expectations.iter().find(|judgement| judgement.verdict == ExpectationVerdict::Fail)
}

/// Returns the expectations that did not pass, except for the one that the verdict names.
pub(super) fn other_unmet(result: &RunResult) -> impl Iterator<Item = &Judgement> {
    let first = first_failed(result);
    let is_cut_short = result.interrupted || result.steps.iter().any(|step| step.to_s.is_none());
    result.expectations.iter().filter(move |judgement| match judgement.verdict {
        ExpectationVerdict::Pass => false,
        ExpectationVerdict::Fail => first != Some(*judgement),
        // A run that was cut short cannot judge them anyway.
        ExpectationVerdict::Error => !is_cut_short,
    })
}

/// Returns whether the outage can be longer than what was seen, and has no limit. Nothing then says that it is acceptable.
pub(crate) fn has_open_outage(figures: &Figures) -> bool {
    figures.outage.at_least && figures.outage.limit.is_none()
}

/// Returns whether there were several outages, and neither their number nor their sum has a limit.
fn has_unjudged_outages(figures: &Figures) -> bool {
    figures.outages.is_some()
        && figures.outages.iter().chain(&figures.total_outage).all(|it| it.limit.is_none())
}

/// Returns how the outage ended, if the cluster did not end it.
pub(crate) fn end_with_help(figures: &Figures) -> Option<&OutageEnd> {
    figures.outage_end.as_ref().filter(|end| end.needed_help())
}

/// Returns how the outage ended, if the verdict's own line says that.
pub(crate) fn end_in_the_verdict(result: &RunResult) -> Option<&OutageEnd> {
    if result.verdict == RunVerdict::Invalid || result.interrupted {
        return None;
    }
    end_with_help(&result.figures)
}

pub(crate) fn has_applications_in_the_verdict(result: &RunResult) -> bool {
    result.figures.cluster_outage.is_some()
        && !matches!(result.verdict, RunVerdict::Invalid | RunVerdict::Error)
}
