//! What the scenario asked and did, and what the figures rest on.

use crate::{
    Tone,
    document::{Block, Text},
    grounds,
    text::capitalised,
    timeline::together,
    verdict::has_results,
};
use netsplit_check::verdict::{RunResult, deviations, figures::all_rows};

pub(super) fn blocks(result: &RunResult) -> Vec<Block> {
    let mut blocks: Vec<Block> = result.description.iter().flat_map(|text| Block::paragraphs(text)).collect();
    if let Some(claim) = &result.document {
        blocks.push(Block::Paragraph(Text::from("The procedure says: “") + Text::prose(claim) + "”"));
    }
    for sentence in deviations(result) {
        blocks.push(Block::Paragraph(Text::prose(&sentence).tone(Tone::Change)));
    }
    blocks.extend(together(result).into_iter().map(Block::paragraph));
    if has_results(result) {
        // The summary has the advice already.
        let advice = result.figures.advice().map_or_default(|advice| format!("; {advice}"));
        let bases = all_rows(&result.figures).map(|row| {
            format!("{}: {}.", capitalised(row.name), row.figure.rests_on.trim_end_matches(&advice))
        });
        blocks.push(Block::list(bases.map(|sentence| Text::with_code(&sentence))));
    }
    if result.grounds.gaps.len() > 1 {
        blocks.push(Block::heading(grounds::GAPS));
        blocks.push(Block::list(grounds::each_gap(result).map(|gap| Text::with_code(&gap))));
    }
    if let Some(started) = result.started {
        let run = Text::from("Run ") + Text::code(&result.id) + format!(", begun {started:.0}.");
        blocks.push(Block::Paragraph(run.small()));
    }
    blocks
}
