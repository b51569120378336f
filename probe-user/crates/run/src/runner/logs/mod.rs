//! Decides what a record keeps of logs and of the output of commands.

#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    mem,
    sync::{Arc, Mutex},
};

use netsplit_base::threads::lock;
use netsplit_check::causes::{LineLimit, LogFilter, UnquotedLines, known_entry, known_line};
use netsplit_protocol::events::{
    AppCommand, AppEnded, AppLine, Change, CommandResult, Event, EventSink, LEFT_OUT, LogEntry, LogsLeftOut,
    Observation, OfKind, ServerLine, Source, Trouble,
};
use netsplit_scenario::{Check, Condition, ExpectedState, Scenario, StepKind};
use netsplit_spec::{
    cluster::{Inventory, Server},
    secrets::Secrets,
};

/// What a record keeps of logs and of output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Logs {
    /// No line of any log: `--no-logs`.
    None,
    /// What Patroni and PostgreSQL say of themselves, and the last error line of a command.
    #[default]
    Known,
    /// Also logs of an unknown format, and the output of applications and commands: `--logs`.
    All,
}

impl Logs {
    /// A lab has no data of the user, so its servers are quoted without `--logs`.
    #[must_use]
    pub fn in_a_lab(self) -> Self {
        if self == Self::Known { Self::All } else { self }
    }
}

/// The texts that a scenario looks for. The record keeps them, also without the rest of their lines.
#[derive(Debug, Default)]
pub(super) struct Searched {
    in_logs: Vec<String>,
    in_output: Vec<String>,
}

impl Searched {
    pub(super) fn by(scenario: &Scenario) -> Self {
        let (mut logged, mut conditions) = (Vec::new(), Vec::new());
        for step in &scenario.steps {
            let StepKind::Until(until) = &step.kind else { continue };
            match &until.condition {
                Condition::Logged(entry) => logged.push(entry),
                Condition::Node(condition) => conditions.push(condition),
                _ => {}
            }
        }
        for expectation in &scenario.expectations {
            match &expectation.check {
                Check::LogContains(entry, _) | Check::LogLacks(entry) => logged.push(entry),
                Check::Seen(condition, _) => conditions.push(condition),
                _ => {}
            }
        }
        let prints = conditions.into_iter().filter_map(|condition| match &condition.state {
            ExpectedState::Command(command) => command.prints.clone(),
            _ => None,
        });
        Self {
            in_logs: logged.into_iter().map(|entry| entry.text.clone()).collect(),
            in_output: prints.collect(),
        }
    }
}

/// The filter between the observers and a record, or a live view.
#[derive(Debug)]
pub struct OutputFilter {
    logs: Logs,
    searched: Searched,
    secrets: Arc<Secrets>,
    has_postgres: bool,
    /// The filters of Patroni's log, by node.
    of_patroni: BTreeMap<Option<String>, LogFilter>,
    /// The limits of the other logs, by node and server.
    of_servers: BTreeMap<(Option<String>, String), LineLimit>,
    of_applications: BTreeMap<(String, AppCommand), LineLimit>,
    unquoted: UnquotedLines,
    has_left_out: bool,
    /// The events that the filter adds of its own.
    added: Vec<Event>,
}

impl OutputFilter {
    /// Makes the filter of a live view.
    pub fn of_a_view(cluster: &Inventory) -> Self {
        Self::new(Logs::Known, Searched::default(), Arc::default(), cluster)
    }

    pub(super) fn new(logs: Logs, searched: Searched, secrets: Arc<Secrets>, cluster: &Inventory) -> Self {
        Self {
            logs,
            searched,
            secrets,
            has_postgres: cluster.profile().knows(Server::Postgres),
            of_patroni: BTreeMap::new(),
            of_servers: BTreeMap::new(),
            of_applications: BTreeMap::new(),
            unquoted: UnquotedLines::default(),
            has_left_out: false,
            added: Vec::new(),
        }
    }

    /// Returns a sink that filters each event, and passes it on.
    pub(super) fn before(self, sink: EventSink) -> EventSink {
        let filter = Mutex::new(self);
        EventSink::to(move |event| {
            for kept in lock(&filter).kept(event) {
                sink.send(kept);
            }
        })
    }

    /// Returns what stays of an event, after the events that say what is left out.
    pub fn kept(&mut self, event: Event) -> Vec<Event> {
        let kept = self.filtered(event);
        let mut all = mem::take(&mut self.added);
        all.extend(kept);
        all
    }

    fn filtered(&mut self, mut event: Event) -> Option<Event> {
        if self.logs == Logs::None && event.source == Source::Log {
            return None;
        }
        event.observation = match &event.observation {
            Observation::Log(change) => alone(self.entry(&event, &change.after)?),
            Observation::ServerLine(change) => alone(self.server_line(&event, &change.after)?),
            Observation::AppLine(change) => alone(self.application_line(&event, &change.after)?),
            Observation::AppEnded(change) if self.logs != Logs::All => {
                let last_lines = change.after.exit.error_line(&change.after.last_lines).to_vec();
                let last_lines = if self.logs == Logs::None { Vec::new() } else { last_lines };
                alone(AppEnded { last_lines, ..change.after.clone() })
            }
            Observation::Command(change) if self.logs != Logs::All => {
                let before = change.before.as_ref().map(|result| self.command(result));
                CommandResult::observation(Change { before, after: self.command(&change.after) })
            }
            _ => return Some(event),
        };
        Some(event)
    }

    fn entry(&mut self, event: &Event, whole: &LogEntry) -> Option<LogEntry> {
        let quotable = self.of_patroni.entry(event.node.clone()).or_default().kept(whole);
        let mut text = quotable.as_ref().map_or_default(|entry| entry.text.clone());
        if let Some(entry) = quotable.as_ref().filter(|_| self.logs != Logs::All) {
            text = known_entry(entry).text;
            if !quotable_lines(&text).eq(quotable_lines(&entry.text)) {
                self.note_left_out(event);
            }
        }
        let mut searched: Vec<&str> = self.searched.in_logs.iter().map(String::as_str).collect();
        // In a log of an unknown format, these words make an expectation about tracebacks unknown.
        if quotable.as_ref().is_some_and(|entry| entry.text.contains(LogEntry::TRACEBACK)) {
            searched.push(LogEntry::TRACEBACK);
        }
        let lines: Vec<_> = text.split('\n').map(Secrets::in_foreign_line).collect();
        let text = with_searched(&lines.join("\n"), &whole.text, &searched);
        (quotable.is_some() || !text.is_empty()).then(|| LogEntry { text, ..whole.clone() })
    }

    fn server_line(&mut self, event: &Event, whole: &ServerLine) -> Option<ServerLine> {
        let limit = self.of_servers.entry((event.node.clone(), whole.server.clone())).or_default();
        let mut text = limit.without_statements(&whole.text)?;
        // netsplit itself writes the lines that come from no log.
        if self.logs != Logs::All && event.source == Source::Log {
            let Some(known) = known_line(&text).filter(|_| self.has_postgres) else {
                self.note_left_out(event);
                return None;
            };
            text = known;
        }
        let was_whole = !limit.has_lost_a_kind();
        let kept = limit.kept(&ServerLine::new(&whole.server, &text), event.boot_ns, &self.secrets);
        if was_whole && limit.has_lost_a_kind() {
            let why = format!(
                "the log `{}` has too many kinds of line: the record lacks further ones, except errors",
                whole.server
            );
            self.added.push(Event::now(event.node.as_deref(), event.source, None, Trouble(why)));
        }
        kept
    }

    fn application_line(&mut self, event: &Event, whole: &AppLine) -> Option<AppLine> {
        let limit = self.of_applications.entry((whole.application.clone(), whole.command)).or_default();
        let kept =
            limit.kept(&ServerLine::new(&whole.application, &whole.text), event.boot_ns, &self.secrets)?;
        let line = AppLine { text: kept.text, left_out: kept.left_out, ..whole.clone() };
        if self.logs == Logs::All {
            return Some(line);
        }
        self.note_left_out(event);
        self.unquoted.without_text(line)
    }

    fn command(&self, whole: &CommandResult) -> CommandResult {
        let searched: Vec<&str> = self.searched.in_output.iter().map(String::as_str).collect();
        let said = if whole.exit == Some(0) { String::new() } else { whole.said.clone() };
        CommandResult { output: with_searched("", &whole.output, &searched), said, ..whole.clone() }
    }

    fn note_left_out(&mut self, event: &Event) {
        if !mem::replace(&mut self.has_left_out, true) {
            self.added.push(Event::now(None, Source::Scenario, None, LogsLeftOut {}).seen_at(event.boot_ns));
        }
    }
}

/// Returns an observation without its earlier state, which is another line.
fn alone<T: OfKind>(after: T) -> Observation {
    T::observation(Change { before: None, after })
}

/// Returns the lines of an entry that a report can quote. An indented line after the first one is a part of a traceback.
fn quotable_lines(text: &str) -> impl Iterator<Item = &str> {
    let mut lines = text.lines();
    lines
        .next()
        .into_iter()
        .chain(lines.filter(|line| line.starts_with(|first: char| !first.is_whitespace())))
}

/// Adds the searched texts that the `whole` text has, and that its `kept` part lacks.
fn with_searched(kept: &str, whole: &str, searched: &[&str]) -> String {
    let mut text = kept.to_owned();
    for found in searched.iter().filter(|wanted| whole.contains(**wanted)) {
        if !text.contains(found) {
            // In a traceback, a line that is not indented would count as the exception.
            let gap = if text.is_empty() { "" } else { "\n " };
            text = format!("{text}{gap}{LEFT_OUT} {found} {LEFT_OUT}");
        }
    }
    text
}
