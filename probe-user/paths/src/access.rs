//! Holds a connection that opened against the server's lists, where a harmless request cannot ask the server itself.

use std::net::IpAddr;

use ipnet::IpNet;

use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Need, Purpose},
    settings::Settings,
};
use netsplit_model::paths::{Handshake, HbaLogin};

/// `source` is the address that the connection came from.
pub(crate) fn denial(
    cluster: &KnownCluster,
    settings: &Settings,
    need: &Need,
    source: IpAddr,
) -> Option<Finding> {
    match (need.purpose, &need.attempt.as_ref()?.handshake) {
        (Purpose::Failsafe, _) => by_allowlist(cluster, &need.to, source),
        (_, Handshake::Login(login)) => {
            // A promotion reloads the file.
            let hba = cluster.hba(&need.to).filter(|hba| hba.is_changed)?;
            let is_refused = login.is_refused(&hba.lines, Some(source));
            is_refused.then(|| Finding::DeniedAfterReload(login.clone(), source))
        }
        (Purpose::Replication, _) if !cluster.has_patroni() => of_any_replication(cluster, need, source),
        (
            Purpose::ProxyWrites
            | Purpose::ListedNode
            | Purpose::VirtualAddress(_)
            | Purpose::FollowedPrimary
            | Purpose::Entry,
            _,
        ) => of_applications(cluster, settings, need, source),
        (Purpose::ProxyOthers, _) if settings.can_lead(&need.to) => {
            of_applications(cluster, settings, need, source)
        }
        _ => None,
    }
}

/// Patroni ignores `allowlist_include_members` for `POST /failsafe`. Older versions lose a member from that list when its key expires.
fn by_allowlist(cluster: &KnownCluster, server: &str, source: IpAddr) -> Option<Finding> {
    let list = &cluster.patroni(server)?.rest.allowlist;
    let admits = |entry: &String| match entry.parse::<IpNet>() {
        Ok(network) => network.contains(&source),
        Err(_) => cluster.resolved(server, entry).contains(&source),
    };
    if list.is_empty() || list.iter().any(admits) { None } else { Some(Finding::NotInAllowlist(source)) }
}

/// Without Patroni, the user for replication is unknown. So the file must admit one of those that it names.
fn of_any_replication(cluster: &KnownCluster, need: &Need, source: IpAddr) -> Option<Finding> {
    let Some(hba) = cluster.hba(&need.to) else { return Some(Finding::HbaUnread) };
    let login = |user: &str| HbaLogin { user: user.to_owned(), database: None };
    let mut users = hba.lines.iter().flat_map(|line| &line.user_name);
    let is_refused = users.all(|user| login(user).is_refused(&hba.lines, Some(source)));
    is_refused.then(|| Finding::DeniedHere(login("all"), source))
}

/// Finds a login from the same address that the primary admits, and this node does not.
fn of_applications(
    cluster: &KnownCluster,
    settings: &Settings,
    need: &Need,
    source: IpAddr,
) -> Option<Finding> {
    cluster.inventory.node(&need.to).filter(|node| node.postgres_port == need.port)?;
    let own = cluster.hba(&need.to)?;
    let of_primary = cluster.hba(settings.primary.as_ref()?)?;
    // A node's file need not admit the node itself for a rewind.
    let is_of_application = |login: &HbaLogin| {
        let mut rewinds = cluster.patronis().filter_map(|patroni| patroni.rewind.as_ref());
        login.database.is_some() && (need.from != need.to || rewinds.all(|rewind| rewind.user != login.user))
    };
    let admitted = |lines| HbaLogin::admitted(lines, source).into_iter().filter(is_of_application);
    let mut wanted: Vec<HbaLogin> = admitted(&of_primary.lines).collect();
    if wanted.is_empty() {
        // The primary can be the node that lacks the line.
        wanted = cluster
            .all_facts()
            .filter_map(|facts| facts.hba.as_ref())
            .flat_map(|hba| admitted(&hba.lines))
            .collect();
    }
    let refused = wanted.into_iter().find(|login| login.is_refused(&own.lines, Some(source)))?;
    Some(Finding::DeniedHere(refused, source))
}
