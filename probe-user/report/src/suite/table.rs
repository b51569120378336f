//! The table of the written procedure: its rows, and the text of their cells.

use crate::{
    Tone, applications, figures,
    system::manager,
    text::grouped,
    verdict::{NO_LIMIT, end_with_help, has_open_outage, tone_of_pass},
};
use netsplit_judge::{
    record::{Accepted, FigureKind, Figures},
    scenario::{ExpectationVerdict, Judgement},
    suite::{Healing, LeftOut, RunRecord, ScenarioRecord, SuiteResult, SuiteVerdict},
    verdict::figures::{
        all_rows, compare, lost_elsewhere, lost_elsewhere_in_short, rows, stranded_places, two_pods,
    },
};

pub(super) const HEADER: [&str; 9] =
    ["ID", "Test scenario", "Commands", "Expected", "Measured", "RTO", "RPO", "Split brain", "Verdict"];

/// The word beside the verdict of a row in which the cluster contradicts the procedure's observation.
pub(super) const DIFFERS: &str = "DIFFERS";

/// Says whose words the quotations are, if a row has any.
pub(super) fn about_quotations(result: &SuiteResult) -> Option<&'static str> {
    result.scenarios.iter().any(|one| one.row.is_some() || one.document.is_some()).then_some(
        "The tests' names, commands and claims in quotation marks are quoted from the procedure. netsplit did not run those commands: \
         it made each fault in its own way, which the report of the run shows.",
    )
}

/// Returns what a row tests: the procedure's words as a quotation, or else the scenario's title.
pub(super) fn test_name(one: &ScenarioRecord) -> String {
    one.row.as_ref().map_or_else(|| one.title.clone(), |row| format!("“{}”", row.test))
}

pub fn tone(verdict: SuiteVerdict) -> Tone {
    match verdict {
        SuiteVerdict::Pass => Tone::Good,
        SuiteVerdict::NotAcceptable | SuiteVerdict::Fail | SuiteVerdict::Error => Tone::Bad,
        SuiteVerdict::Unknown | SuiteVerdict::Invalid | SuiteVerdict::Interrupted => Tone::Change,
        SuiteVerdict::NotRun => Tone::Step,
    }
}

/// Does the same for a run with these figures. Lost writes and a split brain are never green.
pub fn run_tone(verdict: SuiteVerdict, figures: Option<&Figures>) -> Tone {
    if verdict == SuiteVerdict::Pass { tone_of_pass(figures) } else { tone(verdict) }
}

/// Does the same for the verdict on all runs of a scenario.
pub(super) fn tone_of(row: &ScenarioRecord) -> Tone {
    let figures = row.runs.iter().filter_map(|run| run.figures.as_ref());
    if row.verdict == SuiteVerdict::Pass { tone_of_pass(figures) } else { tone(row.verdict) }
}

/// Returns every run with its scenario.
pub(super) fn runs(
    result: &SuiteResult,
) -> impl DoubleEndedIterator<Item = (&ScenarioRecord, &RunRecord)> + Clone {
    result.scenarios.iter().flat_map(|one| one.runs.iter().map(move |run| (one, run)))
}

/// Returns the runs that did not pass.
pub(super) fn failures(result: &SuiteResult) -> Vec<(&ScenarioRecord, &RunRecord)> {
    runs(result).filter(|(_, run)| run.verdict != SuiteVerdict::Pass).collect()
}

pub(super) fn unmet(run: &RunRecord) -> impl Iterator<Item = &Judgement> {
    run.expectations.iter().filter(|judged| judged.verdict != ExpectationVerdict::Pass)
}

/// Returns what follows a scenario's name if the suite repeats it, such as ` (run 2)`.
pub(super) fn repetition(result: &SuiteResult, run: &RunRecord) -> String {
    if result.repeat > 1 { format!(" (run {})", run.repetition) } else { String::new() }
}

/// Returns the directory of the run that decided the scenario's verdict.
pub(super) fn decided_by(one: &ScenarioRecord) -> Option<&str> {
    one.runs.iter().find(|run| run.verdict == one.verdict)?.directory.as_deref()
}

/// Returns the worst figures of all runs.
pub(super) fn worst(result: &SuiteResult) -> Vec<crate::document::Tile> {
    let known = runs(result)
        .filter_map(|(one, run)| Some((one.id.as_str(), run.directory.as_deref(), run.figures.as_ref()?)));
    figures::worst(&known)
}

/// Returns the worst figures of a scenario's runs, one for each column.
fn of_scenario(one: &ScenarioRecord) -> [Vec<String>; 3] {
    [0, 1, 2].map(|place| {
        let runs = one.runs.iter().filter_map(|run| run.figures.as_ref());
        let worst = runs.max_by(|one, other| compare(one, other, place));
        let worst = worst.map_or_else(|| "–".to_owned(), |worst| rows(worst)[place].short());
        let mut runs = one.runs.iter().filter_map(|run| run.figures.as_ref());
        let also = match place {
            1 => runs.find_map(lost_elsewhere_in_short),
            2 => runs
                .find_map(|it| it.two_holders.as_ref()?.value.filter(|s| *s > 0.0))
                .map(|s| format!("two holders {s:.1} s")),
            _ => None,
        };
        [worst].into_iter().chain(also).collect()
    })
}

/// Returns each heading with its scenarios, in order.
pub(super) fn sections(result: &SuiteResult) -> impl Iterator<Item = (Option<&str>, &[ScenarioRecord])> {
    let parts = result.scenarios.chunk_by(|one, other| one.section == other.section);
    parts.map(|part| (part[0].section.as_deref(), part))
}

/// Returns a row's cells, each with its lines; the last cell is the verdict.
pub(super) fn cells(one: &ScenarioRecord) -> [Vec<String>; 9] {
    let dash = || "–".to_owned();
    let (id, test, commands) = match &one.row {
        Some(row) => (row.id.clone(), vec![row.test.clone(), format!("({})", one.id)], row.commands.clone()),
        None => (one.id.clone(), vec![one.title.clone()], dash()),
    };
    let mut measured = one.measured.clone();
    let lost = one.runs.iter().find_map(|run| run.healing.as_ref()?.lost.as_ref());
    match lost {
        Some(lost) => measured.push(format!("the cluster did not come back: {lost}")),
        None if measured.is_empty() || needs_reason(one) => measured.extend(one.reason.clone()),
        None => {}
    }
    measured.extend(of_pods(one));
    measured.extend(stranded(one));
    measured.extend(of_standbys(one));
    if measured.is_empty() {
        measured.push(dash());
    }
    let mut verdict = vec![one.verdict.to_string()];
    if one.runs.len() > 1 {
        verdict.push(format!("{} of {}", one.passed, one.runs.len()));
    }
    verdict.extend(one.differs.then(|| DIFFERS.to_owned()));
    let claim = vec![one.document.clone().unwrap_or_else(dash)];
    let [outage, lost, split] = of_scenario(one);
    [vec![id], test, vec![commands], claim, measured, outage, lost, split, verdict]
}

/// Says which places were stranded, from the worst run of a scenario.
fn stranded(one: &ScenarioRecord) -> Option<String> {
    let seconds = |figures: &&Figures| figures.stranded.as_ref().and_then(|it| it.value).unwrap_or_default();
    let runs = one.runs.iter().filter_map(|run| run.figures.as_ref());
    stranded_places(runs.max_by(|one, other| seconds(one).total_cmp(&seconds(other)))?)
}

/// Says for how long writes reached no standby and reads had no answer, from the worst runs of a scenario in which that was harm.
fn of_standbys(one: &ScenarioRecord) -> Vec<String> {
    let mut said = Vec::new();
    for kind in [FigureKind::Unreplicated, FigureKind::ReadOutage] {
        let rows = one.runs.iter().filter_map(|run| run.figures.as_ref()).flat_map(all_rows);
        let harmful =
            rows.filter(|row| row.kind == kind && (row.shows_harm() || row.figure.accepted == Accepted::No));
        let worst =
            harmful.reduce(|worst, row| if row.figure.value > worst.figure.value { row } else { worst });
        said.extend(worst.map(|row| format!("{} for {}", row.name, row.value())));
    }
    said
}

/// Says that Kubernetes took two pods for the primary, from the first run of a scenario in which it did.
fn of_pods(one: &ScenarioRecord) -> Option<String> {
    one.runs.iter().find_map(|run| two_pods(run.figures.as_ref()?))
}

/// Returns whether the row must also give the reason for its verdict, because its figures and expectations do not show it.
fn needs_reason(one: &ScenarioRecord) -> bool {
    let mut judged = one.runs.iter().flat_map(|run| &run.expectations);
    match one.verdict {
        SuiteVerdict::Pass | SuiteVerdict::Fail => false,
        // The cluster has not recovered, or the run has left something behind.
        SuiteVerdict::Unknown | SuiteVerdict::NotAcceptable => one.runs.iter().any(|run| {
            let shown = if run.verdict == SuiteVerdict::Unknown { Accepted::Unknown } else { Accepted::No };
            run.verdict == one.verdict
                && run.figures.as_ref().is_some_and(|figures| figures.accepted() < shown)
        }),
        SuiteVerdict::Error => judged.all(|judged| judged.verdict != ExpectationVerdict::Error),
        SuiteVerdict::Invalid | SuiteVerdict::NotRun | SuiteVerdict::Interrupted => true,
    }
}

/// Returns the sentences below the figures: the outages that have no limit, and each reason for which lost writes or two writable nodes
/// are acceptable.
pub(super) fn reasons(result: &SuiteResult) -> Vec<String> {
    let outages = runs(result).filter_map(|(one, run)| {
        let figures = run.figures.as_ref()?;
        let cluster = figures.outage_of_the_cluster();
        let said = if has_open_outage(figures) && cluster.at_least {
            format!("the outage is only a lower bound: {}. {NO_LIMIT}", cluster.rests_on)
        } else {
            end_with_help(figures)?.to_string()
        };
        Some((said, one.id.as_str()))
    });
    let of_applications = runs(result).filter_map(|(one, run)| {
        let figures = run.figures.as_ref()?;
        let mut said = applications::sentences(figures);
        said.extend(applications::remarks(figures).into_iter().map(|(_, sentence)| sentence));
        (!said.is_empty()).then(|| format!("{}: {}", one.id, said.join(" ")))
    });
    let outages = grouped(outages).into_iter().map(|(said, mut scenarios)| {
        scenarios.dedup();
        format!("In {}, {said}.", scenarios.join(", "))
    });
    let reasons = result.scenarios.iter().filter_map(|one| {
        let figures = one.runs.iter().find(|run| run.verdict == one.verdict)?.figures.as_ref()?;
        let more = all_rows(figures).filter(|row| row.figure.accepted == Accepted::Yes && row.needs_reason());
        let what: Vec<_> = more.map(|row| format!("the {}", row.term)).collect();
        Some(((what, one.because.as_deref()?), one.id.as_str()))
    });
    let reasons = grouped(reasons).into_iter().map(|((what, because), scenarios)| {
        let verb = if what.len() > 1 { "are" } else { "is" };
        format!("In {}, {} {verb} acceptable, because: {because}", scenarios.join(", "), what.join(" and "))
    });
    let lost = result.scenarios.iter().filter_map(|one| {
        let lost = one.runs.iter().find_map(|run| lost_elsewhere(run.figures.as_ref()?))?;
        Some(format!("In {}, {lost}.", one.id))
    });
    let pods = result.scenarios.iter().filter_map(|one| Some(format!("In {}, {}.", one.id, of_pods(one)?)));
    outages.chain(of_applications).chain(reasons).chain(lost).chain(pods).collect()
}

/// Returns a sentence for each reason for which scenarios were left out, with their ids.
pub(super) fn left_out(result: &SuiteResult) -> Vec<String> {
    left_out_by_reason(&result.left_out)
}

/// Does the same for some of these scenarios.
pub(super) fn left_out_by_reason<'r>(rows: impl IntoIterator<Item = &'r LeftOut>) -> Vec<String> {
    let reasons = rows.into_iter().map(|one| (one.reason.as_str(), one.id.as_str()));
    let sentence =
        |(reason, scenarios): (&str, Vec<&str>)| format!("Left out: {} ({reason})", scenarios.join(", "));
    grouped(reasons).into_iter().map(sentence).collect()
}

/// Returns the sentences below a section: the deviations, each with the name of its row.
pub(super) fn notes(scenarios: &[ScenarioRecord]) -> Vec<String> {
    let name = |one: &ScenarioRecord| one.row.as_ref().map_or_else(|| one.id.clone(), |row| row.id.clone());
    let each = scenarios
        .iter()
        .flat_map(|one| one.deviations.iter().map(move |sentence| format!("{}: {sentence}", name(one))));
    each.collect()
}

/// Returns a line for each run after which the cluster needed repair or did not recover.
pub(super) fn healings(result: &SuiteResult) -> Vec<String> {
    let line = |(when, healing): (String, &Healing)| match &healing.lost {
        Some(lost) => Some(format!("{when}: THE CLUSTER DID NOT COME BACK: {lost}")),
        None if healing.repaired.is_empty() => None,
        None => {
            Some(format!("{when}: healthy after {:.1} s: {}", healing.seconds, healing.repaired.join(", ")))
        }
    };
    let first = result.healing.iter().map(|healing| ("before the first".to_owned(), healing));
    let later = runs(result).filter_map(|(one, run)| {
        Some((format!("after {}{}", one.id, repetition(result, run)), run.healing.as_ref()?))
    });
    first.chain(later).filter_map(line).collect()
}

pub(super) fn early_end(result: &SuiteResult) -> Option<String> {
    result.reason.as_ref().map(|reason| format!("some scenarios were not run: {reason}"))
}

/// Counts the rows by their verdicts. The first line also has the number of those that were left out.
pub(super) fn counts(result: &SuiteResult, left_out: usize) -> Vec<String> {
    let totals = &result.totals;
    let others = [
        (totals.not_acceptable, "not acceptable"),
        (totals.unknown, "unknown"),
        (totals.failed, "failed"),
        (totals.invalid, "invalid"),
        (totals.error, "could not be made or judged"),
        (totals.interrupted, "interrupted"),
        (totals.not_run, "not run"),
    ];
    let mut rows = vec![format!("{} of {} scenarios passed", totals.passed, totals.scenarios)];
    rows.extend(others.iter().filter(|(count, _)| *count > 0).map(|(count, word)| format!("{count} {word}")));
    let mut lines = vec![rows.join(", ")];
    match left_out {
        0 => {}
        1 => lines[0] += "; 1 more was left out and not tested",
        many => lines[0] = format!("{}; {many} more were left out and not tested", lines[0]),
    }
    let differing = result.scenarios.iter().filter(|one| one.differs).count();
    if differing > 0 {
        lines.push(format!(
            "{differing} {} marked {DIFFERS}: the cluster contradicts the procedure's observation there",
            if differing == 1 { "is" } else { "are" }
        ));
    }
    if result.repeat > 1 {
        lines.push(format!(
            "{} of {} runs passed, each scenario to be run {} times",
            totals.runs_passed, totals.runs, result.repeat
        ));
    }
    let runs = result.scenarios.iter().flat_map(|scenario| &scenario.runs);
    if let Some(how_often) = crate::verdict::survivals(runs.filter_map(|run| run.figures.as_ref())) {
        lines.push(format!("The leader survived the cut {how_often}"));
    }
    lines
}

/// Says how long the suite took, and how the time was spent.
pub(super) fn times(result: &SuiteResult) -> Vec<String> {
    let time = &result.time;
    let side_by_side = match result.side_by_side {
        1 => String::new(),
        labs => format!(", on {labs} labs side by side (their times are added up)"),
    };
    let labs = (time.labs_s >= 0.05)
        .then(|| format!(", making labs {:.1} s ({:.1} %)", time.labs_s, time.labs_percent()));
    let labs = labs.unwrap_or_default();
    let mut lines = vec![format!(
        "{} in all{side_by_side}: waiting for {} {:.1} s ({:.1} %){labs}, netsplit's own {:.1} s ({:.1} %)",
        minutes(time.wall_s),
        manager(result.environments.first()),
        time.waiting_s,
        time.waiting_percent(),
        time.own_s,
        time.own_percent
    )];
    let healing = runs(result).filter_map(|(_, run)| run.healing.as_ref());
    let healing: f64 = healing.chain(result.healing.as_ref()).map(|healing| healing.seconds).sum();
    if healing > 0.0 {
        lines.push(format!(
            "{healing:.1} s of the waiting were for the cluster to come back between scenarios"
        ));
    }
    lines
}

fn minutes(seconds: f64) -> String {
    if seconds < 100.0 {
        return format!("{seconds:.1} s");
    }
    let span = std::time::Duration::from_secs_f64(seconds.max(0.0).round());
    format!("{} min {:02} s", span.as_secs() / 60, span.as_secs() % 60)
}
