//! Pairs the scenarios of two results, and compares their verdicts.

use super::{
    AgainstError, Change, Changes, Difference, Noise, RowChanges, Side, Trend,
    change::has,
    checks, figures, settings,
    side::{Row, RunOfSide},
};
use crate::suite::SuiteVerdict;
use netsplit_check::verdict::RunVerdict;

/// Returns what has changed from `old` to `new`. Pure.
pub fn changes(new: &Side, old: &Side) -> Result<Changes, AgainstError> {
    if new.is_suite != old.is_suite {
        return Err(AgainstError::RunAndSuite);
    }
    if let (Some(new), Some(old)) = (&new.subject, &old.subject)
        && new != old
    {
        return Err(AgainstError::Different { new: new.clone(), old: old.clone() });
    }
    let mut rows = Vec::new();
    let mut settings = Vec::new();
    for row in &new.rows {
        let earlier = old.row(&row.scenario);
        rows.push(of_row(row, earlier));
        if let Some(earlier) = earlier {
            settings::add_changes(row, earlier, &mut settings);
        }
    }
    for earlier in old.rows.iter().filter(|row| new.row(&row.scenario).is_none()) {
        let scenario = earlier.scenario.clone();
        let missing =
            Row { scenario, verdict: SuiteVerdict::NotRun, reason: None, passed: 0, runs: Vec::new() };
        rows.push(of_row(&missing, Some(earlier)));
    }
    let ended_early = if old.ended_early.is_none() { new.ended_early.clone() } else { None };
    let worse = ended_early.is_some() || rows.iter().any(|row| row.has(Trend::Worse));
    Ok(Changes { new: new.id.clone(), old: old.id.clone(), worse, ended_early, settings, rows })
}

fn of_row(row: &Row, earlier: Option<&Row>) -> RowChanges {
    let (new, old) = (comparable(row), earlier.map_or_default(comparable));
    let noise_of = |runs: &[&RunOfSide]| runs.iter().map(|run| run.noise).reduce(Noise::shared_with);
    let noise = noise_of(&new).zip(noise_of(&old)).map(|(new, old)| new.shared_with(old));
    let mut changes = Vec::new();
    if let Some(noise) = noise {
        let of_figures = figures::changes(&new, &old, noise);
        changes = checks::changes(&new, &old, &of_figures);
        changes.extend(of_figures);
        if new[0].scenario_text != old[0].scenario_text {
            changes.push(Change { trend: Trend::Changed, difference: Difference::ScenarioFile });
        }
    }
    let before = earlier.map(|earlier| earlier.verdict);
    let mut trend = verdict_trend(row.verdict, before, &changes);
    // The verdict `error` also stands for a run that has measured much, and for one that never began.
    if new.is_empty() && !old.is_empty() {
        trend = Trend::Worse;
    }
    let passed_before = earlier.map_or(0, |earlier| earlier.passed);
    if trend == Trend::Same && row.passed == 0 && passed_before * 2 > old.len() && new.len() >= old.len() {
        changes.push(Change { trend: Trend::Worse, difference: Difference::NeverPasses { passed_before } });
    }
    let difference = Difference::Verdict { old: before, new: row.verdict, reason: row.reason.clone() };
    changes.insert(0, Change { trend, difference });
    changes.retain(|change| change.trend != Trend::Same);
    RowChanges { scenario: row.scenario.clone(), verdict: row.verdict, noise, changes }
}

/// Returns the runs whose figures say something about the scenario.
fn comparable(row: &Row) -> Vec<&RunOfSide> {
    let shows_something = |run: &&RunOfSide| {
        run.result.has_begun() && !run.result.interrupted && run.result.verdict != RunVerdict::Invalid
    };
    row.runs.iter().filter(shows_something).collect()
}

fn verdict_trend(new: SuiteVerdict, old: Option<SuiteVerdict>, details: &[Change]) -> Trend {
    use SuiteVerdict::{Fail, NotAcceptable, Pass};
    let Some(old) = old else { return if new == Pass { Trend::Changed } else { Trend::Worse } };
    if new == old {
        return Trend::Same;
    }
    let is_decided = |verdict| matches!(verdict, Pass | NotAcceptable | Fail);
    if !is_decided(new) || !is_decided(old) {
        return if new == Pass { Trend::Better } else { Trend::Worse };
    }
    let trend = if new > old { Trend::Worse } else { Trend::Better };
    if has(details, trend) {
        trend
    } else if has(details, Trend::Noise) {
        Trend::Noise
    } else {
        // A verdict that improves while nothing else does has a looser limit, or fewer expectations.
        trend.max(Trend::Changed)
    }
}
