//! The sections below the table of a suite.

use super::{document::Suite, environment, findings::names, run::SuiteRun, table::run_tone, top};
use crate::{
    Tone, applications,
    document::{Block, Column, Item, Section, Table, Text},
    environment::table_of_facts,
    run::expectation,
    system::manager,
    text::{capitalised, grouped},
    verdict::{NO_LIMIT, end_with_help, has_open_outage},
};
use netsplit_check::verdict::figures::{lost_elsewhere, waited_longer};
use netsplit_history::{FigureKind, Figures};
use netsplit_run::suite::{Healing, SuiteResult, SuiteVerdict};
use netsplit_scenario::ExpectationVerdict;

pub(super) fn sections(suite: &Suite<'_>) -> [Section; 8] {
    let result = suite.result;
    let further_tiles = top::tiles(suite).into_iter().skip(FigureKind::MAIN.len()).collect();
    [
        Section::new("failed", "What did not pass", vec![not_passed(suite)]),
        Section::new("reasons", "Why limits are loosened", vec![reasons_for_limits(suite)]),
        Section::new("notes", "Notes on the results", vec![notes(suite), Block::Figures(further_tiles)]),
        Section::new("left-out", "What was left out", vec![left_out(result)]),
        Section::new("environment", "What it ran on", vec![table_of_facts(&environment::rows(result))]),
        Section::new("runs", "Runs", runs(suite)),
        Section::new("healing", "The cluster between tests", vec![healings(suite)]),
        Section::new("labs", "Labs", vec![labs(result)]),
    ]
}

/// Returns a run's scenario, with its repetition if the suite has several.
fn name(suite: &Suite<'_>, run: &SuiteRun<'_>) -> String {
    if suite.result.repeat > 1 {
        format!("{} (run {})", run.row.id, run.record.repetition)
    } else {
        run.row.id.clone()
    }
}

fn verdict(run: &SuiteRun<'_>) -> Text {
    Text::from(run.record.verdict.to_string()).tone(run_tone(run.record.verdict, run.figures.as_ref()))
}

fn not_passed(suite: &Suite<'_>) -> Block {
    let mut items = Vec::new();
    for run in suite.runs.iter().filter(|run| run.record.verdict != SuiteVerdict::Pass) {
        let name = Text::from(name(suite, run)).link(run.link());
        let mut item = Item::new(verdict(run) + " " + name + ": " + Text::with_code(run.reason()));
        for judgement in &run.record.expectations {
            if judgement.verdict != ExpectationVerdict::Pass && !run.is_invalid() {
                let note = expectation(judgement);
                item.below.push(note.label + ": " + note.text);
            }
        }
        items.push(item);
    }
    Block::List(items)
}

/// Lists the reasons that scenarios give for their limits, or for harm that the suite's limits allow.
fn reasons_for_limits(suite: &Suite<'_>) -> Block {
    let mut reasons = Vec::new();
    for row in &suite.result.scenarios {
        let loosening = suite.limits.loosened_by(row);
        let of_row = loosening.map(|loosening| loosening.because.unwrap_or("No reason is given."));
        reasons.extend(of_row.or(row.because.as_deref()).map(|reason| (reason, row)));
    }
    Block::list(grouped(reasons).into_iter().map(|(reason, rows)| names(rows) + ": " + Text::prose(reason)))
}

fn notes(suite: &Suite<'_>) -> Block {
    let mut notes = Vec::new();
    for run in &suite.runs {
        notes.extend(run.figures.iter().flat_map(notes_on).map(|note| (note, run.row)));
    }
    Block::list(grouped(notes).into_iter().map(|(note, rows)| names(rows) + ": " + Text::with_code(&note)))
}

/// Says what the three figures of a run leave out.
fn notes_on(figures: &Figures) -> Vec<String> {
    let outage = figures.outage_of_the_cluster();
    let end = if has_open_outage(figures) && outage.at_least {
        Some(format!("the outage is only a lower bound: {}. {NO_LIMIT}", outage.rests_on))
    } else {
        end_with_help(figures).map(ToString::to_string)
    };
    let clauses = [end, lost_elsewhere(figures), waited_longer(figures)].into_iter().flatten();
    clauses.map(|clause| capitalised(&clause) + ".").chain(applications::sentences(figures)).collect()
}

fn left_out(result: &SuiteResult) -> Block {
    let mut table = Table::new("What was left out", ["ID", "Test", "Why"]);
    for row in result.left_out.iter().filter(|row| !row.is_unselected()) {
        let (id, test) = row.row.as_ref().map_or(("–", &row.title), |written| (&written.id, &written.test));
        table.add([id.into(), Text::prose(test) + format!(" ({})", row.id), Text::with_code(&row.reason)]);
    }
    Block::Table(table)
}

fn seconds(seconds: f64) -> Text {
    format!("{seconds:.1}").into()
}

fn runs(suite: &Suite<'_>) -> Vec<Block> {
    let times = ["Seconds", "Waiting", "Healing"].map(Column::numbers);
    let mut table = Table::new("Runs", ["Run", "Verdict"].map(Column::from).into_iter().chain(times));
    for run in &suite.runs {
        let record = run.record;
        let name = Text::from(record.directory.as_ref().unwrap_or(&run.row.id)).link(run.link());
        let healing = record.healing.as_ref().map_or_else(|| "–".into(), |healing| seconds(healing.seconds));
        table.add([name, verdict(run), seconds(record.seconds), seconds(record.waiting_s), healing]);
    }
    let time = Text::from("Suite ") + Text::code(&suite.result.id) + ": " + time_spent(suite);
    vec![Block::Paragraph(time), Block::Table(table)]
}

/// Says how long the suite took, and how the time was spent.
fn time_spent(suite: &Suite<'_>) -> String {
    let SuiteResult { time, side_by_side, environments, healing, .. } = suite.result;
    let mut words = format!("{} in all", minutes(time.wall_s));
    if *side_by_side != 1 {
        words = format!("{words}, on {side_by_side} labs side by side (their times are added up)");
    }
    let manager = manager(environments.first());
    words =
        format!("{words}: waiting for {manager} {:.1} s ({:.1} %)", time.waiting_s, time.waiting_percent());
    if time.labs_s >= 0.05 {
        words = format!("{words}, making labs {:.1} s ({:.1} %)", time.labs_s, time.labs_percent());
    }
    words = format!("{words}, netsplit's own {:.1} s ({:.1} %).", time.own_s, time.own_percent);
    let healings = suite.runs.iter().flat_map(|run| &run.record.healing).chain(healing);
    let between_s: f64 = healings.map(|healing| healing.seconds).sum();
    if between_s > 0.0 {
        words = format!(
            "{words} {between_s:.1} s of the waiting were for the cluster to come back between tests."
        );
    }
    words
}

fn minutes(seconds: f64) -> String {
    if seconds < 100.0 {
        return format!("{seconds:.1} s");
    }
    let span = std::time::Duration::from_secs_f64(seconds.max(0.0).round());
    format!("{} min {:02} s", span.as_secs() / 60, span.as_secs() % 60)
}

/// Lists each time that the cluster needed repair or did not recover.
fn healings(suite: &Suite<'_>) -> Block {
    let line = |when: &str, healing: Option<&Healing>| {
        let Healing { seconds, repaired, lost } = healing?;
        match lost {
            Some(lost) => Some(format!("{when}: THE CLUSTER DID NOT COME BACK: {lost}")),
            None if repaired.is_empty() => None,
            None => Some(format!("{when}: healthy after {seconds:.1} s: {}", repaired.join(", "))),
        }
    };
    let mut lines = vec![line("before the first", suite.result.healing.as_ref())];
    for run in &suite.runs {
        lines.push(line(&format!("after {}", name(suite, run)), run.record.healing.as_ref()));
    }
    Block::list(lines.into_iter().flatten())
}

fn labs(result: &SuiteResult) -> Block {
    let mut table =
        Table::new("Labs", ["Lab".into(), "What for".into(), Column::numbers("Seconds"), "Error".into()]);
    for lab in &result.labs {
        let error = Text::with_code(lab.error.as_deref().unwrap_or_default()).tone(Tone::Bad);
        table.add([Text::from(&lab.lab), Text::from(&lab.why), seconds(lab.seconds), error]);
    }
    Block::Table(table)
}
