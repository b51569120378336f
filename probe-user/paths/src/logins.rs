//! Follows the login of each application through proxies and poolers, so that the servers themselves can judge it.

use std::{collections::BTreeSet, time::Duration};

use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Carries, Need, Purpose},
    settings::Settings,
};
use netsplit_model::{
    clients::Does,
    cluster::Server,
    paths::{ClientLogin, ClientTls, Endpoint, Handshake, Outcome, Password, Pooler, Tried},
};

/// One connection on the way of a login.
#[derive(Clone, PartialEq)]
struct Hop {
    /// Its place among the needs.
    need: usize,
    login: ClientLogin,
    password: Option<Password>,
    does: Does,
    /// Behind a pooler, the login is the pooler's own.
    is_behind_pooler: bool,
}

/// Lets each need that brings a login to PostgreSQL try that login, without its password.
pub(crate) fn with_logins(cluster: &KnownCluster, settings: &Settings, needs: &[Need]) -> Vec<Need> {
    let mut all = Vec::new();
    let mut replaced = BTreeSet::new();
    for hop in hops(cluster, needs) {
        let need = &needs[hop.need];
        if let Some(finding) = mistake_of_pooler(cluster, settings, need, &hop) {
            all.push(Need::untried(&need.from, &need.to, need.port, need.purpose, finding));
        }
        if cluster.is_postgres(&need.to, need.port) && replaced.insert((hop.need, hop.login.clone())) {
            all.push(need.clone().sending(Handshake::ClientLogin(hop.login)));
        }
    }
    for (place, need) in needs.iter().enumerate() {
        if replaced.iter().all(|(other, _)| *other != place) {
            all.push(need.clone());
        }
    }
    all
}

/// Returns the logins of `--login`: one wherever a client's connection has opened. Those that reach today's primary come first.
pub fn whole_logins(
    cluster: &KnownCluster,
    needs: &[Need],
    outcomes: &dyn Fn(&Need) -> Vec<Tried>,
) -> Vec<Need> {
    let settings = Settings::of(cluster);
    let mut all = Vec::new();
    for hop in hops(cluster, needs).into_iter().filter(|hop| !hop.is_behind_pooler) {
        let need = &needs[hop.need];
        // The logins behind that `HAProxy` are tried from its own machine.
        if matches!(need.purpose, Purpose::VirtualAddress(_)) && cluster.is_haproxy(&need.to, need.port) {
            continue;
        }
        // Other paths say that its PostgreSQL is down.
        if cluster.ends_on_its_node(&need.to, need.port) && cluster.is_stopped(&need.to, Server::Postgres) {
            continue;
        }
        let opened = outcomes(need).into_iter().find(|tried| tried.outcome == Outcome::Open);
        let Some(address) = opened.and_then(|tried| tried.address) else { continue };
        let handshake = Handshake::WholeLogin { login: hop.login, password: hop.password };
        let mut whole =
            Need { finding: None, carries: Carries::Login(hop.does), ..need.clone() }.sending(handshake);
        if let Some(attempt) = &mut whole.attempt {
            // A name can have several addresses, and a wrong password would fail at each.
            attempt.to = Endpoint::new(address, attempt.to.port);
            attempt.delay = Duration::ZERO;
        }
        all.push(whole);
    }
    all.sort_by_key(|need| !is_to_primary(cluster, &settings, need));
    for need in needs {
        if let Carries::Application(place) = need.carries
            && cluster.clients[&need.from][place].does == Does::Write
            && let Some(Err(why)) = cluster.route(&need.from, place).map(|route| &route.login)
        {
            all.push(Need::untried(
                &need.from,
                &need.to,
                need.port,
                need.purpose,
                Finding::NoLogin(why.clone()),
            ));
        }
    }
    all
}

fn is_to_primary(cluster: &KnownCluster, settings: &Settings, need: &Need) -> bool {
    if cluster.is_direct(&need.to, need.port) {
        settings.is_primary(&need.to)
    } else {
        need.carries == Carries::Login(Does::Write)
    }
}

/// Judges a whole login by the server that has answered it.
pub(crate) fn wrong_arrival(
    cluster: &KnownCluster,
    settings: &Settings,
    need: &Need,
    start_time: &str,
) -> Option<Finding> {
    let Some(server) = cluster.node_started_at(start_time) else {
        let are_all_known = settings.nodes.iter().all(|node| cluster.postgres(node).is_some());
        return Some(if are_all_known { Finding::ArrivesOutside } else { Finding::ArrivalUnknown });
    };
    let is_own_node = server == need.to && cluster.is_direct(&need.to, need.port);
    // A callback or a name can tell a pooler of the next primary. The result says where such a pooler leads.
    let is_right = is_own_node || settings.primary.as_ref().is_none_or(|primary| primary == server);
    if is_right || need.carries != Carries::Login(Does::Write) {
        return None;
    }
    Some(Finding::ArrivesAtStandby(server.to_owned()))
}

fn hops(cluster: &KnownCluster, needs: &[Need]) -> Vec<Hop> {
    let mut all = Vec::new();
    for (place, need) in needs.iter().enumerate() {
        if let Some(hop) = first_hop(cluster, place, need) {
            all.push(hop);
        }
    }
    let mut followed = 0;
    while let Some(hop) = all.get(followed).cloned() {
        for place in 0..needs.len() {
            if let Some(next) = next_hop(cluster, &hop, needs, place)
                && !all.contains(&next)
            {
                all.push(next);
            }
        }
        followed += 1;
    }
    all
}

fn first_hop(cluster: &KnownCluster, place: usize, need: &Need) -> Option<Hop> {
    let Carries::Application(client) = need.carries else { return None };
    let route = cluster.route(&need.from, client)?;
    let mut login = route.login.clone().ok()?;
    if let ClientTls::Verified { names, .. } = &mut login.tls
        && names.len() > 1
    {
        names.retain(|name| need.attempt.as_ref().is_some_and(|attempt| attempt.to.host == *name));
    }
    let does = cluster.clients[&need.from][client].does;
    Some(Hop { need: place, login, password: route.password.clone(), does, is_behind_pooler: false })
}

/// Returns the hop with the need at `place`, if that need passes the login on.
fn next_hop(cluster: &KnownCluster, hop: &Hop, needs: &[Need], place: usize) -> Option<Hop> {
    let (last, next) = (&needs[hop.need], &needs[place]);
    if next.from != last.to {
        return None;
    }
    match &next.carries {
        Carries::ClientsOfProxy { entry } if *entry == last.port => Some(Hop { need: place, ..hop.clone() }),
        Carries::ClientsOfPooler { entry, database } if *entry == last.port => {
            let pooler = cluster.pooler_at(&last.to, last.port)?;
            pooler.database_for(&hop.login).filter(|entry| entry.name == *database)?;
            let login = pooler.login_for(&hop.login)?;
            Some(Hop { need: place, login, password: None, does: hop.does, is_behind_pooler: true })
        }
        _ => None,
    }
}

/// Finds what the configuration of a pooler is certain to do to a login, after its next reload at the latest.
fn mistake_of_pooler(cluster: &KnownCluster, settings: &Settings, need: &Need, hop: &Hop) -> Option<Finding> {
    let pooler = cluster.pooler_at(&need.to, need.port)?;
    let Some(database) = pooler.database_for(&hop.login) else {
        return Some(Finding::NotInPooler(hop.login.database.clone()));
    };
    let real_name = |pooler: &Pooler| {
        Some(pooler.database_for(&hop.login)?.database.as_ref().unwrap_or(&hop.login.database).clone())
    };
    let of_primary = settings.primary.as_ref().and_then(|primary| cluster.pooler_at(primary, need.port));
    if let (Some(own), Some(usual)) = (real_name(pooler), of_primary.and_then(real_name))
        && own != usual
    {
        return Some(Finding::PoolerHasOtherDatabase(own));
    }
    let mut nodes = BTreeSet::new();
    for host in &database.hosts {
        let to = cluster.name_of(host, &need.to);
        if cluster.is_postgres(&to, host.port) && settings.nodes.contains(&to) {
            nodes.insert(to);
        }
    }
    (hop.does == Does::Write && nodes.len() > 1).then(|| Finding::PoolerTakesTurns(database.name.clone()))
}
