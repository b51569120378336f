//! Where Patroni writes its log.

use std::{fmt, path::PathBuf};

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

/// A log file, or a unit whose output systemd keeps in its journal: `journal:patroni.service`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum LogLocation {
    File(PathBuf),
    Journal(String),
}

const JOURNAL: &str = "journal:";

impl From<String> for LogLocation {
    fn from(text: String) -> Self {
        text.strip_prefix(JOURNAL)
            .map_or_else(|| Self::File(text.clone().into()), |unit| Self::Journal(unit.to_owned()))
    }
}

impl From<&str> for LogLocation {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl From<PathBuf> for LogLocation {
    fn from(path: PathBuf) -> Self {
        Self::File(path)
    }
}

impl From<LogLocation> for String {
    fn from(log: LogLocation) -> Self {
        log.to_string()
    }
}

impl fmt::Display for LogLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::Journal(unit) => write!(f, "{JOURNAL}{unit}"),
        }
    }
}

impl JsonSchema for LogLocation {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        "LogLocation".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string" })
    }
}
