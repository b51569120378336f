//! Sorts the lines of a run by who said them, and by kind.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use super::{
    Quote,
    kind::{ALL_UP_TO, kind_of},
    lines::words_in,
};
use crate::causes::Run;
use netsplit_base::clock::BootInstant;
use netsplit_history::first_action;
use netsplit_protocol::events::{Event, EventKind, ServerLine};

/// A server, a check or a client, and its machine.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Speaker<'r> {
    pub(super) node: Option<&'r str>,
    pub(super) source: &'r str,
}

/// The lines of one kind from one speaker, in order. There is at least one.
pub(super) struct Series<'r> {
    pub(super) speaker: Speaker<'r>,
    pub(super) events: Vec<&'r Event>,
}

impl<'r> Series<'r> {
    /// Returns the kinds that the run did not have before its fault, in the order in which they began.
    pub(super) fn new_in(run: &Run<'r>) -> Vec<Self> {
        let events = &run.evidence.events;
        let fault =
            first_action(events.iter().copied()).map_or(run.zero.at, |action| action.min(run.zero.at));
        let mut known = BTreeSet::from([String::new()]);
        let mut new = BTreeMap::<_, Vec<&Event>>::new();
        for event in events {
            let Some((source, text)) = words_in(event) else { continue };
            let kind = kind_of(&text);
            if event.boot_ns < fault {
                known.insert(kind);
            } else if !known.contains(&kind) {
                new.entry((Speaker { node: event.node.as_deref(), source }, kind)).or_default().push(event);
            }
        }
        let mut all: Vec<_> =
            new.into_iter().map(|((speaker, _), events)| Self { speaker, events }).collect();
        all.sort_by_key(|series| (series.begin(), series.events[0].line));
        all
    }

    pub(super) fn begin(&self) -> BootInstant {
        self.events[0].boot_ns
    }

    /// Returns its first line in this time.
    pub(super) fn quote(&self, run: &Run<'_>, time: &Range<BootInstant>) -> Option<Quote> {
        let mut events = self.events.iter().filter(|event| time.contains(&event.boot_ns));
        let first = events.next()?;
        let (_, text) = words_in(first)?;
        let times =
            |event: &&Event| event.after::<ServerLine>().map_or(0, |line| line.left_out).saturating_add(1);
        Some(Quote {
            text,
            source: self.speaker.source.to_owned(),
            nodes: first.node.iter().cloned().collect(),
            at_s: run.zero.seconds(first.boot_ns),
            times: events.map(times).fold(1, u32::saturating_add),
            at_least: match first.kind() {
                EventKind::ServerLine => self.events.len() >= ALL_UP_TO as usize,
                EventKind::Log | EventKind::Write => false,
                _ => true,
            },
            line: first.line,
        })
    }
}
