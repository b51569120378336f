//! The cuts that hurt, each with its results, its reasons and what to change.

use super::{cell, classes, drawing, grade::Grade, scenario_link, summary};
use crate::{
    document::{Block, Link, Text},
    summary::proposed,
};
use netsplit_run::map::{CutResult, Layout, MapResult, Tier};

/// A partition that hurts, or a flow with all its actions.
pub(super) struct Finding<'r> {
    /// They differ only in their actions. There is at least one.
    cuts: Vec<&'r CutResult>,
}

impl<'r> Finding<'r> {
    pub(super) fn of(cut: &'r CutResult) -> Self {
        Self { cuts: vec![cut] }
    }

    /// Returns the flows that hurt now, the worst first.
    pub(super) fn flows(result: &'r MapResult) -> Vec<Self> {
        let harmful = summary::flows(result).into_iter().filter(|row| row.grade().is_harm());
        harmful.map(|row| Self { cuts: row.cuts }).collect()
    }

    /// Returns the smallest partitions that hurt now, the worst first.
    pub(super) fn partitions(result: &'r MapResult) -> Vec<Self> {
        summary::smallest(result).into_iter().map(Self::of).collect()
    }

    pub(super) fn grade(&self) -> Grade {
        Grade::worst(&self.cuts)
    }

    pub(super) fn title(&self) -> String {
        let cut = self.cuts[0];
        let is_hidden = cut.tier == Tier::Failovers && classes::is_hidden(cut);
        if is_hidden { format!("{} (hidden)", cut.title) } else { cut.title.clone() }
    }

    /// Returns each different result of the actions that were tried, with the first cut that had it.
    pub(super) fn results(&self) -> Vec<(Text, &'r CutResult)> {
        let tried = cell::by_result(&self.cuts).into_iter().filter(|(_, cut)| !cut.runs.is_empty());
        tried.map(|(words, cut)| (Grade::of(cut).mark(words), cut)).collect()
    }

    /// Returns its part of the details.
    pub(super) fn blocks(&self, layout: &Layout) -> Vec<Block> {
        let drawing = drawing::partition(layout, self.cuts[0], self.grade());
        let mut blocks = vec![Block::heading(self.title()), Block::drawing(drawing)];
        for (words, cut) in self.results() {
            blocks.push(Block::Paragraph(words.strong()));
            blocks.extend(explanation(cut));
        }
        blocks
    }
}

/// Returns the reasons of a cut's harm, the settings that would change it, and links to its run and its scenario.
fn explanation(cut: &CutResult) -> Vec<Block> {
    let Some((run, outcome)) = cut.worst_run() else { return Vec::new() };
    if outcome.harm.is_empty() {
        return Vec::new();
    }
    let mut blocks = vec![Block::list(outcome.reasons.iter().map(|reason| Text::with_code(reason)))];
    blocks.extend(outcome.advice.iter().map(|advice| Block::Paragraph(Text::change(&proposed(advice)))));
    let no_advice = if outcome.advice.is_empty() { "No setting is known for this. " } else { "" };
    let report = Text::from(format!("run {}", run.directory)).link(Link::Report(run.directory.clone()));
    let links =
        Text::from(no_advice) + "See " + report + ". The scenario " + scenario_link(cut) + " repeats it.";
    blocks.push(Block::Paragraph(links.small()));
    blocks
}
