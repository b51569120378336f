//! What was said in a phase, and not before the fault. That is evidence, and no cause: nothing here knows a product.

mod kind;
mod lines;
mod rank;

use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Phase, Run, earlier};
pub use kind::LineLimit;
use kind::{ALL_UP_TO, kind_of};
use netsplit_model::{
    clock::BootInstant,
    events::{Event, EventKind, ServerLine},
};
use netsplit_record::first_action;

/// A shorter phase gets lines only if it is the longest.
const LONG: Duration = Duration::from_secs(3);

/// The seconds by which a line can come before the phase that it belongs to. Queues can hide a reason for longer before an outage begins.
const SHORTLY: u64 = 3;
const BEFORE_THE_OUTAGE: u64 = 10;

/// The most lines for the longest phase, and for each other.
const MOST: [usize; 2] = [3, 2];

/// A kind of line that the run did not have before its fault.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Quote {
    /// The first such line, without its time.
    pub text: String,
    /// Where it is from: a server, its log, a check, or a client.
    pub source: String,
    /// The machines that have said it, or that it is about.
    pub nodes: Vec<String>,
    /// When netsplit read the first one, in seconds from the run's zero.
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
#[derive(Clone, Copy)]
struct Window<'w> {
    from: BootInstant,
    to: BootInstant,
    /// The node that it is about.
    node: Option<&'w str>,
}

/// The new kinds of line of a run, each with its events in order.
pub(crate) struct News<'r> {
    run: &'r Run<'r>,
    kinds: BTreeMap<String, Vec<&'r Event>>,
    /// The kinds that the account has already.
    quoted: Vec<String>,
}

impl<'r> News<'r> {
    pub(crate) fn of(run: &'r Run<'r>) -> Self {
        let events = &run.evidence.events;
        let mut kinds = BTreeMap::<_, Vec<&Event>>::new();
        for (event, (_, text)) in events.iter().filter_map(|event| Some((*event, lines::words_in(event)?))) {
            kinds.entry(kind_of(&text)).or_default().push(event);
        }
        let begin =
            first_action(events.iter().copied()).map_or(run.zero.at, |action| action.min(run.zero.at));
        kinds.retain(|kind, events| !kind.is_empty() && events[0].boot_ns >= begin);
        Self { run, kinds, quoted: Vec::new() }
    }

    /// Gives each long phase its lines. The longest chooses first.
    pub(crate) fn add_to(&mut self, phases: &mut [Phase]) {
        let in_words = phases.iter().flat_map(|phase| phase.because.split(['«', '»']).skip(1).step_by(2));
        self.quoted.extend(in_words.map(kind_of));
        let mut all: Vec<_> =
            self.run.phases.iter().zip(phases).filter(|(it, _)| !it.seen.state.is_of_the_client()).collect();
        all.sort_by_key(|(stretch, _)| Reverse(stretch.length()));
        for (place, (stretch, phase)) in all.into_iter().enumerate() {
            if place == 0 || stretch.length() >= LONG {
                let window =
                    Window { from: stretch.from, to: stretch.to, node: stretch.seen.node.as_deref() };
                phase.evidence = self.best(window, MOST[place.min(1)], |_| true);
            }
        }
    }

    /// Returns the lines of one node from a moment to the end of the run, other than those that `said` quotes.
    pub(crate) fn of_node(&mut self, node: &str, from: BootInstant, said: &str) -> Vec<Quote> {
        self.quoted.extend(said.split(['«', '»']).skip(1).step_by(2).map(kind_of));
        let window = Window { from, to: self.run.evidence.end, node: Some(node) };
        self.best(window, MOST[1], |event| event.node.as_deref() == Some(node))
    }

    fn best(&mut self, window: Window<'_>, most: usize, is_wanted: impl Fn(&Event) -> bool) -> Vec<Quote> {
        let is_first = self.run.phases.first().is_some_and(|phase| phase.from == window.from);
        let time = earlier(window.from, if is_first { BEFORE_THE_OUTAGE } else { SHORTLY })..=window.to;
        let mut ranked = Vec::new();
        for (kind, all) in &self.kinds {
            let then: Vec<_> =
                all.iter().copied().filter(|it| time.contains(&it.boot_ns) && is_wanted(it)).collect();
            if let Some(quote) = self.quote(&then, all.len()) {
                ranked.push((rank::weight(&quote, &then, all, window, self.run), kind, quote));
            }
        }
        ranked.sort_by(|one, other| other.0.total_cmp(&one.0));
        let mut quotes = Vec::new();
        for (weight, kind, quote) in ranked {
            if quotes.len() < most
                && weight >= rank::LEAST
                && !self.quoted.iter().any(|other| rank::are_alike(kind, other))
            {
                self.quoted.push(kind.clone());
                quotes.push(quote);
            }
        }
        quotes
    }

    fn quote(&self, events: &[&Event], in_all: usize) -> Option<Quote> {
        let (first, later) = events.split_first()?;
        let (source, text) = lines::words_in(first)?;
        let mut nodes: Vec<_> = events.iter().filter_map(|event| event.node.clone()).collect();
        nodes.sort_unstable();
        nodes.dedup();
        let times = |event: &&Event| 1 + event.after::<ServerLine>().map_or(0, |line| line.left_out);
        Some(Quote {
            text,
            source: source.to_owned(),
            nodes,
            at_s: self.run.zero.seconds(first.boot_ns),
            times: later.iter().map(times).fold(1, u32::saturating_add),
            at_least: match first.kind() {
                EventKind::ServerLine => in_all >= ALL_UP_TO as usize,
                EventKind::Log | EventKind::Write | EventKind::ClientWrite => false,
                _ => true,
            },
            line: first.line,
        })
    }
}
