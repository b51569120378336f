//! The summary of a run: what happened, where the time went, and what to change. Every format begins or ends with it, and says each of its
//! facts once.

mod phases;

use std::{collections::BTreeSet, mem::take};

use crate::{
    Tone, applications,
    document::Tile,
    figures, grounds,
    timeline::signed,
    verdict::{
        grave_harms, harm_without_results, has_results, left_behind, sentence, unmet, verdict_word,
        warnings_in_words, word_of,
    },
};
use netsplit_judge::{
    causes::{Advice, Cause, Loss, Phase, PhaseState, Quote, Subject},
    record::{Accepted, Warning},
    verdict::{FIRST_RESULT, RunResult, RunVerdict, figures::accepted_because},
};
use phases::best_quotes;

/// A shorter pause of writes is not divided.
const SHORTEST_S: f64 = 1.0;

/// The number of losses and of further expectations that get a line. The details have all.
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
        let mut summary = Self {
            word,
            tone,
            sentence: sentence(result),
            also: changed_verdict(result).into_iter().collect(),
            left_behind: left_behind(result).collect(),
            figures: Vec::new(),
            why: Vec::new(),
            ending: Vec::new(),
        };
        if !result.has_begun() {
            return summary;
        }
        if has_results(result) {
            summary.also.extend(of_expectations(result));
            summary.figures = figures::of_run(result);
        } else if let Some(harm) = harm_without_results(result) {
            summary.also.push((Tone::Bad, harm));
        }
        if result.verdict != RunVerdict::Invalid {
            summary.also.extend(applications::remarks(&result.figures));
        }
        summary.also.extend(warnings(result));
        summary.why = why(result);
        summary.ending = grounds::sentences(result);
        summary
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

/// Says with which verdict the run was stored, if its record gives another one.
fn changed_verdict(result: &RunResult) -> Option<(Tone, String)> {
    let earlier = result.earlier.as_ref()?;
    let word = word_of(earlier.verdict);
    let why = match (&result.reason, &earlier.reason) {
        (Some(reason), _) => format!("Judged again, its record shows: {reason}."),
        (None, Some(reason)) => format!("Its record does not support that verdict's reason: {reason}."),
        (None, None) => "Its record does not support that.".to_owned(),
    };
    Some((Tone::Change, format!("The run was stored as {word}, which {FIRST_RESULT} keeps. {why}")))
}

/// Returns the further expectations that were not met, and the scenario's reason for the harm that it allows.
fn of_expectations(result: &RunResult) -> Vec<(Tone, String)> {
    let mut lines: Vec<_> = unmet(result).collect();
    if lines.len() > MOST_UNMET + 1 {
        let more = lines.drain(MOST_UNMET..).count();
        lines.push((Tone::Change, format!("{more} more expectations were not met, or could not be judged.")));
    }
    if let Some(because) = accepted_because(result) {
        lines.push((Tone::Step, format!("The scenario's reason: {because}")));
    }
    lines
}

/// Leaves out the cuts of other commands, because those have lines with their times.
fn warnings(result: &RunResult) -> Vec<(Tone, String)> {
    let warnings =
        result.assessment().warnings().iter().filter(|warning| !matches!(warning, Warning::OtherCut { .. }));
    warnings_in_words(warnings).into_iter().map(|sentence| (Tone::Change, sentence)).collect()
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
    let mut by_time = Explanation { bar: &[], name: "", notes: Vec::new() };
    for (label, text) in crate::recording::lines(result, is_long) {
        by_time.notes.push(Note { label, text, ..Note::default() });
    }
    let mut explanations = vec![by_time];
    for subject in subjects {
        if has_results(result) || is_explained_without_results(result, subject) {
            let bar = if subject == Subject::Outage && is_long { &result.phases[..] } else { &[] };
            explanations.push(explain(result, subject, bar));
        }
    }
    explanations.retain(|explanation| !explanation.notes.is_empty());
    explanations
}

/// Wrong data, a split brain and a cluster that is not healthy need their reasons, even if the test shows nothing else.
fn is_explained_without_results(result: &RunResult, subject: Subject) -> bool {
    match subject {
        Subject::LostWrites | Subject::SplitBrain => !grave_harms(&result.figures).is_empty(),
        Subject::Recovery => result.grounds.recovery.holds != Accepted::Yes,
        _ => false,
    }
}

fn explain<'r>(result: &'r RunResult, subject: Subject, bar: &'r [Phase]) -> Explanation<'r> {
    let mut notes = if subject == Subject::LostWrites {
        of_losses(&result.losses)
    } else {
        phases::notes(bar, &result.causes)
    };
    let causes = result.causes.iter().filter(|cause| cause.about == subject && cause.part.is_none());
    notes.extend(causes.map(of_cause));
    let has_several = result.recording.as_ref().is_some_and(|recording| recording.outages.len() > 1);
    Explanation { bar, name: if has_several { "The longest" } else { "The outage" }, notes }
}

pub(crate) fn length(phase: &Phase) -> f64 {
    phase.to_s - phase.from_s
}

/// Returns the longest phase of a run's outage, with its index.
pub(crate) fn longest_phase(result: &RunResult) -> Option<(usize, &Phase)> {
    result.phases.iter().enumerate().max_by(|(_, one), (_, other)| length(one).total_cmp(&length(other)))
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
}
