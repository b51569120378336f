//! The connections to Patroni's configuration store, and between its members.

use std::collections::BTreeSet;

use super::nodes::unread_patroni;
use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Need, Purpose},
    settings::Settings,
};
use netsplit_protocol::paths::{Credentials, Endpoint, Handshake, StoreMember};
use netsplit_spec::cluster::{Server, Store, endpoint_address};

pub(super) fn needs(cluster: &KnownCluster, settings: &Settings) -> Vec<Need> {
    let kind = settings.setup.store.unwrap_or(Store::Etcd3);
    let lists = cluster.all_facts().map(|facts| facts.store_members.as_slice());
    let members = lists.max_by_key(|members| members.len()).unwrap_or_default();
    let mut all = Vec::new();
    // With Raft, the nodes are the members.
    if kind != Store::Raft || members.is_empty() {
        all.extend(settings.nodes.iter().flat_map(|node| of_client(cluster, node, kind, members)));
    }
    let of_peers =
        if members.is_empty() { of_unknown_peers(&all, kind) } else { of_peers(cluster, kind, members) };
    all.extend(of_peers);
    all
}

fn get(path: &str, credentials: Credentials) -> Handshake {
    Handshake::Http { path: path.to_owned(), credentials }
}

fn of_client(cluster: &KnownCluster, node: &str, kind: Store, members: &[StoreMember]) -> Vec<Need> {
    let need = |endpoint: &Endpoint, handshake| {
        Need::new(node, &cluster.name_of(endpoint, node), endpoint.clone(), Purpose::StoreClient, handshake)
    };
    let of_patroni = |endpoint: &Endpoint| {
        let handshake = match kind {
            Store::Etcd3 | Store::Etcd | Store::Kubernetes => get("/version", Credentials::PatroniToStore),
            Store::Consul => get("/v1/agent/version", Credentials::PatroniToStore),
            Store::Zookeeper => Handshake::Zookeeper,
            Store::Raft => Handshake::Nothing,
        };
        need(endpoint, handshake).opened_by(Server::Patroni, None)
    };
    let Some(patroni) = cluster.patroni(node) else {
        let finding = unread_patroni(cluster, node);
        return etcd_of_inventory(cluster)
            .into_iter()
            .map(|endpoint| Need { finding: Some(finding.clone()), ..of_patroni(&endpoint) })
            .collect();
    };
    let mut all: Vec<_> = patroni.store.endpoints.iter().map(of_patroni).collect();
    if patroni.store.uses_members {
        // A learner serves none of Patroni's requests.
        let advertised =
            members.iter().filter(|member| !member.is_learner).flat_map(|member| &member.for_clients);
        for endpoint in advertised.filter(|endpoint| !endpoint.is_local()) {
            all.push(if kind.is_etcd() { of_patroni(endpoint) } else { need(endpoint, Handshake::Nothing) });
        }
    }
    if all.is_empty() {
        all.push(Need::untried(node, "dcs", 0, Purpose::StoreClient, Finding::StoreUnnamed));
    }
    all
}

/// Patroni uses each member of etcd, and the inventory may name the endpoint of only one.
fn etcd_of_inventory(cluster: &KnownCluster) -> Vec<Endpoint> {
    const PORT: u16 = 2379;
    let inventory = cluster.inventory.with_lab_machines();
    let urls = &inventory.etcd.endpoints;
    let mut all: Vec<_> = urls.iter().filter_map(|url| Endpoint::parse(url, PORT)).collect();
    for machine in inventory.machines() {
        let may_be_its = |url: &String| {
            endpoint_address(url).is_none_or(|address| machine.addresses().any(|own| own == address))
        };
        if inventory.all_servers_on(&machine.name).contains(&Server::Etcd) && !urls.iter().any(may_be_its) {
            all.push(Endpoint::new(machine.address, PORT));
        }
    }
    all
}

/// Returns the connections from each member to each other one.
fn of_peers(cluster: &KnownCluster, kind: Store, members: &[StoreMember]) -> Vec<Need> {
    let mut all = Vec::new();
    for member in members {
        let Some(from) = machine_of(cluster, member) else { continue };
        // Each member of ZooKeeper and of Raft has a list of its own.
        let list = match cluster.facts(&from) {
            Some(facts) if !facts.store_members.is_empty() => &facts.store_members,
            _ => members,
        };
        for peer in members.iter().filter(|peer| *peer != member) {
            let Some(to) = machine_of(cluster, peer) else { continue };
            let purpose =
                if member.is_learner || peer.is_learner { Purpose::StoreLearner } else { Purpose::StorePeer };
            if let Some(listed) = as_listed(cluster, list, peer, &to) {
                all.extend(to_peer(&from, &to, kind, listed, purpose));
            } else {
                let port = peer.for_peers[0].port;
                all.push(Need::untried(&from, &to, port, purpose, Finding::NotAmongPeers));
            }
        }
    }
    all
}

/// Returns the name of a member's machine. Returns `None` if the member has only local endpoints for its peers.
fn machine_of(cluster: &KnownCluster, member: &StoreMember) -> Option<String> {
    let endpoint = member.for_peers.iter().find(|endpoint| !endpoint.is_local())?;
    Some(cluster.name_of(endpoint, ""))
}

/// Returns a peer's entry in another member's list: an equal one, or else the first one on the peer's machine.
fn as_listed<'l>(
    cluster: &KnownCluster,
    list: &'l [StoreMember],
    peer: &StoreMember,
    machine: &str,
) -> Option<&'l StoreMember> {
    if let Some(equal) = list.iter().find(|listed| *listed == peer) {
        return Some(equal);
    }
    list.iter().find(|listed| machine_of(cluster, listed).as_deref() == Some(machine))
}

/// Returns the connections to one peer: to its endpoints for peers, and then to the one that it has as the leader.
fn to_peer(from: &str, to: &str, kind: Store, peer: &StoreMember, purpose: Purpose) -> Vec<Need> {
    let mut all = Vec::new();
    for endpoint in peer.for_peers.iter().filter(|endpoint| !endpoint.is_local()) {
        all.push(if kind.is_etcd() {
            let handshake = get("/version", Credentials::EtcdPeer);
            Need::new(from, to, endpoint.clone(), purpose, handshake).opened_by(Server::Etcd, None)
        } else {
            Need::new(from, to, endpoint.clone(), purpose, Handshake::Nothing)
        });
    }
    if let Some(endpoint) = &peer.as_leader {
        all.push(Need::new(from, to, endpoint.clone(), Purpose::StoreLeader, Handshake::Nothing));
    }
    all
}

/// Takes each server that the nodes connect to for a member, with the usual port for peers.
fn of_unknown_peers(of_clients: &[Need], kind: Store) -> Vec<Need> {
    let port = match kind {
        Store::Etcd3 | Store::Etcd => 2380,
        Store::Consul => 8300,
        Store::Zookeeper => 3888,
        Store::Kubernetes | Store::Raft => return Vec::new(),
    };
    let servers: BTreeSet<&str> = of_clients.iter().map(|need| need.to.as_str()).collect();
    // A client of ZooKeeper lists all servers. With the other stores, one endpoint can hide more members.
    let may_hide_members = servers.len() == 1 && kind != Store::Zookeeper;
    let mut all = Vec::new();
    for from in &servers {
        for to in servers.iter().filter(|to| *to != from || may_hide_members) {
            all.push(Need::untried(from, to, port, Purpose::StorePeer, Finding::MembersUnknown));
        }
    }
    all
}
