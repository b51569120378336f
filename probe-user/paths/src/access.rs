//! Holds a connection that opened against the server's lists, where a harmless request cannot ask the server itself.

use std::net::IpAddr;

use ipnet::IpNet;

use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Need, Purpose},
    settings::Settings,
};
use netsplit_model::paths::{Handshake, HbaLine, HbaLogin, PostgresFacts, Tried};

/// The methods of `pg_hba.conf` that check the role's own password.
const BY_PASSWORD: [&str; 3] = ["md5", "scram-sha-256", "password"];

pub(crate) fn denial(
    cluster: &KnownCluster,
    settings: &Settings,
    need: &Need,
    tried: &Tried,
) -> Option<Finding> {
    let source = tried.source?;
    if need.purpose == Purpose::Failsafe {
        return by_allowlist(cluster, &need.to, source).or_else(|| by_rest_login(cluster, need));
    }
    cluster.inventory.node(&need.to).filter(|node| node.postgres_port == need.port)?;
    let found = match (need.purpose, &need.attempt.as_ref()?.handshake) {
        (_, Handshake::Login(login)) => of_patroni(cluster, settings, need, login, source),
        (Purpose::Replication, _) if !cluster.has_patroni() => of_any_replication(cluster, need, source),
        (Purpose::ProxyOthers | Purpose::Reads, _) if settings.can_lead(&need.to) => {
            of_applications(cluster, settings, need, source)
        }
        (purpose, _) if purpose.is_of_writers() => of_applications(cluster, settings, need, source),
        _ => None,
    };
    found.or_else(|| after_restart(cluster, need, tried.address?))
}

/// Finds what PostgreSQL would check after the password, and what its next reload changes.
fn of_patroni(
    cluster: &KnownCluster,
    settings: &Settings,
    need: &Need,
    login: &HbaLogin,
    source: IpAddr,
) -> Option<Finding> {
    let Some(postgres) = cluster.postgres(&need.to) else { return Some(Finding::HbaUnread) };
    let method = login.method(&postgres.lines, Some(source));
    if postgres.is_hba_changed && method.is_none() {
        return Some(Finding::DeniedAfterReload(login.clone(), source));
    }
    let has_right = match login.database.as_deref() {
        None => postgres.replicators.contains(&login.user),
        Some("postgres") if postgres.without_rewind.contains(&login.user) => false,
        Some(_) => postgres.users.contains(&login.user),
    };
    if !has_right {
        return Some(Finding::NoRight(login.clone()));
    }
    if !BY_PASSWORD.contains(&method?) {
        return None;
    }
    if postgres.without_password.contains(&login.user)
        || method == Some("scram-sha-256") && postgres.with_md5.contains(&login.user)
    {
        return Some(Finding::NoPassword { user: login.user.clone(), method: method?.to_owned() });
    }
    // A role has one password. That of the most nodes counts, and in a tie that of a standby, which uses it.
    let password = |node: &str| cluster.patroni(node)?.passwords.get(&login.user);
    let known = || settings.nodes.iter().filter(|node| password(node).is_some());
    let votes = |node: &&String| {
        (known().filter(|other| password(other) == password(node)).count(), !settings.is_primary(node))
    };
    let usual = known().max_by_key(votes)?;
    (password(&need.from)? != password(usual)?)
        .then(|| Finding::OtherPassword { user: login.user.clone(), than: usual.clone() })
}

fn after_restart(cluster: &KnownCluster, need: &Need, address: IpAddr) -> Option<Finding> {
    // Without Patroni, an option of the command line can override the file for good.
    if !cluster.has_patroni() {
        return None;
    }
    let next = cluster.postgres(&need.to)?.next_listen.as_ref()?;
    let may_cover = |entry: &str| match entry.parse::<IpAddr>() {
        Ok(own) => own == address || own.is_unspecified(),
        Err(_) => !["", "localhost"].contains(&entry),
    };
    let stays = need.from == need.to || next.split(',').map(str::trim).any(may_cover);
    if stays { None } else { Some(Finding::ListensElsewhereSoon(next.clone())) }
}

fn by_rest_login(cluster: &KnownCluster, need: &Need) -> Option<Finding> {
    let wanted = cluster.patroni(&need.to)?.rest.wants_login?;
    (cluster.patroni(&need.from)?.rest.shows_login != Some(wanted)).then_some(Finding::OtherRestLogin)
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

/// Without Patroni, the user for replication is unknown. So the file must admit one of those that may replicate.
fn of_any_replication(cluster: &KnownCluster, need: &Need, source: IpAddr) -> Option<Finding> {
    let Some(hba) = cluster.postgres(&need.to) else { return Some(Finding::HbaUnread) };
    let login = |user: &str| HbaLogin { user: user.to_owned(), database: None };
    let mut users = hba.replicators.iter();
    let is_refused = users.all(|user| login(user).is_refused(&hba.lines, Some(source)));
    is_refused.then(|| {
        Finding::Denied(format!("pg_hba.conf on {} admits no user for replication from {source}", need.to))
    })
}

/// Finds a login from the same address that the primary admits, and this node does not.
fn of_applications(
    cluster: &KnownCluster,
    settings: &Settings,
    need: &Need,
    source: IpAddr,
) -> Option<Finding> {
    let Some(own) = cluster.postgres(&need.to) else { return Some(Finding::HbaUnread) };
    if admits_no_client(&own.lines, source) {
        // A host of clients can be behind NAT.
        let is_machine = cluster.inventory.machine(&need.from).is_some();
        return Some(if is_machine {
            Finding::NoLineForClients(source)
        } else {
            Finding::SourceUnknown(source)
        });
    }
    let of_primary = settings.primary.as_ref().and_then(|primary| cluster.postgres(primary)).unwrap_or(own);
    logins_of_applications(cluster, settings, need, source, own, of_primary).into_iter().find_map(|login| {
        let Some(method) = login.method(&own.lines, Some(source)) else {
            return Some(Finding::DeniedHere(login, source));
        };
        let usual = login.method(&of_primary.lines, Some(source))?;
        // A node often trusts its own address.
        let is_alike = method == usual
            || method == "trust"
            || usual == "trust" && settings.is_primary(&need.from)
            || BY_PASSWORD.contains(&method) && BY_PASSWORD.contains(&usual);
        if is_alike { None } else { Some(Finding::OtherMethod { login, method: method.to_owned() }) }
    })
}

/// Returns the logins from an address that a node has to admit once it is the primary.
fn logins_of_applications(
    cluster: &KnownCluster,
    settings: &Settings,
    need: &Need,
    source: IpAddr,
    own: &PostgresFacts,
    of_primary: &PostgresFacts,
) -> Vec<HbaLogin> {
    // A node's file need not admit the node itself for a rewind.
    let is_of_application = |login: &HbaLogin| {
        let mut rewinds = cluster.patronis().filter_map(|patroni| patroni.rewind.as_ref());
        let exists =
            login.user == "all" || login.user.starts_with(['+', '/']) || own.users.contains(&login.user);
        exists
            && login.database.is_some()
            && (need.from != need.to || rewinds.all(|rewind| rewind.user != login.user))
    };
    let admitted = |lines| HbaLogin::admitted(lines, source).into_iter().filter(is_of_application);
    let mut wanted: Vec<HbaLogin> = admitted(&of_primary.lines).collect();
    if wanted.is_empty() {
        // The primary can be the node that lacks the line.
        wanted = cluster
            .all_facts()
            .filter_map(|facts| facts.postgres.as_ref()?.as_ref().ok())
            .flat_map(|hba| admitted(&hba.lines))
            .collect();
    }
    // Each node can have lines for its own address only.
    if need.from != need.to
        && settings.is_primary(&need.from)
        && let Some(server) = cluster.machine(&need.to)
    {
        let is_local = |login: &HbaLogin| {
            login.is_refused(&of_primary.lines, Some(server.address))
                && !login.is_refused(&own.lines, Some(server.address))
        };
        wanted.retain(|login| !is_local(login));
    }
    wanted
}

fn admits_no_client(lines: &[HbaLine], source: IpAddr) -> bool {
    lines.iter().all(|line| {
        line.user_name.iter().all(|user| {
            let login = |word: &String| HbaLogin {
                user: user.clone(),
                database: Some(if word == "sameuser" { user } else { word }.clone()),
            };
            line.database.iter().all(|database| login(database).is_refused(lines, Some(source)))
        })
    })
}
