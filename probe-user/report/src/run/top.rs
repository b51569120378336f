//! The title and the summary of a run, as blocks.

use maud::{Markup, html};

use super::lines;
use crate::{
    Tone,
    document::{Block, Drawing, Note, Swatch, Text, Verdict},
    summary::{self, Explanation, Summary, cited, length, proposed},
    verdict::{verdict_in_title, verdict_word},
};
use netsplit_judge::{
    causes::{Phase, PhaseState},
    verdict::{RunResult, RunVerdict, figures::harms},
};
use netsplit_model::clock::in_seconds;

/// A part of the bar with a smaller share has no room for its name.
const NAMED_FROM: f64 = 0.07;

/// The width of the bar on a terminal, and the signs of its parts. Further states get the last one.
const BAR: f64 = 60.0;
const SIGNS: [&str; 6] = ["█", "▒", "▓", "░", "▚", "·"];

pub(super) fn title(result: &RunResult) -> Text {
    let (word, tone) = verdict_word(result);
    let hidden_harm = if result.verdict == RunVerdict::Pass { harms(&result.figures) } else { Vec::new() };
    Text::from(&result.scenario) + ": " + verdict_in_title(word, tone, &hidden_harm)
}

pub(super) fn blocks(summary: &Summary<'_>) -> Vec<Block> {
    let mut also: Vec<Text> =
        summary.also.iter().map(|(tone, line)| Text::with_code(line).tone(*tone)).collect();
    also.extend(summary.left_behind.iter().map(|line| Text::with_code(line).tone(Tone::Bad).strong()));
    let sentence = Text::with_code(&summary.sentence);
    let mut blocks = vec![
        Block::Verdict(Verdict { word: summary.word.to_owned(), tone: summary.tone, sentence, also }),
        Block::Figures(summary.figures.clone()),
    ];
    for (tone, sentence) in &summary.ending {
        // A recovery is not green below harm.
        let is_plain = *tone == Tone::Good && summary.tone != Tone::Good;
        let sentence = Text::with_code(sentence);
        blocks.push(Block::Paragraph(if is_plain { sentence } else { sentence.tone(*tone) }));
    }
    if !summary.why.is_empty() {
        blocks.push(Block::heading("Why"));
    }
    for explanation in &summary.why {
        if !explanation.bar.is_empty() {
            let (on_page, in_terminal) = (bar_on_page(explanation), vec![bar_in_terminal(explanation)]);
            let in_markdown = format!("{} had these phases:", explanation.name).into();
            blocks.push(Block::Drawing(Drawing { on_page, in_terminal, in_markdown }));
        }
        blocks.push(Block::Notes(explanation.notes.iter().map(|one| note(one, explanation)).collect()));
    }
    blocks
}

fn note(note: &summary::Note<'_>, explanation: &Explanation<'_>) -> Note {
    let seen = note.evidence.iter().map(|quote| Text::from(format!("Seen: {}", cited(quote))).small());
    let changes = note.changes.iter().map(|advice| Text::change(&proposed(advice)));
    Note {
        swatch: note.state.map(|state| Swatch { class: class(state), sign: sign(state, explanation) }),
        label: Text::from(&note.label),
        text: Text::with_code(&note.text),
        below: seen.chain(changes).collect(),
    }
}

/// Returns the character of a state. The first state that has a note gets the first one.
fn sign(state: PhaseState, explanation: &Explanation<'_>) -> &'static str {
    let last = SIGNS.len() - 1;
    let index = explanation.notes.iter().filter_map(|note| note.state).position(|noted| noted == state);
    SIGNS[index.unwrap_or(last).min(last)]
}

fn bar_in_terminal(explanation: &Explanation<'_>) -> Text {
    let whole: f64 = explanation.bar.iter().map(length).sum();
    let mut line = format!("  {:13} ", explanation.name);
    for phase in explanation.bar {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a share of the bar's width"
        )]
        let columns = (length(phase) / whole * BAR).round().max(1.0) as usize;
        line += &sign(phase.state, explanation).repeat(columns);
    }
    line.into()
}

fn bar_on_page(Explanation { bar: phases, name, .. }: &Explanation<'_>) -> Markup {
    let whole: f64 = phases.iter().map(length).sum();
    let words = |phase: &Phase| format!("{}, {}", phase.state.in_words(), in_seconds(length(phase)));
    let all: Vec<_> = phases.iter().map(words).collect();
    html! {
        div.phases {
            b { (name) }
            div role="img" aria-label={ "The phases of the outage: " (all.join("; ")) } {
                @for phase in *phases {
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
        _ => "is-gone",
    }
}
