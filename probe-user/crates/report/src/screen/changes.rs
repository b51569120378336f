//! The latest changes, by time; older ones are dropped.

use std::collections::VecDeque;

use crate::{Tone, line_of, screen::system};
use netsplit_base::clock::BootInstant;
use netsplit_history::Transition;
use netsplit_protocol::events::{Event, Source};
use netsplit_spec::system::SystemKind;

const KEPT: usize = 1000;

/// The same problem of an observer is reported again only after this time, in seconds.
const REPEAT_S: u64 = 10;

#[derive(Debug)]
pub(super) struct ChangeRow {
    pub(super) at: BootInstant,
    pub(super) tone: Tone,
    pub(super) subject: String,
    pub(super) text: String,
}

impl ChangeRow {
    pub(super) fn of(kind: SystemKind, transition: &Transition) -> Self {
        let line = line_of(kind, transition);
        Self { at: transition.at, tone: line.tone, subject: line.subject, text: line.text }
    }
}

#[derive(Debug, Default)]
pub(super) struct Changes {
    /// The newest is at the end.
    pub(super) kept: VecDeque<ChangeRow>,
    /// The number of all changes, including dropped ones.
    pub(super) count: u64,
}

impl Changes {
    pub(super) fn push(&mut self, change: ChangeRow) {
        self.count += 1;
        // Some changes are certain only after later ones.
        let later = self.kept.iter().rev().take_while(|kept| kept.at > change.at).count();
        self.kept.insert(self.kept.len() - later, change);
        if self.kept.len() > KEPT {
            self.kept.pop_front();
        }
    }

    /// Adds a problem of an observer, unless the same one was reported recently.
    pub(super) fn trouble(&mut self, event: &Event, words: &str) {
        let subject = event.node.clone().unwrap_or_else(|| observer(event.source).to_owned());
        let change =
            ChangeRow { at: event.boot_ns, tone: Tone::Step, subject, text: format!("observer: {words}") };
        let recent = self.kept.iter().rev().take_while(|one| change.at.since(one.at).as_secs() < REPEAT_S);
        let is_known = recent.into_iter().any(|one| one.subject == change.subject && one.tone == Tone::Step);
        if !is_known {
            self.push(change);
        }
    }
}

fn observer(source: Source) -> &'static str {
    match source {
        Source::Client => "clients",
        other => system::observer(other).unwrap_or("netsplit"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_changes_are_kept() {
        let mut changes = Changes::default();
        for ns in 0..3000 {
            let (subject, text) = ("pg1".to_owned(), String::new());
            changes.push(ChangeRow { at: BootInstant { ns }, tone: Tone::Bad, subject, text });
        }
        assert_eq!(changes.kept.len(), KEPT);
        assert_eq!(changes.kept.back().map(|last| last.at.ns), Some(2999));
    }
}
