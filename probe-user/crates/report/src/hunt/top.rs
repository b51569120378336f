//! The summary of a hunt: its worst findings, and then the warnings.

use super::FINDS;
use crate::{
    Tone,
    document::{Block, Link, Text},
    system::tested,
    text::capitalised,
};
use netsplit_check::verdict::figures::{lost_elsewhere, rows, stranded_places};
use netsplit_run::hunt::{Find, HuntResult};
use netsplit_run::migration::story_for_people;
use netsplit_spec::document::counted;

/// With this many findings, the summary fits one screen.
const MOST_FINDS: usize = 4;

/// A healthy cluster on an idle machine lets no client wait as long as this.
const BUSY_S: f64 = 1.0;

/// `warned` is the line about the runs that have a warning.
pub(super) fn blocks(result: &HuntResult, warned: Option<&str>) -> Vec<Block> {
    let mut blocks = vec![Block::paragraph(effort(result))];
    blocks.extend(findings(&result.finds));
    if result.errors > 0 {
        blocks.push(Block::paragraph(format!(
            "{} could not be made or judged.",
            counted(result.errors, "run")
        )));
    }
    if result.pause_s > Some(BUSY_S) {
        blocks.push(warning(
            "Writes paused even without a fault, so the machine is too busy: use fewer `--labs`.",
        ));
    }
    blocks.extend(warned.map(warning));
    blocks
}

fn warning(sentence: &str) -> Block {
    Block::Paragraph(Text::with_code(sentence).tone(Tone::Change))
}

/// Says what was found, on what, and in which time.
fn effort(result: &HuntResult) -> String {
    let system = result.environment.as_ref().and_then(tested);
    format!(
        "{} in {}{}, {:.0} min, {} side by side, seed {}",
        counted(result.finds.len(), "finding"),
        counted(result.runs, "run"),
        system.map_or_default(|system| format!(" on {system}")),
        result.took_s / 60.0,
        counted(result.labs as usize, "cluster"),
        result.seed,
    )
}

fn findings(finds: &[Find]) -> Vec<Block> {
    if finds.is_empty() {
        return vec![Block::paragraph("That says nothing about the faults that were not tried.")];
    }
    let mut blocks: Vec<_> = finds.iter().take(MOST_FINDS).map(finding).collect();
    if finds.len() > MOST_FINDS {
        let others = Text::join(finds[MOST_FINDS..].iter().map(name), ", ");
        blocks.push(Block::Paragraph(Text::from("Also found: ") + others + "."));
    }
    blocks.push(Block::Paragraph(Text::with_code(&format!(
        "The folder `{FINDS}` has a scenario for each. `netsplit run` repeats it, and says why it hurts."
    ))));
    blocks
}

fn name(find: &Find) -> Text {
    Text::from(&find.id).link(Link::Report(find.directory.clone()))
}

/// Returns three lines: the harm, the fault, and the figures.
fn finding(find: &Find) -> Block {
    let mut harm = format!("  {}.", story_for_people(&find.harm));
    if let Some(stranded) = stranded_places(&find.figures) {
        harm = format!("{harm} {}.", capitalised(&stranded));
    }
    let fault = format!("Fault: {}. {}.", find.title, how_often(find));
    let [outage, lost, split] = rows(&find.figures).map(|row| row.value());
    let figures = match lost_elsewhere(&find.figures) {
        Some(more) => {
            format!(
                "Outage {outage}, lost writes {lost} from applications, split brain {split}. Besides, {more}."
            )
        }
        None => format!("Outage {outage}, lost writes {lost}, split brain {split}."),
    };
    Block::Paragraph(Text::lines([name(find).strong() + harm, fault.into(), Text::with_code(&figures)]))
}

pub(super) fn how_often(find: &Find) -> String {
    format!("Seen in {} of {}", find.did, counted(find.ran, "run"))
}
