//! The inventory of Patroni's lab.

use std::{collections::BTreeMap, net::SocketAddr};

use super::{config, haproxy};
use crate::{LabMachine, Layout, Options};
use netsplit_model::cluster::{
    EtcdEndpoints, HaproxyEndpoints, Inventory, LabFacts, LogLocation, Node, Observer, PatroniSetup, Postgres,
};

/// Returns a lab's inventory.
pub(crate) fn inventory(layout: &Layout, options: &Options) -> Inventory {
    let at = |port| SocketAddr::new(LabMachine::Ha.address().into(), port);
    let proxies = ["primary", "replica"].map(|proxy| (proxy.to_owned(), proxy.to_owned()));
    let nodes = LabMachine::POSTGRES.into_iter().map(|host| Node {
        socket_dir: Some(layout.socket_dir(host)),
        data_dir: Some(layout.data_dir(host)),
        patroni_log: Some(LogLocation::File(layout.log(host, "patroni"))),
        ..Node::new(host.name(), layout.target(host), host.address().into())
    });
    Inventory {
        namespace: config::NAMESPACE.to_owned(),
        observer: Some(Observer { transport: layout.target(LabMachine::Mon) }),
        postgres: Some(Postgres {
            user: config::SUPERUSER.username.to_owned(),
            password: config::SUPERUSER.password.to_owned(),
            database: "postgres".to_owned(),
        }),
        patroni: PatroniSetup { watchdog: options.watchdog.then_some(true), ..options.settings.setup() },
        client: options.settings.client(),
        etcd: EtcdEndpoints::at(options.etcd.endpoints()),
        haproxy: Some(HaproxyEndpoints {
            replica: Some(at(haproxy::REPLICA_PORT)),
            stats_socket: Some(layout.haproxy_socket()),
            proxies: BTreeMap::from(proxies),
            ..HaproxyEndpoints::at(at(haproxy::PRIMARY_PORT))
        }),
        lab: Some(LabFacts {
            name: layout.name().to_string(),
            local: options.local,
            patroni: options.patroni.clone(),
            etcd_members: options.etcd.count(),
            set: options.settings.dynamic.iter().map(ToString::to_string).collect(),
            tags: options.settings.tags.iter().map(ToString::to_string).collect(),
        }),
        ..Inventory::new(config::SCOPE, options.timings, nodes.collect())
    }
}
