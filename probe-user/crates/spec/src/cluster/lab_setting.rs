//! A lab's settings, each written as `KEY=VALUE`. Most of them are Patroni's dynamic configuration. Keys below `cluster`, `etcd`,
//! `haproxy` and `client` are the lab's own.

use std::{collections::BTreeSet, net::Ipv4Addr};

use super::HaproxyChecks;
use crate::system::Word;

/// The names that PostgreSQL's nodes can have in a lab.
pub const NODE_NAMES: [&str; 7] = ["pg1", "pg2", "pg3", "pg4", "pg5", "pg6", "pg7"];

/// The names of a lab's machines that run only etcd.
pub const STORE_NAMES: [&str; 7] = ["dcs", "dcs2", "dcs3", "dcs4", "dcs5", "dcs6", "dcs7"];

/// The number of PostgreSQL's nodes. The default is 3.
pub const NODES: &str = "cluster.nodes";

/// The machines with a member of etcd, such as `pg1+pg2+dcs`.
pub const ETCD: &str = "cluster.etcd";

/// Whether clients reach each PostgreSQL through a pgbouncer on its node. The default is `false`.
pub const PGBOUNCER: &str = "cluster.pgbouncer";

/// Which servers run where: `plain`, which is the default, or `pooled`, as the common installers do it.
pub const LAYOUT: &str = "cluster.layout";

/// Whether all programs use names, which a DNS server of the lab resolves. The default is `false`.
pub const NAMES: &str = "cluster.names";

/// The name and the address of the machine with that server.
pub const DNS_MACHINE: (&str, Ipv4Addr) = ("dns", Ipv4Addr::new(10, 88, 0, 53));

/// The address of `mon`, a lab's machine for clients and observers.
pub const CLIENT_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 88, 0, 40);

/// PostgreSQL's major version, or the folder of its programs.
pub const POSTGRES: &str = "cluster.postgres";

/// The round trip among the machines of PostgreSQL and etcd, such as `20ms`. `cluster.round_trip.pg1.pg3` is that of one pair.
pub const ROUND_TRIP: &str = "cluster.round_trip";

/// The number of sites, or the number of nodes in each, such as `2+2+0`.
pub const SITES: &str = "cluster.sites";
/// Whether the lab has a primary cluster in the site `a`, and its standby cluster in the site `b`.
pub const STANDBY_SITE: &str = "cluster.standby_site";
/// The beginning of a key with the machines of one site, as in `cluster.site.east=pg1+pg3+dcs`. Such keys replace [`SITES`].
pub const SITE: &str = "cluster.site.";
/// The round trip between machines in different sites.
pub const SITES_ROUND_TRIP: &str = "cluster.round_trip.sites";
/// Whether `HAProxy` ends its sessions to a server that it marks as down. The default is `true`.
pub const SHUTDOWN_SESSIONS: &str = "haproxy.shutdown_sessions";

/// How clients reach the primary: by `haproxy`, which is the default, by a list of all `hosts`, or by a virtual `address` on the primary.
pub const ROUTE: &str = "client.route";

/// `connect_timeout` in the clients' connection string, in seconds. The default is 0, which means no limit.
pub const CONNECT_TIMEOUT: &str = "client.connect_timeout";

/// The election timeout of etcd's members, such as `5s`.
pub const ELECTION_TIMEOUT: &str = "etcd.election_timeout";

/// The heartbeat interval of etcd's members, such as `500ms`.
pub const HEARTBEAT_INTERVAL: &str = "etcd.heartbeat_interval";

/// The timeouts of a member of etcd. The greater one of two has the slower elections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EtcdTimeouts {
    pub election_ms: u32,
    pub heartbeat_ms: u32,
}

impl EtcdTimeouts {
    /// etcd's own defaults.
    pub const DEFAULT: Self = Self { election_ms: 1000, heartbeat_ms: 100 };

    /// Returns the timeouts of a lab with these settings.
    pub fn of_lab(settings: &[String]) -> Self {
        let read = |key| value(settings, key).and_then(etcd_timeout_ms);
        Self {
            election_ms: read(ELECTION_TIMEOUT).unwrap_or(Self::DEFAULT.election_ms),
            heartbeat_ms: read(HEARTBEAT_INTERVAL).unwrap_or(Self::DEFAULT.heartbeat_ms),
        }
    }

    /// Returns both timeouts as `--set` takes them.
    pub fn settings(self) -> [String; 2] {
        [
            format!("{ELECTION_TIMEOUT}={}ms", self.election_ms),
            format!("{HEARTBEAT_INTERVAL}={}ms", self.heartbeat_ms),
        ]
    }

    /// Refuses a pair with which etcd does not start. The error names the fix.
    pub fn check(self) -> Result<(), String> {
        let Self { election_ms, heartbeat_ms } = self;
        if election_ms / 5 >= heartbeat_ms {
            return Ok(());
        }
        Err(format!(
            "etcd needs an election timeout of at least 5 heartbeat intervals, but they are {election_ms} ms and \
             {heartbeat_ms} ms; raise `{ELECTION_TIMEOUT}`, or lower `{HEARTBEAT_INTERVAL}`"
        ))
    }
}

/// Reads one of etcd's timeouts. etcd refuses more than 50 s.
fn etcd_timeout_ms(value: &str) -> Option<u32> {
    let ms = match value.strip_suffix("ms") {
        Some(number) => number.parse().ok()?,
        None => value.strip_suffix('s')?.parse::<u32>().ok()?.checked_mul(1000)?,
    };
    (1..=50_000).contains(&ms).then_some(ms)
}

/// The first words of all keys but the timings: Patroni's dynamic configuration, and the lab's own.
pub const FIRST_WORDS: &[&str] = &[
    "check_timeline",
    "client",
    "cluster",
    "etcd",
    "failsafe_mode",
    "haproxy",
    "ignore_slots",
    "master_start_timeout",
    "master_stop_timeout",
    "max_timelines_history",
    "maximum_lag_on_failover",
    "maximum_lag_on_syncnode",
    "member_slots_ttl",
    "pause",
    "permanent_replication_slots",
    "permanent_slots",
    "postgresql",
    "primary_start_timeout",
    "primary_stop_timeout",
    "slots",
    "standby_cluster",
    "synchronous_mode",
    "synchronous_mode_strict",
    "synchronous_node_count",
];

/// Returns whether the lab itself reads this key or setting, and not Patroni.
pub fn is_own(key: &str) -> bool {
    ["cluster.", "etcd.", "haproxy.", "client."].iter().any(|start| key.starts_with(start))
}

pub fn key(setting: &str) -> &str {
    setting.split_once('=').map_or(setting, |(key, _)| key)
}

/// Returns the value that these settings give to a key. The last one counts.
pub fn value<'s>(settings: impl IntoIterator<Item = &'s String>, key: &str) -> Option<&'s str> {
    settings.into_iter().filter_map(|setting| setting.strip_prefix(key)?.strip_prefix('=')).last()
}

/// Why a setting is refused, and the fix.
#[derive(Debug, thiserror::Error)]
#[error("{why}: {fix}")]
pub struct SettingError {
    pub why: String,
    pub fix: String,
}

/// Checks the form of a setting, and the value of one of the lab's own. The error names the fix.
pub fn check(setting: &str) -> Result<(), String> {
    validate(setting).map_err(|error| error.to_string())
}

/// Does the same, and returns the reason and the fix apart.
pub(crate) fn validate(setting: &str) -> Result<(), SettingError> {
    let parts = setting.split_once('=');
    let parts = parts.filter(|(key, value)| !value.is_empty() && key.split('.').all(|part| !part.is_empty()));
    let checked = match parts {
        None => Err("write KEY=VALUE, such as `synchronous_mode=true`".to_owned()),
        Some((key, value)) if is_own(key) => check_own(key, value),
        Some(_) => Ok(()),
    };
    checked.map_err(|fix| SettingError { why: format!("`{setting}` is no setting"), fix })
}

fn check_own(key: &str, value: &str) -> Result<(), String> {
    let are_machines = |names: &[&str]| {
        let known = names.iter().filter(|name| NODE_NAMES.contains(name) || STORE_NAMES.contains(name));
        known.collect::<BTreeSet<_>>().len() == names.len()
    };
    let (is_valid, fix) = match key.split('.').collect::<Vec<_>>()[..] {
        ["haproxy", key] => return HaproxyChecks::check(key, value),
        ["etcd", "election_timeout" | "heartbeat_interval"] => (
            etcd_timeout_ms(value).is_some(),
            "write whole seconds or milliseconds with their unit, from `1ms` to `50s`",
        ),
        ["etcd", ..] => return Err(format!("use `{ELECTION_TIMEOUT}` or `{HEARTBEAT_INTERVAL}`")),
        ["client", "route"] => {
            (["haproxy", "hosts", "address"].contains(&value), "write `haproxy`, `hosts` or `address`")
        }
        ["cluster", "layout"] => (["plain", "pooled"].contains(&value), "write `plain` or `pooled`"),
        ["cluster", "postgres"] => (
            postgres_major(value).is_some() || value.starts_with('/'),
            "write a major version from 12 on, such as `16`, or the absolute path of the folder with `initdb`",
        ),
        ["client", "connect_timeout"] => {
            (value.parse::<u16>().is_ok(), "write whole seconds, or 0 for no limit")
        }
        ["cluster", "nodes"] => (matches!(value.parse(), Ok(2..=7_u8)), "Patroni's lab has 2 to 7 nodes"),
        ["cluster", "sites"] => (
            sizes_of_sites(value, None).is_some(),
            "write 2 or 3, or the nodes of each of two or three sites, as in `2+1`; a site with 0 has only a member of etcd",
        ),
        ["cluster", "site", name] => {
            name.parse::<Word>()?;
            (are_machines(&value.split('+').collect::<Vec<_>>()), "name its machines, as in `pg1+pg3+dcs`")
        }
        ["cluster", "round_trip", "sites"] => {
            (round_trip_ms(value).is_some(), "write whole milliseconds, from `0ms` to `500ms`")
        }
        ["cluster", "pgbouncer" | "names" | "standby_site"] => {
            (value.parse::<bool>().is_ok(), "write `true` or `false`")
        }
        ["cluster", "etcd"] => (
            are_machines(&value.split('+').collect::<Vec<_>>()),
            "name the machine of each member, as in `pg1+pg2+dcs` or `dcs+dcs2+dcs3`",
        ),
        ["cluster", "round_trip", ref pair @ ..] if [0, 2].contains(&pair.len()) && are_machines(pair) => {
            (round_trip_ms(value).is_some(), "write whole milliseconds, from `0ms` to `500ms`")
        }
        _ => {
            return Err(format!(
                "use `{LAYOUT}`, `{NODES}`, `{ETCD}`, `{SITES}`, `{STANDBY_SITE}`, `{PGBOUNCER}`, `{NAMES}`, `{POSTGRES}`, `{ROUND_TRIP}`, `{ROUND_TRIP}.pg1.pg2`, `{ROUTE}` or `{CONNECT_TIMEOUT}`"
            ));
        }
    };
    if is_valid { Ok(()) } else { Err(fix.to_owned()) }
}

/// Reads a value of [`POSTGRES`] that is a version.
pub fn postgres_major(value: &str) -> Option<u32> {
    value.parse().ok().filter(|major| (12..100).contains(major) && value.len() == 2)
}

/// Reads the value of [`ROUND_TRIP`]. With a longer one, a lab's etcd would not keep a leader.
pub fn round_trip_ms(value: &str) -> Option<u16> {
    value.strip_suffix("ms")?.parse().ok().filter(|ms| *ms <= 500)
}

/// Reads the value of [`SITES`], and returns the number of nodes in each site. A number of sites shares `nodes`, or has one in each.
pub fn sizes_of_sites(value: &str, nodes: Option<u8>) -> Option<Vec<u8>> {
    let numbers: Vec<u8> =
        value.split('+').map(|it| it.parse().ok().filter(|it| *it <= 9)).collect::<Option<_>>()?;
    match numbers[..] {
        [sites @ (2 | 3)] => {
            let nodes = nodes.unwrap_or(sites);
            Some((0..sites).map(|place| nodes / sites + u8::from(place < nodes % sites)).collect())
        }
        [_, _] | [_, _, _] => Some(numbers),
        _ => None,
    }
}

/// Returns whether a setting is about sites. The lab of every system takes those.
pub fn is_of_sites(setting: &str) -> bool {
    [SITES, SITES_ROUND_TRIP].contains(&key(setting))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_labs_own_settings_are_checked() {
        for good in [
            "haproxy.shutdown_sessions=false",
            "client.route=hosts",
            "client.connect_timeout=0",
            "x.y=z",
            "client.route=address",
            "cluster.layout=pooled",
            "cluster.names=true",
            "cluster.postgres=16",
            "cluster.postgres=/opt/pg/bin",
            "cluster.etcd=pg1+dcs2",
            "cluster.round_trip.pg1.dcs=2ms",
        ] {
            assert_eq!(check(good), Ok(()));
        }
        for bad in [
            "haproxy.shutdown_sessions=off",
            "haproxy.x=1",
            "client.route=x",
            "client.connect_timeout=2s",
            "haproxy.inter=3",
            "haproxy.inter=0s",
            "haproxy.rise=0",
            "cluster.nodes=8",
            "cluster.layout=autobase",
            "cluster.names=yes",
            "cluster.postgres=16.4",
            "cluster.postgres=bin",
            "cluster.etcd=pg1+pg1",
            "cluster.etcd=ha",
            "cluster.round_trip=20",
            "cluster.round_trip.pg1=2ms",
            "cluster.round_trips=2ms",
        ] {
            assert!(check(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn the_last_value_of_a_key_counts() {
        let settings = ["a=1", "ab=2", "a=x=3"].map(str::to_owned);
        assert_eq!(["a", "ab", "b"].map(|key| value(&settings, key)), [Some("x=3"), Some("2"), None]);
    }
}
