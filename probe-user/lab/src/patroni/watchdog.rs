//! A machine's watchdog, which resets the machine if its leading Patroni hangs. The kernel gives network namespaces and containers no
//! watchdog of their own.

use std::collections::BTreeMap;

use serde_json::json;

use super::{Shape, config, daemon::Daemon, etcd, pgbouncer, servers::Servers};
use crate::{Layout, layout::Machine};

pub(crate) const NAME: &str = "watchdog";

pub(crate) const PROGRAM: &str = include_str!("watchdog.py");

/// Returns the watchdog of a machine. It starts the machine's servers again after a reset.
pub(crate) fn daemon(layout: &Layout, servers: &Servers, shape: &Shape, host: Machine) -> Daemon {
    let etcd = shape.etcd.contains(&host).then(|| etcd::member(layout, servers, shape, host));
    let pooler = shape.pgbouncer.then(|| pgbouncer::daemon(layout, host));
    let enabled = etcd.into_iter().chain(pooler).chain([config::daemon(layout, servers, host)]);
    let commands: BTreeMap<_, Vec<_>> = enabled
        .map(|server| {
            let words = [server.program.into_os_string()].into_iter().chain(server.args);
            (server.name, words.map(|word| word.to_string_lossy().into_owned()).collect())
        })
        .collect();
    Daemon {
        name: NAME,
        host,
        program: servers.patroni_bin.join("python3"),
        args: vec![
            "-c".into(),
            PROGRAM.into(),
            layout.on(host).watchdog().into(),
            json!(commands).to_string().into(),
        ],
    }
}
