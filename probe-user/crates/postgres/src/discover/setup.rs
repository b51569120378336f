//! Reads the settings of a Patroni that decide how it reacts to a fault.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use serde_json::{Map, Value};

use super::endpoints::store_ports;
use netsplit_host::{PatroniConfig, status_of};
use netsplit_spec::cluster::{LocalConnection, PatroniSetup, Store, is_truthy};

/// Returns the prefix of Patroni's keys, with a `/` at both ends.
pub(super) fn namespace(config: &PatroniConfig) -> String {
    let name = config.text("namespace").unwrap_or_else(|| "service".to_owned());
    format!("/{}/", name.trim_matches('/')).replace("//", "/")
}

/// The sections of Patroni's configuration for its stores. Of several, Patroni takes the first in the alphabet. Exhibitor names the hosts of
/// a `ZooKeeper`.
const STORES: [(&str, Store); 7] = [
    ("consul", Store::Consul),
    ("etcd", Store::Etcd),
    ("etcd3", Store::Etcd3),
    ("exhibitor", Store::Zookeeper),
    ("kubernetes", Store::Kubernetes),
    ("raft", Store::Raft),
    ("zookeeper", Store::Zookeeper),
];

/// Returns the store that Patroni uses, with the name of its section.
pub(crate) fn store_of(config: &PatroniConfig) -> Option<(&'static str, Store)> {
    STORES.into_iter().find(|(section, _)| config.has(section))
}

/// Returns the settings that decide how Patroni reacts to a fault.
pub(super) fn setup(
    config: &PatroniConfig,
    version: Option<&str>,
    dynamic: Option<&Map<String, Value>>,
) -> PatroniSetup {
    let key = "postgresql.use_unix_socket";
    let shared = |dynamic: &Map<String, Value>| {
        dynamic.get("postgresql").is_some_and(|postgres| is_truthy(&postgres["use_unix_socket"]))
    };
    // The node's own configuration takes precedence over the dynamic one.
    let inside = config.text(key).map(|_| config.flag(key)).or_else(|| dynamic.map(shared));
    let store = store_of(config);
    // `[etcd]` has the ports of etcd 3.
    let with_ports = store.filter(|(_, store)| *store != Store::Etcd3);
    let known = PatroniSetup {
        version: version.map(str::to_owned),
        local: inside.map(|inside| if inside { LocalConnection::Socket } else { LocalConnection::Tcp }),
        https: config.text("restapi.certfile").is_some(),
        store: store.map(|(_, store)| store),
        store_ports: with_ports.map_or_default(|(section, _)| store_ports(config, section)),
        log_level: config.text("log.level"),
        ..PatroniSetup::default()
    };
    match dynamic {
        Some(dynamic) => known.configured(dynamic),
        None => known,
    }
}

/// Returns the watchdog that Patroni uses if it can.
pub(super) fn watchdog(config: &PatroniConfig) -> Option<PathBuf> {
    // Every other word switches it off, also `on`.
    let is_used =
        |mode: String| ["auto", "automatic", "require", "required"].contains(&&*mode.to_lowercase());
    let off = !config.text("watchdog.mode").is_none_or(is_used);
    let device = config.text("watchdog.device").unwrap_or_else(|| "/dev/watchdog".to_owned());
    (!off).then(|| device.into())
}

/// Returns whether a process can write to a file. On most hosts, only root can write to `/dev/watchdog`, and Patroni then works without it.
pub(super) fn can_write(pid: u32, file: &Path) -> bool {
    has_right(pid, file, |to_write| to_write)
}

/// Returns whether a file's mode lets a process read it.
pub(crate) fn can_read(pid: u32, file: &Path) -> bool {
    has_right(pid, file, |to_write| to_write << 1)
}

/// Returns whether a file is certain to be missing or closed for a process. An ACL leaves that open.
pub(crate) fn is_unreadable(pid: u32, file: &Path) -> bool {
    let has_acl = || rustix::fs::getxattr(file, "system.posix_acl_access", &mut [0_u8; 0]).is_ok();
    file.try_exists().is_ok_and(|exists| !exists || !can_read(pid, file) && !has_acl())
}

fn has_right(pid: u32, file: &Path, bits: fn(u32) -> u32) -> bool {
    let (Ok(status), Ok(file)) = (status_of(pid), fs::metadata(file)) else { return false };
    let groups = [vec![status.rgid, status.egid, status.sgid, status.fgid], status.groups].concat();
    file.mode() & bits(right_to_write(status.euid, &groups, file.uid(), file.gid())) != 0
}

/// Returns the bits of a file's mode that let this user write to it.
fn right_to_write(user: u32, groups: &[u32], owner: u32, group: u32) -> u32 {
    match user {
        0 => 0o222,
        _ if user == owner => 0o200,
        _ if groups.contains(&group) => 0o020,
        _ => 0o002,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_watchdog_counts_if_patroni_can_write_to_it() {
        let device = watchdog(&PatroniConfig::parsed("x: 1", &[]));
        assert_eq!(device.as_deref(), Some(Path::new("/dev/watchdog")));
        for (mode, is_used) in [("Required", true), ("auto", true), ("disabled", false), ("on", false)] {
            let config = PatroniConfig::parsed(&format!("watchdog: {{mode: {mode}}}"), &[]);
            assert_eq!(watchdog(&config).is_some(), is_used, "{mode}");
        }
        let own = std::process::id();
        assert!(can_write(own, Path::new("/dev/null")) && !can_write(own, Path::new("/dev/none")));
        for (user, groups, bits) in
            [(0, &[0][..], 0o222), (101, &[104], 0o002), (101, &[104, 10], 0o020), (7, &[10], 0o200)]
        {
            assert_eq!(right_to_write(user, groups, 7, 10), bits, "{user} {groups:?}");
        }
    }

    #[test]
    fn settings_that_decide_what_a_fault_leads_to() {
        let config = PatroniConfig::parsed("postgresql: {use_unix_socket: on}\nwatchdog: {mode: off}", &[]);
        let dynamic = serde_json::json!({
            "failsafe_mode": true, "synchronous_mode": "quorum", "synchronous_mode_strict": true,
            "master_start_timeout": 0
        });
        let read = setup(&config, Some("4.1.5"), dynamic.as_object());
        assert_eq!(
            (read.local, read.failsafe, read.synchronous, watchdog(&config)),
            (Some(LocalConnection::Socket), Some(true), Some(true), None)
        );
        assert_eq!((read.primary_start_timeout, read.synchronous_strict), (Some(0), Some(true)));
        assert_eq!(setup(&config, None, None).failsafe, None);
        let socket = serde_json::json!({"postgresql": {"use_unix_socket": true}});
        for (own, dynamic, local) in [
            ("x: 1", &socket, Some(LocalConnection::Socket)),
            ("postgresql: {use_unix_socket: false}", &socket, Some(LocalConnection::Tcp)),
            ("x: 1", &serde_json::json!({}), Some(LocalConnection::Tcp)),
            ("x: 1", &Value::Null, None),
        ] {
            let own = PatroniConfig::parsed(own, &[]);
            assert_eq!(setup(&own, None, dynamic.as_object()).local, local, "{dynamic}");
        }
        for (own, store, ports) in [
            ("etcd3: {host: 'x:2389'}", Some(Store::Etcd3), &[][..]),
            ("consul: {host: '127.0.0.1:8501'}", Some(Store::Consul), &[8501]),
            ("consul: {url: 'https://x:8502/'}", Some(Store::Consul), &[8502]),
            ("consul: {url: 'http://x:8503/v1'}", Some(Store::Consul), &[8503]),
            ("zookeeper: {hosts: ['x:2182', 'y:2183', z]}", Some(Store::Zookeeper), &[2182, 2183]),
            ("exhibitor: {hosts: [x], port: 8181}", Some(Store::Zookeeper), &[8181]),
            ("raft: {self_addr: 'x:5010', partner_addrs: ['y:5011']}", Some(Store::Raft), &[5010, 5011]),
            ("etcd3: {host: x}\netcd: {host: x}", Some(Store::Etcd), &[]),
            ("kubernetes: {}", Some(Store::Kubernetes), &[]),
            ("x: 1", None, &[]),
        ] {
            let read = setup(&PatroniConfig::parsed(own, &[]), None, None);
            assert_eq!((read.store, read.store_ports), (store, ports.iter().copied().collect()), "{own}");
        }
        assert_eq!(namespace(&PatroniConfig::parsed("namespace: /db/", &[])), "/db/");
        assert_eq!(namespace(&PatroniConfig::parsed("x: 1", &[])), "/service/");
    }
}
