//! The words of a run's warnings, for all verbs and formats.

use crate::text::capitalised;
use netsplit_judge::record::{EntryName, Figures, RuleName, Warning};
use netsplit_model::{document::in_a_row, traffic::EntryKey};

/// The number of ports and peers that one sentence names, and of the warnings of one run that get a sentence. JSON has all.
const MOST_ENTRIES: usize = 8;
const MOST_WARNINGS: usize = 3;

/// Returns each warning with its next step.
#[doc(hidden)]
pub fn warnings_in_words<'w>(warnings: impl IntoIterator<Item = &'w Warning>) -> Vec<String> {
    let mut sentences: Vec<_> =
        warnings.into_iter().map(|warning| format!("{} {}", fact(warning), next_step(warning))).collect();
    if sentences.len() > MOST_WARNINGS + 1 {
        let more = sentences.drain(MOST_WARNINGS..).count();
        sentences.push(format!("There are {more} more warnings."));
    }
    sentences
}

/// Sums up the warnings of many runs, each of which comes with its directory.
#[derive(Debug)]
#[doc(hidden)]
pub struct WarnedRuns<'r> {
    directory: String,
    first: &'r Warning,
    warned: usize,
    all: usize,
}

impl<'r> WarnedRuns<'r> {
    /// Returns `None` if no run has a warning.
    pub fn among(runs: impl IntoIterator<Item = (String, &'r Figures)>) -> Option<Self> {
        let mut runs: Vec<_> = runs.into_iter().collect();
        let all = runs.len();
        runs.retain(|(_, figures)| !figures.warnings.is_empty());
        let (directory, figures) = runs.first()?;
        Some(Self { directory: directory.clone(), first: &figures.warnings[0], warned: runs.len(), all })
    }

    /// Returns the line for runs whose scenarios netsplit has made, so that the user has no file to correct.
    pub fn in_words(&self) -> String {
        let Self { directory, first, warned, all } = self;
        format!("WARNING  in {warned} of {all} runs, such as {directory}: {}", fact(first))
    }

    pub(crate) fn with_next_step(&self) -> String {
        format!("{} {}", self.in_words(), next_step(self.first))
    }
}

fn fact(warning: &Warning) -> String {
    match warning {
        Warning::UnusedRule { rule, node, in_words, hit_monitoring } => {
            let rule = capitalised(&rule_in_words(rule));
            format!(
                "{rule}, which has «{in_words}» on {node}, may have tested nothing: {}.",
                seen(*hit_monitoring)
            )
        }
        Warning::UnusedEntries { rule, entries, hit_monitoring } => {
            let (rule, entries) = (rule_in_words(rule), entries_in_words(entries));
            format!("In {rule}, {entries} may have tested nothing: {}.", seen(*hit_monitoring))
        }
        Warning::UncountedEntries { rule, entries } => format!(
            "In {}, it is unknown whether {} met real traffic: netsplit has no separate count.",
            rule_in_words(rule),
            entries_in_words(entries)
        ),
        Warning::OtherCut { cut } => format!("Another command had the cut {cut} in force during the run."),
        Warning::InexactCut { what } => format!("The cut may differ from what you mean: {what}."),
        Warning::FailedReads { client, failed, all } => format!(
            "The reads of {client} failed again and again: {failed} of {all}. `read_outage` counts only the time without any answer."
        ),
        Warning::LostSlots { slots, primary } => {
            let noun = if slots.len() == 1 { "slot" } else { "slots" };
            format!("The new primary {primary} took over without the logical {noun} {}.", quoted(slots))
        }
        Warning::LostOutsideStandbys { standbys } => format!(
            "{}, outside the inventory, stopped streaming. If a standby there was promoted, the results miss that.",
            quoted(standbys)
        ),
    }
}

fn quoted(names: &[String]) -> String {
    in_a_row(names.iter().map(|name| format!("`{name}`")), "and")
}

fn next_step(warning: &Warning) -> &'static str {
    match warning {
        Warning::UnusedRule { .. } => "Check its ports, peers and direction, or remove it.",
        Warning::UnusedEntries { entries, .. } if entries.len() == 1 => "Check it for a typo, or remove it.",
        Warning::UnusedEntries { .. } => "Check them for a typo, or remove them.",
        Warning::UncountedEntries { .. } => "Give each such entry a rule of its own.",
        Warning::OtherCut { .. } => "Repeat the run without it.",
        Warning::InexactCut { .. } => "`netsplit explain` shows the cut.",
        Warning::FailedReads { .. } => {
            "Look for a standby or a pooler that gets reads, but cannot answer them."
        }
        Warning::LostSlots { .. } => {
            "To keep a slot, name it in `slots` of Patroni's dynamic configuration, or use the failover slots of PostgreSQL 17."
        }
        Warning::LostOutsideStandbys { .. } => "Check its role and its connection.",
    }
}

fn seen(hit_monitoring: bool) -> &'static str {
    if hit_monitoring { "only netsplit's own monitoring was hit" } else { "no real traffic was hit" }
}

fn rule_in_words(RuleName { cut, name, .. }: &RuleName) -> String {
    match cut {
        Some(cut) => format!("{name} of the cut `{cut}`"),
        None => name.clone(),
    }
}

fn entries_in_words(entries: &[EntryName]) -> String {
    let mut words = Vec::new();
    for EntryName { key, written, .. } in entries.iter().take(MOST_ENTRIES) {
        words.push(match key {
            EntryKey::Ports => format!("the port `{written}`"),
            EntryKey::PeerPorts => format!("the peer's port `{written}`"),
            EntryKey::Peers => format!("the peer `{written}`"),
            EntryKey::Addresses => format!("the address `{written}`"),
        });
    }
    if entries.len() > MOST_ENTRIES {
        words.push(format!("{} more", entries.len() - MOST_ENTRIES));
    }
    in_a_row(words, "and")
}
