//! The words of each warning. They have no capital and no full stop, so that a verdict's reason can have them.

use super::{EntryName, RuleName, Warning};
use netsplit_spec::{document::in_a_row, policy::EntryKey};

/// The number of ports and peers that one sentence names. JSON has all.
const MOST_ENTRIES: usize = 8;

impl Warning {
    /// Returns what netsplit saw.
    pub fn fact(&self) -> String {
        match self {
            Self::UnusedRule { rule, node, in_words, hit_monitoring } => format!(
                "{}, which has «{in_words}» on {node}, may have tested nothing: {}",
                rule_in_words(rule),
                seen(*hit_monitoring)
            ),
            Self::UnusedEntries { rule, entries, hit_monitoring } => {
                let (rule, entries) = (rule_in_words(rule), entries_in_words(entries));
                format!("in {rule}, {entries} may have tested nothing: {}", seen(*hit_monitoring))
            }
            Self::UncountedEntries { rule, entries } => format!(
                "in {}, it is unknown whether {} met real traffic: netsplit has no separate count",
                rule_in_words(rule),
                entries_in_words(entries)
            ),
            Self::OtherCut { cut } => format!("another command had the cut {cut} in force during the run"),
            Self::UnprovenCut { doubt } => format!("the cut is not proven: {doubt}"),
            Self::InexactCut { what } => format!("the cut may differ from what you mean: {what}"),
            Self::FailedReads { client, failed, all } => format!(
                "the reads of {client} failed again and again: {failed} of {all}. `read_outage` counts only the time without any answer"
            ),
            Self::LostSlots { slots, primary } => {
                let noun = if slots.len() == 1 { "slot" } else { "slots" };
                format!("the new primary {primary} took over without the logical {noun} {}", quoted(slots))
            }
            Self::LostOutsideStandbys { standbys } => format!(
                "{}, outside the inventory, stopped streaming. If a standby there was promoted, the results miss that",
                quoted(standbys)
            ),
        }
    }

    /// Returns what the user can do about it.
    pub fn next_step(&self) -> &'static str {
        match self {
            Self::UnusedRule { .. } => {
                "check its ports, peers and direction, or give it `must_hit = false` if its path is idle"
            }
            Self::UnusedEntries { entries, .. } if entries.len() == 1 => "check it for a typo, or remove it",
            Self::UnusedEntries { .. } => "check them for a typo, or remove them",
            Self::UncountedEntries { .. } => "give each such entry a rule of its own",
            Self::OtherCut { .. } => "repeat the run without it",
            Self::UnprovenCut { .. } | Self::InexactCut { .. } => "`netsplit explain` shows the cut",
            Self::FailedReads { .. } => {
                "look for a standby or a pooler that gets reads, but cannot answer them"
            }
            Self::LostSlots { .. } => {
                "to keep a slot, name it in `slots` of Patroni's dynamic configuration, or use the failover slots of PostgreSQL 17"
            }
            Self::LostOutsideStandbys { .. } => "check its role and its connection",
        }
    }
}

fn quoted(names: &[String]) -> String {
    in_a_row(names.iter().map(|name| format!("`{name}`")), "and")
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
    for EntryName { key, written, has_no_server, .. } in entries.iter().take(MOST_ENTRIES) {
        let remark = if *has_no_server { " (nothing listens there)" } else { "" };
        words.push(match key {
            EntryKey::Ports => format!("the port `{written}`{remark}"),
            EntryKey::PeerPorts => format!("the peer's port `{written}`{remark}"),
            EntryKey::Peers => format!("the peer `{written}`"),
            EntryKey::Addresses => format!("the address `{written}`"),
        });
    }
    if entries.len() > MOST_ENTRIES {
        words.push(format!("{} more", entries.len() - MOST_ENTRIES));
    }
    in_a_row(words, "and")
}
