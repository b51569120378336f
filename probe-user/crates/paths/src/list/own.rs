//! What a node needs of its own PostgreSQL.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Need, Purpose},
    settings::Settings,
};
use netsplit_protocol::paths::{Endpoint, Handshake, LocalLogin};
use netsplit_spec::cluster::{LocalConnection, Node, Server};

pub(super) fn needs(cluster: &KnownCluster, settings: &Settings, node: &Node) -> Vec<Need> {
    let name = &node.name;
    let found = |purpose, finding| Need::untried(name, name, node.postgres_port, purpose, finding);
    let logins = cluster.patroni(name).map_or(&[][..], |patroni| &patroni.local_logins);
    let uses_tcp = match logins.iter().find(|local| local.login.database.is_some()) {
        Some(superuser) => superuser.sources != [None],
        None => cluster.has_patroni() && settings.setup.local == Some(LocalConnection::Tcp),
    };
    let mut all = Vec::new();
    if uses_tcp {
        let endpoint = Endpoint::new(local_address(cluster, node), node.postgres_port);
        all.push(
            Need::new(name, name, endpoint, Purpose::OwnPostgres, Handshake::Postgres)
                .opened_by(Server::Patroni, None),
        );
    }
    if let Some(words) = cluster.facts(name).and_then(|facts| facts.refusal_of_patroni.clone()) {
        all.push(found(Purpose::OwnPostgres, Finding::OwnLoginRefused(words)));
    }
    match cluster.facts(name).and_then(|facts| facts.postgres.as_ref()) {
        Some(Ok(postgres)) => {
            if let Some(mistake) = &postgres.hba_mistake {
                all.push(found(Purpose::Restart, Finding::InvalidHba(mistake.clone())));
            }
            for LocalLogin { login, sources } in logins {
                if !sources.is_empty()
                    && sources.iter().all(|source| login.is_refused(&postgres.lines, *source))
                {
                    let purpose =
                        if login.database.is_some() { Purpose::OwnPostgres } else { Purpose::OwnTimeline };
                    all.push(found(purpose, Finding::DeniedLocally(login.clone(), sources[0])));
                }
            }
        }
        // The paths to that port say which server is down.
        Some(Err(_)) if !cluster.listens(name, node.postgres_port) => {}
        // netsplit has then logged in as Patroni does.
        Some(Err(why)) if !uses_tcp && !logins.is_empty() && cluster.inventory.postgres.is_none() => {
            all.push(found(Purpose::OwnPostgres, Finding::NoOwnSession(why.clone())));
        }
        _ => {}
    }
    all
}

/// Patroni takes loopback if PostgreSQL listens there.
fn local_address(cluster: &KnownCluster, node: &Node) -> IpAddr {
    let sockets = cluster.facts(&node.name).into_iter().flat_map(|facts| &facts.listening);
    let addresses =
        sockets.filter(|socket| socket.port() == node.postgres_port).map(|socket| match socket.ip() {
            IpAddr::V4(Ipv4Addr::UNSPECIFIED) => Ipv4Addr::LOCALHOST.into(),
            IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.into(),
            address => address,
        });
    addresses.min_by_key(|address| (!address.is_loopback(), address.is_ipv6())).unwrap_or(node.address)
}
