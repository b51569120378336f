//! The inventory of Patroni's lab.

use std::{collections::BTreeMap, net::SocketAddr};

use super::{Shape, config, etcd, haproxy, pgbouncer};
use crate::{LabMachine, Layout, Options, layout::Machine};
use netsplit_model::cluster::{
    EtcdEndpoints, HaproxyEndpoints, Inventory, LabFacts, LogLocation, Node, Observer, PatroniSetup, Postgres,
};

/// Returns a lab's inventory.
pub(crate) fn inventory(layout: &Layout, options: &Options) -> Inventory {
    let proxies = ["primary", "replica"].map(|proxy| (proxy.to_owned(), proxy.to_owned()));
    let shape = Shape::of(options);
    let entry = shape.entry(LabMachine::Ha.into()).address;
    let at = |port| SocketAddr::new(entry.into(), port);
    let machine = |host: Machine| Node::new(host.name, layout.on(host).target, host.address.into());
    // `Inventory::with_lab_machines` knows the usual single member.
    let stores = shape.stores().filter(|_| shape.etcd != [LabMachine::Dcs.into()] || !shape.sites.is_empty());
    let proxies_on =
        shape.proxies().into_iter().filter(|_| !shape.sites.is_empty() || shape.virtual_address.is_some());
    let without_postgres = |host| Node { postgres_port: 0, rest_port: 0, ..machine(host) };
    let nodes = shape.nodes.iter().map(|&host| Node {
        pgbouncer: shape
            .pgbouncer
            .then(|| layout.on(host).socket_dir().join(format!(".s.PGSQL.{}", pgbouncer::PORT))),
        socket_dir: Some(layout.on(host).socket_dir()),
        data_dir: Some(layout.on(host).data_dir()),
        patroni_log: Some(LogLocation::File(layout.on(host).log("patroni"))),
        ..machine(host)
    });
    Inventory {
        namespace: config::NAMESPACE.to_owned(),
        observer: Some(Observer { transport: layout.target(LabMachine::Mon) }),
        postgres: Some(Postgres {
            user: config::SUPERUSER.username.to_owned(),
            password: config::SUPERUSER.password.to_owned(),
            database: "postgres".to_owned(),
        }),
        patroni: PatroniSetup {
            watchdog: options.watchdog.then_some(true),
            haproxy: shape.proxies().is_empty().then_some(false),
            ..options.settings.setup()
        },
        client: options.settings.client(&shape),
        etcd: EtcdEndpoints {
            on: stores.map(without_postgres).collect(),
            ..EtcdEndpoints::at(shape.etcd.iter().copied().map(etcd::endpoint).collect())
        },
        virtual_address: shape.virtual_address.map(|_| entry.into()),
        haproxy: shape.proxies().first().map(|first| HaproxyEndpoints {
            replica: Some(at(haproxy::REPLICA_PORT)),
            stats_socket: Some(layout.on(*first).haproxy_socket()),
            on: proxies_on.map(without_postgres).collect(),
            proxies: BTreeMap::from(proxies),
            ..HaproxyEndpoints::at(at(haproxy::PRIMARY_PORT))
        }),
        lab: Some(LabFacts {
            name: layout.name().to_string(),
            local: options.local,
            patroni: options.patroni.clone(),
            etcd_members: shape.etcd.len().try_into().unwrap_or(u8::MAX),
            set: options.settings.texts(),
            tags: options.settings.tags.iter().map(ToString::to_string).collect(),
        }),
        ..Inventory::new(config::SCOPE, options.timings, nodes.collect())
    }
}
