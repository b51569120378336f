//! The summary of a run: what happened, where the time went, and what to change. Every format begins or ends with it, and says each of its
//! facts once.

use std::{collections::BTreeSet, mem::take};

use crate::{
    Tone, applications,
    document::Tile,
    figures, grounds,
    text::grouped,
    timeline::signed,
    verdict::{left_behind, sentence, unmet, verdict_word, warnings_in_words},
};
use netsplit_judge::{
    causes::{Advice, Cause, Loss, Phase, PhaseState, Quote, Subject},
    record::Warning,
    verdict::{RunResult, figures::accepted_because},
};
use netsplit_model::clock::in_seconds;

/// A shorter pause of writes is not divided.
const SHORTEST_S: f64 = 1.0;

/// The number of phases, of quoted lines, of losses and of further expectations that get a line. The details have all.
const MOST_PHASES: usize = 4;
const MOST_QUOTES: usize = 4;
const MOST_LOSSES: usize = 2;
const MOST_UNMET: usize = 2;

/// The number of quoted lines, and of the problems at the end, in a folded summary.
const MOST_FOLDED_QUOTES: usize = 2;
const MOST_FOLDED_PROBLEMS: usize = 3;

pub(crate) struct Summary<'r> {
    pub(crate) word: &'static str,
    pub(crate) tone: Tone,
    /// The verdict in one sentence.
    pub(crate) sentence: String,
    /// The further expectations that were not met, and the scenario's reason for the harm that it allows.
    pub(crate) also: Vec<(Tone, String)>,
    /// What the run could not undo.
    pub(crate) left_behind: Vec<String>,
    pub(crate) figures: Vec<Tile>,
    /// The explanations, that of a failure first.
    pub(crate) why: Vec<Explanation<'r>>,
    /// How the cluster ended, and what netsplit did not see.
    pub(crate) ending: Vec<(Tone, String)>,
}

/// All that explains one subject.
pub(crate) struct Explanation<'r> {
    /// The phases of the outage, if that is the subject.
    pub(crate) bar: &'r [Phase],
    /// What the bar is called.
    pub(crate) name: &'static str,
    pub(crate) notes: Vec<Note<'r>>,
}

/// One line of an explanation.
#[derive(Default)]
pub(crate) struct Note<'r> {
    /// A length of time for a phase, or else the subject.
    pub(crate) label: String,
    pub(crate) state: Option<PhaseState>,
    pub(crate) text: String,
    pub(crate) changes: Vec<&'r Advice>,
    pub(crate) evidence: Vec<&'r Quote>,
    /// Whether it is about phases that took little of the outage.
    is_brief: bool,
}

impl<'r> Summary<'r> {
    pub(crate) fn of(result: &'r RunResult) -> Self {
        let (word, tone) = verdict_word(result);
        let mut also: Vec<_> = unmet(result).collect();
        if also.len() > MOST_UNMET + 1 {
            let more = also.drain(MOST_UNMET..).count();
            also.push((
                Tone::Change,
                format!("{more} more expectations were not met, or could not be judged."),
            ));
        }
        also.extend(
            accepted_because(result).map(|because| (Tone::Step, format!("The scenario's reason: {because}"))),
        );
        also.extend(applications::remarks(&result.figures));
        // The cuts of other commands have lines with their times.
        let warnings =
            result.assessment().warnings().iter().filter(|it| !matches!(it, Warning::OtherCut { .. }));
        also.extend(warnings_in_words(warnings).into_iter().map(|sentence| (Tone::Change, sentence)));
        let has_begun = result.has_begun();
        Self {
            word,
            tone,
            sentence: sentence(result),
            also: if has_begun { also } else { Vec::new() },
            left_behind: left_behind(result).collect(),
            figures: if has_begun { figures::of_run(result) } else { Vec::new() },
            why: if has_begun { why(result) } else { Vec::new() },
            ending: if has_begun { grounds::sentences(result) } else { Vec::new() },
        }
    }

    /// Leaves out what is minor. The verdict, the figures and all advice stay.
    pub(crate) fn folded(mut self) -> Self {
        for (_, sentence) in self.ending.iter_mut().filter(|(tone, _)| *tone == Tone::Bad) {
            // An unhealthy cluster has a clause for each problem of each node.
            if let Some((end, _)) = sentence.match_indices("; ").nth(MOST_FOLDED_PROBLEMS - 1) {
                let more = sentence[end..].matches("; ").count();
                sentence.replace_range(end.., &format!("; and {more} more."));
            }
        }
        self.why.iter_mut().for_each(Explanation::fold);
        self
    }
}

impl Explanation<'_> {
    /// Removes the bar, the phases that took little of the outage, and all but the best quoted lines.
    fn fold(&mut self) {
        let phases = take(&mut self.bar);
        let best = best_quotes(phases);
        let minor_quotes = best.get(MOST_FOLDED_QUOTES..).unwrap_or_default();
        for note in &mut self.notes {
            note.evidence.retain(|quote| !minor_quotes.contains(quote));
            if note.state.take().is_some() {
                note.label.insert_str(0, "For ");
            }
        }
        self.notes.retain(|note| !note.is_brief || !note.changes.is_empty() || !note.evidence.is_empty());
    }
}

fn why(result: &RunResult) -> Vec<Explanation<'_>> {
    let mut subjects = [
        Subject::Outage,
        Subject::Application,
        Subject::LostWrites,
        Subject::SplitBrain,
        Subject::Replication,
        Subject::Reads,
        Subject::Recovery,
        Subject::Client,
    ];
    subjects.sort_by_key(|subject| Some(*subject) != result.explained_first);
    let is_long = result.phases.iter().map(length).sum::<f64>() >= SHORTEST_S;
    let has_several = result.recording.as_ref().is_some_and(|recording| recording.outages.len() > 1);
    let explain = |subject| {
        let bar = if subject == Subject::Outage && is_long { &result.phases[..] } else { &[] };
        let mut notes = if subject == Subject::LostWrites {
            of_losses(&result.losses)
        } else {
            of_phases(bar, &result.causes)
        };
        let own = result.causes.iter().filter(|cause| cause.about == subject && cause.part.is_none());
        notes.extend(own.map(of_cause));
        Explanation { bar, name: if has_several { "The longest" } else { "The outage" }, notes }
    };
    let note = |(label, text)| Note { label, text, ..Note::default() };
    let by_time = Explanation {
        bar: &[],
        name: "",
        notes: crate::recording::lines(result, is_long).into_iter().map(note).collect(),
    };
    [by_time].into_iter().chain(subjects.map(explain)).filter(|it| !it.notes.is_empty()).collect()
}

/// Moves the sentence about each standby from its phase to a line of its own. The advice and the quotations follow the last one.
fn with_standbys<'r>(mut note: Note<'r>, cause: Option<&Cause>) -> Vec<Note<'r>> {
    let Some(cause) = cause else { return vec![note] };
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

pub(crate) fn length(phase: &Phase) -> f64 {
    phase.to_s - phase.from_s
}

/// Returns a line for each state, in the order of time. A state that comes again has one line.
fn of_phases<'r>(phases: &'r [Phase], causes: &[Cause]) -> Vec<Note<'r>> {
    let mut all = grouped(phases.iter().map(|phase| ((phase.state, &phase.node), phase)));
    let sum = |same: &[&Phase]| same.iter().copied().map(length).sum::<f64>();
    let weight =
        |same: &[&Phase]| if same.iter().any(|it| !it.changes.is_empty()) { f64::MAX } else { sum(same) };
    let mut rest = 0.0;
    while all.len() > MOST_PHASES + usize::from(rest == 0.0)
        && let Some(least) =
            (0..all.len()).min_by(|one, other| weight(&all[*one].1).total_cmp(&weight(&all[*other].1)))
    {
        rest += sum(&all.remove(least).1);
    }
    let mut seconds: Vec<_> =
        all.iter().map(|(_, same)| sum(same)).chain((rest > 0.0).then_some(rest)).collect();
    round_together(&mut seconds);
    let shown = best_quotes(phases);
    let mut labels = seconds.into_iter().map(in_seconds);
    let notes = all.iter().zip(labels.by_ref()).flat_map(|(((state, _), same), label)| {
        let fullest = same.iter().rev().max_by_key(|phase| phase.because.len());
        let note = Note {
            label,
            state: Some(*state),
            is_brief: sum(same) < phases.iter().map(length).sum::<f64>() / 10.0,
            text: fullest.map(|phase| phase.because.clone()).unwrap_or_default(),
            changes: same.iter().flat_map(|phase| &phase.changes).collect(),
            evidence: same.iter().flat_map(|phase| &phase.evidence).filter(|it| shown.contains(it)).collect(),
        };
        let is_own = |cause: &&Cause| {
            cause.part.and_then(|part| phases.get(part)).is_some_and(|phase| same.contains(&phase))
        };
        with_standbys(note, causes.iter().filter(|cause| !cause.standbys.is_empty()).find(is_own))
    });
    let mut notes: Vec<_> = notes.collect();
    notes.extend(labels.map(|label| Note {
        label,
        text: "The remaining phases together.".to_owned(),
        is_brief: true,
        ..Note::default()
    }));
    notes
}

/// Returns the lines that have room: the first of each phase, the longest phase first, and then their second and third ones.
fn best_quotes(phases: &[Phase]) -> Vec<&Quote> {
    let mut longest: Vec<_> = phases.iter().collect();
    longest.sort_by(|one, other| length(other).total_cmp(&length(one)));
    let of_rank = |rank| longest.iter().filter_map(move |phase| phase.evidence.get(rank));
    (0..MOST_QUOTES).flat_map(of_rank).take(MOST_QUOTES).collect()
}

/// Returns a new line with its place, time and count.
pub(crate) fn cited(quote: &Quote) -> String {
    let on = if quote.nodes.is_empty() { String::new() } else { format!(" on {}", quote.nodes.join(", ")) };
    let times = match (quote.times, quote.at_least) {
        (1, false) => "once at".to_owned(),
        (times, false) => format!("{times} times from"),
        (times, true) => format!("{times} or more times from"),
    };
    format!("«{}» ({}{on}; {times} {} s)", quote.in_short(), quote.source, signed(quote.at_s))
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

/// The tile has the number of all lost writes, so a line has its own only if there are several.
fn of_losses(losses: &[Loss]) -> Vec<Note<'_>> {
    let count = |loss: &Loss| loss.clients.values().sum::<u64>();
    let shown = if losses.len() > MOST_LOSSES + 1 { MOST_LOSSES } else { losses.len() };
    let mut notes = Vec::<Note<'_>>::new();
    for loss in &losses[..shown] {
        let label =
            if losses.len() == 1 { "Lost writes".to_owned() } else { format!("{} lost", count(loss)) };
        let is_new = |advice: &&Advice| notes.iter().all(|note| !note.changes.contains(advice));
        let changes = loss.changes.iter().filter(is_new).collect();
        notes.push(Note { label, text: loss.because.clone(), changes, ..Note::default() });
    }
    let rest = losses[shown..].iter().map(count).reduce(|one, other| one + other);
    let by = losses[shown..].iter().map(|loss| loss.node.as_deref().unwrap_or("an unknown node"));
    let by: Vec<_> = by.collect::<BTreeSet<_>>().into_iter().collect();
    let text = format!("The remaining ones were acknowledged by {}.", by.join(" and "));
    notes.extend(rest.map(|rest| Note { label: format!("{rest} lost"), text, ..Note::default() }));
    notes
}

/// The figures say what happened, except for a node that did not come back and for another outage than the longest.
fn of_cause(cause: &Cause) -> Note<'_> {
    let whole = || format!("{} {}", cause.what, cause.because);
    let (label, text) = match cause.about {
        Subject::SplitBrain => ("Split brain", cause.because.clone()),
        Subject::Replication => ("No standby", cause.because.clone()),
        Subject::Reads => ("No reads", cause.because.clone()),
        Subject::Client => ("Longer wait", cause.because.clone()),
        Subject::Recovery => ("Recovery", whole()),
        Subject::Application => ("Application", whole()),
        _ => ("Also", whole()),
    };
    Note {
        label: label.to_owned(),
        state: None,
        text,
        changes: cause.change.iter().collect(),
        evidence: cause.evidence.iter().collect(),
        is_brief: false,
    }
}

/// Returns a piece of advice as a sentence with code.
pub(crate) fn proposed(advice: &Advice) -> String {
    format!("`{}` {}", advice.setting, advice.effect)
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn the_line_for_the_remaining_losses_names_their_nodes() {
        let loss = |node: Option<&str>| {
            let loss = json!({"node": node, "clients": {"app": 2}, "from_s": 0, "to_s": 1, "because": "x"});
            from_value::<Loss>(loss).unwrap()
        };
        for (last, nodes) in
            [(Some("pg1"), "pg1"), (Some("pg2"), "pg1 and pg2"), (None, "an unknown node and pg1")]
        {
            let losses = [Some("pg1"), Some("pg1"), Some("pg1"), last].map(loss);
            let Note { label, text, .. } = of_losses(&losses).remove(MOST_LOSSES);
            assert_eq!(
                format!("{label}: {text}"),
                format!("4 lost: The remaining ones were acknowledged by {nodes}.")
            );
        }
    }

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
            of_phases(&phases, &[]).into_iter().map(|it| format!("{} {}", it.label, it.text)).collect();
        assert_eq!([&lines[0], &lines[4]], ["1.0 s n0", "20.0 s The remaining phases together."]);
    }

    #[test]
    fn the_shown_lengths_add_up_to_the_shown_outage() {
        let mut seconds = [1.04, 1.04, 1.04];
        round_together(&mut seconds);
        assert_eq!(seconds.map(in_seconds), ["1.0 s", "1.1 s", "1.0 s"]);
    }
}
