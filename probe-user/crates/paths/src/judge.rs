//! Makes the result from the needs and the outcomes of their attempts.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use crate::{
    access::{denial, failed_login},
    addresses,
    cluster::KnownCluster,
    cost::Costs,
    drill,
    finding::Finding,
    health::health,
    logins::wrong_arrival,
    need::{Carries, Need, Purpose},
    poolers::{Poolers, working_logins},
    remarks::{isolated, logins_not_checked, not_checked},
    result::{Cause, PathResult, PathState, PathsResult},
    settings::Settings,
    takeover::takeover,
};
use netsplit_base::consequence::Consequence;
use netsplit_protocol::paths::{Handshake, MachineFacts, Outcome, Tried};
use netsplit_spec::cluster::Server;

/// `outcomes` returns what the attempt of a need has met.
pub fn judge(
    cluster: &KnownCluster,
    needs: Vec<Need>,
    outcomes: &dyn Fn(&Need) -> Vec<Tried>,
) -> PathsResult {
    let (of_sites, of_whole): (Vec<_>, _) = needs.into_iter().partition(|need| need.is_of_a_site);
    let mut result = judge_one(cluster, of_whole, outcomes);
    let sites = cluster.sites();
    for (_, site) in &sites {
        let is_own = |need: &&Need| cluster.inventory.cluster_of(&need.from).nodes == site.inventory.nodes;
        let own = judge_one(site, of_sites.iter().filter(is_own).cloned().collect(), outcomes);
        result.add_site(own);
    }
    if let [one, other] = &sites[..] {
        drill::judge([one, other], &mut result);
    }
    result.conclude(false);
    result
}

fn judge_one(
    cluster: &KnownCluster,
    mut needs: Vec<Need>,
    outcomes: &dyn Fn(&Need) -> Vec<Tried>,
) -> PathsResult {
    let settings = Settings::of(cluster);
    for need in needs.iter_mut().filter(|need| need.attempt.is_some()) {
        let found = of_host(cluster, &settings, need, &outcomes(need));
        // What was met explains a closed path best, and what could not be read an unknown one.
        let is_closed = found.as_ref().is_some_and(|finding| finding.state().is_closed());
        if is_closed || need.finding.is_none() {
            need.finding = found;
        }
    }
    let working = working_logins(cluster, &needs, outcomes);
    needs.retain(|need| !working.iter().any(|login| login.overrides(need)));
    reverse_large_packets(&mut needs);
    mark_listed_before_primary(&settings, &mut needs);
    let (unused, used): (Vec<_>, Vec<_>) = needs.iter().cloned().partition(|need| is_unused(need, &needs));
    let needs: Vec<_> = used.iter().filter_map(|need| behind_entry(need, &used)).collect();

    let place =
        |name: &str| cluster.machines().iter().position(|machine| machine.name == name).unwrap_or(usize::MAX);
    let mut by_path: BTreeMap<_, Vec<&Need>> = BTreeMap::new();
    for need in &needs {
        by_path
            .entry((place(&need.from), &need.from, place(&need.to), &need.to, need.port))
            .or_default()
            .push(need);
    }
    let costs = Costs { settings: &settings, needs: &needs };
    let health = health(cluster, &settings);
    let takeover = takeover(cluster, &settings, &needs, &health.unfit);
    let mut warnings = health.warnings;
    warnings.extend(isolated(cluster, &needs));
    warnings.extend(addresses::warnings(cluster, &settings, &needs));
    warnings.extend(takeover.iter().flat_map(|takeover| takeover.warnings.clone()));
    let poolers = Poolers { cluster, settings: &settings, needs: &needs, working: &working };
    warnings.extend(poolers.warnings());
    let mut left_out = logins_not_checked(cluster, &needs);
    left_out.extend(poolers.not_checked());
    left_out.extend(addresses::not_checked(cluster, &needs));
    left_out.extend(not_checked(cluster, &settings, &unused));
    PathsResult {
        schema: PathsResult::SCHEMA,
        cluster: cluster.inventory.name().to_owned(),
        consequence: Consequence::Unknown,
        primary: settings.primary.clone(),
        paths: by_path.into_values().map(|needs| path(needs, &costs)).collect(),
        could_take_over: takeover.map(|takeover| takeover.able),
        drill: None,
        warnings,
        not_checked: left_out,
    }
}

fn path(mut needs: Vec<&Need>, costs: &Costs<'_>) -> PathResult {
    needs.sort_by_key(|need| need.purpose);
    let mut purposes = Vec::new();
    for purpose in needs.iter().map(|need| need.purpose.to_string()) {
        if !purposes.contains(&purpose) {
            purposes.push(purpose);
        }
    }
    let closed: Vec<_> = needs.iter().copied().filter(|need| need.is_closed()).collect();
    let finding = closed.iter().chain(&needs).find_map(|need| need.finding.as_ref());
    let Need { from, to, port, .. } = needs[0];
    PathResult {
        from: from.clone(),
        to: to.clone(),
        port: *port,
        state: finding.map_or(PathState::Open, Finding::state),
        needed_for: purposes.join(", "),
        cause: finding.and_then(Finding::cause),
        seen: finding.map(|finding| finding.seen(from, to, *port)),
        cost: costs.sentence(&closed),
        purpose: closed.first().unwrap_or(&needs[0]).purpose,
        fix: finding.map(|finding| finding.fix(from, to)),
    }
}

/// A name can have several addresses. A client goes on to the next one at once if it cannot connect, but not after a timeout or a denial.
fn of_host(cluster: &KnownCluster, settings: &Settings, need: &Need, outcomes: &[Tried]) -> Option<Finding> {
    if outcomes.is_empty() && matches!(need.carries, Carries::Login(_)) {
        return Some(Finding::PasswordUnproven);
    }
    if outcomes.is_empty() {
        return Some(Finding::NotTried("the agent has reported no outcome".to_owned()));
    }
    let mut findings: Vec<_> =
        outcomes.iter().filter_map(|tried| of_address(cluster, settings, need, tried)).collect();
    if findings.len() < outcomes.len() {
        findings.retain(|finding| finding.state() != PathState::Refused && *finding != Finding::NoRoute);
    }
    findings.into_iter().min_by_key(|finding| !finding.state().is_closed())
}

fn of_address(cluster: &KnownCluster, settings: &Settings, need: &Need, tried: &Tried) -> Option<Finding> {
    let host = need.attempt.as_ref().map_or_default(|attempt| attempt.to.host.clone());
    let server = cluster.facts(&need.to);
    let handshake = need.attempt.as_ref().map(|attempt| &attempt.handshake);
    let is_login = matches!(
        handshake,
        Some(Handshake::Login(_) | Handshake::ClientLogin(_) | Handshake::WholeLogin { .. })
    );
    let is_whole_login = matches!(need.carries, Carries::Login(_));
    let is_udp =
        |facts: &MachineFacts| facts.udp_ports.contains(&need.port) && listeners(facts, need.port).is_empty();
    if matches!(need.purpose, Purpose::SystemPort(_)) && server.is_some_and(is_udp) {
        return Some(Finding::OnlyUdp);
    }
    Some(match &tried.outcome {
        Outcome::Open | Outcome::AsksPassword => {
            if let (Purpose::VirtualAddress(address), Some(server)) = (need.purpose, server)
                && !listens_at(server, address, need.port)
            {
                return Some(Finding::ListensElsewhere(listeners(server, need.port)));
            }
            return denial(cluster, need, tried);
        }
        Outcome::Arrived(arrival) => return wrong_arrival(cluster, settings, need, arrival),
        Outcome::LoginFailed(words) => failed_login(cluster, need, tried, words),
        Outcome::ForbiddenMethod(why) => Finding::ForbiddenMethod(why.clone()),
        Outcome::LeftLogin(why) => Finding::NoLogin(why.clone()),
        Outcome::NoSession(words) => Finding::NoSession(words.clone()),
        Outcome::Stalled if is_whole_login => Finding::LoginStalled,
        Outcome::Reset if tried.address.is_none() && cluster.listens(&need.to, need.port) => {
            Finding::NoSocket(host)
        }
        Outcome::Reset if tried.address.is_none() => {
            Finding::NotListening { stopped: stopped(cluster, need) }
        }
        Outcome::Reset => return of_reset(cluster, need, tried.address),
        Outcome::Silence if server.is_some_and(|facts| facts.congested_ports.contains(&need.port)) => {
            Finding::Congested
        }
        Outcome::Silence if server.is_some_and(|facts| !facts.listening.is_empty()) => Finding::Dropped,
        Outcome::Silence => Finding::Silent,
        Outcome::Rejected => Finding::Rejected,
        Outcome::NoRoute => Finding::NoRoute,
        Outcome::Unresolved => Finding::Unresolved(host),
        Outcome::NotAllowed => match tried.address {
            Some(address) if address.is_loopback() || address.is_unspecified() => {
                Finding::OtherMachine { host, address, machine: need.from.clone() }
            }
            Some(address) if let Some(other) = cluster.machine_at(address) => {
                Finding::OtherMachine { host, address, machine: other.name.clone() }
            }
            address => Finding::ForeignAddress(address.map_or(host, |address| address.to_string())),
        },
        Outcome::Stalled => Finding::Stalled,
        Outcome::LosesLargePackets => denial(cluster, need, tried).unwrap_or(Finding::LargePacketsLost),
        Outcome::Closed if is_whole_login && cluster.is_haproxy(&need.to, need.port) => {
            Finding::ClosedByProxy
        }
        Outcome::Closed => Finding::Closed,
        Outcome::Denied(why) if !is_login || cluster.pooler_at(&need.to, need.port).is_some() => {
            Finding::DeniedByTls(why.clone())
        }
        Outcome::Denied(why) => Finding::Denied(why.clone()),
        Outcome::Unknown(why) => match need.attempt.as_ref().and_then(|attempt| attempt.program) {
            Some(program) if cluster.is_stopped(&need.from, program) => Finding::ClientDown(program),
            _ => Finding::NotTried(why.clone()),
        },
    })
}

/// Tells by the server's own sockets who has sent a RST.
fn of_reset(cluster: &KnownCluster, need: &Need, address: Option<IpAddr>) -> Option<Finding> {
    let depends_on_role =
        matches!(need.purpose, Purpose::SystemPort(_) | Purpose::SystemClient(_) | Purpose::StoreLeader);
    let Some((server, address)) = cluster.facts(&need.to).zip(address) else {
        return Some(if depends_on_role { Finding::RoleUnknown } else { Finding::Reset });
    };
    if listens_at(server, address, need.port) {
        return Some(Finding::ResetOnTheWay);
    }
    if matches!(need.purpose, Purpose::VirtualAddress(moving) if listens_at(server, moving, need.port)) {
        return None;
    }
    let elsewhere = listeners(server, need.port);
    if !elsewhere.is_empty() {
        return Some(Finding::ListensElsewhere(elsewhere));
    }
    let runs = cluster.inventory.system.as_ref().is_none_or(|system| {
        server.stopped.is_empty() && system.ports.values().any(|port| !listeners(server, *port).is_empty())
    });
    if depends_on_role && runs {
        None
    } else {
        Some(Finding::NotListening { stopped: stopped(cluster, need) })
    }
}

/// Returns the servers that do not run, and would have the port of a need. `[system]` does not say which server has which port.
fn stopped(cluster: &KnownCluster, need: &Need) -> Vec<Server> {
    if !cluster.has_patroni() {
        return cluster.facts(&need.to).map_or_default(|facts| facts.stopped.clone());
    }
    let (to, port) = (need.to.as_str(), need.port);
    let node = cluster.inventory.node(to);
    let server = if cluster.is_proxy(to, port) {
        Server::Haproxy
    } else if cluster.is_postgres(to, port) {
        // Patroni starts PostgreSQL.
        if cluster.is_patroni_down(to) { Server::Patroni } else { Server::Postgres }
    } else if node.is_some_and(|node| node.rest_port == port) {
        Server::Patroni
    } else if node.is_some_and(|node| node.pgbouncer.is_some() && node.pgbouncer_port() == port) {
        Server::PGBOUNCER
    } else if matches!(need.purpose, Purpose::StoreClient | Purpose::StorePeer | Purpose::StoreLearner)
        && cluster.inventory.other_store().is_none()
    {
        Server::Etcd
    } else {
        return Vec::new();
    };
    if cluster.is_stopped(to, server) { vec![server] } else { Vec::new() }
}

fn listeners(server: &MachineFacts, port: u16) -> Vec<IpAddr> {
    server.listening.iter().filter(|socket| socket.port() == port).map(std::net::SocketAddr::ip).collect()
}

fn listens_at(server: &MachineFacts, address: IpAddr, port: u16) -> bool {
    // A socket on `::` usually takes IPv4, too.
    let covers = |own: IpAddr| own == address || own.is_unspecified() && (own.is_ipv6() || address.is_ipv4());
    listeners(server, port).into_iter().any(covers)
}

/// netsplit tries the machines behind an entry at their own addresses. That shows nothing if firewalls admit clients only at the entry.
/// Returns `None` for the machine that the entry leads to now.
fn behind_entry(need: &Need, needs: &[Need]) -> Option<Need> {
    let mut need = need.clone();
    if !matches!(need.purpose, Purpose::VirtualAddress(_) | Purpose::FollowedPrimary) {
        return Some(need);
    }
    let of_client = || needs.iter().filter(|other| other.client() == need.client());
    let open_entries: Vec<_> = of_client()
        .filter(|other| matches!(other.purpose, Purpose::Entry | Purpose::Reads) && other.finding.is_none())
        .collect();
    if open_entries
        .iter()
        .any(|entry| (&entry.from, &entry.to, entry.port) == (&need.from, &need.to, need.port))
    {
        return None;
    }
    let is_filtered = |other: &Need| other.finding.as_ref().and_then(Finding::cause) == Some(Cause::Network);
    let mut alike = of_client().filter(|other| other.purpose == need.purpose && other.from != other.to);
    if !open_entries.is_empty() && is_filtered(&need) && alike.all(is_filtered) {
        need.finding = Some(Finding::OnlyAtEntry);
    }
    Some(need)
}

/// libpq tries no further host after a refusal. So a standby that refuses a client keeps it from a primary that comes later in its list.
fn mark_listed_before_primary(settings: &Settings, needs: &mut [Need]) {
    let mut of_primary = BTreeMap::new();
    for need in
        needs.iter().filter(|need| need.purpose == Purpose::ListedNode && settings.is_primary(&need.to))
    {
        if let Carries::Application { client, host } = need.carries {
            of_primary.insert((need.from.clone(), client), host);
        }
    }
    let mut earlier = BTreeSet::new();
    for need in needs.iter() {
        if let Carries::Application { client, host } = need.carries
            && of_primary.get(&(need.from.clone(), client)).is_some_and(|primary| host < *primary)
        {
            earlier.insert((need.from.clone(), need.to.clone(), need.port));
        }
    }
    for need in needs.iter_mut().filter(|need| need.purpose == Purpose::ListedNode) {
        if need.finding.as_ref().is_some_and(Finding::ends_search)
            && earlier.contains(&(need.from.clone(), need.to.clone(), need.port))
        {
            need.purpose = Purpose::ListedBeforePrimary;
        }
    }
}

/// WAL flows against the direction of its connection. So large packets that get lost hurt the replication in the other direction.
fn reverse_large_packets(needs: &mut [Need]) {
    let mut lossy = Vec::new();
    for need in needs.iter_mut().filter(|need| need.finding == Some(Finding::LargePacketsLost)) {
        need.finding = None;
        lossy.push((need.to.clone(), need.from.clone()));
    }
    for (standby, source) in lossy {
        // Without such a replication, a wrong MTU probably hits both directions.
        let has_reverse = needs
            .iter()
            .any(|need| need.purpose.is_replication() && need.from == standby && need.to == source);
        let (from, to) = if has_reverse { (standby, source) } else { (source, standby) };
        for need in needs.iter_mut().filter(|need| need.from == from && need.to == to) {
            if need.purpose.is_replication() || need.purpose == Purpose::StandbySource {
                need.finding.get_or_insert(Finding::LargePacketsLost);
            }
        }
    }
}

/// `[system]` does not say which ports clients use. They can do without one that is closed to them on all nodes, if another is open.
fn is_unused(need: &Need, needs: &[Need]) -> bool {
    let of_client = || needs.iter().filter(|other| other.from == need.from);
    matches!(need.purpose, Purpose::SystemClient(_))
        && of_client().filter(|other| other.purpose == need.purpose).all(Need::is_closed)
        && !of_client().all(Need::is_closed)
}
