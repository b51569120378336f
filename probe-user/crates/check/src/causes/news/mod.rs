//! What was said in a phase, and not before the fault. That is evidence, and no cause.
//!
//! The test `incidents` of the crate `report` scores the choice of lines against recorded incidents.

mod kind;
mod lines;
mod output;
mod relevance;
mod routine;
mod series;
mod signs;

use std::{cmp::Reverse, collections::BTreeMap, ops::Range};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::causes::{
    Phase, PhaseState, Run,
    fatal::is_a_refused_login,
    later,
    missing::Obstacles,
    phases::{LONG, Stretch, TO_NOTICE},
};
pub use kind::LineLimit;
pub(crate) use lines::of_check;
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{EventKind, ServerLine, StepMark};
pub use output::UnquotedLines;
pub(crate) use output::lasting_errors;
pub(crate) use output::new_output;
use relevance::{is_a_short_delay, is_of_an_orderly_stop, is_of_another_group, outlasts_the_outage, time_of};
use routine::Words;
use series::{Series, Speaker};
use signs::Sign;

/// The most lines that a summary gets for the longest phase, and for anything else.
const MOST_FOR_THE_LONGEST: usize = 3;
const MOST: usize = 2;

/// A kind of line that the run did not have before its fault.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Quote {
    /// The first such line, without its time.
    pub text: String,
    /// Where it is from: a server, its log, a check, or a client.
    pub source: String,
    /// The machine that has said it, or that it is about. Empty for a client, and for a request to the store.
    pub nodes: Vec<String>,
    /// When netsplit read the first one, in seconds from the start of the fault.
    pub at_s: f64,
    /// How many there were in this time.
    pub times: u32,
    /// Whether there can have been more. The record keeps only some lines of a frequent kind, and only the changes of a check.
    pub at_least: bool,
    /// The first one's line in `events.jsonl`, from 1.
    pub line: Option<usize>,
}

impl Quote {
    /// Returns the text for one line of a report. A long one loses its middle, because an error often stands at the end.
    pub fn in_short(&self) -> String {
        const HALF: usize = 75;
        let all: Vec<char> = self.text.split_whitespace().collect::<Vec<_>>().join(" ").chars().collect();
        if all.len() <= 2 * HALF + 1 {
            return String::from_iter(all);
        }
        all[..HALF].iter().chain(&['…']).chain(&all[all.len() - HALF..]).collect()
    }
}

/// A time that needs an explanation.
struct Window<'w> {
    time: Range<BootInstant>,
    /// The node that it is about.
    node: Option<&'w str>,
    /// Whether that node refuses writes, or does not start. Then it decides alone, and a takeover is beside the point.
    node_decides: bool,
    /// Whether it is the longest phase, which has room for more lines, and for weaker ones.
    is_longest: bool,
}

/// A line that is not routine.
struct Unusual<'u> {
    speaker: Speaker<'u>,
    /// When the run first had a line of its kind.
    begin: BootInstant,
    quote: Quote,
    words: Words,
}

/// Such a line, with its signs that it names a reason.
struct Ranked<'u> {
    line: Unusual<'u>,
    signs: Vec<Sign>,
}

impl Ranked<'_> {
    fn is_an_error(&self) -> bool {
        self.signs.contains(&Sign::IsAnError)
    }

    /// Outside the longest phase, only a line of the source that decides can be telling.
    fn is_telling(&self, window: &Window<'_>) -> bool {
        signs::are_telling(&self.signs) && (window.is_longest || self.signs.contains(&Sign::IsOfTheDecider))
    }
}

/// The new kinds of line of a run.
pub(crate) struct News<'r> {
    run: &'r Run<'r>,
    all: Vec<Series<'r>>,
    /// The server that chooses leaders.
    manager: Option<&'r str>,
    /// The names of the cluster and of its machines.
    names: Vec<&'r str>,
    /// The lines that the account has already.
    quoted: Vec<Words>,
}

impl<'r> News<'r> {
    pub(crate) fn of(run: &'r Run<'r>) -> Self {
        let all = Series::new_in(run);
        let manager = manager(&all);
        let hosts = run.history.layout.hosts.iter().map(|host| &host.name);
        let names = hosts.chain(&run.evidence.nodes).chain([&run.environment.cluster]);
        Self { run, all, manager, names: names.map(String::as_str).collect(), quoted: Vec::new() }
    }

    /// Gives each phase all its lines, and each long phase the most telling ones. The longest chooses first.
    pub(crate) fn add_to(&mut self, phases: &mut [Phase], obstacles: &Obstacles) {
        let run = self.run;
        let mut from = BootInstant::default();
        for (stretch, phase) in run.phases.iter().zip(&mut *phases) {
            phase.lines =
                self.all.iter().filter_map(|series| series.quote(run, &(from..stretch.to))).collect();
            phase.lines.sort_by(|one, other| one.at_s.total_cmp(&other.at_s));
            from = stretch.to;
            self.note_quotations(&phase.because);
        }
        let mut all: Vec<_> =
            run.phases.iter().zip(phases).filter(|(it, _)| !it.seen.state.is_of_the_client()).collect();
        all.sort_by_key(|(stretch, _)| Reverse(stretch.length()));
        let relevant = self.about_the_outage(obstacles);
        for (place, (stretch, phase)) in all.into_iter().enumerate() {
            if place > 0 && stretch.length() < LONG {
                break;
            }

            let node = stretch.seen.node.as_deref();
            let node_decides = is_refused_by_the_leader(run, stretch);
            let window = Window { time: time_of(run, stretch), node, node_decides, is_longest: place == 0 };
            phase.evidence = self.best(&window, &relevant);
            if phase.evidence.is_empty() {
                phase.evidence.extend(self.end_of_silence(stretch));
            }
        }
    }

    /// Returns the places in `all` of the kinds that can be a reason for any phase.
    fn about_the_outage(&self, obstacles: &Obstacles) -> Vec<usize> {
        let run = self.run;
        let has_its_leader_back = run.has_its_leader_back();
        self.places(|series| {
            let may_outlast = has_its_leader_back && self.decides(series.speaker.source);
            !is_of_another_group(run, series)
                && (may_outlast || !outlasts_the_outage(run, series))
                && !is_of_an_orderly_stop(run, series)
                && !is_a_short_delay(series)
                && !obstacles.account_for(series.speaker.node, series.begin())
        })
    }

    fn places(&self, is_wanted: impl Fn(&Series<'_>) -> bool) -> Vec<usize> {
        (0..self.all.len()).filter(|place| is_wanted(&self.all[*place])).collect()
    }

    /// Returns whether a source decides on takeovers, or checks that one can work.
    fn decides(&self, source: &str) -> bool {
        Some(source) == self.manager || source == lines::READY
    }

    /// Returns the line with which the manager ended a phase, after half of it in silence. It is routine, and says which time had to pass.
    /// Under Patroni, the causes say that.
    fn end_of_silence(&self, phase: &Stretch) -> Option<Quote> {
        let time = phase.from + phase.length() / 2..later(phase.to, 1);
        let rest = time.start..self.run.wait?.outage.end?;
        let mut steps =
            self.run.all::<StepMark>().filter(|(_, mark)| mark.action.is_some() || mark.is_undo());
        let is_helped = steps.any(|(event, _)| rest.contains(&event.boot_ns))
            || self.run.history.reverts.iter().any(|at| rest.contains(at));
        // Under a cut, the first line can be about any peer that is cut off.
        let is_ambiguous =
            !self.run.history.cuts.is_empty() && phase.seen.state != PhaseState::LeaderReadOnly;
        if is_helped || is_ambiguous || self.run.environment.system.is_none() || phase.length() < LONG {
            return None;
        }
        let first = self.all.iter().find(|series| {
            Some(series.speaker.source) == self.manager
                && time.contains(&series.begin())
                && !is_of_another_group(self.run, series)
        })?;
        // A server that goes on after a stall first logs that its clients have given up.
        if phase.seen.state == PhaseState::LeaderStalled {
            return None;
        }
        first
            .quote(self.run, &(phase.to - TO_NOTICE..phase.to))
            .filter(|quote| quote.line == first.events[0].line)
    }

    /// Returns the lines of one node from a moment to the end of the run, other than those that `said` quotes.
    pub(crate) fn of_node(&mut self, node: &str, from: BootInstant, said: &str) -> Vec<Quote> {
        self.note_quotations(said);
        let window = Window {
            time: from - TO_NOTICE..later(self.run.evidence.end, 1),
            node: Some(node),
            node_decides: true,
            is_longest: false,
        };
        let own =
            self.places(|series| series.speaker.node == Some(node) && series.speaker.source != lines::READY);
        self.best(&window, &own)
    }

    fn note_quotations(&mut self, sentences: &str) {
        let quotations = sentences.split(['«', '»']).skip(1).step_by(2);
        self.quoted.extend(quotations.map(|text| Words::of(text, &self.names)));
    }

    /// Returns the lines with the most signs. Of equal ones, an error comes first, and then the earlier, since a reason comes before its effects.
    fn best(&mut self, window: &Window<'_>, places: &[usize]) -> Vec<Quote> {
        let unusual = self.unusual(window, places);
        let signs: Vec<_> = unusual.iter().map(|line| self.signs(line, &unusual, window)).collect();
        let mut ranked: Vec<_> =
            unusual.into_iter().zip(signs).map(|(line, signs)| Ranked { line, signs }).collect();
        ranked.retain(|line| line.is_telling(window));
        ranked.sort_by_key(|line| Reverse((line.signs.len(), line.is_an_error())));
        leave_out_the_distracting(&mut ranked, window);

        let most = if window.is_longest { MOST_FOR_THE_LONGEST } else { MOST };
        let mut quotes = Vec::new();
        for Ranked { line, .. } in ranked {
            if quotes.len() < most && !self.quoted.iter().any(|other| line.words.are_like(other)) {
                self.quoted.push(line.words);
                quotes.push(line.quote);
            }
        }
        quotes
    }

    /// Returns the lines of a time that are neither routine nor about the refused login of a stranger. `places` are those in `all`.
    fn unusual(&self, window: &Window<'_>, places: &[usize]) -> Vec<Unusual<'r>> {
        let mut unusual = Vec::new();
        for &place in places {
            let series = &self.all[place];
            let Some(quote) = series.quote(self.run, &window.time) else { continue };
            let words = Words::of(&quote.text, &self.names);
            let is_of_a_stranger = series.speaker.node.is_some() && is_a_refused_login(&quote.text);
            if !words.are_routine() && !is_of_a_stranger {
                unusual.push(Unusual { speaker: series.speaker, begin: series.begin(), quote, words });
            }
        }
        unusual
    }

    fn signs(&self, line: &Unusual<'_>, all: &[Unusual<'_>], window: &Window<'_>) -> Vec<Sign> {
        let speaker = line.speaker;
        let mut signs = signs::in_text(&line.quote.text);

        let is_of_the_node = window.node.is_some() && speaker.node == window.node;
        let is_of_another = speaker.node.is_some() && !is_of_the_node;
        if window.node_decides && (is_of_another || signs.contains(&Sign::IsAboutATakeover)) {
            return Vec::new();
        }
        if is_of_the_node || self.decides(speaker.source) {
            signs.push(Sign::IsOfTheDecider);
        }
        if line.quote.times == 1 && (!line.quote.at_least || speaker.source == lines::READY) {
            signs.push(Sign::CameOnce);
        }
        // The lines of one second belong together, such as an error and its details.
        let mut own = all.iter().filter(|other| other.speaker == speaker);
        if own.all(|other| other.begin <= later(line.begin, 1)) {
            signs.push(Sign::IsTheLastWord);
        }
        signs
    }
}

/// Removes the lines that add nothing to the best one, which is the first.
fn leave_out_the_distracting(ranked: &mut Vec<Ranked<'_>>, window: &Window<'_>) {
    let Some(best) = ranked.first() else { return };
    let (most_signs, is_an_error) = (best.signs.len(), best.is_an_error());
    let (source, end_of_best) = (best.line.speaker.source, later(best.line.begin, 1));
    // Beside a good reason, a weak line only distracts.
    let slack = usize::from(window.is_longest);
    ranked.retain(|other| other.signs.len() + slack >= most_signs);
    // What a source notes in passing after its own error follows from that error.
    if is_an_error {
        ranked.retain(|other| {
            other.is_an_error() || other.line.speaker.source != source || other.line.begin <= end_of_best
        });
    }
}

/// Returns whether the leader answered the client with an error of its own. No takeover is due then.
pub(crate) fn is_refused_by_the_leader(run: &Run<'_>, phase: &Stretch) -> bool {
    if phase.seen.state != PhaseState::Refused || phase.seen.node.is_none() {
        return false;
    }
    let error = run.wait.and_then(|wait| run.usual_error(wait.client, phase.from, phase.to));
    error.is_some_and(|error| !Words::of(error, &[]).are_routine())
}

/// Returns Patroni, or else the server that has said most about takeovers. PostgreSQL chooses no leader.
fn manager<'r>(all: &[Series<'r>]) -> Option<&'r str> {
    let mut counts = BTreeMap::<_, usize>::new();
    for series in all {
        let (first, source) = (series.events[0], series.speaker.source);
        if first.kind() == EventKind::Log {
            return Some(source);
        }
        if let Some(line) = first.after::<ServerLine>()
            && !["postgres", "pg_stat_activity"].contains(&source)
        {
            *counts.entry(source).or_default() += usize::from(signs::is_about_a_takeover(&line.text));
        }
    }
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(source, _)| source)
}
