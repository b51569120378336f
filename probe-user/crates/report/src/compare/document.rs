//! The document of a comparison, and its details.

use super::{
    each,
    overlay::{self, Pictures},
    overview::is_of_a_folder,
    short::{answers, conclusions},
    strip,
    summary::{self, verdict_of},
    table::{MedianTable, all_runs, median_tables},
};
use crate::{
    document::{Block, Column, Document, Link, Section, Table, Text},
    environment::{facts_of_run, table_of_facts},
    suite::run_tone,
    system::meanings,
    verdict::verdict_in_title,
};
use netsplit_check::verdict::figures::harms;
use netsplit_run::{
    compare::{ComparedRun, Comparison},
    suite::SuiteVerdict,
};
use netsplit_spec::policy::Action;

pub(super) fn document(comparison: &Comparison, pictures: &Pictures) -> Document {
    let tables = median_tables(comparison);
    let has_own_title = comparison.title != comparison.scenario;
    Document {
        title: Text::from("A comparison: ") + &comparison.scenario,
        subtitle: if has_own_title { Text::prose(&comparison.title) } else { Text::default() },
        summary: summary::blocks(comparison, &tables),
        sections: vec![
            Section::new("plan", "What was compared", plan(comparison)),
            Section::new("differs", "What differs", all_measures(comparison, &tables)),
            Section::new("numbers", "Every run's numbers", strip::blocks(&tables)).page_only(),
            Section::new("time", "The runs by time", overlay::blocks(&tables, pictures)).page_only(),
            Section::new("not-passed", "Runs that did not pass", vec![reasons(comparison)]),
            Section::new("runs", "The runs", vec![runs(comparison)]),
            Section::new("environment", "What they ran on", environments(comparison)),
        ],
    }
}

fn plan(comparison: &Comparison) -> Vec<Block> {
    let mut blocks: Vec<_> =
        Block::paragraphs(comparison.description.as_deref().unwrap_or_default()).collect();
    let varied: Vec<_> = comparison
        .factors
        .iter()
        .map(|factor| format!("{} ({})", factor.key, factor.levels.join(", ")))
        .collect();
    let labs = match comparison.labs {
        1 if comparison.environments.len() > 1 => "one cluster at a time".to_owned(),
        1 => "one cluster".to_owned(),
        many => format!("{many} labs side by side"),
    };
    blocks.push(Block::paragraph(format!(
        "Varied: {}. {} combinations, {}, in random order (seed {}), on {labs}.",
        varied.join(" × "),
        comparison.cells.len(),
        each(comparison.repeat),
        comparison.seed,
    )));
    if let Some(actions) = comparison.factors.iter().find(|factor| factor.key == "action") {
        blocks.push(Block::list(actions.levels.iter().filter_map(|level| effect_of_action(level))));
    }
    if let Some(begun) = comparison.begun {
        let took = comparison.took_s.map(|took_s| format!(", and took {:.0} min", took_s / 60.0));
        let when = format!(" began at {begun:.0}{}.", took.unwrap_or_default());
        blocks.push(Block::Paragraph(
            (Text::from("The comparison ") + Text::code(&comparison.id) + when).small(),
        ));
    }
    blocks
}

fn effect_of_action(level: &str) -> Option<String> {
    let (word, action) = Action::WORDS.iter().find(|(word, _)| *word == level)?;
    Some(format!("{word}: {}", action.effect()))
}

fn all_measures(comparison: &Comparison, tables: &[MedianTable<'_>]) -> Vec<Block> {
    let mut blocks = Vec::new();
    for table in tables {
        blocks.push(Block::heading(&table.heading));
        // For one scenario, the summary has the conclusions.
        if is_of_a_folder(comparison) {
            blocks.extend(conclusions(table).into_iter().map(Block::Paragraph));
        }
        blocks.push(Block::paragraph(answers(table)));
        blocks.push(table.block("Medians", &table.rows));
        blocks.extend(table.quiet.iter().map(|sentence| Block::Paragraph(Text::from(sentence).small())));
    }
    blocks.push(Block::heading("How to read the numbers"));
    blocks.push(Block::Paragraph(Text::from(legend(comparison)).small()));
    blocks
}

fn legend(comparison: &Comparison) -> String {
    format!(
        "Each number is the median of its runs, with the lowest and the highest value if \
        they differ; “2 of 5” says in how many runs it happened. Seconds count from the first packet that the cut hit; “never” did not happen \
        during the run, and ranks as later than any time. {}Reported differences have \
        p < 0.05: Mann–Whitney U, two-sided, after Holm for the pairs of levels in a row. Rows are not corrected for each other, so \
        one in twenty may differ by chance. “Within the noise” means no proven difference; “alike” means the same in all runs.",
        meanings(comparison.environments.first())
    )
}

/// Lists the runs that did not go as their scenario expects, or that do not count.
fn reasons(comparison: &Comparison) -> Block {
    let mut lines = Vec::new();
    for run in all_runs(comparison) {
        if let Some(reason) = &run.reason {
            lines.push(
                name_of(run) + if run.counts { ": " } else { " (left out): " } + Text::with_code(reason),
            );
        }
    }
    Block::list(lines)
}

fn runs(comparison: &Comparison) -> Block {
    let mut columns = vec![Column::from("run")];
    columns.extend(comparison.factors.iter().map(|factor| Column::from(factor.key.as_str())));
    columns.extend(["verdict".into(), "lab".into(), Column::numbers("order"), Column::numbers("seconds")]);
    let mut table = Table::new("Every run", columns);
    for cell in &comparison.cells {
        for run in &cell.runs {
            let mut row = vec![name_of(run)];
            row.extend(cell.levels.iter().map(Text::from));
            row.push(verdict(run));
            row.extend([run.lab.clone(), run.turn.to_string(), format!("{:.0}", run.took_s)].map(Text::from));
            table.add(row);
        }
    }
    Block::Table(table)
}

/// Links to the run's report, if the run has a record.
fn name_of(run: &ComparedRun) -> Text {
    let name = Text::from(&run.directory);
    if run.verdict.is_some() { name.link(Link::Report(run.directory.clone())) } else { name }
}

/// A PASS names the harm that it would hide. A run that does not count is never green.
fn verdict(run: &ComparedRun) -> Text {
    let verdict = verdict_of(run);
    let tone = run_tone(verdict, run.figures.as_ref());
    if !run.counts {
        return Text::from(format!("{verdict}, left out")).tone(tone.with_warning(true));
    }
    let hidden_harm = match &run.figures {
        Some(figures) if verdict == SuiteVerdict::Pass => harms(figures),
        _ => Vec::new(),
    };
    verdict_in_title(&verdict.to_string(), tone, &hidden_harm)
}

fn environments(comparison: &Comparison) -> Vec<Block> {
    let count = comparison.environments.len();
    let mut blocks = Vec::new();
    for (number, environment) in (1..).zip(&comparison.environments) {
        if count > 1 {
            blocks.push(Block::heading(format!("Cluster {number} of {count}")));
        }
        blocks.push(table_of_facts(&facts_of_run(environment)));
    }
    blocks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_action_is_described_under_its_name() {
        for (word, _) in Action::WORDS {
            let text = effect_of_action(word);
            assert_eq!(text.as_deref().and_then(|text| text.split(':').next()), Some(*word));
        }
    }
}
