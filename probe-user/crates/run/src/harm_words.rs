//! The words that a stored file has for harm. Hunts and maps each have their own.

use schemars::{Schema, json_schema};
use serde::{Deserialize, Deserializer, Serializer, de, ser};
use serde_json::json;

/// A file's words for the harms of the type `H`, the worst first.
pub(crate) struct HarmWords<H: 'static>(pub(crate) &'static [HarmWord<H>]);

pub(crate) struct HarmWord<H> {
    pub(crate) harm: H,
    pub(crate) word: &'static str,
    /// Its description in the file's schema.
    pub(crate) meaning: &'static str,
}

impl<H: Copy + PartialEq> HarmWords<H> {
    pub(crate) fn write<S: Serializer>(&self, harm: H, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0.iter().find(|row| row.harm == harm) {
            Some(row) => serializer.serialize_str(row.word),
            None => Err(ser::Error::custom("the file has no word for this harm")),
        }
    }

    pub(crate) fn read<'de, D: Deserializer<'de>>(&self, deserializer: D) -> Result<H, D::Error> {
        let word = String::deserialize(deserializer)?;
        match self.0.iter().find(|row| row.word == word) {
            Some(row) => Ok(row.harm),
            None => Err(de::Error::custom(format!("unknown harm `{word}`"))),
        }
    }

    pub(crate) fn schema(&self, description: &str) -> Schema {
        let each = self
            .0
            .iter()
            .map(|row| json!({ "description": row.meaning, "type": "string", "const": row.word }));
        json_schema!({ "description": description, "oneOf": each.collect::<Vec<_>>() })
    }
}
