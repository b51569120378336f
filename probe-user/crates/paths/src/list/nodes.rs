//! The connections between nodes. Those of Patroni follow its `ha.py` and `postgresql/rewind.py`.

use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Need, Purpose},
    settings::Settings,
};
use netsplit_protocol::paths::{ClientCertificate, Credentials, Endpoint, Handshake, HbaLogin};
use netsplit_spec::cluster::{Node, Server};

pub(super) fn pairs(cluster: &KnownCluster) -> impl Iterator<Item = (&Node, &Node)> {
    let nodes = &cluster.inventory.nodes;
    nodes.iter().flat_map(|from| nodes.iter().filter(|to| to.name != from.name).map(move |to| (from, to)))
}

pub(super) fn of_system(cluster: &KnownCluster) -> Vec<Need> {
    let Some(system) = &cluster.inventory.system else { return Vec::new() };
    let has_postgres = cluster.inventory.profile().knows(Server::Postgres);
    let mut all = Vec::new();
    for (from, to) in pairs(cluster) {
        let need = |port, purpose| {
            let is_postgres = has_postgres && port == to.postgres_port;
            let handshake = if is_postgres { Handshake::Postgres } else { Handshake::Nothing };
            Need::new(&from.name, &to.name, Endpoint::new(to.address, port), purpose, handshake)
        };
        all.extend(system.ports.iter().map(|(name, port)| need(*port, Purpose::SystemPort(*name))));
        let has_witness = [from, to].iter().any(|node| system.witnesses.contains(&node.name));
        if has_postgres && !has_witness {
            all.push(need(to.postgres_port, Purpose::Replication));
        } else if has_postgres && let Ok(name) = Server::Postgres.word().parse() {
            all.push(need(to.postgres_port, Purpose::SystemPort(name)));
        }
    }
    all
}

pub(super) fn of_patroni(cluster: &KnownCluster, settings: &Settings) -> Vec<Need> {
    let mut all = Vec::new();
    for (from, to) in pairs(cluster) {
        all.extend(to_postgres(cluster, settings, &from.name, to));
        if settings.can_lead(&from.name) && settings.can_lead(&to.name) {
            all.push(to_rest_api(cluster, &from.name, to, Purpose::LeaderRace));
        }
        if settings.can_lead(&from.name) && settings.has_failsafe() {
            all.push(to_rest_api(cluster, &from.name, to, Purpose::Failsafe));
        }
    }
    for node in &settings.nodes {
        if settings.can_lead(node) {
            for source in settings.sources.iter().chain(&settings.way_back) {
                let to = cluster.name_of(source, node);
                all.push(replication(cluster, node, &to, source.clone(), Purpose::StandbySource));
                // Each site of a pair can be the old primary.
                let rewind = cluster.patroni(node).and_then(|patroni| patroni.rewind.clone());
                if let Some(login) = rewind.filter(|_| cluster.is_a_site()) {
                    all.push(Need::new(node, &to, source.clone(), Purpose::Rewind, Handshake::Login(login)));
                }
            }
        }
        for (name, member) in cluster.patronis().flat_map(|patroni| &patroni.members) {
            if cluster.inventory.node(name).is_none() {
                let port = member.postgres.as_ref().map_or(5432, |endpoint| endpoint.port);
                all.push(Need::untried(node, name, port, Purpose::Replication, Finding::NotInInventory));
            }
        }
    }
    all.into_iter().map(|need| need.opened_by(Server::Patroni, None)).collect()
}

fn to_postgres(cluster: &KnownCluster, settings: &Settings, from: &str, to: &Node) -> Vec<Need> {
    let endpoint = cluster.postgres_endpoint(to);
    let streams = !settings.setup.nostream.contains(from);
    let purpose = match settings.upstream.get(from) {
        _ if !streams => None,
        Some(source) if *source == to.name => Some(Purpose::Cascade),
        _ if !settings.can_lead(&to.name) => None,
        Some(_) => Some(Purpose::CascadeFallback),
        None => Some(Purpose::Replication),
    };
    let mut all = Vec::from_iter(
        purpose.map(|purpose| replication(cluster, from, &to.name, endpoint.clone(), purpose)),
    );
    if streams
        && settings.can_lead(from)
        && settings.can_lead(&to.name)
        && settings.sources.is_empty()
        && let Some(login) = cluster.patroni(from).and_then(|patroni| patroni.for_slots.clone())
    {
        all.push(Need::new(from, &to.name, endpoint.clone(), Purpose::LogicalSlots, Handshake::Login(login)));
    }
    // A standby that has more WAL than the new primary is rewound, too.
    if settings.can_lead(&to.name)
        && (streams || settings.can_lead(from))
        && let Some(login) = cluster.patroni(from).and_then(|patroni| patroni.rewind.clone())
    {
        all.push(Need::new(from, &to.name, endpoint.clone(), Purpose::Rewind, Handshake::Login(login)));
        // Patroni reads the history of the timeline over a connection for replication.
        if !streams {
            all.push(replication(cluster, from, &to.name, endpoint, Purpose::Rewind));
        }
    }
    all
}

fn replication(cluster: &KnownCluster, from: &str, to: &str, endpoint: Endpoint, purpose: Purpose) -> Need {
    let login: Option<HbaLogin> = cluster.patroni(from).and_then(|patroni| patroni.replication.clone());
    match login {
        Some(login) => Need::new(from, to, endpoint, purpose, Handshake::Login(login)),
        None => Need {
            finding: Some(unread_patroni(cluster, from)),
            ..Need::new(from, to, endpoint, purpose, Handshake::Postgres)
        },
    }
}

pub(super) fn unread_patroni(cluster: &KnownCluster, node: &str) -> Finding {
    let why = cluster.facts(node).and_then(|facts| facts.patroni.clone()?.err());
    Finding::PatroniUnread(
        why.unwrap_or_else(|| format!("Patroni's login for replication on {node} is unknown")),
    )
}

fn to_rest_api(cluster: &KnownCluster, from: &str, to: &Node, purpose: Purpose) -> Need {
    let endpoint = cluster.rest_endpoint(to);
    let asks =
        if purpose == Purpose::Failsafe { ClientCertificate::ForChanges } else { ClientCertificate::Always };
    // Patroni would log the failed handshake.
    if cluster.patroni(&to.name).is_some_and(|server| server.rest.wants_certificate >= asks)
        && cluster.patroni(from).is_some_and(|client| !client.rest.shows_certificate)
    {
        return Need::untried(from, &to.name, endpoint.port, purpose, Finding::NoClientCertificate);
    }
    if endpoint.has_tls && cluster.patroni(from).is_none() {
        return Need::untried(from, &to.name, endpoint.port, purpose, unread_patroni(cluster, from));
    }
    // `/patroni` would query PostgreSQL, and wait for it.
    let handshake =
        Handshake::Http { path: "/liveness".to_owned(), credentials: Credentials::PatroniToPatroni };
    Need::new(from, &to.name, endpoint, purpose, handshake)
}
