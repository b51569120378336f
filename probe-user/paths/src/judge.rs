//! Makes the result from the needs and the outcomes of their attempts.

use std::{collections::BTreeMap, net::IpAddr};

use crate::{
    access::denial,
    cluster::KnownCluster,
    cost::Costs,
    finding::Finding,
    need::{Need, Purpose},
    result::{Cause, PathResult, PathState, PathsResult},
    settings::Settings,
};
use netsplit_model::{
    cluster::{Server, Store},
    document::in_a_row,
    paths::{MachineFacts, Outcome, Tried},
};

/// `outcomes` returns what the attempt of a need has met.
pub fn judge(
    cluster: &KnownCluster,
    mut needs: Vec<Need>,
    outcomes: &dyn Fn(&Need) -> Vec<Tried>,
) -> PathsResult {
    let settings = Settings::of(cluster);
    for need in needs.iter_mut().filter(|need| need.attempt.is_some()) {
        let found = of_host(cluster, &settings, need, &outcomes(need));
        need.finding =
            found.into_iter().chain(need.finding.take()).min_by_key(|finding| !finding.state().is_closed());
    }
    let needs = without_wrong_guesses(&needs);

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
    PathsResult {
        schema: PathsResult::SCHEMA,
        cluster: cluster.inventory.name().to_owned(),
        primary: settings.primary.clone(),
        paths: by_path.into_values().map(|needs| path(needs, &costs)).collect(),
        not_checked: not_checked(cluster, &settings),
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
    let closed = needs.iter().find(|need| need.is_closed());
    let finding = closed.into_iter().chain(&needs).find_map(|need| need.finding.as_ref());
    let Need { from, to, port, .. } = needs[0];
    PathResult {
        from: from.clone(),
        to: to.clone(),
        port: *port,
        state: finding.map_or(PathState::Open, Finding::state),
        needed_for: purposes.join(", "),
        cause: finding.and_then(Finding::cause),
        seen: finding.map(|finding| finding.seen(from, to, *port)),
        cost: closed.map(|need| costs.sentence(need)),
        rank: closed.map_or(usize::MAX, |worst| {
            costs.needs.iter().filter(|need| need.purpose < worst.purpose).count()
        }),
        fix: finding.map(|finding| finding.fix().to_owned()),
    }
}

/// A name can have several addresses. A client goes on to the next one at once if it cannot connect, but not after a timeout or a denial.
fn of_host(cluster: &KnownCluster, settings: &Settings, need: &Need, outcomes: &[Tried]) -> Option<Finding> {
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
    let host = need.attempt.as_ref().map(|attempt| attempt.to.host.clone()).unwrap_or_default();
    let server = cluster.facts(&need.to);
    let is_udp =
        |facts: &MachineFacts| facts.udp_ports.contains(&need.port) && listeners(facts, need.port).is_empty();
    if matches!(need.purpose, Purpose::SystemPort(_)) && server.is_some_and(is_udp) {
        return Some(Finding::OnlyUdp);
    }
    Some(match &tried.outcome {
        Outcome::Open => {
            if let (Purpose::VirtualAddress(address), Some(server)) = (need.purpose, server)
                && !listens_at(server, address, need.port)
            {
                return Some(Finding::ListensElsewhere(listeners(server, need.port)));
            }
            return denial(cluster, settings, need, tried.source?);
        }
        Outcome::Reset => return of_reset(cluster, need, tried.address),
        Outcome::Silence if server.is_some_and(|facts| !facts.listening.is_empty()) => Finding::Dropped,
        Outcome::Silence => Finding::Silent,
        Outcome::Rejected => Finding::Rejected,
        Outcome::NoRoute => Finding::NoRoute,
        Outcome::Unresolved => Finding::Unresolved(host),
        Outcome::NotAllowed => match tried.address {
            Some(address) if address.is_loopback() || address.is_unspecified() => {
                Finding::OtherMachine { host, machine: need.from.clone() }
            }
            Some(address) if let Some(other) = cluster.machine_at(address) => {
                Finding::OtherMachine { host, machine: other.name.clone() }
            }
            address => Finding::ForeignAddress(address.map_or(host, |address| address.to_string())),
        },
        Outcome::Stalled => Finding::Stalled,
        Outcome::Closed => Finding::Closed,
        Outcome::Denied(why) => Finding::Denied(why.clone()),
        Outcome::Unknown(why) => Finding::NotTried(why.clone()),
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
        Some(Finding::NotListening { stopped: server.stopped.clone() })
    }
}

fn listeners(server: &MachineFacts, port: u16) -> Vec<IpAddr> {
    server.listening.iter().filter(|socket| socket.port() == port).map(std::net::SocketAddr::ip).collect()
}

fn listens_at(server: &MachineFacts, address: IpAddr, port: u16) -> bool {
    // A socket on `::` usually takes IPv4, too.
    let covers = |own: IpAddr| own == address || own.is_unspecified() && (own.is_ipv6() || address.is_ipv4());
    listeners(server, port).into_iter().any(covers)
}

/// No configuration names some needs. If one of those is closed to all machines alike, clients do not connect in that way.
fn without_wrong_guesses(needs: &[Need]) -> Vec<Need> {
    let mut kept = Vec::new();
    for need in needs {
        let of_client = || needs.iter().filter(|other| other.from == need.from);
        let alike = || of_client().filter(|other| other.purpose == need.purpose);
        match need.purpose {
            Purpose::SystemClient(_) if alike().all(Need::is_closed) && !of_client().all(Need::is_closed) => {
            }
            Purpose::VirtualAddress(_) | Purpose::FollowedPrimary => {
                let mut open_entries =
                    of_client().filter(|other| other.purpose == Purpose::Entry && other.finding.is_none());
                let is_filtered =
                    |other: &Need| other.finding.as_ref().and_then(Finding::cause) == Some(Cause::Network);
                if open_entries.clone().any(|entry| entry.to == need.to && entry.port == need.port) {
                    continue;
                }
                if alike().all(is_filtered) && open_entries.next().is_some() {
                    kept.push(Need { finding: Some(Finding::OnlyAtEntry), ..need.clone() });
                } else {
                    kept.push(need.clone());
                }
            }
            _ => kept.push(need.clone()),
        }
    }
    kept
}

fn not_checked(cluster: &KnownCluster, settings: &Settings) -> Vec<String> {
    let mut all = Vec::new();
    if cluster.clients.is_empty() {
        all.push(
            "the hosts of your applications; name them with `from` in [client] or [[clients]]".to_owned(),
        );
    }
    let is_unread = |node: &&String| cluster.facts(node).is_some_and(|facts| facts.hba.is_none());
    let unread: Vec<_> = settings.nodes.iter().filter(is_unread).collect();
    if cluster.inventory.profile().knows(Server::Postgres) && !unread.is_empty() {
        all.push(format!(
            "whether pg_hba.conf on {} admits applications; netsplit reads it as a superuser at `socket_dir`",
            in_a_row(unread, "and")
        ));
    }
    if settings.setup.store == Some(Store::Consul) {
        all.push("the gossip of Consul's agents".to_owned());
    }
    if cluster.inventory.citus_group.is_some() {
        all.push("the connections to the other groups of Citus".to_owned());
    }
    all
}
