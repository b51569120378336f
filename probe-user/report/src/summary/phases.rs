//! The lines of a summary for the phases of an outage.

use std::mem::take;

use super::{Note, length};
use crate::text::grouped;
use netsplit_judge::causes::{Cause, Phase, Quote};
use netsplit_model::clock::in_seconds;

/// The number of phases and of quoted lines that get a line. The details have all.
const MOST_PHASES: usize = 4;
const MOST_QUOTES: usize = 4;

/// The phases in which one node had the same state. There is at least one.
struct SameState<'r>(Vec<&'r Phase>);

impl<'r> SameState<'r> {
    fn seconds(&self) -> f64 {
        self.0.iter().copied().map(length).sum()
    }

    /// Returns how much it deserves a line. Advice always does.
    fn weight(&self) -> f64 {
        if self.0.iter().any(|phase| !phase.changes.is_empty()) { f64::MAX } else { self.seconds() }
    }

    fn note(&self, label: String, outage: &'r [Phase]) -> Note<'r> {
        let fullest = self.0.iter().rev().max_by_key(|phase| phase.because.len());
        let shown = best_quotes(outage);
        let quotes = self.0.iter().flat_map(|phase| &phase.evidence);
        Note {
            label,
            state: Some(self.0[0].state),
            is_brief: self.seconds() < outage.iter().map(length).sum::<f64>() / 10.0,
            text: fullest.map(|phase| phase.because.clone()).unwrap_or_default(),
            changes: self.0.iter().flat_map(|phase| &phase.changes).collect(),
            evidence: quotes.filter(|quote| shown.contains(quote)).collect(),
        }
    }

    fn is_explained_by(&self, cause: &Cause, outage: &[Phase]) -> bool {
        cause.part.and_then(|part| outage.get(part)).is_some_and(|phase| self.0.contains(&phase))
    }
}

/// Returns a line for each state, in the order of time. A state that comes again has one line.
pub(super) fn notes<'r>(phases: &'r [Phase], causes: &[Cause]) -> Vec<Note<'r>> {
    let groups = grouped(phases.iter().map(|phase| ((phase.state, &phase.node), phase)));
    let mut states: Vec<_> = groups.into_iter().map(|(_, same)| SameState(same)).collect();
    let rest_s = remove_minor(&mut states);
    let mut seconds: Vec<_> = states.iter().map(SameState::seconds).collect();
    seconds.push(rest_s);
    round_together(&mut seconds);

    let mut notes = Vec::new();
    for (state, seconds) in states.iter().zip(&seconds) {
        let note = state.note(in_seconds(*seconds), phases);
        match causes.iter().find(|cause| !cause.standbys.is_empty() && state.is_explained_by(cause, phases)) {
            Some(cause) => notes.extend(with_standbys(note, cause)),
            None => notes.push(note),
        }
    }
    if rest_s > 0.0 {
        let (label, text) = (in_seconds(seconds[states.len()]), "The remaining phases together.".to_owned());
        notes.push(Note { label, text, is_brief: true, ..Note::default() });
    }
    notes
}

/// Removes the states that have no room, and returns their seconds. A single one takes the line of that rest instead.
fn remove_minor(states: &mut Vec<SameState<'_>>) -> f64 {
    let mut rest_s = 0.0;
    while states.len() > MOST_PHASES + usize::from(rest_s == 0.0)
        && let Some(least) =
            (0..states.len()).min_by(|one, other| states[*one].weight().total_cmp(&states[*other].weight()))
    {
        rest_s += states.remove(least).seconds();
    }
    rest_s
}

/// Moves the sentence about each standby from its phase to a line of its own. The advice and the quotations follow the last one.
fn with_standbys<'r>(mut note: Note<'r>, cause: &Cause) -> Vec<Note<'r>> {
    note.text = note.text.replace(&format!(" {}", cause.because), "");
    note.is_brief = false;
    let mut notes = Vec::new();
    for standby in &cause.standbys {
        let (changes, evidence) = (take(&mut note.changes), take(&mut note.evidence));
        notes.push(note);
        note = Note {
            label: "Standby".to_owned(),
            state: None,
            text: standby.because.clone(),
            is_brief: false,
            changes,
            evidence,
        };
    }
    notes.push(note);
    notes
}

/// Returns the lines that have room: the first of each phase, the longest phase first, and then their second and third ones.
pub(super) fn best_quotes(phases: &[Phase]) -> Vec<&Quote> {
    let mut longest: Vec<_> = phases.iter().collect();
    longest.sort_by(|one, other| length(other).total_cmp(&length(one)));
    let of_rank = |rank| longest.iter().filter_map(move |phase| phase.evidence.get(rank));
    (0..MOST_QUOTES).flat_map(of_rank).take(MOST_QUOTES).collect()
}

/// Rounds seconds to tenths so that they add up to their rounded sum.
fn round_together(seconds: &mut [f64]) {
    let tenths = |seconds: f64| format!("{seconds:.1}").parse::<f64>().unwrap_or(seconds);
    let (mut sum, mut shown) = (0.0, 0.0);
    for one in seconds {
        sum += *one;
        *one = tenths((sum * 1e3).round() / 1e3) - shown;
        shown += *one;
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_short_phase_with_advice_keeps_its_line() {
        let phase = |node: u8| {
            let (from, length) = (f64::from(node) * 10.0, if node == 0 { 1.0 } else { 10.0 });
            let advice = json!({"setting": "ttl=20", "effect": "shortens it"});
            let changes = if node == 0 { vec![advice] } else { Vec::new() };
            from_value::<Phase>(json!({"from_s": from, "to_s": from + length, "state": "no-leader",
                "node": format!("n{node}"), "because": format!("n{node}"), "changes": changes}))
            .unwrap()
        };
        let phases: Vec<_> = (0..6).map(phase).collect();
        let lines: Vec<_> =
            notes(&phases, &[]).into_iter().map(|note| format!("{} {}", note.label, note.text)).collect();
        assert_eq!([&lines[0], &lines[4]], ["1.0 s n0", "20.0 s The remaining phases together."]);
    }

    #[test]
    fn the_shown_lengths_add_up_to_the_shown_outage() {
        let mut seconds = [1.04, 1.04, 1.04];
        round_together(&mut seconds);
        assert_eq!(seconds.map(in_seconds), ["1.0 s", "1.1 s", "1.0 s"]);
    }
}
