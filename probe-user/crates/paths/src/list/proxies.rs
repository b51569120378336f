//! The health checks and the traffic of each `HAProxy`.

use std::{collections::BTreeSet, net::SocketAddr};

use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Carries, Need, Purpose},
    settings::Settings,
};
use netsplit_protocol::paths::{
    CheckAnswer, ClientCertificate, Credentials, Endpoint, Handshake, MachineFacts, ProxyChecks,
};
use netsplit_spec::cluster::{BackendServer, HaproxyBackend, HaproxyConfig, Node, Server, ServerTrait};

pub(super) fn needs(cluster: &KnownCluster, settings: &Settings) -> Vec<Need> {
    let mut all = Vec::new();
    for machine in cluster.machines() {
        let backends = cluster.backends(&machine.name);
        for backend in backends {
            let servers = backend.servers.iter();
            let needs =
                servers.flat_map(|server| of_server(cluster, settings, &machine.name, backend, server));
            if is_down(cluster, &machine.name, backend) {
                all.extend(needs.map(|need| Need {
                    attempt: None,
                    finding: Some(Finding::ClientDown(Server::Haproxy)),
                    ..need
                }));
            } else {
                all.extend(needs);
            }
        }
        all.extend(missing_servers(cluster, settings, &machine.name, backends));
    }
    let Some(haproxy) = &cluster.inventory.haproxy else { return all };
    let mut named: Vec<String> = haproxy.on.iter().map(|machine| machine.name.clone()).collect();
    // A virtual address is on no machine while its holder is away.
    let is_virtual = cluster.inventory.virtual_address == Some(haproxy.primary.ip());
    if named.is_empty() && (!is_virtual || all.is_empty()) {
        let observer = cluster.inventory.name_of_host(cluster.inventory.observed_from());
        named.push(cluster.name_of(&Endpoint::new(haproxy.primary.ip(), haproxy.primary.port()), &observer));
    }
    for proxy in named.iter().filter(|proxy| cluster.backends(proxy).is_empty()) {
        let is_stopped = !haproxy.on.is_empty()
            && cluster.is_stopped(proxy, Server::Haproxy)
            && !cluster.listens(proxy, haproxy.primary.port());
        let finding = if is_stopped { Finding::ClientDown(Server::Haproxy) } else { Finding::ProxyUnread };
        for node in candidates(cluster, settings) {
            let need = |port, purpose| Need::untried(proxy, &node.name, port, purpose, finding.clone());
            all.push(need(port_for_clients(node), Purpose::ProxyWrites));
            if cluster.has_any_patroni() {
                all.push(need(node.rest_port, Purpose::ProxyChecksPrimary));
            }
        }
    }
    all
}

/// Returns the nodes that can be the primary.
pub(super) fn candidates<'c>(
    cluster: &'c KnownCluster,
    settings: &Settings,
) -> impl Iterator<Item = &'c Node> {
    cluster.inventory.nodes.iter().filter(|node| settings.can_lead(&node.name))
}

/// Returns the port to which a proxy probably sends clients.
fn port_for_clients(node: &Node) -> u16 {
    if node.pgbouncer.is_some() { node.pgbouncer_port() } else { node.postgres_port }
}

pub(super) fn of_unread_proxy(cluster: &KnownCluster, settings: &Settings, proxy: &str) -> Vec<Need> {
    let need = |node: &Node| {
        Need::untried(proxy, &node.name, port_for_clients(node), Purpose::ProxyWrites, Finding::ProxyUnread)
    };
    candidates(cluster, settings).map(need).collect()
}

pub(crate) fn backends_on(cluster: &KnownCluster, machine: &str) -> Vec<HaproxyBackend> {
    let mut all = Vec::new();
    let Some(facts) = cluster.facts(machine) else { return all };
    for mut config in facts.haproxies.clone() {
        let runs = is_running(&config, facts);
        config.readdress(|address| Some(cluster.machine_at(address)?.address));
        let backends = config.backends_of(&cluster.inventory.nodes);
        if runs || backends.iter().any(|backend| should_run(cluster, machine, backend)) {
            all.extend(backends);
        }
    }
    // Writers come to this port, whichever role its health check asks for.
    if let Some(haproxy) = &cluster.inventory.haproxy {
        let is_entry = |backend: &HaproxyBackend| backend.entry == Some(haproxy.primary.port());
        // Conditions can share a port among several backends.
        let has_primary = all.iter().any(|backend| is_entry(backend) && is_for_writers(backend));
        for backend in all.iter_mut().filter(|backend| is_entry(backend)) {
            if !has_primary || backend.role.is_none() {
                backend.role = Some("primary");
            }
        }
    }
    all
}

/// An agent also reads the file of an `HAProxy` that is stopped.
fn is_running(config: &HaproxyConfig, machine: &MachineFacts) -> bool {
    let ports: Vec<u16> =
        config.sections.iter().flat_map(|section| &section.binds).map(SocketAddr::port).collect();
    ports.is_empty() || machine.listening.iter().any(|socket| ports.contains(&socket.port()))
}

/// Tells a stopped `HAProxy` from a file that is left over. The inventory names its machine, or names none and has its port.
fn should_run(cluster: &KnownCluster, machine: &str, backend: &HaproxyBackend) -> bool {
    let haproxy = cluster.inventory.haproxy.as_ref();
    if haproxy.is_some_and(|haproxy| !haproxy.on.is_empty()) {
        return cluster.is_named_for_haproxy(machine);
    }
    let routes = cluster.all_facts().flat_map(|facts| facts.routes.iter().flatten());
    let of_clients = routes.flat_map(|route| &route.hosts).map(|host| host.port);
    of_clients.chain(haproxy.map(|haproxy| haproxy.primary.port())).any(|port| backend.entry == Some(port))
}

pub(crate) fn is_down(cluster: &KnownCluster, proxy: &str, backend: &HaproxyBackend) -> bool {
    backend.entry.is_some_and(|port| !cluster.listens(proxy, port))
}

fn is_for_writers(backend: &HaproxyBackend) -> bool {
    backend.role == Some("primary")
}

fn of_server(
    cluster: &KnownCluster,
    settings: &Settings,
    proxy: &str,
    backend: &HaproxyBackend,
    server: &BackendServer,
) -> Vec<Need> {
    let Some(node) = server.node.as_ref().and_then(|name| cluster.inventory.node(name)) else {
        return Vec::new();
    };
    let (traffic, check) = if is_for_writers(backend) {
        (Purpose::ProxyWrites, Purpose::ProxyChecksPrimary)
    } else {
        (Purpose::ProxyOthers, Purpose::ProxyChecksOthers)
    };
    let gets_clients = if is_for_writers(backend) {
        settings.can_lead(&node.name)
    } else {
        !server.traits.contains(&ServerTrait::Disabled)
            && (backend.role.is_none() || !settings.setup.noloadbalance.contains(&node.name))
    };
    if !gets_clients {
        return Vec::new();
    }
    let port = server.port.unwrap_or(node.postgres_port);
    let mut all = vec![Need {
        finding: obstacle(cluster, proxy, backend, server, node),
        carries: backend.entry.map_or(Carries::Nothing, |entry| Carries::ClientsOfProxy { entry }),
        ..Need::new(proxy, &node.name, Endpoint::new(&server.host, port), traffic, Handshake::Postgres)
    }];
    let checked = Endpoint::new(&server.check_host, server.check_port.unwrap_or(port));
    // Only the file has the options of a check.
    if checked != Endpoint::new(&server.host, port) && !server.traits.contains(&ServerTrait::NotInFile) {
        let mut need = health_check(cluster, proxy, node, server, checked, check);
        need.finding = need.finding.or_else(|| wrong_check(cluster, settings, proxy, backend, server));
        all.push(need);
    } else if all[0].finding.is_none() {
        all[0].finding = wrong_check(cluster, settings, proxy, backend, server);
    }
    all.into_iter().map(|need| need.opened_by(Server::Haproxy, server.source)).collect()
}

/// Finds what keeps clients from a server although its port is open.
fn obstacle(
    cluster: &KnownCluster,
    proxy: &str,
    backend: &HaproxyBackend,
    server: &BackendServer,
    node: &Node,
) -> Option<Finding> {
    let is_direct = server.port == Some(node.postgres_port);
    let matters = |one: &&ServerTrait| {
        if **one == ServerTrait::SendsProxyHeader { is_direct } else { is_for_writers(backend) }
    };
    if let Some(server_trait) = server.traits.iter().find(matters) {
        return Some(Finding::Server { backend: backend.name.clone(), server_trait: *server_trait });
    }
    if server.check_path.is_some() && server.check_port == server.port {
        return Some(Finding::NoCheckPort { backend: backend.name.clone() });
    }
    (cluster.facts(proxy)?.proxy_checks == ProxyChecks::Silent).then_some(Finding::ProxySilent)
}

/// Holds the last result of `HAProxy`'s own check against the node's role.
fn wrong_check(
    cluster: &KnownCluster,
    settings: &Settings,
    proxy: &str,
    backend: &HaproxyBackend,
    server: &BackendServer,
) -> Option<Finding> {
    let ProxyChecks::Read(checks) = &cluster.facts(proxy)?.proxy_checks else { return None };
    if !cluster.has_any_patroni() || backend.role.is_none() {
        return None;
    }
    let check = checks.iter().find(|check| check.backend == backend.name && check.server == server.name)?;
    let is_primary = settings.is_primary(server.node.as_ref()?);
    let has_primary = is_for_writers(backend) && settings.primary.is_some();
    // A standby cluster can have a section that waits for its promotion.
    let is_in_use =
        cluster.inventory.haproxy.as_ref().is_none_or(|it| backend.entry == Some(it.primary.port()));
    match check.answer {
        CheckAnswer::Broken => Some(Finding::BrokenCheck(check.status.clone())),
        _ if !has_primary || !is_in_use => None,
        // `/primary` rightly refuses a standby leader.
        CheckAnswer::OtherRole if settings.is_standby_cluster() => None,
        CheckAnswer::OtherRole => is_primary.then(|| Finding::BrokenCheck(check.status.clone())),
        CheckAnswer::Passes => (!is_primary).then(|| Finding::StandbyGetsWriters(backend.name.clone())),
    }
}

fn health_check(
    cluster: &KnownCluster,
    proxy: &str,
    node: &Node,
    server: &BackendServer,
    mut checked: Endpoint,
    purpose: Purpose,
) -> Need {
    let credentials = server.check_certificate.clone().map_or(Credentials::Anonymous, Credentials::File);
    let handshake = if cluster.has_any_patroni() && checked.port == node.rest_port {
        let wanted = cluster.patroni(&node.name).map(|patroni| patroni.rest.wants_certificate);
        if wanted == Some(ClientCertificate::Always) && credentials == Credentials::Anonymous {
            return Need::untried(proxy, &node.name, checked.port, purpose, Finding::NoClientCertificate);
        }
        checked.has_tls = cluster.rest_endpoint(node).has_tls;
        Handshake::Http { path: "/liveness".to_owned(), credentials }
    } else if let Some(path) = server.check_path.clone() {
        Handshake::Http { path, credentials }
    } else {
        Handshake::Nothing
    };
    Need::new(proxy, &node.name, checked, purpose, handshake)
}

/// Finds the nodes to which a port for writers cannot lead. Several backends can serve one port.
fn missing_servers(
    cluster: &KnownCluster,
    settings: &Settings,
    proxy: &str,
    backends: &[HaproxyBackend],
) -> Vec<Need> {
    let for_writers = || backends.iter().filter(|backend| is_for_writers(backend));
    let mut sites = cluster.inventory.paired_sites().map(|(_, site)| site);
    let own_site = sites.find(|site| site.haproxy.is_some() && site.has(proxy));
    let is_served = |node: &&Node| own_site.is_none_or(|site| site.has(&node.name));
    let mut all = Vec::new();
    for entry in for_writers().filter_map(|backend| backend.entry).collect::<BTreeSet<_>>() {
        let behind = for_writers().filter(|backend| backend.entry == Some(entry));
        let servers: Vec<_> = behind.flat_map(|backend| &backend.servers).collect();
        let is_missing = |node: &&Node| servers.iter().all(|server| server.node.as_ref() != Some(&node.name));
        for node in candidates(cluster, settings).filter(is_missing).filter(is_served) {
            let finding = match servers.iter().find(|server| server.node.is_none()) {
                Some(server) => Finding::ForeignAddress(server.host.clone()),
                None => Finding::NoServer { entry },
            };
            let port = servers.iter().find_map(|server| server.port).unwrap_or(node.postgres_port);
            // A program such as consul-template writes the primary into a backend with one server and no check of roles.
            if matches!(servers[..], [only] if only.check_path.is_none()) {
                let endpoint = Endpoint::new(node.address, port);
                let need = Need::new(proxy, &node.name, endpoint, Purpose::ProxyWrites, Handshake::Postgres);
                all.push(Need { carries: Carries::ClientsOfProxy { entry }, ..need });
            } else {
                all.push(Need::untried(proxy, &node.name, port, Purpose::ProxyWrites, finding));
            }
        }
    }
    all
}
