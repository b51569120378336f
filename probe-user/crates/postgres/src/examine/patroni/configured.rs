//! Reads the settings that are in force.

use std::collections::BTreeMap;

use serde_json::Value;

use super::rest::answer;
use crate::{access::Access, observe::postgres::inside::first_column};
use netsplit_host::is_here;
use netsplit_protocol::events::Configured;
use netsplit_spec::cluster::{Inventory, Node, PatroniSetup};

/// Only these reach a record or a twin. Others can hold addresses, commands and passwords.
pub(super) const KEYS: [&str; 28] = [
    "ttl",
    "loop_wait",
    "retry_timeout",
    "check_timeline",
    "failsafe_mode",
    "master_start_timeout",
    "master_stop_timeout",
    "maximum_lag_on_failover",
    "maximum_lag_on_syncnode",
    "member_slots_ttl",
    "primary_start_timeout",
    "primary_stop_timeout",
    "synchronous_mode",
    "synchronous_mode_strict",
    "synchronous_node_count",
    "postgresql.remove_data_directory_on_diverged_timelines",
    "postgresql.remove_data_directory_on_rewind_failure",
    "postgresql.use_pg_rewind",
    "postgresql.use_slots",
    "postgresql.parameters.hot_standby_feedback",
    "postgresql.parameters.max_standby_streaming_delay",
    "postgresql.parameters.restart_after_crash",
    "postgresql.parameters.synchronous_commit",
    "postgresql.parameters.wal_keep_size",
    "postgresql.parameters.wal_receiver_status_interval",
    "postgresql.parameters.wal_receiver_timeout",
    "postgresql.parameters.wal_retrieve_retry_interval",
    "postgresql.parameters.wal_sender_timeout",
];

/// Returns `None` if no Patroni answers.
pub(crate) async fn configured(cluster: &Inventory, access: &Access) -> Option<Configured> {
    for node in &cluster.nodes {
        let Some(dynamic) = answer(&access.rest(node), "/config").await else { continue };
        let mut settings = kept(&dynamic.into(), &KEYS);
        if let Some(here) = cluster.nodes.iter().find(|node| is_here(&node.transport)) {
            settings.extend(of_postgres(here, access).await);
        }
        let list = Value::from(answer(&access.rest(node), "/cluster").await.unwrap_or_default());
        let nosync = list["members"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|member| PatroniSetup::is_nosync(&member["tags"]));
        let mut configured = Configured::new(settings);
        configured.nosync.extend(nosync.filter_map(|member| member["name"].as_str()).map(str::to_owned));
        return Some(configured);
    }
    None
}

/// Asks PostgreSQL for its parameters among the keys, because a server's own files can set them, too.
pub(super) async fn of_postgres(node: &Node, access: &Access) -> Vec<(String, String)> {
    let names: Vec<_> = KEYS.iter().filter_map(|key| key.strip_prefix("postgresql.parameters.")).collect();
    let query = format!(
        "SELECT 'postgresql.parameters.' || name || '=' || current_setting(name) FROM pg_settings \
         WHERE name IN ('{}') AND source NOT IN ('default', 'client', 'session')",
        names.join("', '")
    );
    let rows = first_column(node, access, &query).await.unwrap_or_default();
    rows.iter().filter_map(|row| row.split_once('=')).map(|(key, value)| (key.into(), value.into())).collect()
}

/// Returns the values of these keys that are one short word or number.
pub(super) fn kept(all: &Value, keys: &[&str]) -> BTreeMap<String, String> {
    let setting = |key: &&str| {
        let value = key.split('.').try_fold(all, Value::get).filter(|value| !value.is_null())?;
        let word = value.as_str().map_or_else(|| value.to_string(), |text| text.trim().to_owned());
        let is_word = (1..=20).contains(&word.len())
            && word.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c));
        (is_word || value.is_number()).then(|| ((*key).to_owned(), word))
    };
    keys.iter().filter_map(setting).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_harmless_settings_are_kept() {
        let parameters =
            serde_json::json!({"synchronous_commit": "local", "archive_command": "push --key secret"});
        let all = kept(&serde_json::json!({"ttl": 20, "postgresql": {"parameters": parameters}}), &KEYS);
        assert_eq!(all.into_values().collect::<Vec<_>>(), ["local", "20"]);
    }
}
