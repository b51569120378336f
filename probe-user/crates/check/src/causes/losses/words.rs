//! The words for lost writes.

use std::collections::BTreeMap;

use super::{LedWithout, Loss, Lost};
use crate::causes::{Run, Witness};
use netsplit_base::clock::BootInstant;
use netsplit_history::Write;

impl<'r> Lost<'r> {
    /// Says how many writes were lost.
    pub(crate) fn what(&self) -> String {
        let by = self.node.as_ref().map(|node| format!(" that {node} had acknowledged"));
        let (count, by) = (self.writes.len(), by.unwrap_or_default());
        if count == 1 { format!("1 write{by} was lost.") } else { format!("{count} writes{by} were lost.") }
    }

    /// Says who acknowledged the writes and when, and who led without them.
    pub(super) fn because(&self, run: &Run<'r>) -> String {
        self.acknowledged(run, self.pronoun())
    }

    /// Says the same without a sentence before it.
    pub(crate) fn in_one_line(&self, run: &Run<'r>) -> String {
        self.acknowledged(run, if self.writes.len() == 1 { "a write" } else { "writes" })
    }

    fn pronoun(&self) -> &'static str {
        if self.writes.len() == 1 { "it" } else { "them" }
    }

    fn acknowledged(&self, run: &Run<'r>, writes: &str) -> String {
        let node = self.node.as_deref().unwrap_or("A node that netsplit did not see");
        let (from, to) = (with_sign(run, self.first().end), with_sign(run, self.last().end));
        let when = if from == to { format!("at {from}") } else { format!("from {from} to {to}") };
        let acknowledged = format!("{node} acknowledged {writes} {when}.");
        match self.led_without(run) {
            Some(led_without) => format!("{acknowledged} {}", led_without.in_words(run, self.pronoun())),
            None => acknowledged,
        }
    }

    pub(crate) fn witnesses(&self, run: &Run<'r>) -> Vec<Witness> {
        let mut witnesses = vec![acknowledgement(run, self.first(), "first")];
        if self.writes.len() > 1 {
            witnesses.push(acknowledgement(run, self.last(), "last"));
        }
        if let Some(event) = self.read(run) {
            witnesses.push(run.witness(event, "the rows are read back"));
        }
        witnesses
    }

    pub(crate) fn in_words(&self, run: &Run<'r>) -> Loss {
        let mut clients = BTreeMap::new();
        for (client, _) in &self.writes {
            *clients.entry((*client).to_owned()).or_default() += 1;
        }
        Loss {
            node: self.node.clone(),
            clients,
            from_s: run.zero.seconds(self.first().end),
            to_s: run.zero.seconds(self.last().end),
            led_without: self.successor.clone(),
            because: self.because(run),
            changes: Vec::new(),
        }
    }
}

impl LedWithout<'_> {
    /// `them` is the pronoun for the lost writes.
    fn in_words(&self, run: &Run<'_>, them: &str) -> String {
        match self {
            Self::AfterRestart(Some(server)) => {
                format!("After a restart of {server}, it led without {them}.")
            }
            Self::AfterRestart(None) => format!("After a restart of its server, it led without {them}."),
            Self::AfterTakeover { leader, at: Some(at) } => {
                format!("{leader} took over at {} without {them}.", with_sign(run, *at))
            }
            Self::AfterTakeover { leader, at: None } => format!("{leader} took over without {them}."),
            Self::AtThatTime { leader, is_after_clean_up } => {
                let when = if *is_after_clean_up { ", after netsplit's clean-up" } else { "" };
                format!("{leader} led at that time{when}, and did not get {them}.")
            }
            Self::Later { leader } => format!("{leader} later led without {them}."),
        }
    }
}

/// Returns a moment such as `+9.3 s`. The picture and the timeline have signs, too.
fn with_sign(run: &Run<'_>, at: BootInstant) -> String {
    // Adding zero turns -0.0 into 0.0.
    format!("{:+.1} s", (run.zero.seconds(at) * 10.0).round() / 10.0 + 0.0)
}

fn acknowledgement(run: &Run<'_>, write: &Write, which: &str) -> Witness {
    Witness {
        line: write.line,
        at_s: run.zero.seconds(write.end),
        shows: format!("the {which} write that was lost is acknowledged"),
    }
}
