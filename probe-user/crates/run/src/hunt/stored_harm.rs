//! The words for harm in a hunt's journal and result.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::harm::kind_of_find;
use crate::harm_words::{HarmWord, HarmWords};
use netsplit_history::Harm;

const WORDS: HarmWords<Harm> = HarmWords(&[
    HarmWord {
        harm: Harm::WrongData,
        word: "lost-writes",
        meaning: "Acknowledged writes were lost. Or writes are on only some nodes, are stored twice, or are stored although they failed.",
    },
    HarmWord {
        harm: Harm::NoRecovery,
        word: "not-healthy",
        meaning: "The cluster did not become healthy again, although netsplit had undone everything.",
    },
    HarmWord {
        harm: Harm::SplitBrain,
        word: "split-brain",
        meaning: "Two nodes were writable, or held a virtual address, at the same time.",
    },
    HarmWord {
        harm: Harm::Outage,
        word: "outage",
        meaning: "Clients could not write for longer than is acceptable. Or they were served too badly for another limit, which the story names.",
    },
]);

/// Stores a field of the type [`Harm`], by `#[serde(with = "StoredHarm")]`.
pub(super) struct StoredHarm;

impl StoredHarm {
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    pub(super) fn serialize<S: Serializer>(harm: &Harm, serializer: S) -> Result<S::Ok, S::Error> {
        WORDS.write(kind_of_find(*harm), serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Harm, D::Error> {
        WORDS.read(deserializer)
    }
}

impl JsonSchema for StoredHarm {
    fn schema_name() -> Cow<'static, str> {
        "HarmKind".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        WORDS.schema("The kinds of harm, the worst first.")
    }
}

/// Stores a field of the type `Option<Harm>`.
pub(super) mod optional {
    use super::{Deserialize, Deserializer, Harm, Serialize, Serializer, StoredHarm};

    #[derive(Serialize, Deserialize)]
    struct PresentHarm(#[serde(with = "StoredHarm")] Harm);

    #[expect(clippy::ref_option, clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    pub(in crate::hunt) fn serialize<S: Serializer>(
        harm: &Option<Harm>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        harm.map(PresentHarm).serialize(serializer)
    }

    pub(in crate::hunt) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Harm>, D::Error> {
        Ok(Option::deserialize(deserializer)?.map(|PresentHarm(harm)| harm))
    }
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
