//! Computes from Patroni's keys what `patronictl list` shows.
//!
//! `patronictl` reads all keys of the scope at once and asks no Patroni. The rules here are those of Patroni 4
//! (`cluster_as_json` in `patroni/utils.py`). They also fit older versions, because the keys differ in the same way:
//! Patroni 3.0 does not know `replication_state` and does not write it either, so a standby is `running` in both. One
//! difference remains. Patroni 3.0 prints `Sync Standby` until the key `sync` is emptied, which happens in the first
//! round after `synchronous_mode` was switched off.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use netsplit_protocol::events::{ClusterMember, ClusterView, SynchronousStandbys};
use netsplit_spec::cluster::{is_on, replayed_hosts};

/// Returns the list for these values. Their keys are without the scope's prefix: `leader`, `members/pg1`, ….
pub(super) fn list(values: &BTreeMap<String, String>) -> ClusterView {
    let config = object(values.get("config"));
    let leader = values.get("leader").map(String::as_str);
    let synchronous = synchronous(values);
    let has_quorum = config
        .get("synchronous_mode")
        .and_then(Value::as_str)
        .is_some_and(|mode| mode.eq_ignore_ascii_case("quorum"));
    let standby_cluster = replayed_hosts(&config).is_some();
    let member = |(key, value): (&String, &String)| {
        let name = key.strip_prefix("members/").filter(|name| !name.contains('/'))?;
        let value = object(Some(value));
        let role = match leader {
            Some(leader) if leader == name && standby_cluster => "standby_leader",
            Some(leader) if leader == name => "leader",
            _ if !synchronous.has(name) => "replica",
            _ if has_quorum => "quorum_standby",
            _ => "sync_standby",
        };
        let text = |key| value.get(key).and_then(Value::as_str).filter(|text| !text.is_empty());
        let streaming = text("replication_state").filter(|_| role != "leader");
        let timeline = value.get("timeline").and_then(Value::as_u64);
        let row = ClusterMember {
            role: role.to_owned(),
            state: streaming.or_else(|| text("state")).unwrap_or_default().to_owned(),
            timeline: timeline.and_then(|timeline| timeline.try_into().ok()),
        };
        Some((name.to_owned(), row))
    };
    ClusterView { members: values.iter().filter_map(member).collect(), paused: is_on(&config, "pause") }
}

/// Returns what the key `sync` says. It can name a member whose own key is gone.
pub(super) fn synchronous(values: &BTreeMap<String, String>) -> SynchronousStandbys {
    let (config, sync) = (object(values.get("config")), object(values.get("sync")));
    let text = |key| sync.get(key).and_then(Value::as_str).unwrap_or_default();
    if !is_on(&config, "synchronous_mode") || replayed_hosts(&config).is_some() || text("leader").is_empty() {
        return SynchronousStandbys::default();
    }
    let names = text("sync_standby").split(',').map(str::trim).filter(|name| !name.is_empty());
    let quorum = sync.get("quorum").and_then(Value::as_u64).and_then(|quorum| quorum.try_into().ok());
    SynchronousStandbys { is_on: true, standbys: names.map(str::to_owned).collect(), quorum }
}

/// Returns whether the list depends on this key, given without the scope's prefix.
pub(super) fn is_listed_from(key: &str) -> bool {
    matches!(key, "leader" | "config" | "sync") || key.starts_with("members/")
}

/// Parses a JSON object. A missing key, or a value that is no object, counts as an empty one.
fn object(value: Option<&String>) -> Map<String, Value> {
    value.and_then(|value| serde_json::from_str(value).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a row for each member, as `patronictl` has it, and the word `paused` in maintenance mode.
    fn listed(keys: &[(&str, &str)]) -> Vec<String> {
        let values = keys.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let list = list(&values);
        let row = |(name, row): (&String, &ClusterMember)| {
            let timeline = row.timeline.map_or_default(|timeline| timeline.to_string());
            format!("{name}|{}|{}|{timeline}", row.role, row.state)
        };
        let paused = list.paused.then(|| "paused".to_owned());
        list.members.iter().map(row).chain(paused).collect()
    }

    const PG1: (&str, &str) = ("members/pg1", r#"{"state":"running","role":"primary","timeline":2}"#);
    const PG2: (&str, &str) = (
        "members/pg2",
        r#"{"state":"running","role":"replica","replication_state":"streaming","timeline":2}"#,
    );
    const SYNC: (&str, &str) = ("sync", r#"{"leader":"pg1","sync_standby":"PG2, pg3","quorum":0}"#);

    #[test]
    fn the_list_of_a_healthy_cluster() {
        let keys = [("leader", "pg1"), PG1, PG2, ("members/pg3", r#"{"state":"running","role":"replica"}"#)];
        assert_eq!(
            listed(&keys),
            ["pg1|leader|running|2", "pg2|replica|streaming|2", "pg3|replica|running|"]
        );
        assert_eq!(listed(&[]), Vec::<String>::new());
    }

    #[test]
    fn the_leader_key_makes_the_leader_and_nothing_else_does() {
        assert_eq!(listed(&[PG1, PG2]), ["pg1|replica|running|2", "pg2|replica|streaming|2"]);
        assert_eq!(listed(&[("leader", "pg2"), PG1, PG2])[1], "pg2|leader|running|2");
        // A leader without a member key is not on the list.
        assert_eq!(listed(&[("leader", "pg3"), PG1]), ["pg1|replica|running|2"]);
    }

    #[test]
    fn modes_of_the_cluster() {
        let second = |config: &str, sync: (&str, &str)| {
            listed(&[("config", config), ("leader", "pg1"), PG1, PG2, sync]).swap_remove(1)
        };
        for (config, sync, expected) in [
            (r#"{"synchronous_mode":true}"#, SYNC, "pg2|sync_standby|streaming|2"),
            (r#"{"synchronous_mode":"on"}"#, SYNC, "pg2|sync_standby|streaming|2"),
            (r#"{"synchronous_mode":"quorum"}"#, SYNC, "pg2|quorum_standby|streaming|2"),
            (r#"{"synchronous_mode":false}"#, SYNC, "pg2|replica|streaming|2"),
            (
                r#"{"synchronous_mode":true}"#,
                ("sync", r#"{"sync_standby":"pg2"}"#),
                "pg2|replica|streaming|2",
            ),
            (r#"{"synchronous_mode":true}"#, ("sync", "{"), "pg2|replica|streaming|2"),
            (
                r#"{"synchronous_mode":true,"standby_cluster":{"host":"10.0.0.1"}}"#,
                SYNC,
                "pg2|replica|streaming|2",
            ),
            ("", SYNC, "pg2|replica|streaming|2"),
        ] {
            assert_eq!(second(config, sync), expected, "{config} {sync:?}");
        }
        let streams = ("members/pg1", r#"{"state":"running","replication_state":"streaming"}"#);
        let standby = ("config", r#"{"standby_cluster":{"port":5432}}"#);
        assert_eq!(listed(&[standby, ("leader", "pg1"), streams]), ["pg1|standby_leader|streaming|"]);
    }

    #[test]
    fn a_standby_without_its_member_key_can_still_be_synchronous() {
        let keys = [("config", r#"{"synchronous_mode":"quorum"}"#), SYNC];
        let key = synchronous(&keys.map(|(key, value)| (key.to_owned(), value.to_owned())).into());
        assert_eq!((key.standbys.contains("pg3"), key.quorum), (true, Some(0)));
    }

    #[test]
    fn maintenance_mode() {
        for (config, paused) in [
            (r#"{"pause":true}"#, true),
            (r#"{"pause":"on"}"#, true),
            (r#"{"pause":1}"#, true),
            (r#"{"pause":false}"#, false),
            (r#"{"pause":null}"#, false),
            (r#"{"ttl":30}"#, false),
            ("[]", false),
        ] {
            assert_eq!(listed(&[("config", config)]).len(), usize::from(paused), "{config}");
        }
    }

    #[test]
    fn only_member_keys_are_listed_even_if_their_values_are_broken() {
        let keys = [
            ("members/pg1", "{"),
            ("members/pg1/odd", "{}"),
            ("status", "{}"),
            ("members/pg2", r#"{"state":"stopped","replication_state":"","timeline":"unknown"}"#),
        ];
        assert_eq!(listed(&keys), ["pg1|replica||", "pg2|replica|stopped|"]);
    }
}
