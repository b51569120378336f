//! A user's changes to a lab's configuration, for settings that have no option of their own.

use std::{fmt, str::FromStr};

use serde_json::{Map, Value, json};

use super::{Shape, shape::Follows};
use crate::layout::Machine;
use netsplit_spec::cluster::{Client, LabFacts, PatroniSetup, Timings, lab_setting, merge};

#[derive(Clone, Debug, Default, clap::Args)]
pub struct Settings {
    /// Change Patroni's dynamic configuration, as `patronictl edit-config --set` does, for example `synchronous_mode=true`.
    ///
    /// A lab in network namespaces has more keys. `haproxy.inter=1s` changes HAProxy's checks, and so do `fastinter`, `downinter`, `fall`, `rise`,
    /// `timeout_connect`, `timeout_check` and `shutdown_sessions`. `cluster.nodes=5`, `cluster.etcd=pg1+pg2+dcs`, `cluster.pgbouncer=true` and
    /// `cluster.round_trip=20ms` change the machines. `client.route=hosts` gives clients a list of all hosts instead of HAProxy, and
    /// `client.connect_timeout=SECONDS` is libpq's.
    ///
    /// `cluster.layout=pooled` puts etcd, pgbouncer and HAProxy on each node, behind a virtual address. `client.route=address` keeps such an address
    /// on the primary. `cluster.names=true` adds a DNS server, and `cluster.postgres=16` chooses PostgreSQL's version.
    ///
    /// `etcd.election_timeout=5s` and `etcd.heartbeat_interval=500ms` change etcd's members.
    ///
    /// With `--system`, it changes a variable of the file's `env`.
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub dynamic: Vec<Setting>,
    /// Give a node one of Patroni's tags, for example `pg3.nofailover=true`.
    #[arg(long = "tag", value_name = "NODE.TAG=VALUE", value_parser = Setting::tag)]
    pub tags: Vec<Setting>,
}

/// A setting and its value, as the user wrote them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting(String);

impl FromStr for Setting {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        lab_setting::check(text).map(|()| Self(text.to_owned()))
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Setting {
    /// Reads a node's tag.
    pub fn tag(text: &str) -> Result<Self, String> {
        if text.split_once('.').is_some_and(|(node, _)| lab_setting::NODE_NAMES.contains(&node)) {
            text.parse()
        } else {
            Err(format!("`{text}` is no tag of a node: write NODE.TAG=VALUE, such as `pg3.nofailover=true`"))
        }
    }

    /// Returns the value inside the tables that the key names. Only the names of PostgreSQL's parameters have dots of their own.
    fn nested(&self) -> Value {
        let (key, value) = self.0.split_once('=').unwrap_or((&self.0, ""));
        let value = serde_json::from_str(value).unwrap_or_else(|_| value.into());
        let keys: Vec<_> = match key.strip_prefix("postgresql.parameters.") {
            Some(parameter) => vec!["postgresql", "parameters", parameter],
            None => key.split('.').collect(),
        };
        keys.iter().rev().fold(value, |value, key| json!({ *key: value }))
    }
}

impl Settings {
    /// Returns the settings of a lab that is up.
    pub(crate) fn of(lab: &LabFacts) -> Self {
        let read = |texts: &[String]| texts.iter().cloned().map(Setting).collect();
        Self { dynamic: read(&lab.set), tags: read(&lab.tags) }
    }

    /// Changes the dynamic configuration of a new cluster.
    pub(crate) fn change(&self, dynamic: &mut Value) {
        for setting in self.dynamic.iter().filter(|setting| !lab_setting::is_own(&setting.0)) {
            merge(dynamic, setting.nested());
        }
    }

    /// Returns the first setting that is about the machines, `HAProxy` or the clients, and not about Patroni or its store.
    pub fn beyond_patroni(&self) -> Option<&Setting> {
        self.dynamic.iter().find(|setting| lab_setting::is_own(&setting.0) && !setting.0.starts_with("etcd."))
    }

    pub fn etcd_timeouts(&self) -> lab_setting::EtcdTimeouts {
        lab_setting::EtcdTimeouts::of_lab(&self.texts())
    }

    pub(crate) fn texts(&self) -> Vec<String> {
        self.dynamic.iter().map(ToString::to_string).collect()
    }

    /// Returns how clients connect, if that is not the default.
    pub(crate) fn client(&self, shape: &Shape) -> Option<Client> {
        let is_by_haproxy = !self.lists_hosts() && shape.virtual_address != Some(Follows::Primary);
        let is_usual = is_by_haproxy && !shape.has_names && self.connect_timeout().is_none();
        (!is_usual).then(|| Client { connect: self.route(shape, Machine::HA), from: None })
    }

    pub(crate) fn is_pooled(&self) -> bool {
        self.value(lab_setting::LAYOUT) == Some("pooled")
    }

    fn lists_hosts(&self) -> bool {
        self.value(lab_setting::ROUTE) == Some("hosts")
    }

    fn connect_timeout(&self) -> Option<&str> {
        self.value(lab_setting::CONNECT_TIMEOUT).filter(|seconds| seconds.parse() != Ok(0_u16))
    }

    /// Returns the connection string of clients whose `HAProxy` runs on this machine.
    pub(crate) fn route(&self, shape: &Shape, proxy: Machine) -> String {
        let route = if self.lists_hosts() {
            let hosts: Vec<_> = shape.nodes.iter().map(|host| shape.host(*host)).collect();
            let ports = vec![shape.port().to_string(); hosts.len()];
            format!("host={} port={} target_session_attrs=read-write", hosts.join(","), ports.join(","))
        } else {
            format!("host={} port={}", shape.host(shape.entry(proxy)), shape.entry_port())
        };
        route + &self.connect_timeout().map_or_default(|seconds| format!(" connect_timeout={seconds}"))
    }

    pub(crate) fn value(&self, key: &str) -> Option<&str> {
        lab_setting::value(self.dynamic.iter().map(|setting| &setting.0), key)
    }

    /// Returns the tags of all nodes that have some.
    pub(crate) fn by_node(&self) -> Map<String, Value> {
        let mut all = json!({});
        for tag in &self.tags {
            merge(&mut all, tag.nested());
        }
        all.as_object().cloned().unwrap_or_default()
    }

    /// Returns the timings with the changes.
    pub fn timings(&self, timings: Timings) -> Timings {
        timings.configured(&self.changes())
    }

    /// Returns the settings that decide how Patroni reacts to a fault.
    pub(crate) fn setup(&self) -> PatroniSetup {
        let mut setup = PatroniSetup::default();
        for (node, tags) in self.by_node() {
            setup.tag(&node, &tags);
        }
        if self.dynamic.is_empty() { setup } else { setup.configured(&self.changes()) }
    }

    pub(crate) fn changes(&self) -> Map<String, Value> {
        let mut changes = json!({});
        self.change(&mut changes);
        changes.as_object().cloned().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(dynamic: &[&str], tags: &[&str]) -> Settings {
        Settings {
            dynamic: dynamic.iter().map(|text| text.parse().expect("a setting")).collect(),
            tags: tags.iter().map(|text| Setting::tag(text).expect("a tag")).collect(),
        }
    }

    #[test]
    fn settings_change_what_they_name_and_leave_the_rest() {
        let settings = settings(
            &["synchronous_mode=quorum", "postgresql.parameters.auto_explain.log_analyze=on", "ttl=60"],
            &["pg3.nofailover=true", "pg3.clonefrom=true", "pg1.failover_priority=2"],
        );
        let mut dynamic = json!({"ttl": 30, "postgresql": {"use_slots": true}});
        settings.change(&mut dynamic);
        assert_eq!(
            dynamic,
            json!({
                "ttl": 60,
                "synchronous_mode": "quorum",
                "postgresql": {"use_slots": true, "parameters": {"auto_explain.log_analyze": "on"}},
            })
        );
        assert_eq!(settings.by_node()["pg3"], json!({"nofailover": true, "clonefrom": true}));
        let setup = settings.setup();
        assert_eq!((setup.synchronous, setup.failsafe), (Some(true), Some(false)));
        assert!(setup.nofailover.iter().eq(["pg3"]));
        assert_eq!(settings.timings(Timings::FAST), Timings { ttl: 60, ..Timings::FAST });
    }

    #[test]
    fn settings_for_haproxy_and_clients_do_not_reach_patroni() {
        let own = settings(&["haproxy.shutdown_sessions=false", "client.route=hosts"], &[]);
        assert!(own.changes().is_empty());
        let shape = Shape::of(&crate::Options::default());
        let connect = |dynamic: &[&str]| settings(dynamic, &[]).client(&shape).map(|client| client.connect);
        let hosts =
            "host=10.88.0.11,10.88.0.12,10.88.0.13 port=5432,5432,5432 target_session_attrs=read-write";
        assert_eq!(connect(&["client.connect_timeout=0"]), None);
        assert_eq!(connect(&["client.route=hosts", "client.connect_timeout=0"]).as_deref(), Some(hosts));
        assert_eq!(
            connect(&["client.connect_timeout=2"]).as_deref(),
            Some("host=10.88.0.30 port=5000 connect_timeout=2")
        );
    }

    #[test]
    fn invalid_settings_are_refused() {
        for bad in ["", "=", "a", "a=", "=1", "a..b=1", ".a=1"] {
            assert!(bad.parse::<Setting>().is_err(), "{bad}");
        }
        for bad in ["nofailover=true", "pg8.nofailover=true", "ha.nofailover=true", "pg1=true", "pg1.x"] {
            assert!(Setting::tag(bad).is_err(), "{bad}");
        }
    }
}
