//! The harm of a cut, and its words in a map's journal and result.

use std::cmp::Ordering;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use netsplit_history::Harm;

/// A harm that a cut did. The worst comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(from = "StoredMapHarm", into = "StoredMapHarm")]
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

/// The kinds of harm, the worst first. All verbs have this order.
#[derive(JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum StoredMapHarm {
    /// Acknowledged writes of any client were lost. Or writes are on only some nodes, or broke `stored_twice` or `failed_but_stored`.
    LostWrites,
    /// The cluster did not become healthy after the cut.
    NoRecovery,
    /// Two nodes were writable, or held a virtual address, at the same time.
    SplitBrain,
    /// Clients could not write for longer than is acceptable, and that lasted until the cut ended.
    OutageUntilHealed,
    /// Clients could not write for longer than is acceptable, and that ended before the cut did, or began after it. Or they lost
    /// the cluster again and again, or their writes broke `latency`.
    LongOutage,
    /// One place could not write while another one could.
    Stranded,
    /// The standbys broke a limit: reads were too old or had no answer, or writes reached no standby.
    StaleReads,
}

impl From<CutHarm> for StoredMapHarm {
    fn from(harm: CutHarm) -> Self {
        match harm.kind {
            Harm::WrongData => Self::LostWrites,
            Harm::NoRecovery => Self::NoRecovery,
            Harm::SplitBrain => Self::SplitBrain,
            Harm::Outage if harm.is_until_healed => Self::OutageUntilHealed,
            Harm::Outage => Self::LongOutage,
            Harm::PartialOutage => Self::Stranded,
            Harm::Unreplicated | Harm::StaleReads => Self::StaleReads,
        }
    }
}

impl From<StoredMapHarm> for CutHarm {
    fn from(stored: StoredMapHarm) -> Self {
        match stored {
            StoredMapHarm::LostWrites => Self::new(Harm::WrongData),
            StoredMapHarm::NoRecovery => Self::new(Harm::NoRecovery),
            StoredMapHarm::SplitBrain => Self::new(Harm::SplitBrain),
            StoredMapHarm::OutageUntilHealed => Self::OUTAGE_UNTIL_HEALED,
            StoredMapHarm::LongOutage => Self::new(Harm::Outage),
            StoredMapHarm::Stranded => Self::new(Harm::PartialOutage),
            StoredMapHarm::StaleReads => Self::new(Harm::StaleReads),
        }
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
        assert!(CutHarm::OUTAGE_UNTIL_HEALED < CutHarm::new(Outage));
        for harm in all.map(CutHarm::new).into_iter().chain([CutHarm::OUTAGE_UNTIL_HEALED]) {
            assert_eq!(from_value::<CutHarm>(to_value(harm).unwrap()).unwrap(), harm);
        }
    }
}
