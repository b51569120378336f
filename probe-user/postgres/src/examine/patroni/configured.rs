//! Reads the settings that are in force.

use std::collections::BTreeMap;

use serde_json::Value;

use super::rest::answer;
use crate::{access::Access, observe::postgres::inside::first_column};
use netsplit_host::is_here;
use netsplit_model::{cluster::Inventory, events::Configured};

/// A record keeps only these. Others can hold commands and passwords.
const KEYS: [&str; 15] = [
    "ttl",
    "loop_wait",
    "retry_timeout",
    "check_timeline",
    "failsafe_mode",
    "master_start_timeout",
    "maximum_lag_on_failover",
    "primary_start_timeout",
    "synchronous_mode",
    "synchronous_mode_strict",
    "synchronous_node_count",
    "postgresql.remove_data_directory_on_rewind_failure",
    "postgresql.use_pg_rewind",
    "postgresql.parameters.synchronous_commit",
    "postgresql.parameters.wal_sender_timeout",
];

/// A server's own files can set these, too.
const OF_POSTGRES: &str = "SELECT 'postgresql.parameters.' || name || '=' || current_setting(name) FROM pg_settings \
    WHERE name IN ('synchronous_commit', 'wal_sender_timeout') AND source NOT IN ('default', 'client', 'session')";

/// Returns `None` if no Patroni answers.
pub(crate) async fn configured(cluster: &Inventory, access: &Access) -> Option<Configured> {
    for node in &cluster.nodes {
        let Some(dynamic) = answer(&access.rest(node), "/config").await else { continue };
        let mut settings = kept(&dynamic.into());
        if let Some(here) = cluster.nodes.iter().find(|node| is_here(&node.transport)) {
            let rows = first_column(here, access, OF_POSTGRES).await.unwrap_or_default();
            settings.extend(
                rows.iter()
                    .filter_map(|row| row.split_once('='))
                    .map(|(key, value)| (key.into(), value.into())),
            );
        }
        return Some(Configured::new(settings));
    }
    None
}

fn kept(dynamic: &Value) -> BTreeMap<String, String> {
    let setting = |key: &str| {
        let value = key.split('.').try_fold(dynamic, Value::get).filter(|value| !value.is_null())?;
        Some((key.to_owned(), value.as_str().map_or_else(|| value.to_string(), str::to_owned)))
    };
    KEYS.into_iter().filter_map(setting).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_harmless_settings_are_kept() {
        let parameters =
            serde_json::json!({"synchronous_commit": "local", "archive_command": "push --key secret"});
        let all = kept(&serde_json::json!({"ttl": 20, "postgresql": {"parameters": parameters}}));
        assert_eq!(all.into_values().collect::<Vec<_>>(), ["local", "20"]);
    }
}
