//! The reasons for which a run may have tested less than its scenario says, or its figures show less than happened. Each has one consequence.

mod words;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use netsplit_base::consequence::Consequence;
use netsplit_spec::{
    policy::{EntryKey, PortRange},
    proof::CutDoubt,
};

/// A reason for which a run may have tested less, or something else, than its scenario says. Or harm that no figure shows.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Warning {
    /// A rule hit no real traffic on any node, and has no `must_hit = false`. The run is invalid.
    UnusedRule {
        /// The rule.
        rule: RuleName,
        /// The first node that enforced it.
        node: String,
        /// The rule on that node, in words.
        in_words: String,
        /// Whether it hit netsplit's observers.
        hit_monitoring: bool,
    },
    /// A rule hit real traffic, but none at these of its ports, or from these of its peers. The run is invalid if one of these ports has no server.
    UnusedEntries {
        /// The rule.
        rule: RuleName,
        /// The ports and peers.
        entries: Vec<EntryName>,
        /// Whether each of them met netsplit's observers.
        hit_monitoring: bool,
    },
    /// It is unknown whether these ports and peers met real traffic, because the kernel has no separate count for them. The run does not pass
    /// if one of these ports has no server.
    UncountedEntries {
        /// The rule.
        rule: RuleName,
        /// The ports and peers.
        entries: Vec<EntryName>,
    },
    /// Another command had a cut in force on the cluster during the run. The run does not pass.
    OtherCut {
        /// The id of that cut.
        cut: String,
    },
    /// Packets may have had a way around a cut, or netsplit could not probe each of its pairs of hosts. The run does not pass.
    UnprovenCut {
        /// The reason.
        doubt: CutDoubt,
    },
    /// A cut may do something else than its policy seems to say, such as hit netsplit's own clients.
    InexactCut {
        /// The way, and what to write instead.
        what: String,
    },
    /// A reader's reads failed again and again, with answers between them. So `read_outage` stays short.
    FailedReads {
        /// The reader's name.
        client: String,
        /// How many of its reads failed.
        failed: usize,
        /// How many reads it made from the first failed one to the last.
        all: usize,
    },
    /// The primary had these logical slots before the fault. After a promotion, the primary lacks them.
    LostSlots {
        /// Their names.
        slots: Vec<String>,
        /// The primary at the end.
        primary: String,
    },
    /// Standbys that the inventory lacks streamed before the fault. No node lists them at the end.
    LostOutsideStandbys {
        /// Their names in `pg_stat_replication`.
        standbys: Vec<String>,
    },
}

impl Warning {
    pub fn consequence(&self) -> Consequence {
        match self {
            Self::UnusedRule { .. } => Consequence::Invalid,
            Self::UnusedEntries { entries, .. } if has_a_typo(entries) => Consequence::Invalid,
            Self::UncountedEntries { entries, .. } if has_a_typo(entries) => Consequence::Unknown,
            Self::OtherCut { .. } => Consequence::Unknown,
            Self::UnprovenCut { doubt } => doubt.kind.consequence(),
            // The cut has closed these ports and peers as written, and the cluster did not use them.
            Self::UnusedEntries { .. }
            | Self::UncountedEntries { .. }
            // The cut was as written.
            | Self::InexactCut { .. }
            // No limit is about single failed reads.
            | Self::FailedReads { .. }
            // The figure `lost_slots` judges these.
            | Self::LostSlots { .. }
            // These lie outside the inventory.
            | Self::LostOutsideStandbys { .. } => Consequence::Note,
        }
    }
}

fn has_a_typo(entries: &[EntryName]) -> bool {
    entries.iter().any(|entry| entry.has_no_server)
}

/// A rule or a topology of a cut.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct RuleName {
    /// The name that the step gave the cut. Missing if the run has only one cut.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut: Option<String>,
    /// Its place in the policy, from 0.
    pub index: usize,
    /// Its name in messages, such as `rule 2` or `topology 1`.
    pub name: String,
}

/// A port or a peer of a rule.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct EntryName {
    /// The list that has it.
    pub key: EntryKey,
    /// Its text in the policy, such as `6432` or `@replica`.
    pub written: String,
    /// The ports that it means. Missing for a peer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<PortRange>,
    /// Whether it is a port's number on which no machine of the cluster listened. Missing if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_no_server: bool,
}
