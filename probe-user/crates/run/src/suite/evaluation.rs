//! Computes the result of a suite from its journal and its runs.

use std::collections::BTreeMap;

use super::{
    Healing, LabRecord, Outline, RunRecord, SUITE_SCHEMA, ScenarioOutline, ScenarioRecord, SectionOutline,
    SuiteJournalEntry, SuiteResult, SuiteVerdict, Totals,
    environments::environments,
    journal::{killed_in_words, unended},
    judge,
    time::{TimeSplit, waited_s},
};
use netsplit_check::verdict::Metrics;
use netsplit_check::verdict::{RunResult, deviations, figures::accepted_because, measured};
use netsplit_history::milliseconds;

impl SuiteResult {
    /// Judges a suite from its journal and its runs, by directory. `id` is the name of its own directory. Pure.
    pub fn of(id: &str, entries: &[SuiteJournalEntry], runs: &BTreeMap<String, RunResult>) -> Self {
        let beginning = entries.iter().find_map(|entry| match entry {
            SuiteJournalEntry::Begun { at, suite } => Some((*at, suite.clone())),
            _ => None,
        });
        let (begun, suite) = match beginning {
            Some((at, suite)) => (Some(at), suite),
            None => (None, Outline { repeat: 1, labs: 1, ..Outline::default() }),
        };
        let mut scenarios = Vec::new();
        for section in &suite.sections {
            for outline in &section.scenarios {
                scenarios.push(scenario(section, outline, entries, runs));
            }
        }
        let environments = environments(&mut scenarios, runs);
        let ending = Ending::read(entries);
        let (verdict, reason) = if ending.interrupted {
            (SuiteVerdict::Interrupted, Some("interrupted".to_owned()))
        } else {
            (worst_verdict(&scenarios), ending.stopped)
        };
        Self {
            schema: SUITE_SCHEMA,
            suite: suite.id,
            id: id.to_owned(),
            title: suite.title,
            description: suite.description,
            source: suite.source,
            verdict,
            reason,
            begun,
            repeat: suite.repeat,
            side_by_side: suite.labs,
            totals: totals(&scenarios),
            time: time(entries, &scenarios, ending.took_s, suite.labs),
            environments,
            healing: healing(entries, None, 1),
            labs: labs(entries),
            scenarios,
            left_out: suite.left_out,
        }
    }
}

/// How a suite ended.
struct Ending {
    /// `None` if netsplit was killed.
    took_s: Option<f64>,
    interrupted: bool,
    /// Why it ended early.
    stopped: Option<String>,
}

impl Ending {
    /// Reads the end in the journal. A journal without one shows that netsplit was killed.
    fn read(entries: &[SuiteJournalEntry]) -> Self {
        for entry in entries {
            if let SuiteJournalEntry::Ended { took_s, interrupted, stopped } = entry {
                return Self { took_s: Some(*took_s), interrupted: *interrupted, stopped: stopped.clone() };
            }
        }
        Self { took_s: None, interrupted: false, stopped: Some(killed_in_words(entries)) }
    }
}

/// Returns the worst verdict of the scenarios that were run. Returns `error` if none was run, or if they passed but another was not run.
fn worst_verdict(scenarios: &[ScenarioRecord]) -> SuiteVerdict {
    let verdicts = scenarios.iter().map(|scenario| scenario.verdict);
    let is_complete = scenarios.iter().all(|scenario| scenario.verdict != SuiteVerdict::NotRun);
    match verdicts.filter(|verdict| *verdict != SuiteVerdict::NotRun).max() {
        None => SuiteVerdict::Error,
        Some(SuiteVerdict::Pass) if !is_complete => SuiteVerdict::Error,
        // If a run that failed kept the other scenarios from running, its verdict counts.
        Some(worst) => worst,
    }
}

fn scenario(
    section: &SectionOutline,
    outline: &ScenarioOutline,
    entries: &[SuiteJournalEntry],
    results: &BTreeMap<String, RunResult>,
) -> ScenarioRecord {
    let runs = runs_of(&outline.id, entries, results);
    let verdict = runs.iter().map(|run| run.verdict).max().unwrap_or(SuiteVerdict::NotRun);
    let mut record = ScenarioRecord {
        id: outline.id.clone(),
        title: outline.title.clone(),
        row: outline.row.clone(),
        document: outline.document.clone(),
        section: section.title.clone(),
        verdict,
        reason: None,
        measured: Vec::new(),
        deviations: Vec::new(),
        differs: false,
        because: None,
        passed: runs.iter().filter(|run| run.verdict == SuiteVerdict::Pass).count(),
        runs,
    };
    // The first run with the worst verdict decides.
    let Some(deciding) = record.runs.iter().find(|run| run.verdict == verdict) else { return record };
    record.reason.clone_from(&deciding.reason);
    if let Some(directory) = &deciding.directory
        && let Some(result) = results.get(directory)
    {
        record.measured = measured(result);
        record.deviations = deviations(result);
        record.differs = result.verdict.is_as_expected() && !result.deviations.is_empty();
        record.because = accepted_because(result).map(str::to_owned);
    }
    record
}

/// Returns the runs of the scenario with this id, in the order in which they ended. Those during which netsplit was killed come last.
fn runs_of(id: &str, entries: &[SuiteJournalEntry], results: &BTreeMap<String, RunResult>) -> Vec<RunRecord> {
    let mut runs = Vec::new();
    let killed = unended(entries);
    for entry in entries.iter().chain(&killed) {
        let SuiteJournalEntry::Ran { scenario, repetition, directory, took_s, health_s, error } = entry
        else {
            continue;
        };
        if scenario != id {
            continue;
        }
        let result = directory.as_ref().and_then(|directory| results.get(directory));
        let healing = healing(entries, Some(scenario), *repetition);
        let lost = healing.as_ref().and_then(|healing| healing.lost.as_deref());
        let (verdict, reason) = judge(result, error.as_deref(), lost);
        runs.push(RunRecord {
            repetition: *repetition,
            directory: directory.clone(),
            verdict,
            reason,
            seconds: milliseconds(*took_s),
            waiting_s: milliseconds(health_s + result.map_or(0.0, waited_s)),
            expectations: result.map_or_default(|result| result.expectations.clone()),
            figures: result.map(|result| result.figures.clone()),
            metrics: result.map(|result| Metrics::of(&result.figures)),
            lab: result.and_then(name_of_lab),
            environment: None,
            healing,
        });
    }
    runs
}

fn name_of_lab(result: &RunResult) -> Option<String> {
    let lab = result.environment.as_ref()?.lab.as_ref()?;
    Some(lab.name.clone())
}

fn healing(entries: &[SuiteJournalEntry], scenario: Option<&str>, time: u32) -> Option<Healing> {
    entries.iter().find_map(|entry| match entry {
        SuiteJournalEntry::Healed { after, repetition, took_s, repaired, lost }
            if after.as_deref() == scenario && *repetition == time =>
        {
            Some(Healing { seconds: milliseconds(*took_s), repaired: repaired.clone(), lost: lost.clone() })
        }
        _ => None,
    })
}

fn labs(entries: &[SuiteJournalEntry]) -> Vec<LabRecord> {
    let labs = entries.iter().filter_map(|entry| match entry {
        SuiteJournalEntry::Lab { lab, why, took_s, error, .. } => Some(LabRecord {
            lab: lab.clone(),
            why: why.clone(),
            seconds: milliseconds(*took_s),
            error: error.clone(),
        }),
        _ => None,
    });
    labs.collect()
}

fn totals(scenarios: &[ScenarioRecord]) -> Totals {
    let count = |verdict| scenarios.iter().filter(|one| one.verdict == verdict).count();
    Totals {
        scenarios: scenarios.len(),
        passed: count(SuiteVerdict::Pass),
        unknown: count(SuiteVerdict::Unknown),
        not_acceptable: count(SuiteVerdict::NotAcceptable),
        failed: count(SuiteVerdict::Fail),
        invalid: count(SuiteVerdict::Invalid),
        error: count(SuiteVerdict::Error),
        interrupted: count(SuiteVerdict::Interrupted),
        not_run: count(SuiteVerdict::NotRun),
        runs: scenarios.iter().map(|one| one.runs.len()).sum(),
        runs_passed: scenarios.iter().map(|one| one.passed).sum(),
    }
}

fn time(
    entries: &[SuiteJournalEntry],
    scenarios: &[ScenarioRecord],
    ended: Option<f64>,
    side_by_side: u32,
) -> TimeSplit {
    let runs = || scenarios.iter().flat_map(|one| &one.runs);
    let (mut healing, mut labs) = (0.0_f64, 0.0_f64);
    for entry in entries {
        match entry {
            SuiteJournalEntry::Healed { took_s, .. } => healing += took_s,
            SuiteJournalEntry::Lab { took_s, .. } => labs += took_s,
            _ => {}
        }
    }
    let waiting = runs().map(|run| run.waiting_s).sum::<f64>() + healing;
    // If the suite was killed, its length is the sum of the known times.
    let wall = ended.unwrap_or_else(|| runs().map(|run| run.seconds).sum::<f64>() + healing + labs);
    if side_by_side > 1 {
        let own = runs().map(|run| (run.seconds - run.waiting_s).max(0.0)).sum();
        return TimeSplit::side_by_side(wall, waiting, labs, own);
    }
    TimeSplit::new(wall, waiting, labs)
}
