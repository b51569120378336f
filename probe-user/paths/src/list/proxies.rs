//! The health checks and the traffic of each `HAProxy`.

use std::{collections::BTreeSet, net::SocketAddr};

use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Need, Purpose},
    settings::Settings,
};
use netsplit_model::{
    cluster::{BackendServer, HaproxyBackend, HaproxyConfig, Node, Server, ServerTrait},
    paths::{ClientCertificate, Credentials, Endpoint, Handshake, MachineFacts, ProxyChecks},
};

pub(super) fn needs(cluster: &KnownCluster, settings: &Settings) -> Vec<Need> {
    let mut all = Vec::new();
    for machine in cluster.machines() {
        let backends = backends_on(cluster, &machine.name);
        for backend in &backends {
            for server in &backend.servers {
                all.extend(of_server(cluster, settings, &machine.name, backend, server));
            }
        }
        all.extend(missing_servers(cluster, settings, &machine.name, &backends));
    }
    let Some(haproxy) = &cluster.inventory.haproxy else { return all };
    let mut named: Vec<String> = haproxy.on.iter().map(|machine| machine.name.clone()).collect();
    if named.is_empty() {
        let observer = cluster.inventory.name_of_host(cluster.inventory.observed_from());
        named.push(cluster.name_of(&Endpoint::new(haproxy.primary.ip(), haproxy.primary.port()), &observer));
    }
    for proxy in named.iter().filter(|proxy| backends_on(cluster, proxy).is_empty()) {
        if cluster
            .facts(proxy)
            .is_some_and(|facts| facts.haproxies.iter().any(|config| !is_running(config, facts)))
        {
            let needs = of_unread_proxy(cluster, settings, proxy).into_iter();
            all.extend(needs.map(|need| Need { finding: Some(Finding::ProxyDown), ..need }));
            continue;
        }
        all.extend(of_unread_proxy(cluster, settings, proxy));
        if cluster.has_patroni() {
            let check = |node: &Node| {
                Need::untried(
                    proxy,
                    &node.name,
                    node.rest_port,
                    Purpose::ProxyChecksPrimary,
                    Finding::ProxyUnread,
                )
            };
            all.extend(candidates(cluster, settings).map(check));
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

pub(super) fn of_unread_proxy(cluster: &KnownCluster, settings: &Settings, proxy: &str) -> Vec<Need> {
    let need = |node: &Node| {
        Need::untried(proxy, &node.name, node.postgres_port, Purpose::ProxyWrites, Finding::ProxyUnread)
    };
    candidates(cluster, settings).map(need).collect()
}

pub(crate) fn backends_on(cluster: &KnownCluster, machine: &str) -> Vec<HaproxyBackend> {
    let mut all = Vec::new();
    let Some(facts) = cluster.facts(machine) else { return all };
    for mut config in facts.haproxies.iter().filter(|config| is_running(config, facts)).cloned() {
        config.readdress(|address| Some(cluster.machine_at(address)?.address));
        all.extend(config.backends_of(&cluster.inventory.nodes));
    }
    // A health check need not say which role it asks for.
    if let Some(haproxy) = &cluster.inventory.haproxy {
        for backend in all.iter_mut().filter(|backend| backend.entry == Some(haproxy.primary.port())) {
            backend.role.get_or_insert("primary");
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
        ..Need::new(proxy, &node.name, Endpoint::new(&server.host, port), traffic, Handshake::Postgres)
    }];
    let checked = Endpoint::new(&server.check_host, server.check_port.unwrap_or(port));
    // Only the file has the options of a check.
    if checked != Endpoint::new(&server.host, port) && !server.traits.contains(&ServerTrait::NotInFile) {
        let mut need = health_check(cluster, proxy, node, server, checked, check);
        need.finding = need.finding.or_else(|| broken_check(cluster, proxy, backend, server));
        all.push(need);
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

fn broken_check(
    cluster: &KnownCluster,
    proxy: &str,
    backend: &HaproxyBackend,
    server: &BackendServer,
) -> Option<Finding> {
    let ProxyChecks::Broken(checks) = &cluster.facts(proxy)?.proxy_checks else { return None };
    if !cluster.has_patroni() || backend.role.is_none() {
        return None;
    }
    let check = checks.iter().find(|check| check.backend == backend.name && check.server == server.name)?;
    Some(Finding::BrokenCheck(check.status.clone()))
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
    let handshake = if cluster.has_patroni() && checked.port == node.rest_port {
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
    let mut all = Vec::new();
    for entry in for_writers().filter_map(|backend| backend.entry).collect::<BTreeSet<_>>() {
        let behind = for_writers().filter(|backend| backend.entry == Some(entry));
        let servers: Vec<_> = behind.flat_map(|backend| &backend.servers).collect();
        let is_missing = |node: &&Node| servers.iter().all(|server| server.node.as_ref() != Some(&node.name));
        for node in candidates(cluster, settings).filter(is_missing) {
            let finding = match servers.iter().find(|server| server.node.is_none()) {
                Some(server) => Finding::ForeignAddress(server.host.clone()),
                None => Finding::NoServer { entry },
            };
            let port = servers.iter().find_map(|server| server.port).unwrap_or(node.postgres_port);
            // A program such as consul-template writes the primary into a backend with one server and no check of roles.
            if matches!(servers[..], [only] if only.check_path.is_none()) {
                all.push(Need::new(
                    proxy,
                    &node.name,
                    Endpoint::new(node.address, port),
                    Purpose::ProxyWrites,
                    Handshake::Postgres,
                ));
            } else {
                all.push(Need::untried(proxy, &node.name, port, Purpose::ProxyWrites, finding));
            }
        }
    }
    all
}
