//! The summary of a map: the cuts that hurt, what to change, and how much was tried.

use std::collections::BTreeSet;

use super::{
    classes::{self, Classes},
    drawing,
    findings::Finding,
    grade::Grade,
    outcome::old_reads,
    summary,
};
use crate::{
    Tone,
    document::{Block, Link, Note, Text},
    summary::proposed,
};
use netsplit_run::map::{CutResult, MapResult};
use netsplit_spec::document::counted;

/// With these limits, the summary fits one screen.
const MOST_HARMFUL: usize = 8;
const MOST_LATENT: usize = 6;

/// The settings that the summary has proposed so far. It proposes each one only once.
type NamedChanges = BTreeSet<String>;

const NOT_COMPLETE: &str =
    "It is NOT complete: untested cuts can hurt, too. The same command with this `--out` resumes it.";

pub(super) fn blocks(result: &MapResult, classes: &Classes<'_>) -> Vec<Block> {
    let mut blocks = Vec::new();
    if result.tiers.iter().any(|tier| tier.is_wanted && !result.complete.contains(&tier.tier)) {
        blocks.push(Block::Paragraph(Text::with_code(NOT_COMPLETE)));
    }
    let mut changes = NamedChanges::default();
    if let Some(headline) = classes.headline(Grade::Outage) {
        blocks.push(Block::heading(headline));
        blocks.extend(harm_now(result, &mut changes));
    }
    if let Some(headline) = classes.headline(Grade::Latent) {
        blocks.push(Block::heading(headline));
        blocks.extend(harm_at_a_failover(&classes.latent, &mut changes));
    }
    for grade in [Grade::Safe, Grade::Failover, Grade::Survived] {
        blocks
            .extend(classes.headline(grade).map(|headline| Block::Paragraph(Text::from(headline).strong())));
    }
    blocks.extend(stale_reads(result).map(Block::paragraph));
    if let Some(warning) = summary::warned(result) {
        blocks.push(Block::Paragraph(Text::with_code(&warning).tone(Tone::Change)));
    }
    blocks.extend(unknown_cuts(result).map(Block::paragraph));
    if !result.machines.0.is_empty() {
        blocks.push(Block::drawing(drawing::overview(&result.machines, &summary::flows(result))));
    }
    blocks.extend(what_was_tried(result));
    blocks
}

fn harm_now(result: &MapResult, changes: &mut NamedChanges) -> Vec<Block> {
    let (flows, partitions) = (Finding::flows(result), Finding::partitions(result));
    let mut shown: Vec<_> = flows.iter().chain(&partitions).collect();
    shown.sort_by_key(|finding| finding.grade());
    shown.truncate(MOST_HARMFUL);
    let mut blocks = vec![Block::Notes(shown.iter().map(|finding| note(finding, changes)).collect())];
    blocks.extend(left_out(flows.len() + partitions.len() - shown.len(), "now"));
    let tried = summary::tried_partitions(result);
    let larger = tried.iter().filter(|cut| !cut.harms().is_empty() && !cut.is_smallest).count();
    if larger > 0 {
        let partitions = counted(larger, "larger partition");
        blocks.push(below_notes(format!("and {partitions} with the same kinds of harm")));
    }
    blocks
}

fn harm_at_a_failover(latent: &[CutResult], changes: &mut NamedChanges) -> Vec<Block> {
    let notes = latent.iter().take(MOST_LATENT).map(|cut| note(&Finding::of(cut), changes));
    let mut blocks = vec![Block::Notes(notes.collect())];
    blocks.extend(left_out(latent.len().saturating_sub(MOST_LATENT), "latent"));
    if latent.iter().any(classes::is_hidden) {
        blocks.push(below_notes(classes::HIDDEN));
    }
    blocks.push(below_notes(Text::with_code(classes::PATHS)));
    blocks
}

/// Counts the findings that only this section has.
fn left_out(count: usize, section: &str) -> Option<Block> {
    if count == 0 {
        return None;
    }
    let words = Text::from(format!("and {count} more in the full report"));
    Some(below_notes(words.link(Link::Anchor(section.to_owned()))))
}

/// Indents a line as far as the notes above it.
fn below_notes(text: impl Into<Text>) -> Block {
    Block::Paragraph(Text::from("  ") + text)
}

fn note(finding: &Finding<'_>, changes: &mut NamedChanges) -> Note {
    let results = finding.results();
    let mut lines = results.iter().map(|(words, _)| words.clone());
    let mut note = Note::new(finding.title(), lines.next().unwrap_or_default());
    note.below.extend(lines);
    for (_, cut) in &results {
        let Some((_, outcome)) = cut.worst_run() else { continue };
        for advice in &outcome.advice {
            if !outcome.harm.is_empty() && changes.insert(advice.setting.clone()) {
                note.below.push(Text::change(&proposed(advice)));
            }
        }
    }
    note
}

/// Names the survived cuts under which a standby fell behind, although there was no failover.
fn stale_reads(result: &MapResult) -> Option<String> {
    let mut titles = Vec::new();
    for cut in result.cuts.iter().filter(|cut| cut.is_survived()) {
        if let Some((_, outcome)) = cut.worst_run()
            && !outcome.has_failover
            && old_reads(outcome).is_some()
        {
            titles.push(cut.title.as_str());
        }
    }
    titles.dedup();
    Some(format!("Writes went on, but reads became stale: {}", first_and_more(&titles)?))
}

fn unknown_cuts(result: &MapResult) -> Option<String> {
    let unknown = result.cuts.iter().filter(|cut| cut.harm.is_none() && !cut.runs.is_empty());
    let titles: Vec<_> = unknown.map(|cut| cut.title.as_str()).collect();
    Some(format!("Unknown: {}. The full report says why.", first_and_more(&titles)?))
}

fn first_and_more(titles: &[&str]) -> Option<String> {
    let (first, more) = titles.split_first()?;
    Some(if more.is_empty() { (*first).to_owned() } else { format!("{first}, and {} more", more.len()) })
}

fn what_was_tried(result: &MapResult) -> Vec<Block> {
    let scope = summary::hold(result).into_iter().chain(summary::scope(result));
    let mut blocks = vec![
        Block::heading(format!("Tried: {}", summary::effort(result))),
        Block::Paragraph(Text::join(scope, " ")),
    ];
    if let Some(caveat) = summary::caveat(result) {
        blocks.push(Block::Paragraph(Text::from(caveat).tone(Tone::Change)));
    }
    for tier in &result.tiers {
        let state = format!("{}: {}", summary::heading(tier.tier), summary::state(result, tier));
        blocks.push(Block::Paragraph(Text::with_code(&state)));
    }
    blocks
}
