//! Describes a node in a pod: its PostgreSQL, also without Patroni, and how the pod uses Kubernetes.

use std::{
    env, fs,
    net::{IpAddr, SocketAddr},
    path::Path,
    time::Duration,
};

use serde_json::Value;

use super::{
    ANSWER_TIMEOUT, Discovery, endpoints::port_of, haproxy::haproxies, virtual_address::HostAddresses,
};
use crate::{
    access::{Access, http},
    observe::postgres::session::{OpenError, PostgresSession},
    postmaster::{Line, data_dir, socket, socket_dir},
    tls::{Tls, TlsPaths},
};
use netsplit_base::errors::in_a_line;
use netsplit_host::{PatroniConfig, Process, block_on, environment_of};
use netsplit_protocol::agent::{Discovered, FoundInPod};
use netsplit_spec::{
    cluster::{Inventory, LogLocation, Node, PatroniSetup, Server, Store, Timings},
    system::System,
};

/// How long a failover may take without Patroni. No file in the pod says that, so the inventory asks the operator to correct it.
const FAILOVER: Duration = Duration::from_mins(1);

/// The folder with the pod's login for the API server.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

impl Discovery {
    /// Describes the PostgreSQL of a pod in which no Patroni runs. The cluster has no node if no PostgreSQL runs either.
    pub(super) fn pod_without_patroni(mut self, mut node: Node) -> Discovered {
        let target = node.transport.clone();
        if let Some(pod) = target.pod() {
            node.name.clone_from(&pod.name);
        }
        node.address = HostAddresses::of(&target).all().next().unwrap_or(node.address);
        let postmasters = Process::all(Server::Postgres, &node).unwrap_or_else(|error| {
            self.unknown.push(format!("whether {} has a database: {}", node.name, in_a_line(&error)));
            Vec::new()
        });
        let Some(data_dir) = postmasters.iter().find_map(data_dir) else {
            let haproxies = haproxies(&node, &mut self.unknown);
            return self.described(&target, Inventory::new("", Timings::none(), Vec::new()), haproxies);
        };
        let port = Line::Port.of(&target, &data_dir).and_then(|port| port.parse().ok());
        node.postgres_port = port.unwrap_or(node.postgres_port);
        node.socket_dir = socket_dir(&target, &data_dir);
        node.data_dir = Some(data_dir);
        if node.socket_dir.is_none() {
            self.unknown.push(format!(
                "where PostgreSQL on {} has its Unix socket: netsplit asks there which role the node has",
                node.name
            ));
        }
        let cluster = Inventory {
            system: Some(System::postgres(FAILOVER)),
            ..Inventory::new("", Timings::none(), vec![node])
        };
        let access = Access::of(&cluster);
        self.peers = block_on(self.peers_of(&cluster.nodes[0], &access)).unwrap_or_default();
        self.describe_pod(&cluster, None);
        self.described(&target, cluster, Vec::new())
    }

    /// Adds what the first node's data directory and its Patroni say, and tries netsplit's login.
    pub(super) fn describe_pod(&mut self, cluster: &Inventory, patroni: Option<&PatroniConfig>) {
        let node = &cluster.nodes[0];
        if let Some(folder) = &node.data_dir {
            self.pod.identifier = identifier_in(folder);
            let is_standby =
                ["standby.signal", "recovery.conf"].iter().any(|file| folder.join(file).exists());
            self.pod.is_primary = !is_standby && Process::of(Server::Postgres, node).is_ok();
        }
        self.pod.no_login = block_on(refused_login(node, &Access::of(cluster))).ok().flatten();
        self.pod.api.extend(api_service(node));
        let Some(config) = patroni.filter(|_| cluster.patroni.store == Some(Store::Kubernetes)) else {
            return;
        };
        self.pod.primary_label = primary_label(config, &cluster.patroni);
        if let Some(&service) = self.pod.api.first().filter(|_| config.flag("kubernetes.bypass_api_service"))
        {
            match block_on(api_servers(service)).unwrap_or_else(|error| Err(in_a_line(&error))) {
                Ok(servers) => self.pod.api.extend(servers),
                Err(why) => self.unknown.push(format!(
                    "the API servers that Patroni reaches with `bypass_api_service` ({why}): add their addresses to `api` in \
                     [kubernetes], and their ports to `store_ports` in [patroni]"
                )),
            }
        }
    }
}

/// Gives a node the pod's own address and ports, if Patroni announces others, such as those of a Service for this pod. Returns the address.
pub(super) fn at_own_address(node: &mut Node, config: &PatroniConfig) -> IpAddr {
    let held: Vec<IpAddr> = HostAddresses::of(&node.transport).all().collect();
    let port = |key| config.text(key).as_deref().and_then(port_of);
    if !held.contains(&node.address) {
        node.address = held.first().copied().unwrap_or(node.address);
        node.postgres_port = port("postgresql.listen").unwrap_or(node.postgres_port);
    }
    if node.rest_address.take_if(|address| !held.contains(address)).is_some() {
        node.rest_port = port("restapi.listen").unwrap_or(node.rest_port);
    }
    node.address
}

/// Returns the container's log, if Patroni's stderr leads to a pipe, a socket or a terminal, as that of a container does.
pub(super) fn log_of(patroni: &Process) -> Option<LogLocation> {
    let stderr = fs::read_link(format!("/proc/{}/fd/2", patroni.pid())).ok()?;
    let leads_out =
        ["pipe:", "socket:", "/dev/pts/"].iter().any(|start| stderr.to_string_lossy().starts_with(start));
    leads_out.then(|| "kubectl".to_owned().into())
}

/// Returns the system identifier, with which the control file begins. That needs no login.
fn identifier_in(data_dir: &Path) -> Option<u64> {
    let control = fs::read(data_dir.join("global/pg_control")).ok()?;
    control.first_chunk().copied().map(u64::from_ne_bytes)
}

/// Returns why PostgreSQL refuses netsplit's login, over the network or at its Unix socket. A server that is down refuses nothing.
async fn refused_login(node: &Node, access: &Access) -> Option<String> {
    let refusal =
        |way: &str, opened: Result<PostgresSession, OpenError>| match opened.map(PostgresSession::close) {
            Err(OpenError::NoLogin(why)) => Some(format!("{way}: {why}")),
            _ => None,
        };
    if let Ok(socket) = socket(node) {
        let opened = PostgresSession::open_inside(&access.postgres(), &socket, ANSWER_TIMEOUT).await;
        if let Some(why) = refusal("at its Unix socket", opened) {
            return Some(why);
        }
    }
    refusal(FoundInPod::OVER_TCP, PostgresSession::open_at(&access.over_network(), node).await)
}

/// Returns the address of the API server's Service. The kubelet gives it to each container, unless the pod names another one.
fn api_service(node: &Node) -> Option<SocketAddr> {
    let patroni =
        Process::of(Server::Patroni, node).ok().and_then(|patroni| environment_of(patroni.pid()).ok());
    let variables: Vec<_> = patroni.into_iter().flatten().chain(env::vars_os()).collect();
    let value = |wanted: &str| variables.iter().find(|(name, _)| name == wanted)?.1.to_str();
    let (host, port) = (value("KUBERNETES_SERVICE_HOST")?, value("KUBERNETES_SERVICE_PORT")?.parse().ok()?);
    let address = host.parse().ok().or_else(|| super::address_of(&node.transport, host))?;
    Some(SocketAddr::new(address, port))
}

/// Asks for the servers behind that Service as Patroni does, with the pod's account. Returns none if the account may not read them:
/// Patroni then uses the Service.
async fn api_servers(service: SocketAddr) -> Result<Vec<SocketAddr>, String> {
    let account = Path::new(ACCOUNT);
    let token =
        fs::read_to_string(account.join("token")).map_err(|error| format!("{ACCOUNT}/token: {error}"))?;
    // Patroni compares no name here.
    let files = TlsPaths { cacert: Some(account.join("ca.crt")), ..TlsPaths::default() };
    let tls = Tls::new(&files, None).map_err(|error| in_a_line(&error))?;
    let failed = |error: reqwest::Error| in_a_line(&error);
    let client = http(Some(&tls)).timeout(ANSWER_TIMEOUT);
    let url = format!("https://{service}/api/v1/namespaces/default/endpoints/kubernetes");
    let answer =
        client.build().map_err(failed)?.get(url).bearer_auth(token.trim()).send().await.map_err(failed)?;
    if answer.status() == reqwest::StatusCode::FORBIDDEN {
        return Ok(Vec::new());
    }
    let body = answer.error_for_status().map_err(failed)?.bytes().await.map_err(failed)?;
    serde_json::from_slice(&body).map(|endpoints| servers_in(&endpoints)).map_err(|error| error.to_string())
}

/// Returns each address of an object of the kind `Endpoints`, with each of its ports.
fn servers_in(endpoints: &Value) -> Vec<SocketAddr> {
    fn entries<'v>(object: &'v Value, key: &str) -> impl Iterator<Item = &'v Value> {
        object[key].as_array().into_iter().flatten()
    }
    let server = |address: &Value, port: &Value| {
        Some(SocketAddr::new(address["ip"].as_str()?.parse().ok()?, port["port"].as_u64()?.try_into().ok()?))
    };
    let mut servers = Vec::new();
    for subset in entries(endpoints, "subsets") {
        for address in entries(subset, "addresses") {
            servers.extend(entries(subset, "ports").filter_map(|port| server(address, port)));
        }
    }
    servers
}

/// Returns the label that Patroni gives to the leader's pod. Its default value is `master` before Patroni 4, and `primary` since.
fn primary_label(config: &PatroniConfig, setup: &PatroniSetup) -> Option<String> {
    let key = config.text("kubernetes.role_label").unwrap_or_else(|| "role".to_owned());
    let leader = if setup.standby_cluster.is_some() { "standby_leader" } else { "leader" };
    let usual = || {
        let major: u32 = setup.version.as_deref()?.split('.').next()?.parse().ok()?;
        Some(if major < 4 { "master" } else { "primary" }.to_owned())
    };
    let value = config.text(&format!("kubernetes.{leader}_label_value")).or_else(usual)?;
    Some(format!("{key}={value}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leaders_label_follows_from_the_configuration_and_the_version() {
        let spilo = "kubernetes: {role_label: spilo-role, leader_label_value: master}";
        let variables =
            [("PATRONI_KUBERNETES_ROLE_LABEL", "part"), ("PATRONI_KUBERNETES_LEADER_LABEL_VALUE", "boss")];
        let whole = [("PATRONI_CONFIGURATION", spilo)];
        for (file, variables, version, expected) in [
            ("kubernetes: {}", &[][..], Some("4.1.5"), Some("role=primary")),
            ("kubernetes: {}", &[], Some("3.0.2"), Some("role=master")),
            ("kubernetes: {}", &[], None, None),
            (spilo, &[], Some("4.0.4"), Some("spilo-role=master")),
            ("", &variables, None, Some("part=boss")),
            ("", &whole, None, Some("spilo-role=master")),
        ] {
            let setup = PatroniSetup { version: version.map(str::to_owned), ..PatroniSetup::default() };
            let label = primary_label(&PatroniConfig::parsed(file, variables), &setup);
            assert_eq!(label.as_deref(), expected, "{file} {variables:?}");
        }
        let standby = PatroniSetup { standby_cluster: Some(Vec::new()), ..PatroniSetup::default() };
        let config = PatroniConfig::parsed("kubernetes: {standby_leader_label_value: first}", &[]);
        assert_eq!(primary_label(&config, &standby).as_deref(), Some("role=first"));
    }

    #[test]
    fn patroni_may_bypass_the_service_of_the_api_server() {
        for (word, expected) in [("true", true), ("false", false)] {
            let config = PatroniConfig::parsed("", &[("PATRONI_KUBERNETES_BYPASS_API_SERVICE", word)]);
            assert_eq!(config.flag("kubernetes.bypass_api_service"), expected);
        }
        let endpoints = serde_json::json!({"subsets": [{
            "addresses": [{"ip": "10.0.0.1"}, {"ip": "fd00::2"}], "ports": [{"name": "https", "port": 6443}]
        }]});
        let servers: Vec<_> = servers_in(&endpoints).iter().map(ToString::to_string).collect();
        assert_eq!(servers, ["10.0.0.1:6443", "[fd00::2]:6443"]);
    }
}
