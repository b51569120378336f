//! The lines that were new in the output of an application.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use super::{
    MOST, Quote,
    kind::{ALL_UP_TO, kind_of},
    lines::of_line,
    routine::Words,
    signs,
};
use crate::causes::Run;
use netsplit_base::clock::BootInstant;
use netsplit_history::{ApplicationHistory, STEADY, first_action};
use netsplit_protocol::events::{AppCommand, AppLine, UnquotedLine};

/// What stands for the text of an [`UnquotedLine`].
const UNQUOTED: &str = "a line that `--logs` would quote";

/// Replaces the text of lines by what [`lasting_errors`] needs of it.
#[derive(Debug, Default)]
pub struct UnquotedLines {
    /// The number of each kind.
    numbers: BTreeMap<String, usize>,
}

impl UnquotedLines {
    /// Returns `None` for a line that nothing reads.
    pub fn without_text(&mut self, line: AppLine) -> Option<AppLine> {
        let unquoted = Some(self.recognize(&message_of(&line)?));
        Some(AppLine { text: String::new(), unquoted, ..line })
    }

    fn recognize(&mut self, message: &str) -> UnquotedLine {
        let next = self.numbers.len();
        let number = *self.numbers.entry(kind_of(message)).or_insert(next);
        UnquotedLine { number, is_an_error: is_an_error(message), ends_a_worker: ends_a_worker(message) }
    }
}

/// Returns the message in a line of the application itself. An indented line is a part of a traceback.
fn message_of(line: &AppLine) -> Option<String> {
    let is_a_message = line.command == AppCommand::Start && !line.text.starts_with([' ', '\t']);
    is_a_message.then(|| without_logger(&of_line(&line.text)).to_owned())
}

/// The new lines of one kind.
struct NewLines {
    quote: Quote,
    /// What the first of them is.
    first: UnquotedLine,
    has_text: bool,
    last: BootInstant,
    /// When the record has one.
    moments: Vec<BootInstant>,
}

/// Returns the most telling new lines up to the end of a time, other than what is `said` already. Errors come first, and then the
/// lines that went on until late in that time.
pub(crate) fn new_output(
    run: &Run<'_>,
    name: &str,
    time: &Range<BootInstant>,
    said: Option<&str>,
) -> Vec<Quote> {
    // The clean-up causes errors of its own.
    let time = time.start
        ..run
            .history
            .clean_up
            .filter(|at| time.contains(at) && *at > time.start + STEADY)
            .unwrap_or(time.end);
    let middle = time.start + time.end.since(time.start) / 2;
    let mut all = new_lines(run, name, time.end);
    // A request from the outage of the cluster can fail a little after it.
    all.retain(|lines| {
        lines.has_text
            && (lines.first.is_an_error && lines.last >= time.start + STEADY || lines.last >= middle)
    });
    all.sort_by_key(|lines| {
        let text = &lines.quote.text;
        (Reverse((is_an_error(text), lines.last >= middle, signs::refuses(text))), lines.quote.line)
    });
    let mut known = Vec::from_iter(said.map(|said| Words::of(said, &[])));
    let mut quotes = Vec::new();
    for NewLines { quote, .. } in all.into_iter().take(MOST) {
        let words = Words::of(&quote.text, &[]);
        if !known.iter().any(|other| words.are_like(other)) {
            known.push(words);
            quotes.push(quote);
        }
    }
    quotes
}

/// Returns the errors that are new since the fault, and came again and again while the cluster took writes: until the clean-up, or the end.
/// The death of a thread lasts, too.
pub(crate) fn lasting_errors(run: &Run<'_>, application: &ApplicationHistory) -> Vec<String> {
    let mut all = new_lines(run, application.name(), application.seen_until);
    all.retain(|lines| {
        let mut ends = run.history.clean_up.into_iter().chain([application.seen_until]);
        lines.first.ends_a_worker || lines.first.is_an_error && ends.any(|end| goes_on_until(run, lines, end))
    });
    all.into_iter().take(MOST).map(|lines| lines.quote.text).collect()
}

/// Returns whether lines came at least three times and for a while since the cluster took writes again, and kept their pace until `end`.
fn goes_on_until(run: &Run<'_>, lines: &NewLines, end: BootInstant) -> bool {
    let Some(back) = run.history.writing_since(end) else { return false };
    let mut moments: Vec<_> = lines.moments.iter().copied().filter(|at| (back..end).contains(at)).collect();
    // Concurrent requests can print many at once.
    moments.dedup_by(|next, kept| next.since(*kept) < STEADY / 2);
    let [first, _, .., last] = moments[..] else { return false };
    let longest_pause = moments.windows(2).map(|pair| pair[1].since(pair[0])).max().unwrap_or_default();
    last.since(first) >= STEADY && end.since(last) <= longest_pause + STEADY / 2
}

/// Java's loggers put the thread, the level and the class before ` - `. That would fill half of a quote.
fn without_logger(text: &str) -> &str {
    match text.split_once(" - ") {
        Some((head, message)) if head.contains(']') && head.contains('.') && is_an_error(message) => message,
        _ => text,
    }
}

/// Returns whether Python, Java or Rust says that a thread, a task or a child has died.
fn ends_a_worker(text: &str) -> bool {
    ["Exception in thread ", "Task exception was never retrieved", " panicked at "]
        .iter()
        .any(|words| text.contains(words))
        || text.starts_with("Process ") && text.ends_with(':')
}

fn is_an_error(text: &str) -> bool {
    const OF_DRIVERS: [&str; 5] = [
        "already closed",
        "connection is closed",
        "connection is lost",
        "read-only transaction",
        "broken pipe",
    ];
    let lower = text.to_lowercase();
    OF_DRIVERS.iter().any(|words| lower.contains(words))
        || signs::are_telling(&signs::in_text(text))
        || text.contains("Error:")
        || text.contains("Exception:")
}

fn new_lines(run: &Run<'_>, name: &str, until: BootInstant) -> Vec<NewLines> {
    let fault =
        first_action(run.evidence.events.iter().copied()).map_or(run.zero.at, |at| at.min(run.zero.at));
    let mut known = BTreeSet::new();
    let mut new = BTreeMap::new();
    let mut kinds = UnquotedLines::default();
    for (event, line) in run.all::<AppLine>().take_while(|(event, _)| event.boot_ns < until) {
        let Some(message) = message_of(line).filter(|_| line.application == name) else { continue };
        let (first, text) = match line.unquoted {
            Some(unquoted) => (unquoted, UNQUOTED.to_owned()),
            None => (kinds.recognize(&message), message),
        };
        let kind = first.number;
        if event.boot_ns < fault {
            known.insert(kind);
        } else if !known.contains(&kind) {
            let at_s = run.zero.seconds(event.boot_ns);
            let quote = Quote {
                text,
                source: name.to_owned(),
                nodes: Vec::new(),
                at_s,
                times: 0,
                at_least: false,
                line: event.line,
            };
            let lines = new.entry(kind).or_insert(NewLines {
                quote,
                first,
                has_text: line.unquoted.is_none(),
                last: event.boot_ns,
                moments: Vec::new(),
            });
            lines.last = event.boot_ns;
            lines.moments.push(event.boot_ns);
            lines.quote.times = lines.quote.times.saturating_add(line.left_out).saturating_add(1);
            lines.quote.at_least = lines.quote.times >= ALL_UP_TO;
        }
    }
    // The order of the record does not depend on whether it has the texts.
    let mut all: Vec<NewLines> = new.into_values().collect();
    all.sort_by_key(|lines| lines.moments.first().copied());
    all
}
