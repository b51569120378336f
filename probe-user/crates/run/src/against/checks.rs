//! Compares the expectations of one scenario, and the other statements that should hold.

use std::collections::{BTreeMap, BTreeSet};

use super::{Change, Check, Difference, Trend, change::has, side::RunOfSide};
use netsplit_check::verdict::Criterion;
use netsplit_history::{Accepted, OutageEnd};
use netsplit_scenario::{ExpectationVerdict, Judgement};

#[derive(Clone, Copy)]
struct CheckInRun<'r> {
    holds: Accepted,
    expectation: Option<&'r Judgement>,
}

/// Returns the changes. `of_figures` decides about an expectation that only limits a figure.
pub(super) fn changes(new: &[&RunOfSide], old: &[&RunOfSide], of_figures: &[Change]) -> Vec<Change> {
    let (after, before) = (worst(new), worst(old));
    let checks: BTreeSet<_> = after.keys().chain(before.keys()).collect();
    let each = checks.into_iter().map(|check| {
        let (new, old) = (after.get(check).copied(), before.get(check).copied());
        let difference = Difference::Check {
            check: check.clone(),
            old: old.map(|outcome| outcome.holds),
            new: new.map(|outcome| outcome.holds),
            observed: new.and_then(|outcome| Some(outcome.expectation?.observed.clone())),
        };
        Change { trend: trend(new, old, of_figures), difference }
    });
    each.collect()
}

fn trend(new: Option<CheckInRun<'_>>, old: Option<CheckInRun<'_>>, of_figures: &[Change]) -> Trend {
    let Some(new) = new else { return Trend::Changed };
    let before = old.map_or(Accepted::Yes, |outcome| outcome.holds);
    if new.holds == before {
        return Trend::Same;
    }
    let trend = if new.holds == Accepted::Yes { Trend::Better } else { Trend::Worse };
    let both = new.expectation.zip(old.and_then(|outcome| outcome.expectation));
    let is_same_limit = both.is_some_and(|(new, old)| new.limits_a_figure && new.expected == old.expected);
    let is_known = ![before, new.holds].contains(&Accepted::Unknown);
    let has_moved = has(of_figures, Trend::Worse) || has(of_figures, Trend::Better);
    if is_same_limit && is_known && !has_moved { Trend::Noise } else { trend }
}

fn worst<'r>(runs: &[&'r RunOfSide]) -> BTreeMap<Check, CheckInRun<'r>> {
    let mut all = BTreeMap::new();
    for (check, outcome) in runs.iter().copied().flat_map(outcomes) {
        let known = all.entry(check).or_insert(outcome);
        if outcome.holds > known.holds {
            *known = outcome;
        }
    }
    all
}

fn outcomes(run: &RunOfSide) -> BTreeMap<Check, CheckInRun<'_>> {
    let result = &run.result;
    let seen = |holds: bool| if holds { Accepted::Yes } else { Accepted::No };
    let unaided = |end: Option<&OutageEnd>| match end {
        None | Some(OutageEnd::Cluster) => Accepted::Yes,
        Some(OutageEnd::Unknown) => Accepted::Unknown,
        Some(_) => Accepted::No,
    };
    let mut all = BTreeMap::new();
    let mut add = |check, holds| all.insert(check, CheckInRun { holds, expectation: None });
    add(Check::FaultLasts, result.grounds.fault.holds);
    add(Check::HealthyForNextRun, seen(!run.lost_its_cluster));
    // What ends the fault of someone else is always unknown.
    let has_own_fault = !result.cuts.is_empty() || result.steps.iter().any(|step| step.action.is_some());
    let end = result
        .figures
        .outage_end
        .as_ref()
        .filter(|end| has_own_fault || !matches!(end, OutageEnd::Unknown | OutageEnd::OtherCut { .. }));
    add(Check::WritesReturnUnaided, unaided(end));
    for (criterion, holds) in result.assessment().all() {
        match criterion {
            Criterion::Recovery => add(Check::Recovers, *holds),
            Criterion::NothingLeftBehind => add(Check::NothingLeftBehind, *holds),
            Criterion::Figure(_) | Criterion::FaultLasted => continue,
        };
    }
    for application in &result.figures.applications {
        let stays_up =
            application.relapses == 0 && application.ended.is_empty() && application.defect.is_none();
        add(Check::ApplicationReturnsUnaided(application.name.clone()), unaided(application.end.as_ref()));
        add(Check::ApplicationStaysUp(application.name.clone()), seen(stays_up));
    }
    for judged in &result.expectations {
        let holds = match judged.verdict {
            ExpectationVerdict::Pass => Accepted::Yes,
            ExpectationVerdict::Error => Accepted::Unknown,
            ExpectationVerdict::Fail => Accepted::No,
        };
        all.insert(Check::Expectation(judged.name.clone()), CheckInRun { holds, expectation: Some(judged) });
    }
    all
}
