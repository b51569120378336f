//! The summary of a run: what happened, where the time went, and what to change. Every format begins or ends with it, and says each of its
//! facts once.

use crate::{
    Tone, applications,
    document::{Tile, Weight},
    figures, grounds, pair,
    timeline::signed,
    verdict::{
        grave_harms, harm_without_results, has_results, left_behind, opening, sentence,
        sentences_after_the_opening, unmet, verdict_word, warnings_in_words, word_of,
    },
};
use netsplit_check::{
    causes::{Advice, Cause, HarmKind, LineKind, Phase, Quote, Reason, ReasonLine, Subject},
    verdict::{RunResult, RunVerdict, figures::accepted_because},
};
use netsplit_history::{Accepted, Warning};
use netsplit_run::rebuild::FIRST_RESULT;

/// A shorter pause of writes is not divided.
const SHORTEST_S: f64 = 1.0;

/// The number of reasons, of quoted lines in each, and of further expectations that get a line. The details have all.
const MOST_REASONS: usize = 3;
const MOST_QUOTES: usize = 4;
const MOST_UNMET: usize = 2;

/// Facts of the same moment share a line of a timeline, up to this many characters.
const SHORT_LINE: usize = 160;

/// The number of results, and of the problems at the end, on a first screen.
const MOST_RESULTS: usize = 4;
const MOST_FOLDED_PROBLEMS: usize = 3;

/// What a timeline says if the record lacks lines.
pub(crate) const LOGS_LEFT_OUT: &str =
    "Some lines of logs or of output can have your data, and were not stored. `--logs` would quote them.";

/// How much a summary says, the most first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Detail {
    Whole,
    /// Four results, and for each timeline two quoted lines and one change.
    FirstScreen,
    /// Without the first hit of a cut, the ends of faults and harms, and a recovery that went well.
    Short,
    /// One quoted line, and only the lines that a harm follows from.
    Shortest,
    /// For a single timeline: no results without harm, a note only for the deciding one, no quote beside a cause, and only the number of gaps.
    Bare,
}

impl Detail {
    fn most_quotes(self) -> usize {
        match self {
            Self::Whole => MOST_QUOTES,
            Self::FirstScreen | Self::Short => 2,
            Self::Shortest | Self::Bare => 1,
        }
    }

    fn shows(self, line: &ReasonLine, reason: &Reason) -> bool {
        let is_a_cause = |line: &ReasonLine| matches!(line.kind, LineKind::Cause | LineKind::Missing);
        match line.kind {
            _ if !line.evidence.is_empty() => true,
            LineKind::Phase if !reason.lines.iter().any(is_a_cause) => true,
            // Without it, the fault would seem to have lasted when the harm began.
            LineKind::FaultEnded if line.at_s <= reason.from_s + 1.0 => true,
            LineKind::Hit | LineKind::FaultEnded | LineKind::HarmEnded => self < Self::Short,
            LineKind::Role | LineKind::Phase => self < Self::Shortest,
            _ => true,
        }
    }
}

pub(crate) struct Summary<'r> {
    pub(crate) word: &'static str,
    pub(crate) tone: Tone,
    /// The verdict in one sentence.
    pub(crate) sentence: String,
    /// The further expectations that were not met, and the scenario's reason for the harm that it allows.
    pub(crate) also: Vec<(Tone, String)>,
    /// What the run could not undo.
    pub(crate) left_behind: Vec<String>,
    /// The results, the deciding one first.
    pub(crate) figures: Vec<Tile>,
    /// The results that matter, but have no room.
    pub(crate) further_figures: Vec<Tile>,
    /// The number of things that the run has not checked.
    pub(crate) unchecked: usize,
    /// Whether the run has neither passed nor failed.
    pub(crate) is_inconclusive: bool,
    /// The explanations, that of a failure first.
    pub(crate) why: Vec<Explanation<'r>>,
    /// How the cluster ended, and what netsplit did not see.
    pub(crate) ending: Vec<(Tone, String)>,
}

/// The timeline of a harm, or causes that belong to none.
pub(crate) struct Explanation<'r> {
    pub(crate) title: &'r str,
    /// The phases, if it is about the longest outage.
    pub(crate) bar: &'r [Phase],
    pub(crate) notes: Vec<Note<'r>>,
    /// The lines of its reason, if it is a timeline.
    lines: &'r [ReasonLine],
}

/// One line of an explanation.
#[derive(Default)]
pub(crate) struct Note<'r> {
    /// A moment of a timeline, or else the subject.
    pub(crate) label: String,
    pub(crate) text: String,
    pub(crate) changes: Vec<&'r Advice>,
    pub(crate) evidence: Vec<&'r Quote>,
}

impl<'r> Summary<'r> {
    pub(crate) fn new(result: &'r RunResult, detail: Detail) -> Self {
        let (word, tone) = verdict_word(result);
        let (first, further) = match opening(result) {
            Some(opening) if opening.is_complete => (opening.sentence, sentences_after_the_opening(result)),
            Some(opening) => (opening.sentence, sentence(result)),
            None => (sentence(result), String::new()),
        };
        let mut summary = Self {
            word,
            tone,
            sentence: first,
            also: Vec::new(),
            left_behind: left_behind(result).collect(),
            figures: Vec::new(),
            further_figures: Vec::new(),
            unchecked: 0,
            is_inconclusive: is_inconclusive(result),
            why: Vec::new(),
            ending: Vec::new(),
        };
        if !further.is_empty() {
            summary.also.push((if tone == Tone::Good { Tone::Step } else { tone }, further));
        }
        summary.also.extend(changed_verdict(result));
        if !result.has_begun() {
            return summary;
        }
        if has_results(result) {
            summary.also.extend(of_expectations(result));
            summary.figures = figures::of_run(result);
            summary.figures.sort_by_key(|tile| tile.weight);
        } else if let Some(harm) = harm_without_results(result) {
            summary.also.push((Tone::Bad, harm));
        }
        if let Some(pair) = &result.pair {
            summary.also.extend(pair::story(pair).into_iter().chain(pair::state_left(pair)));
        }
        if result.verdict != RunVerdict::Invalid {
            summary.also.extend(applications::remarks(&result.figures));
        }
        summary.also.extend(unreachable_holder(result));
        summary.also.extend(warnings(result));
        summary.why = why(result, detail);
        if let Some(timeline) = summary.why.first_mut().filter(|_| result.logs_left_out) {
            timeline.notes.push(Note {
                label: "Logs".to_owned(),
                text: LOGS_LEFT_OUT.to_owned(),
                ..Note::default()
            });
        }
        summary.also.extend(fencings_without_a_line(result, &summary.why));
        summary.ending = grounds::sentences(result);
        let gaps = if detail == Detail::Bare {
            grounds::number_of_gaps(result)
        } else {
            grounds::gaps_in_short(result)
        };
        summary.ending.extend(gaps.map(|gaps| (Tone::Change, gaps)));
        if result.verdict == RunVerdict::Pass {
            summary.unchecked = result.not_checked.len();
        }
        if detail > Detail::Whole {
            summary.fold(detail);
        }
        summary
    }

    fn fold(&mut self, detail: Detail) {
        self.further_figures = self.figures.split_off(self.figures.len().min(MOST_RESULTS));
        self.further_figures.retain(|tile| tile.weight < Weight::Main);
        for (_, sentence) in self.ending.iter_mut().filter(|(tone, _)| *tone == Tone::Bad) {
            // An unhealthy cluster has a clause for each problem of each node.
            if let Some((end, _)) = sentence.match_indices("; ").nth(MOST_FOLDED_PROBLEMS - 1) {
                let more = sentence[end..].matches("; ").count();
                sentence.replace_range(end.., &format!("; and {more} more."));
            }
        }
        if detail >= Detail::Short {
            self.ending.retain(|(tone, _)| *tone != Tone::Good);
        }
        if detail == Detail::Bare {
            let others = self.figures.split_off(self.figures.len().min(1));
            let harmful = others.into_iter().filter(|tile| tile.weight < Weight::Main);
            self.figures.extend(harmful.map(|tile| Tile { needed: false, ..tile }));
        }
        for explanation in &mut self.why {
            explanation.keep_quotes(detail.most_quotes());
        }
        // The first sentence and the results have the harm of a single timeline.
        if let [only] = &mut self.why[..]
            && !self.figures.is_empty()
        {
            only.title = "Why";
        }
    }
}

impl<'r> Explanation<'r> {
    /// Returns a timeline. It leaves out the advice that is `given` already.
    pub(crate) fn of_reason(reason: &'r Reason, given: &[&Advice], detail: Detail) -> Self {
        let mut notes = Vec::<Note<'r>>::new();
        for line in reason.lines.iter().filter(|line| detail.shows(line, reason)) {
            let label = format!("{} s", signed(line.at_s));
            if let Some(last) = notes.last_mut()
                && last.label == label
                && last.evidence.is_empty()
                && last.text.len() + line.text.len() < SHORT_LINE
            {
                last.text = format!("{} {}", last.text, line.text);
                last.evidence.extend(&line.evidence);
                continue;
            }
            let (text, evidence) = (line.text.clone(), line.evidence.iter().collect());
            notes.push(Note { label, text, evidence, changes: Vec::new() });
        }
        if let Some(last) = notes.last_mut() {
            let is_new = |advice: &&Advice| given.iter().all(|other| other.setting != advice.setting);
            last.changes = reason.changes.iter().filter(is_new).collect();
            if detail > Detail::Whole {
                last.changes.truncate(1);
            }
        }
        let mut explanation = Self { title: &reason.title, bar: &[], notes, lines: &reason.lines };
        let has_a_cause = reason.lines.iter().any(|line| line.kind == LineKind::Cause);
        explanation.keep_quotes(if detail == Detail::Bare && has_a_cause { 0 } else { MOST_QUOTES });
        explanation
    }

    /// Counts its changes and its quoted lines.
    pub(crate) fn count_attachments(&self) -> usize {
        self.notes.iter().map(|note| note.changes.len() + note.evidence.len()).sum()
    }

    /// Keeps the first quotation of each line, then the second ones, and so on.
    fn keep_quotes(&mut self, most: usize) {
        let of_rank = |rank| self.notes.iter().filter_map(move |note| note.evidence.get(rank).copied());
        let best: Vec<_> = (0..most).flat_map(of_rank).take(most).collect();
        for note in &mut self.notes {
            note.evidence.retain(|quote| best.contains(quote));
        }
    }
}

/// A recording without clients is unknown by design, and needs no fix.
fn is_inconclusive(result: &RunResult) -> bool {
    match result.verdict {
        RunVerdict::Unknown => !result.is_a_decided_recording(),
        RunVerdict::Invalid | RunVerdict::Error => true,
        RunVerdict::Pass | RunVerdict::NotAcceptable | RunVerdict::Fail => false,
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
        lines.push((
            Tone::Step,
            format!("The scenario's reason: {}.", because.trim_end().trim_end_matches('.')),
        ));
    }
    lines
}

/// Leaves out the cuts of other commands, because those have lines with their times, and the warning that the verdict's reason has.
fn warnings(result: &RunResult) -> Vec<(Tone, String)> {
    let reason = result.reason.as_deref().unwrap_or_default();
    let is_told = |warning: &Warning| {
        matches!(warning, Warning::OtherCut { .. })
            || result.verdict == RunVerdict::Invalid && reason.contains(&warning.fact())
    };
    let warnings = result.figures.warnings.iter().filter(|warning| !is_told(warning));
    warnings_in_words(warnings).into_iter().map(|sentence| (Tone::Change, sentence)).collect()
}

/// Returns the fencings that none of the timelines tells.
fn fencings_without_a_line(result: &RunResult, why: &[Explanation<'_>]) -> Vec<(Tone, String)> {
    let told: Vec<_> = why.iter().flat_map(|explanation| explanation.lines).collect();
    let mut sentences = Vec::new();
    for fencing in &result.fencings {
        let at_s = fencing.at_s;
        let tells_it = |line: &&ReasonLine| {
            line.kind == LineKind::Fencing
                && line.node.as_ref() == Some(&fencing.node)
                && (line.at_s - at_s).abs() < 1.0
        };
        if !told.iter().any(tells_it) {
            let tone = if fencing.down_s.is_some() { Tone::Step } else { Tone::Change };
            sentences.push((tone, format!("At {} s, {}.", signed(at_s), fencing.what)));
        }
    }
    sentences
}

fn unreachable_holder(result: &RunResult) -> Option<(Tone, String)> {
    let is_harmless = result.figures.two_holders.as_ref()?.value == Some(0.0);
    if !is_harmless || result.figures.course.two_holders.is_empty() {
        return None;
    }
    Some((Tone::Step, "A second machine held the virtual address, but a cut had isolated it.".to_owned()))
}

/// Returns the timelines, and the causes that none of them has. What explains a failure comes first.
fn why(result: &RunResult, detail: Detail) -> Vec<Explanation<'_>> {
    let is_explained = |subject| has_results(result) || is_explained_without_results(result, subject);
    let mut reasons: Vec<_> = result.reasons.iter().collect();
    reasons.retain(|reason| !reason.is_minor && reason.harms().any(|harm| is_explained(harm.subject())));
    reasons.sort_by_key(|reason| reason.harms().all(|harm| Some(harm.subject()) != result.explained_first));
    let further = further_reasons(&mut reasons);
    let (mut timelines, mut given) = (Vec::new(), Vec::new());
    for reason in reasons {
        let mut timeline = Explanation::of_reason(reason, &given, detail);
        let begins_with_it = |phase: &Phase| (phase.from_s - reason.from_s).abs() < 0.01;
        if reason.harm == HarmKind::Outage && result.phases.first().is_some_and(begins_with_it) {
            timeline.bar = &result.phases;
        }
        given.extend(timeline.notes.iter().flat_map(|note| note.changes.iter().copied()));
        timelines.push(timeline);
    }

    let is_long = result.phases.iter().map(length).sum::<f64>() >= SHORTEST_S;
    let lines = crate::recording::lines(result, is_long).into_iter();
    let mut notes: Vec<_> = lines.map(|(label, text)| Note { label, text, ..Note::default() }).collect();
    let mut causes: Vec<_> = result.causes.iter().collect();
    causes.retain(|cause| cause.part.is_none() && !cause.has_a_reason && is_explained(cause.about));
    let comes_first = timelines.is_empty()
        || !notes.is_empty()
        || causes
            .iter()
            .any(|cause| cause.about != Subject::Outage && Some(cause.about) == result.explained_first);
    notes.extend(causes.into_iter().map(of_cause));
    notes.extend(further);
    if !notes.is_empty() {
        let (place, title) = if comes_first { (0, "Why") } else { (timelines.len(), "Also") };
        timelines.insert(place, Explanation { title, bar: &[], notes, lines: &[] });
    }
    timelines
}

/// Removes the reasons that have no room, and returns a line for them. The first reason of each kind of harm stays, and so does advice.
fn further_reasons<'r>(reasons: &mut Vec<&'r Reason>) -> Option<Note<'r>> {
    let mut shown = Vec::<&Reason>::new();
    for &reason in &*reasons {
        let has_a_new_harm =
            reason.harms().any(|harm| shown.iter().all(|other| other.harms().all(|own| own != harm)));
        let has_new_advice =
            reason.changes.iter().any(|advice| shown.iter().all(|other| !other.changes.contains(advice)));
        if shown.len() < MOST_REASONS || has_a_new_harm || has_new_advice {
            shown.push(reason);
        }
    }
    let text = match reasons.len() - shown.len() {
        0 => return None,
        1 => "The details have 1 more timeline.".to_owned(),
        more => format!("The details have {more} more timelines."),
    };
    *reasons = shown;
    Some(Note { label: "More".to_owned(), text, ..Note::default() })
}

/// Wrong data, a split brain and a cluster that is not healthy need their reasons, even if the test shows nothing else.
fn is_explained_without_results(result: &RunResult, subject: Subject) -> bool {
    match subject {
        Subject::LostWrites | Subject::SplitBrain => !grave_harms(&result.figures).is_empty(),
        Subject::Recovery => result.grounds.recovery.holds != Accepted::Yes,
        _ => false,
    }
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
        // The count is that of one phase, and the line can come again afterwards.
        (1, false) => "at".to_owned(),
        (times, false) => format!("{times} times from"),
        (times, true) => format!("{times} or more times from"),
    };
    format!("«{}» ({}{on}; {times} {} s)", quote.in_short(), quote.source, signed(quote.at_s))
}

/// The figures say what happened, except for a node that did not come back and for another outage than the longest.
fn of_cause(cause: &Cause) -> Note<'_> {
    let whole = || format!("{} {}", cause.what, cause.because);
    let (label, text) = match cause.about {
        Subject::SplitBrain => ("Split brain", cause.because.clone()),
        Subject::Replication => ("No standby", cause.because.clone()),
        Subject::Client => ("Longer wait", cause.because.clone()),
        Subject::Recovery => ("Recovery", whole()),
        Subject::Application => ("Application", whole()),
        _ => ("Seen", whole()),
    };
    Note {
        label: label.to_owned(),
        text,
        changes: cause.change.iter().collect(),
        evidence: cause.evidence.iter().collect(),
    }
}

/// Returns a piece of advice as a sentence with code.
pub(crate) fn proposed(advice: &Advice) -> String {
    format!("`{}` {}", advice.setting, advice.effect)
}
