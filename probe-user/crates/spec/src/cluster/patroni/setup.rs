//! The settings that decide how Patroni reacts to a fault.

use std::{collections::BTreeSet, fmt, net::IpAddr, time::Duration};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::dynamic::{is_truthy, setting_number, whole_number, word_of};

/// Patroni's settings, as far as they are known: the `[patroni]` table. Scenarios check them with `when`.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PatroniSetup {
    /// Patroni's version, such as `4.1.5`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// How Patroni connects to the PostgreSQL on its own node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub local: Option<LocalConnection>,
    /// Whether Patroni's REST API uses HTTPS. The default is HTTP.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub https: bool,
    /// The configuration store in which Patroni keeps the leader key. The default is `etcd3` if the inventory has the table `[etcd]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store: Option<Store>,
    /// Ports of the configuration store. In rules, `store` means them and the store's usual ports.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub store_ports: BTreeSet<u16>,
    /// Whether `failsafe_mode` is on. The leader then stays leader without the configuration store, as long as it reaches every
    /// member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failsafe: Option<bool>,
    /// Whether `synchronous_mode` is on, in any of its forms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub synchronous: Option<bool>,
    /// Whether `synchronous_mode_strict` is on. Clients then wait until there is a synchronous standby. The default is `false`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub synchronous_strict: Option<bool>,
    /// Whether a watchdog resets the host of a leader that hangs. The default is `false`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watchdog: Option<bool>,
    /// Patroni's `primary_start_timeout`: the longest time in seconds that the leader's PostgreSQL may take to start after a crash.
    /// With 0, another node takes over at once. The default is Patroni's default, 300.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub primary_start_timeout: Option<u64>,
    /// The members that can never become leader, because of Patroni's tags `nofailover` or `failover_priority`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub nofailover: BTreeSet<String>,
    /// The standbys to which `HAProxy` sends no clients, because of Patroni's tag `noloadbalance`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub noloadbalance: BTreeSet<String>,
    /// The standbys that replay only the archive, because of Patroni's tag `nostream`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub nostream: BTreeSet<String>,
    /// Whether clients reach the leader through `HAProxy`. The default is `true` if the inventory has the table `[haproxy]`, and
    /// `false` otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub haproxy: Option<bool>,
    /// The lowest level of the entries in Patroni's log, such as `WARNING`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_level: Option<String>,
    /// The addresses of the PostgreSQL servers that a standby cluster replays. Topologies call them `@source`. The list is empty if the
    /// cluster replays only an archive. The key is missing if the cluster is no standby cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standby_cluster: Option<Vec<IpAddr>>,
    /// Whether clients reach PostgreSQL by its Unix socket, through a pooler on its node. A cut of PostgreSQL's port does not stop them. A
    /// run finds that out, so no file says it.
    #[serde(skip)]
    pub pooled: bool,
    /// Whether the kubelet probes the REST API of the pods. A cut of its port makes a pod unready. A run finds that out, too.
    #[serde(skip)]
    pub probed: bool,
    /// The proxies of `HAProxy` that are watched, such as `primary`. The set is empty if they are unknown. They follow from `[haproxy]`.
    #[serde(skip)]
    pub proxies: BTreeSet<String>,
}

/// The configuration store in which Patroni keeps the leader key, by the name of its section in Patroni's configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Store {
    /// etcd, by version 3 of its API. netsplit watches only this store itself, and every other one through Patroni's REST API.
    Etcd3,
    /// etcd, by version 2 of its API.
    Etcd,
    /// Consul.
    Consul,
    /// `ZooKeeper`.
    Zookeeper,
    /// The API of Kubernetes.
    Kubernetes,
    /// Patroni's own implementation of Raft.
    Raft,
}

impl Store {
    pub fn is_etcd(self) -> bool {
        matches!(self, Self::Etcd3 | Self::Etcd)
    }
}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Etcd3 => "etcd",
            Self::Etcd => "etcd by its old API",
            Self::Consul => "Consul",
            Self::Zookeeper => "ZooKeeper",
            Self::Kubernetes => "Kubernetes",
            Self::Raft => "Patroni's own Raft",
        })
    }
}

/// Patroni's timings, as in its dynamic configuration, in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Timings {
    /// The time in seconds after which the leader key expires if the leader does not renew it.
    #[schemars(range(min = 1))]
    pub ttl: u64,
    /// The time in seconds that Patroni sleeps between two rounds.
    #[schemars(range(min = 1))]
    pub loop_wait: u64,
    /// The time in seconds for which Patroni retries requests to the configuration store and to PostgreSQL.
    pub retry_timeout: u64,
}

impl Timings {
    /// Patroni's own defaults.
    pub const DEFAULT: Self = Self { ttl: 30, loop_wait: 10, retry_timeout: 10 };

    /// The shortest timings that Patroni 4 accepts: it requires `ttl` ≥ 20 and `loop_wait` + 2 × `retry_timeout` ≤ `ttl`.
    pub const FAST: Self = Self { ttl: 20, loop_wait: 1, retry_timeout: 3 };

    /// Returns the timings of a cluster without Patroni.
    pub const fn none() -> Self {
        Self { ttl: 0, loop_wait: 0, retry_timeout: 0 }
    }

    pub fn is_none(&self) -> bool {
        *self == Self::none()
    }

    /// Returns how long a failover may take: the leader key expires, a standby notices that in its next round, and then asks the others.
    pub fn failover(&self) -> Duration {
        Duration::from_secs(self.ttl.saturating_add(self.loop_wait).saturating_add(self.retry_timeout))
    }

    pub fn ttl(&self) -> Duration {
        Duration::from_secs(self.ttl)
    }

    pub fn loop_wait(&self) -> Duration {
        Duration::from_secs(self.loop_wait)
    }

    /// Returns the timings of Patroni's dynamic configuration. Timings that the configuration does not name are taken from `self`.
    #[must_use]
    pub fn configured(self, dynamic: &Map<String, Value>) -> Self {
        let seconds = |key, usual| dynamic.get(key).and_then(whole_number).map_or(usual, not_negative);
        Self {
            ttl: seconds("ttl", self.ttl),
            loop_wait: seconds("loop_wait", self.loop_wait),
            retry_timeout: seconds("retry_timeout", self.retry_timeout),
        }
    }

    /// Returns the timings that this version of Patroni takes from its whole dynamic configuration.
    pub fn in_force(dynamic: &Map<String, Value>, version: Option<&str>) -> Self {
        Self::DEFAULT.configured(dynamic).as_used_by(version)
    }

    /// Returns the timings with which this version of Patroni works. Since 3.2, Patroni raises each to its lowest value. Then it lowers
    /// `loop_wait`, and if that is not enough also `retry_timeout`, until `loop_wait` + 2 × `retry_timeout` ≤ `ttl`.
    #[must_use]
    pub fn as_used_by(self, version: Option<&str>) -> Self {
        let release = |version: &str| {
            let mut numbers = version.split('.').map(|number| number.parse::<u32>().ok());
            numbers.next()?.zip(numbers.next()?)
        };
        if version.and_then(release).is_some_and(|release| release < (3, 2)) {
            return self;
        }
        let lowest = Self::FAST;
        let ttl = self.ttl.max(lowest.ttl);
        let retry_timeout = self.retry_timeout.clamp(lowest.retry_timeout, (ttl - lowest.loop_wait) / 2);
        let is_lowered = retry_timeout < self.retry_timeout;
        let longest_wait = if is_lowered { lowest.loop_wait } else { ttl - 2 * retry_timeout };
        Self { ttl, loop_wait: self.loop_wait.clamp(lowest.loop_wait, longest_wait), retry_timeout }
    }
}

fn not_negative(seconds: i64) -> u64 {
    seconds.try_into().unwrap_or(0)
}

/// The options that netsplit made the lab with.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LabFacts {
    /// The lab's name.
    pub name: String,
    /// How Patroni connects to the PostgreSQL on its own node. Missing in a lab without Patroni.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub local: Option<LocalConnection>,
    /// The version of Patroni in the lab. Missing in a lab without Patroni.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patroni: Option<String>,
    /// The number of etcd members. Missing in a lab without Patroni.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etcd_members: Option<u8>,
    /// Changes to Patroni's dynamic configuration, to `HAProxy` and to the clients, such as `synchronous_mode=true`. For another system, changes
    /// to its `env`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub set: Vec<String>,
    /// Patroni's tags on single nodes, such as `pg3.nofailover=true`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
}

impl LabFacts {
    /// Describes the lab of a system that Patroni does not manage.
    pub fn of_system(name: String, set: Vec<String>) -> Self {
        Self { name, local: None, patroni: None, etcd_members: None, set, tags: Vec::new() }
    }
}

/// How Patroni connects to the PostgreSQL on its own node. This decides whether the cluster loses its leader when port 5432 is cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum LocalConnection {
    /// By TCP on 127.0.0.1.
    Tcp,
    /// By the Unix socket.
    Socket,
}

impl fmt::Display for LocalConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl PatroniSetup {
    pub fn is_unknown(&self) -> bool {
        *self == Self::default()
    }

    /// Returns Patroni's version, as Patroni says it (`GET /patroni`).
    pub fn version_in(about: &Map<String, Value>) -> Option<&str> {
        about.get("patroni")?["version"].as_str()
    }

    /// Adds what Patroni's dynamic configuration decides (`GET /config`).
    #[must_use]
    pub fn configured(self, dynamic: &Map<String, Value>) -> Self {
        let synchronous = is_on(dynamic, "synchronous_mode");
        // Before Patroni 3, it was `master_start_timeout`.
        let start_timeout =
            dynamic.get("primary_start_timeout").or_else(|| dynamic.get("master_start_timeout"));
        Self {
            failsafe: Some(is_on(dynamic, "failsafe_mode")),
            synchronous: Some(synchronous),
            synchronous_strict: (synchronous && is_on(dynamic, "synchronous_mode_strict")).then_some(true),
            primary_start_timeout: start_timeout.and_then(setting_number).map(not_negative),
            ..self
        }
    }

    /// Sets what a member's tags decide.
    pub fn tag(&mut self, member: &str, tags: &Value) {
        for (members, has_tag) in [
            (&mut self.nofailover, !can_take_over(tags)),
            (&mut self.noloadbalance, is_truthy(&tags["noloadbalance"])),
            (&mut self.nostream, tags.as_object().is_some_and(|tags| is_on(tags, "nostream"))),
        ] {
            members.remove(member);
            members.extend(has_tag.then(|| member.to_owned()));
        }
    }

    /// Returns whether a member's tags keep it from being a synchronous standby.
    pub fn is_nosync(tags: &Value) -> bool {
        is_truthy(&tags["nosync"]) || tags["sync_priority"] == 0 || tags["sync_priority"] == "0"
    }

    /// Adds what is known of a lab.
    #[must_use]
    pub fn or_of(self, lab: Option<&LabFacts>) -> Self {
        let Some(lab) = lab.filter(|lab| lab.patroni.is_some()) else { return self };
        Self {
            version: self.version.or_else(|| lab.patroni.clone()),
            local: self.local.or(lab.local).or(Some(LocalConnection::Tcp)),
            failsafe: self.failsafe.or(Some(false)),
            synchronous: self.synchronous.or(Some(false)),
            watchdog: self.watchdog.or(Some(false)),
            haproxy: self.haproxy.or(Some(true)),
            ..self
        }
    }
}

/// Returns whether a setting of Patroni's dynamic configuration is on, in any of the ways to write it.
pub fn is_on(dynamic: &Map<String, Value>, key: &str) -> bool {
    let word = dynamic.get(key).map_or_default(word_of);
    ["true", "on", "yes", "1", "quorum"].contains(&&*word)
}

/// Returns the hosts that a standby cluster replays, as Patroni's dynamic configuration names them. The list is empty if the cluster
/// replays only an archive. Returns `None` if it is no standby cluster.
pub fn replayed_hosts(dynamic: &Map<String, Value>) -> Option<Vec<&str>> {
    let standby = dynamic.get("standby_cluster")?.as_object()?;
    let mut keys = ["host", "port", "restore_command"].into_iter();
    let hosts = standby.get("host").and_then(Value::as_str).unwrap_or_default();
    keys.any(|key| standby.get(key).is_some_and(is_truthy))
        .then(|| hosts.split(',').map(str::trim).filter(|host| !host.is_empty()).collect())
}

/// Adds to a configuration of Patroni: replaces values, and adds to tables.
pub fn merge(all: &mut Value, more: Value) {
    match (all, more) {
        (Value::Object(all), Value::Object(more)) => {
            for (key, value) in more {
                merge(all.entry(key).or_insert(Value::Null), value);
            }
        }
        (all, more) => *all = more,
    }
}

/// Returns whether this role, as Patroni lists it, is a synchronous standby's.
pub fn is_synchronous(role: &str) -> bool {
    ["sync_standby", "quorum_standby"].contains(&role)
}

/// Returns whether a member with these tags can become leader. `nofailover` decides, if both tags are there.
fn can_take_over(tags: &Value) -> bool {
    match &tags["nofailover"] {
        Value::Null => setting_number(&tags["failover_priority"]).is_none_or(|priority| priority > 0),
        barred => !is_truthy(barred),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn numbers_in_quotes_count() {
        let dynamic = json!({"ttl": "60", "retry_timeout": "20", "primary_start_timeout": "0"});
        let dynamic = dynamic.as_object().expect("a configuration");
        assert_eq!(
            Timings::DEFAULT.configured(dynamic),
            Timings { ttl: 60, loop_wait: 10, retry_timeout: 20 }
        );
        assert_eq!(PatroniSetup::default().configured(dynamic).primary_start_timeout, Some(0));
    }

    #[test]
    fn patroni_raises_and_lowers_timings() {
        let timings = |[ttl, loop_wait, retry_timeout]: [u64; 3]| Timings { ttl, loop_wait, retry_timeout };
        for (named, used) in [
            ([30, 10, 10], [30, 10, 10]),
            ([5, 0, 1], [20, 1, 3]),
            ([25, 10, 10], [25, 5, 10]),
            ([21, 10, 10], [21, 1, 10]),
            ([10, 10, 10], [20, 1, 9]),
            ([30, 2, 60], [30, 1, 14]),
        ] {
            for version in [None, Some("3.2.0"), Some("4.1.5")] {
                assert_eq!(timings(named).as_used_by(version), timings(used), "{named:?}");
            }
            assert_eq!(timings(named).as_used_by(Some("3.0.2")), timings(named));
        }
    }

    #[test]
    fn members_that_never_take_over() {
        for (tags, can) in [
            (json!(null), true),
            (json!({"clonefrom": true, "failover_priority": 1}), true),
            (json!({"nofailover": true}), false),
            (json!({"failover_priority": 0}), false),
            (json!({"failover_priority": "0"}), false),
            (json!({"nofailover": "true"}), false),
            (json!({"nofailover": "false"}), false),
            (json!({"nofailover": false, "failover_priority": 0}), true),
        ] {
            assert_eq!(can_take_over(&tags), can, "{tags}");
        }
        let mut setup = PatroniSetup::default();
        setup.tag("db1", &json!({"clonefrom": true, "noloadbalance": false, "nostream": true}));
        setup.tag("db2", &json!({"nofailover": true, "noloadbalance": true}));
        for (members, expected) in
            [(setup.nofailover, "db2"), (setup.noloadbalance, "db2"), (setup.nostream, "db1")]
        {
            assert!(members.iter().eq([expected]), "{members:?}");
        }
    }

    #[test]
    fn the_hosts_that_a_standby_cluster_replays() {
        for (standby_cluster, hosts) in [
            (json!({"host": "10.1.0.9", "port": 5432}), Some(vec!["10.1.0.9"])),
            (json!({"host": "db1.far, db2.far"}), Some(vec!["db1.far", "db2.far"])),
            (json!({"restore_command": "cp /archive/%f %p"}), Some(vec![])),
            (json!({"host": "", "create_replica_methods": ["basebackup"]}), None),
            (json!({}), None),
            (json!(null), None),
        ] {
            let dynamic = json!({ "standby_cluster": standby_cluster });
            assert_eq!(dynamic.as_object().and_then(replayed_hosts), hosts, "{dynamic}");
        }
    }
}
