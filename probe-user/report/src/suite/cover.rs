//! The top of a suite's report: all that a person has to know before signing it.

use super::{
    limits::Limits,
    sentence::{figures_of, harms_of, sentence},
    table::{DIFFERS, counts, early_end, left_out_by_reason},
};
use crate::{
    Tone, applications,
    text::{capitalised, grouped, version_number},
    verdict::{end_with_help, tone_of_pass, warnings_in_words},
};
use netsplit_judge::{
    record::OutageEnd,
    suite::{ScenarioRecord, SuiteResult, SuiteVerdict},
    verdict::figures::waited_longer,
};

pub(super) const NOT_PASSED: &str = "Scenarios that did not pass";
pub(super) const LOOSENED: &str = "Scenarios that loosen a limit";
pub(super) const INCOMPLETE: &str = "Scenarios whose test may be incomplete";
pub(super) const IS_INCOMPLETE: &str = "The test may be incomplete.";
pub(super) const HARMED: &str = "Scenarios that passed with harm";

/// A sentence, and the rows of which it is true.
pub(super) struct Remark<'r> {
    pub rows: Vec<&'r ScenarioRecord>,
    pub sentence: String,
}

fn remarks<'r>(each: impl Iterator<Item = (String, &'r ScenarioRecord)>) -> Vec<Remark<'r>> {
    grouped(each).into_iter().map(|(sentence, rows)| Remark { rows, sentence }).collect()
}

/// A fact with its name.
pub(super) struct Fact {
    pub name: &'static str,
    pub value: String,
}

/// Returns what was tested, when, and by which limits.
pub(super) fn facts(result: &SuiteResult, limits: &Limits) -> Vec<Fact> {
    let clusters = result.environments.iter().map(|on| {
        let lab = if on.lab.is_some() { ", a lab that netsplit made" } else { "" };
        format!("{} ({}){lab}", on.cluster, on.nodes.join(", "))
    });
    let versions = grouped(result.environments.iter().flat_map(|on| &on.versions)).into_iter().map(
        |(program, texts)| {
            let numbers = distinct(texts.into_iter().map(|text| version_number(text)));
            format!("{program} {}", numbers.join(" and "))
        },
    );
    let date = result.begun.map(|begun| begun.strftime("%Y-%m-%d %H:%M UTC").to_string());
    let fact = |name, value: String| Fact {
        name,
        value: if value.is_empty() { "unknown".to_owned() } else { value },
    };
    vec![
        fact("Cluster", distinct(clusters).join("; ")),
        fact("Date", date.unwrap_or_default()),
        fact("Versions", versions.collect::<Vec<_>>().join(", ")),
        fact("Limits", limits.in_words().unwrap_or_default()),
    ]
}

fn distinct<T: PartialEq>(values: impl Iterator<Item = T>) -> Vec<T> {
    grouped(values.map(|value| (value, ()))).into_iter().map(|(value, _)| value).collect()
}

/// Returns what follows the counts of verdicts. It is empty if no row passed with a warning.
pub(super) fn warning_count(doubtful: &[Remark<'_>]) -> String {
    match doubtful.iter().map(|remark| remark.rows.len()).sum::<usize>() {
        0 => String::new(),
        count => format!("; {count} passed with a warning"),
    }
}

/// Returns the lines beside the verdict. Rows that were not selected are only counted.
pub(super) fn verdict(result: &SuiteResult, doubtful: &[Remark<'_>]) -> Vec<String> {
    let (unselected, unfit): (Vec<_>, Vec<_>) = result.left_out.iter().partition(|row| row.is_unselected());
    let mut lines = counts(result, unfit.len());
    match unselected.len() {
        0 => {}
        1 => lines[0] += "; 1 more was not selected",
        many => lines[0] = format!("{}; {many} more were not selected", lines[0]),
    }
    lines[0] += &warning_count(doubtful);
    lines.extend(early_end(result));
    lines.extend(left_out_by_reason(unfit));
    lines
}

/// Returns a remark for each row that did not pass. Those that were not run share one.
pub(super) fn not_passed(result: &SuiteResult) -> Vec<Remark<'_>> {
    let rows = result.scenarios.iter().filter(|row| row.verdict != SuiteVerdict::Pass);
    let (waiting, judged): (Vec<_>, Vec<_>) = rows.partition(|row| row.verdict == SuiteVerdict::NotRun);
    let judged = judged.into_iter().map(|row| Remark { rows: vec![row], sentence: sentence(row) });
    judged.chain(remarks(waiting.into_iter().map(|row| (sentence(row), row)))).collect()
}

pub(super) fn loosened<'r>(result: &'r SuiteResult, limits: &Limits) -> Vec<Remark<'r>> {
    remarks(result.scenarios.iter().filter_map(|row| {
        let loosening = limits.loosened_by(row)?;
        let because =
            loosening.because.map_or("No reason is given.".to_owned(), |text| format!("Reason: {text}"));
        Some((format!("{}. {because}", loosening.limits.join(", ")), row))
    }))
}

pub(super) fn incomplete(result: &SuiteResult) -> Vec<Remark<'_>> {
    remarks(result.scenarios.iter().filter_map(|row| Some((warnings_of(row)?, row))))
}

/// Returns the warnings of the first run that has some.
pub(super) fn warnings_of(row: &ScenarioRecord) -> Option<String> {
    let warned = figures_of(row).find(|figures| !figures.warnings.is_empty())?;
    Some(warnings_in_words(&warned.warnings).join(" "))
}

/// Returns the harm that `PASS` would hide.
pub(super) fn harmed(result: &SuiteResult) -> Vec<Remark<'_>> {
    let passed = result.scenarios.iter().filter(|row| row.verdict == SuiteVerdict::Pass);
    remarks(passed.filter_map(|row| Some((harm(row)?, row))))
}

fn harm(row: &ScenarioRecord) -> Option<String> {
    let mut harm: Vec<_> = harms_of(row).into_iter().map(str::to_owned).collect();
    harm.extend(figures_of(row).find_map(end_with_help).map(ToString::to_string));
    let applications = figures_of(row).flat_map(|figures| &figures.applications);
    let helped =
        applications.filter(|one| one.relapses > 0 || one.end.as_ref().is_some_and(OutageEnd::needed_help));
    harm.extend(helped.map(ToString::to_string));
    if harm.is_empty() {
        return None;
    }
    let is_uncounted = figures_of(row).flat_map(|figures| &figures.uncounted).any(|met| met.lost_writes > 0);
    let note = if is_uncounted { " The limit for lost writes covers only the applications." } else { "" };
    Some(format!("{}.{note}", harm.join(", ")))
}

/// Returns the rows that passed with harm, by their own limits, with another warning, or against the procedure's observation. Harm comes first.
pub(super) fn doubtful<'r>(result: &'r SuiteResult, limits: &Limits) -> Vec<Remark<'r>> {
    let mut passed: Vec<_> =
        result.scenarios.iter().filter(|row| row.verdict == SuiteVerdict::Pass).collect();
    passed.sort_by_key(|row| (harms_of(row).is_empty(), harm(row).is_none()));
    remarks(passed.into_iter().filter_map(|row| {
        let mut said = Vec::from_iter(harm(row));
        said.extend(figures_of(row).find_map(waited_longer).map(|words| capitalised(&words) + "."));
        said.extend(distinct(figures_of(row).flat_map(applications::remarks).map(|(_, remark)| remark)));
        said.extend(warnings_of(row));
        if said.is_empty() && tone_of_pass(figures_of(row)) != Tone::Good {
            said.push(format!("{} Its report has the warning.", sentence(row)));
        }
        if let Some(loosening) = limits.loosened_by(row) {
            said.push(format!("Its own [accept] loosens a limit: {}.", loosening.limits.join(", ")));
        }
        if row.differs {
            said.push(format!("It {DIFFERS} from the procedure."));
        }
        (!said.is_empty()).then(|| (said.join(" "), row))
    }))
}
