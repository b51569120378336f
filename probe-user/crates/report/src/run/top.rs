//! The title and the summary of a run, as blocks.

use maud::{Html, html};

use super::lines;
use crate::{
    Tone,
    document::{Block, Link, Note, Text, Verdict},
    summary::{self, Explanation, Summary, cited, length, proposed},
    verdict::{ABOUT_INCONCLUSIVE_RUNS, verdict_in_title, verdict_word},
};
use netsplit_base::clock::in_seconds;
use netsplit_check::{
    causes::{Phase, PhaseState},
    verdict::{RunResult, RunVerdict, figures::harms},
};

/// The anchor of the list of what was not checked.
pub(super) const UNCHECKED: &str = "not-checked";

/// A part of the bar with a smaller share has no room for its name.
const NAMED_FROM: f64 = 0.18;

pub(super) fn title(result: &RunResult) -> Text {
    let (word, tone) = verdict_word(result);
    let hidden_harm = if result.verdict == RunVerdict::Pass { harms(&result.figures) } else { Vec::new() };
    Text::from(&result.scenario) + ": " + verdict_in_title(word, tone, &hidden_harm)
}

/// `lanes` stand beside the timelines.
pub(super) fn blocks(summary: &Summary<'_>, lanes: Option<Block>) -> Vec<Block> {
    let mut also: Vec<Text> =
        summary.left_behind.iter().map(|line| Text::with_code(line).tone(Tone::Bad).strong()).collect();
    also.extend(summary.also.iter().map(|(tone, line)| Text::with_code(line).tone(*tone)));
    let sentence = Text::with_code(&summary.sentence);
    let mut blocks = vec![
        Block::Verdict(Verdict { word: summary.word.to_owned(), tone: summary.tone, sentence, also }),
        Block::Figures(summary.figures.clone()),
    ];
    if !summary.further_figures.is_empty() {
        let each = summary.further_figures.iter().map(|tile| format!("{}: {}.", tile.name, tile.value));
        blocks.push(Block::Paragraph(Text::join(each, " ").tone(Tone::Change)));
    }
    for (tone, sentence) in &summary.ending {
        // A recovery is not green below harm.
        let is_plain = *tone == Tone::Good && summary.tone != Tone::Good;
        let sentence = Text::with_code(sentence);
        blocks.push(Block::Paragraph(if is_plain { sentence } else { sentence.tone(*tone) }));
    }
    if summary.unchecked > 0 {
        let things = if summary.unchecked == 1 { "thing" } else { "things" };
        let words = format!("The details name {} {things} that netsplit does not check.", summary.unchecked);
        blocks.push(Block::Paragraph(Text::from(words).small().link(Link::Anchor(UNCHECKED.to_owned()))));
    }
    if summary.is_inconclusive {
        blocks.push(Block::Paragraph(Text::from(ABOUT_INCONCLUSIVE_RUNS).small()));
    }
    blocks.extend(lanes);
    blocks.extend(summary.why.iter().flat_map(explanation));
    blocks
}

pub(super) fn explanation(explanation: &Explanation<'_>) -> Vec<Block> {
    let mut blocks = vec![Block::heading(explanation.title)];
    if !explanation.bar.is_empty() {
        blocks.push(Block::drawing(bar_on_page(explanation.bar)));
    }
    blocks.push(Block::Notes(explanation.notes.iter().map(note).collect()));
    blocks
}

fn note(note: &summary::Note<'_>) -> Note {
    let seen = note.evidence.iter().map(|quote| Text::from(format!("Seen: {}", cited(quote))).small());
    let changes = note.changes.iter().map(|advice| Text::change(&proposed(advice)));
    Note {
        below: seen.chain(changes).collect(),
        ..Note::new(Text::from(&note.label), Text::with_code(&note.text))
    }
}

fn bar_on_page(phases: &[Phase]) -> Html {
    let whole: f64 = phases.iter().map(length).sum();
    let words = |phase: &Phase| format!("{}, {}", phase.state.in_words(), in_seconds(length(phase)));
    let all: Vec<_> = phases.iter().map(words).collect();
    html! {
        div.phases {
            b { "The outage" }
            div role="img" aria-label={ "The phases of the outage: " (all.join("; ")) } {
                @for phase in phases {
                    @let share = length(phase) / whole;
                    span class=(class(phase.state)) style={ "flex-grow:" (format!("{:.0}", share * 1e4)) } title=(words(phase)) {
                        @if share >= NAMED_FROM { (phase.state.in_words()) }
                    }
                }
            }
            @if lines::has_any(phases) { a href={ "#" (lines::ID) } { "Log messages" } }
        }
    }
}

/// States that can follow each other have different colours.
fn class(state: PhaseState) -> &'static str {
    match state {
        PhaseState::LeaderUnreachable | PhaseState::LeaderStalled => "is-bad",
        PhaseState::LeaderDown => "is-alarm",
        PhaseState::LeaderReadOnly | PhaseState::WaitsForStandby => "is-cut",
        PhaseState::NoLeader => "is-odd",
        PhaseState::NoRoute => "is-lead",
        PhaseState::Refused | PhaseState::OldConnection => "is-step",
        PhaseState::ClientSearches => "is-well",
        PhaseState::Unknown => "is-gone",
    }
}
