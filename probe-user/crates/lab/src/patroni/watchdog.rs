//! A machine's watchdog, which resets the machine if its leading Patroni hangs. The kernel gives network namespaces and containers no
//! watchdog of their own.

use std::collections::BTreeMap;

use serde_json::json;

use super::{
    Shape, config, daemon::Daemon, etcd, haproxy, keepalived, pgbouncer, servers::Servers,
    shape::VIRTUAL_ADDRESS,
};
use crate::{Layout, layout::Machine};

pub(crate) const NAME: &str = "watchdog";

pub(crate) const PROGRAM: &str = include_str!("watchdog.py");

/// Returns the watchdog of a machine. It starts the machine's servers again after a reset.
pub(crate) fn daemon(layout: &Layout, servers: &Servers, shape: &Shape, host: Machine) -> Daemon {
    let etcd = shape.etcd.contains(&host).then(|| etcd::member(layout, servers, shape, host));
    let pooler = shape.pgbouncer.then(|| pgbouncer::daemon(layout, host));
    let proxy = shape.proxies().contains(&host).then(|| haproxy::daemon(layout, servers, host));
    let keepalived = shape.virtual_address.map(|_| keepalived::daemon(layout, host));
    // Only root can end keepalived, and start it again.
    let needs_root = keepalived.is_some();
    let mut commands = BTreeMap::new();
    for server in
        [etcd, pooler, proxy, keepalived, Some(config::daemon(layout, servers, host))].into_iter().flatten()
    {
        let words = if needs_root { server.words_for_root(servers) } else { server.words() };
        commands.insert(
            server.name,
            words.iter().map(|word| word.to_string_lossy().into_owned()).collect::<Vec<_>>(),
        );
    }
    let mut args = vec![
        "-c".into(),
        PROGRAM.into(),
        layout.on(host).watchdog().into(),
        json!(commands).to_string().into(),
    ];
    args.extend(shape.virtual_address.map(|_| VIRTUAL_ADDRESS.to_string().into()));
    Daemon { name: NAME, host, program: servers.patroni_bin.join("python3"), args, needs_root }
}
