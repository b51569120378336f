//! What servers say of themselves: their logs, and their settings.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::Payload;

/// What stands for text that a record leaves out.
pub const LEFT_OUT: &str = "[…]";

/// A line of a server's log, or what a process of PostgreSQL waits for.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ServerLine {
    /// The name of the server, or of its log.
    pub server: String,
    /// The line, or its beginning if it is very long.
    pub text: String,
    /// The number of earlier lines of the same kind that the record has left out since it kept one.
    pub left_out: u32,
}

impl ServerLine {
    pub fn new(server: &str, text: &str) -> Self {
        Self { server: server.to_owned(), text: netsplit_base::visible::without_colours(text), left_out: 0 }
    }
}

impl Payload for ServerLine {
    fn in_words(&self) -> String {
        format!("{}: {}", self.server, self.text)
    }
}

/// A log of an unknown format, or an application, has had a line that the record does not quote.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct LogsLeftOut {}

impl Payload for LogsLeftOut {
    fn in_words(&self) -> String {
        "some lines of logs are left out".to_owned()
    }
}

/// The settings that decide a failover, as the cluster has answered at the start of a run.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Configured {
    /// The values by their keys in Patroni's dynamic configuration, such as `postgresql.use_pg_rewind`. Keys that it lacks are missing.
    pub settings: BTreeMap<String, String>,
    /// The members that a tag keeps from being synchronous standbys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nosync: Vec<String>,
}

impl Configured {
    pub fn new(settings: BTreeMap<String, String>) -> Self {
        Self { settings, nosync: Vec::new() }
    }

    /// Returns the settings with the types that Patroni's answer had.
    pub fn typed(&self) -> Map<String, Value> {
        let typed = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| Value::from(text));
        self.settings.iter().map(|(key, value)| (key.clone(), typed(value))).collect()
    }
}

impl Payload for Configured {}
