//! The words for harm in a hunt's journal and result.

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use netsplit_history::Harm;

/// The kinds of harm, the worst first.
#[derive(JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum StoredHuntHarm {
    /// Acknowledged writes were lost. Or writes are on only some nodes, are stored twice, or are stored although they failed.
    LostWrites,
    /// The cluster did not become healthy again, although netsplit had undone everything.
    NotHealthy,
    /// Two nodes were writable, or held a virtual address, at the same time.
    SplitBrain,
    /// Clients could not write for longer than is acceptable. Or they were served too badly for another limit, which the story names.
    Outage,
}

impl StoredHuntHarm {
    fn store(harm: Harm) -> Self {
        match harm {
            Harm::WrongData => Self::LostWrites,
            Harm::NoRecovery => Self::NotHealthy,
            Harm::SplitBrain => Self::SplitBrain,
            Harm::Outage | Harm::PartialOutage | Harm::Unreplicated | Harm::StaleReads => Self::Outage,
        }
    }

    fn into_harm(self) -> Harm {
        match self {
            Self::LostWrites => Harm::WrongData,
            Self::NotHealthy => Harm::NoRecovery,
            Self::SplitBrain => Harm::SplitBrain,
            Self::Outage => Harm::Outage,
        }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
pub(super) fn serialize<S: Serializer>(harm: &Harm, serializer: S) -> Result<S::Ok, S::Error> {
    StoredHuntHarm::store(*harm).serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Harm, D::Error> {
    StoredHuntHarm::deserialize(deserializer).map(StoredHuntHarm::into_harm)
}

#[expect(clippy::ref_option, clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
pub(super) fn serialize_optional<S: Serializer>(
    harm: &Option<Harm>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    harm.map(StoredHuntHarm::store).serialize(serializer)
}

pub(super) fn deserialize_optional<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Harm>, D::Error> {
    Ok(Option::deserialize(deserializer)?.map(StoredHuntHarm::into_harm))
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json, to_value};

    use super::*;
    use crate::hunt::WorstHarm;

    #[test]
    fn each_stored_word_is_written_again_and_keeps_its_rank() {
        let stored = ["lost-writes", "not-healthy", "split-brain", "outage"]
            .map(|kind| json!({ "kind": kind, "story": "" }));
        let read: Vec<WorstHarm> = from_value(json!(stored)).unwrap();
        assert!(read.is_sorted());
        assert_eq!(to_value(read).unwrap(), json!(stored));
        let partial = WorstHarm { kind: Harm::PartialOutage, story: String::new() };
        assert_eq!(to_value(partial).unwrap(), stored[3]);
    }
}
