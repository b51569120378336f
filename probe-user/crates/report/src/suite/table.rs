//! The table of the written procedure, with what happened in each row.

use super::{document::Suite, observation::observation, run::SuiteRun};
use crate::{
    Tone,
    document::{Block, Cell, Link, Table, Text},
    verdict::{end_with_help, tone_of_pass},
};
use netsplit_check::verdict::figures::{
    all_rows, compare, lost_elsewhere_in_short, rows, stranded_places, two_pods,
};
use netsplit_history::{Accepted, FigureKind, Figures};
use netsplit_run::suite::{RunRecord, ScenarioRecord, SuiteResult, SuiteVerdict};

const COLUMNS: [&str; 7] = ["ID", "Test", "What happened", "RTO", "RPO", "Split brain", "Verdict"];

const ABOUT_QUOTATIONS: &str = "Words in quotation marks are those of the procedure. netsplit did not run its commands: it made each fault \
    in its own way, which the report of the run shows.";

pub(crate) fn tone(verdict: SuiteVerdict) -> Tone {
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
pub(super) fn runs(result: &SuiteResult) -> impl Iterator<Item = (&ScenarioRecord, &RunRecord)> {
    result.scenarios.iter().flat_map(|row| row.runs.iter().map(move |run| (row, run)))
}

/// Returns the link to the run that decided the scenario's verdict.
pub(super) fn decided_by(row: &ScenarioRecord) -> Option<Link> {
    row.runs.iter().find(|run| run.verdict == row.verdict)?.directory.clone().map(Link::Report)
}

pub(super) fn blocks(suite: &Suite<'_>) -> Vec<Block> {
    let SuiteResult { description, source, scenarios, .. } = suite.result;
    let mut blocks: Vec<_> = description.iter().flat_map(|text| Block::paragraphs(text)).collect();
    blocks.extend(source.iter().map(|source| Block::Paragraph(Text::from("Source: ") + Text::prose(source))));
    if scenarios.iter().any(|row| row.row.is_some() || row.document.is_some()) {
        blocks.push(Block::Paragraph(Text::from(ABOUT_QUOTATIONS).small()));
    }
    for section in scenarios.chunk_by(|one, next| one.section == next.section) {
        let title = section[0].section.as_deref();
        let mut table = Table { class: "rows", ..Table::new(title.unwrap_or("Tests"), COLUMNS).ruled() };
        for row in section {
            table.add(cells(suite, row));
        }
        blocks.extend(title.map(Block::heading));
        blocks.push(Block::Table(table));
    }
    blocks
}

fn quoted(words: &str) -> Text {
    Text::from("“") + Text::prose(words) + "”"
}

fn cells(suite: &Suite<'_>, row: &ScenarioRecord) -> [Cell; 7] {
    let (id, test) = match &row.row {
        Some(written) => (&written.id, Text::lines([quoted(&written.test), Text::from(&row.id).small()])),
        None => (&row.id, Text::prose(&row.title)),
    };
    let mut verdict = vec![Text::from(row.verdict.to_string()).tone(tone_of(row)).link(decided_by(row))];
    if row.runs.len() > 1 {
        verdict.push(format!("{} of {}", row.passed, row.runs.len()).into());
    }
    if row.differs {
        verdict.push(Text::from("DIFFERS").strong().tone(Tone::Change));
    }
    let figures: Vec<_> = suite.runs_of(row).flat_map(|run| &run.figures).collect();
    let [outage, lost, split] = [0, 1, 2].map(|index| worst_figure(&figures, index).into());
    [
        id.into(),
        test.into(),
        what_happened(suite, row, &figures),
        outage,
        lost,
        split,
        Text::lines(verdict).into(),
    ]
}

/// Returns the worst value of one of the three figures, with the harm that it leaves out.
fn worst_figure(runs: &[&Figures], index: usize) -> Text {
    let Some(worst) = runs.iter().max_by(|one, other| compare(one, other, index)) else {
        return "–".into();
    };
    let row = rows(worst)[index];
    let value = match row.figure.accepted {
        Accepted::No => Text::from(row.short()).tone(Tone::Bad),
        _ if row.shows_harm() => Text::from(row.short()).tone(Tone::Change),
        _ => row.short().into(),
    };
    let further = match row.kind {
        FigureKind::LostWrites => runs.iter().copied().find_map(lost_elsewhere_in_short),
        FigureKind::SplitBrain => runs.iter().copied().find_map(two_holders),
        _ => None,
    };
    Text::lines([value, Text::from(further.unwrap_or_default()).tone(Tone::Change)])
}

fn two_holders(figures: &Figures) -> Option<String> {
    let row = all_rows(figures).find(|row| row.kind == FigureKind::TwoHolders && row.shows_harm())?;
    Some(format!("two holders {}", row.short()))
}

/// The procedure's claim needs no click if the cluster contradicts it, or did not do what was expected.
fn what_happened(suite: &Suite<'_>, row: &ScenarioRecord, figures: &[&Figures]) -> Cell {
    let Some(run) = suite.runs_of(row).find(|run| run.record.verdict == row.verdict) else {
        return "The suite ended before this test.".into();
    };
    let labelled = |label: &str, text: Text| Text::from(label).strong() + " " + text;
    let mut lines = vec![Text::with_code(&observation(run).unwrap_or_default())];
    if row.verdict != SuiteVerdict::Pass {
        lines.push(Text::with_code(&why_not_passed(run)).tone(tone(row.verdict)));
    }
    let mut folded = Vec::new();
    let claim = row.document.iter().map(|claim| labelled("The procedure:", quoted(claim)));
    if row.differs || row.verdict == SuiteVerdict::Fail {
        lines.extend(claim);
    } else {
        folded.extend(claim);
    }
    if let Some(result) = run.result
        && row.differs
    {
        for deviation in &result.deviations {
            lines.push(labelled("Here:", Text::prose(&deviation.instead) + ".").tone(Tone::Change));
            folded.push(labelled("Why it differs:", Text::prose(&deviation.because) + "."));
        }
    } else {
        folded.extend(row.deviations.iter().map(|deviation| labelled("Difference:", Text::prose(deviation))));
    }
    if figures.iter().any(|figures| !figures.warnings.is_empty()) {
        lines.push(Text::from("The test may be incomplete.").small().tone(Tone::Change));
    }
    folded
        .extend(row.row.iter().map(|written| labelled("Its commands (not run):", quoted(&written.commands))));
    let measured = measured(row, figures);
    if !measured.is_empty() && !run.is_invalid() {
        folded.push(labelled("Measured:", Text::with_code(&measured.join("; "))));
    }
    Cell { folded, ..Text::lines(lines).into() }
}

fn why_not_passed(run: &SuiteRun<'_>) -> String {
    let failed = run.failed_expectations();
    // The reason of a failed run has only the names of its expectations.
    let mut clauses = vec![match failed.first() {
        Some(first) => format!("Expected: {}; observed: {}", first.expected, first.observed),
        None => format!("Reason: {}", run.reason().trim_end_matches('.')),
    }];
    match failed.len() {
        0 | 1 => {}
        2 => clauses.push("1 more expectation failed".to_owned()),
        count => clauses.push(format!("{} more expectations failed", count - 1)),
    }
    if !failed.is_empty() && run.record.healing.as_ref().is_some_and(|healing| healing.lost.is_some()) {
        clauses.push("the cluster did not come back".to_owned());
    }
    clauses.join("; ") + "."
}

/// Returns what was observed for each expectation, and the harm that has no column.
fn measured(row: &ScenarioRecord, runs: &[&Figures]) -> Vec<String> {
    let runs = runs.iter().copied();
    let mut measured = row.measured.clone();
    measured.extend(runs.clone().find_map(end_with_help).map(ToString::to_string));
    measured.extend(runs.clone().find_map(two_pods));
    measured.extend(runs.clone().find_map(stranded_places));
    for kind in [FigureKind::Unreplicated, FigureKind::ReadOutage] {
        let all = runs.clone().flat_map(all_rows).filter(|row| row.kind == kind);
        let harmful = all.filter(|row| row.shows_harm() || row.figure.accepted == Accepted::No);
        let worst =
            harmful.reduce(|worst, row| if row.figure.value > worst.figure.value { row } else { worst });
        measured.extend(worst.map(|row| format!("{} for {}", row.name, row.value())));
    }
    measured
}
