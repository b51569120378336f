//! The harm of a cut, and its words in a map's journal and result.

use std::{borrow::Cow, cmp::Ordering};

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::harm_words::{HarmWord, HarmWords};
use netsplit_history::Harm;

/// A harm that a cut did. The worst comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CutHarm {
    kind: Harm,
    /// Whether it is an outage that lasted until the cut ended.
    is_until_healed: bool,
}

impl CutHarm {
    pub const OUTAGE_UNTIL_HEALED: Self = Self { kind: Harm::Outage, is_until_healed: true };

    /// Returns a harm as a map counts it. All limits of the standbys count as [`Harm::StaleReads`].
    pub const fn new(kind: Harm) -> Self {
        let kind = if matches!(kind, Harm::Unreplicated) { Harm::StaleReads } else { kind };
        Self { kind, is_until_healed: false }
    }

    pub fn kind(self) -> Harm {
        self.kind
    }

    pub fn is_until_healed(self) -> bool {
        self.is_until_healed
    }
}

impl Ord for CutHarm {
    fn cmp(&self, other: &Self) -> Ordering {
        self.kind.cmp(&other.kind).then(other.is_until_healed.cmp(&self.is_until_healed))
    }
}

impl PartialOrd for CutHarm {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

const WORDS: HarmWords<CutHarm> = HarmWords(&[
    HarmWord {
        harm: CutHarm::new(Harm::WrongData),
        word: "lost-writes",
        meaning: "Acknowledged writes of any client were lost. Or writes are on only some nodes, or broke `stored_twice` or `failed_but_stored`.",
    },
    HarmWord {
        harm: CutHarm::new(Harm::NoRecovery),
        word: "no-recovery",
        meaning: "The cluster did not become healthy after the cut.",
    },
    HarmWord {
        harm: CutHarm::new(Harm::SplitBrain),
        word: "split-brain",
        meaning: "Two nodes were writable, or held a virtual address, at the same time.",
    },
    HarmWord {
        harm: CutHarm::OUTAGE_UNTIL_HEALED,
        word: "outage-until-healed",
        meaning: "Clients could not write for longer than is acceptable, and that lasted until the cut ended.",
    },
    HarmWord {
        harm: CutHarm::new(Harm::Outage),
        word: "long-outage",
        meaning: "Clients could not write for longer than is acceptable, and that ended before the cut did, or began after it. Or they lost \
                  the cluster again and again, or their writes broke `latency`.",
    },
    HarmWord {
        harm: CutHarm::new(Harm::PartialOutage),
        word: "stranded",
        meaning: "One place could not write while another one could.",
    },
    HarmWord {
        harm: CutHarm::new(Harm::StaleReads),
        word: "stale-reads",
        meaning: "The standbys broke a limit: reads were too old or had no answer, or writes reached no standby.",
    },
]);

impl Serialize for CutHarm {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        WORDS.write(*self, serializer)
    }
}

impl<'de> Deserialize<'de> for CutHarm {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        WORDS.read(deserializer)
    }
}

impl JsonSchema for CutHarm {
    fn schema_name() -> Cow<'static, str> {
        "MapHarm".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        WORDS.schema("The kinds of harm, the worst first. All verbs have this order.")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, to_value};

    use super::*;

    #[test]
    fn each_harm_has_a_word_and_the_order_of_all_verbs() {
        use Harm::{NoRecovery, Outage, PartialOutage, SplitBrain, StaleReads, Unreplicated, WrongData};
        let all = [WrongData, NoRecovery, SplitBrain, Outage, PartialOutage, Unreplicated, StaleReads];
        assert!(all.is_sorted() && all.map(CutHarm::new).is_sorted());
        assert!(WORDS.0.is_sorted_by_key(|row| row.harm));
        for harm in all.map(CutHarm::new).into_iter().chain([CutHarm::OUTAGE_UNTIL_HEALED]) {
            assert_eq!(from_value::<CutHarm>(to_value(harm).unwrap()).unwrap(), harm);
        }
    }
}
