//! The inventory of Patroni's lab.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
};

use super::{Shape, config, etcd, haproxy, pgbouncer};
use crate::{Layout, Options, layout::Machine};
use netsplit_spec::{
    cluster::{
        EtcdEndpoints, HaproxyEndpoints, Inventory, LabFacts, LogLocation, Node, Observer, PatroniSetup,
        Postgres, Timings,
    },
    system::System,
};

/// Returns a lab's inventory. The sites of a pair have its tables of Patroni.
pub(crate) fn inventory(layout: &Layout, options: &Options) -> Inventory {
    let shape = Shape::of(options);
    let Inventory { nodes, observer, postgres, client, haproxy, lab, .. } =
        match of_cluster(layout, options, &shape) {
            pair if shape.is_pair => pair,
            one => return one,
        };
    let mut system = System::postgres(options.timings.failover());
    system.name = Some("two clusters".to_owned());
    Inventory {
        system: Some(system),
        observer,
        postgres,
        client,
        haproxy,
        lab,
        ..Inventory::new("", Timings::none(), nodes)
    }
}

/// Returns the inventory of one cluster under Patroni.
pub(crate) fn of_cluster(layout: &Layout, options: &Options, shape: &Shape) -> Inventory {
    let entry = IpAddr::from(shape.entry(Machine::HA).address);
    let nodes = shape.nodes.iter().map(|&host| postgres_node(layout, shape, host)).collect();
    Inventory {
        namespace: config::NAMESPACE.to_owned(),
        observer: Some(Observer { transport: layout.target(Machine::MON) }),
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
        client: options.settings.client(shape),
        etcd: etcd_endpoints(layout, shape),
        virtual_address: shape.virtual_address.is_some().then_some(entry),
        haproxy: haproxy_endpoints(layout, shape, entry),
        lab: Some(LabFacts {
            name: layout.name().to_string(),
            local: Some(options.local),
            patroni: Some(options.patroni.clone()),
            etcd_members: Some(shape.etcd.len().try_into().unwrap_or(u8::MAX)),
            set: options.settings.texts(),
            tags: options.settings.tags.iter().map(ToString::to_string).collect(),
        }),
        ..Inventory::new(shape.scope, options.timings, nodes)
    }
}

fn etcd_endpoints(layout: &Layout, shape: &Shape) -> EtcdEndpoints {
    let mut endpoints = EtcdEndpoints::at(shape.etcd.iter().copied().map(etcd::endpoint).collect());
    // `Inventory::with_lab_machines` knows the usual single member.
    let is_usual = shape.etcd == [Machine::DCS] && shape.sites.is_empty();
    if !is_usual {
        endpoints.on = shape.stores().map(|host| machine_without_postgres(layout, host)).collect();
    }
    endpoints
}

/// Returns `None` if the lab has no HAProxy. Clients reach it at the address `entry`.
fn haproxy_endpoints(layout: &Layout, shape: &Shape, entry: IpAddr) -> Option<HaproxyEndpoints> {
    let hosts = shape.proxies();
    let first = *hosts.first()?;
    let on = if shape.sites.is_empty() && shape.virtual_address.is_none() {
        Vec::new()
    } else {
        hosts.into_iter().map(|host| machine_without_postgres(layout, host)).collect()
    };
    Some(HaproxyEndpoints {
        replica: Some(SocketAddr::new(entry, haproxy::REPLICA_PORT)),
        stats_socket: Some(layout.on(first).haproxy_socket()),
        on,
        proxies: BTreeMap::from(["primary", "replica"].map(|proxy| (proxy.to_owned(), proxy.to_owned()))),
        ..HaproxyEndpoints::at(SocketAddr::new(entry, haproxy::PRIMARY_PORT))
    })
}

fn postgres_node(layout: &Layout, shape: &Shape, host: Machine) -> Node {
    let place = layout.on(host);
    Node {
        pgbouncer: shape.pgbouncer.then(|| place.socket_dir().join(format!(".s.PGSQL.{}", pgbouncer::PORT))),
        socket_dir: Some(place.socket_dir()),
        data_dir: Some(place.data_dir()),
        patroni_log: Some(LogLocation::File(place.log("patroni"))),
        ..machine(layout, host)
    }
}

fn machine_without_postgres(layout: &Layout, host: Machine) -> Node {
    Node { postgres_port: 0, rest_port: 0, ..machine(layout, host) }
}

fn machine(layout: &Layout, host: Machine) -> Node {
    Node::new(host.name, layout.on(host).target, host.address.into())
}
