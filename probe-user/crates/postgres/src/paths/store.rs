//! Finds the endpoints and the members of Patroni's configuration store.

use std::{fs, path::Path, time::Duration};

use futures_util::future::join_all;
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::credentials::for_store;
use crate::{
    access::{Access, http},
    discover::{endpoints::urls_in, setup::store_of},
    observe::patroni::etcd::{EtcdMember, gateways},
};
use netsplit_host::{
    PatroniConfig, Process, arguments, environment_of, file_of, namespace_of, namespace_of_process, pids,
};
use netsplit_node::observe::timeout;
use netsplit_protocol::paths::{Endpoint, StoreClient, StoreMember};
use netsplit_spec::cluster::{EtcdEndpoints, Inventory, Node, Server, Store};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// The pause before netsplit asks etcd for its health again.
const PAUSE: Duration = Duration::from_millis(500);

pub(super) fn client(node: &Node, config: &PatroniConfig) -> StoreClient {
    let Some((section, kind)) = store_of(config) else { return StoreClient::default() };
    let key = |name: &str| format!("{section}.{name}");
    let (endpoints, uses_members) = match kind {
        Store::Etcd3 | Store::Etcd => {
            let has_proxy = config.flag(&key("use_proxies")) || config.has(&key("proxy"));
            (parse_all(&urls_in(config, section), 2379), !has_proxy)
        }
        Store::Consul => {
            // An agent on the node passes the requests on to the servers.
            let agent = consul_agent(config);
            let is_own = |agent: &Endpoint| agent.is_local() || agent.address() == Some(node.address);
            (Vec::from_iter(agent.clone()), agent.as_ref().is_some_and(is_own))
        }
        Store::Zookeeper => {
            let has_tls = config.flag("zookeeper.use_ssl");
            let servers = parse_all(&config.list("zookeeper.hosts"), 2181).into_iter();
            (servers.map(|server| Endpoint { has_tls, ..server }).collect(), false)
        }
        Store::Kubernetes => (Vec::from_iter(api_server(node)), false),
        Store::Raft => (parse_all(&config.list("raft.partner_addrs"), 0), false),
    };
    StoreClient { kind: Some(kind), endpoints, uses_members }
}

fn parse_all(texts: &[String], usual_port: u16) -> Vec<Endpoint> {
    texts.iter().filter_map(|text| Endpoint::parse(text, usual_port)).collect()
}

fn consul_agent(config: &PatroniConfig) -> Option<Endpoint> {
    if let Some(url) = config.text("consul.url") {
        return Endpoint::parse(&url, 8500);
    }
    let named = Endpoint::parse(config.text("consul.host").as_deref().unwrap_or("127.0.0.1"), 8500)?;
    let port = config.text("consul.port").and_then(|port| port.parse().ok()).unwrap_or(named.port);
    Some(Endpoint { port, has_tls: config.text("consul.scheme").as_deref() == Some("https"), ..named })
}

/// Reads the variables that the kubelet gives to each container of a pod.
fn api_server(node: &Node) -> Option<Endpoint> {
    let mut variables = environment_of(Process::of(Server::Patroni, node).ok()?.pid()).unwrap_or_default();
    if netsplit_host::pod::is_in_pod() {
        variables.extend(std::env::vars_os());
    }
    let value = |wanted: &str| variables.iter().find(|(name, _)| name == wanted)?.1.to_str();
    let port = value("KUBERNETES_SERVICE_PORT")?.parse().ok()?;
    Some(Endpoint { has_tls: true, ..Endpoint::new(value("KUBERNETES_SERVICE_HOST")?, port) })
}

/// Returns no member if the store does not tell them.
pub(super) async fn members(cluster: &Inventory, node: &Node, config: &PatroniConfig) -> Vec<StoreMember> {
    let StoreClient { kind, endpoints, .. } = client(node, config);
    let peer = |endpoint| StoreMember { for_peers: vec![endpoint], ..StoreMember::default() };
    let of_etcd = |member: EtcdMember| StoreMember {
        for_clients: parse_all(&member.urls, 2379),
        for_peers: parse_all(&member.peer_urls, 2380),
        as_leader: None,
        is_learner: member.is_learner,
    };
    match kind {
        Some(Store::Etcd3) => etcd_members(cluster, &endpoints).await.into_iter().map(of_etcd).collect(),
        Some(Store::Etcd) => {
            let mut answer: Value = first_answer(config, &endpoints, "/v2/members").await.unwrap_or_default();
            let members = answer.get_mut("members").map_or_default(Value::take);
            serde_json::from_value::<Vec<_>>(members).unwrap_or_default().into_iter().map(of_etcd).collect()
        }
        Some(Store::Consul) => {
            let servers: Vec<String> =
                first_answer(config, &endpoints, "/v1/status/peers").await.unwrap_or_default();
            let member = |server: Endpoint| StoreMember { for_clients: vec![server.clone()], ..peer(server) };
            parse_all(&servers, 8300).into_iter().map(member).collect()
        }
        Some(Store::Raft) => {
            let own = parse_all(&config.list("raft.self_addr"), 0);
            let partners = endpoints.into_iter().filter(|partner| !own.contains(partner));
            partners.chain(own.clone()).map(peer).collect()
        }
        Some(Store::Zookeeper | Store::Kubernetes) | None => Vec::new(),
    }
}

/// Returns the servers that a node's Patroni depends on, or none if the store does not tell them. A server can come several times.
pub(crate) async fn servers(cluster: &Inventory, node: &Node, config: &PatroniConfig) -> Vec<Endpoint> {
    let StoreClient { kind, mut endpoints, uses_members } = client(node, config);
    let members = [members(cluster, node, config).await, zookeeper_members(cluster, node)].concat();
    // An agent of Consul need not be a server.
    if kind == Some(Store::Consul) && (uses_members || members.is_empty()) {
        endpoints.clear();
    }
    endpoints.extend(members.into_iter().flat_map(|member| [member.for_clients, member.for_peers].concat()));
    endpoints
}

fn url(endpoint: &Endpoint) -> String {
    format!("{}://{endpoint}", if endpoint.has_tls { "https" } else { "http" })
}

/// Asks at the inventory's endpoints, which are the cluster's own, or else at Patroni's.
async fn etcd_members(cluster: &Inventory, of_patroni: &[Endpoint]) -> Vec<EtcdMember> {
    let mut asked = cluster.clone();
    if asked.etcd.endpoints.is_empty() {
        asked.etcd = EtcdEndpoints::at(of_patroni.iter().map(url).collect());
    }
    let gateways = gateways(&asked, &Access::of(&asked)).unwrap_or_default();
    let answers = join_all(gateways.iter().map(|etcd| timeout(ANSWER_TIMEOUT, etcd.members()))).await;
    answers.into_iter().flatten().flatten().next().unwrap_or_default()
}

/// Returns etcd's reason if no member that answers is healthy within `patience`. A full etcd still serves reads and renews leases, but takes no new leader key.
pub(super) async fn trouble(node: &Node, config: &PatroniConfig, patience: Duration) -> Option<String> {
    let StoreClient { kind, endpoints, .. } = client(node, config);
    kind.filter(|kind| kind.is_etcd())?;
    // A busy member also says `false`, if its own read has taken a second.
    let deadline = Instant::now() + patience;
    loop {
        let answers: Vec<Value> = answers(config, &endpoints, Method::GET, "/health").await;
        if answers.iter().any(|answer| answer["health"] != "false") {
            return None;
        }
        let reason = answers.first()?["reason"].as_str().unwrap_or_default();
        if Instant::now() < deadline {
            sleep(PAUSE).await;
        } else if reason.is_empty() {
            return Some(error_in_status(config, &endpoints).await.unwrap_or_default());
        } else {
            return Some(reason.to_owned());
        }
    }
}

/// Returns the alarm of a member. etcd 3.4 gives no reason for its health.
async fn error_in_status(config: &PatroniConfig, endpoints: &[Endpoint]) -> Option<String> {
    let statuses: Vec<Value> = answers(config, endpoints, Method::POST, "/v3/maintenance/status").await;
    statuses.iter().find_map(|status| Some(status["errors"][0].as_str()?.trim().to_owned()))
}

async fn first_answer<T: DeserializeOwned>(
    config: &PatroniConfig,
    endpoints: &[Endpoint],
    path: &str,
) -> Option<T> {
    answers(config, endpoints, Method::GET, path).await.into_iter().next()
}

async fn answers<T: DeserializeOwned>(
    config: &PatroniConfig,
    endpoints: &[Endpoint],
    method: Method,
    path: &str,
) -> Vec<T> {
    let Ok(tls) = for_store(config).tls(None) else { return Vec::new() };
    let client = http(Some(&tls)).timeout(ANSWER_TIMEOUT).build();
    let Ok(client) = client else { return Vec::new() };
    let ask =
        async |endpoint| client.request(method.clone(), url(endpoint) + path).send().await?.json().await;
    join_all(endpoints.iter().map(ask)).await.into_iter().flatten().collect()
}

/// Reads the members from the configuration of a `ZooKeeper` that runs on the machine.
pub(super) fn zookeeper_members(cluster: &Inventory, machine: &Node) -> Vec<StoreMember> {
    if cluster.patroni.store != Some(Store::Zookeeper) {
        return Vec::new();
    }
    let network = namespace_of(&machine.transport);
    let config = pids().filter(|pid| namespace_of_process(*pid) == network).find_map(|pid| {
        let file = arguments(pid).into_iter().skip_while(|word| !word.ends_with(".QuorumPeerMain")).nth(1)?;
        let text = fs::read_to_string(file_of(pid, Path::new(&file))).ok()?;
        match text.lines().find_map(|line| line.strip_prefix("dynamicConfigFile=")) {
            Some(file) => fs::read_to_string(file_of(pid, Path::new(file.trim()))).ok(),
            None => Some(text),
        }
    });
    config.unwrap_or_default().lines().filter_map(|line| zookeeper_member(line, machine)).collect()
}

/// Reads `server.ID=HOST:QUORUM_PORT:ELECTION_PORT[:ROLE][;CLIENT_PORT]`.
pub(super) fn zookeeper_member(line: &str, machine: &Node) -> Option<StoreMember> {
    let (_, value) = line.trim().strip_prefix("server.")?.split_once('=')?;
    let value = value.split([';', '|']).next()?.trim_end_matches(":participant");
    let (quorum, election) = value.rsplit_once(':')?;
    let mut quorum = Endpoint::parse(quorum, 2888)?;
    if quorum.is_local() {
        quorum.host = machine.address.to_string();
    }
    let election = Endpoint::new(&quorum.host, election.parse().ok()?);
    Some(StoreMember { for_peers: vec![election], as_leader: Some(quorum), ..StoreMember::default() })
}
