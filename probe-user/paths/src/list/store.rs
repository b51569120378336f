//! The connections to Patroni's configuration store, and between its members.

use std::collections::BTreeSet;

use super::nodes::unread_patroni;
use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Need, Purpose},
    settings::Settings,
};
use netsplit_model::{
    cluster::{Server, Store, endpoint_address},
    paths::{Credentials, Endpoint, Handshake, StoreMember},
};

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
        let advertised = members.iter().flat_map(|member| &member.for_clients);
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

fn of_peers(cluster: &KnownCluster, kind: Store, members: &[StoreMember]) -> Vec<Need> {
    let machine_of = |member: &StoreMember| {
        let endpoint = member.for_peers.iter().find(|endpoint| !endpoint.is_local())?;
        Some(cluster.name_of(endpoint, ""))
    };
    let mut all = Vec::new();
    for one in members {
        for other in members.iter().filter(|other| *other != one) {
            let Some((from, to)) = machine_of(one).zip(machine_of(other)) else { continue };
            // Each member of ZooKeeper and of Raft has a list of its own.
            let own_list = cluster
                .facts(&from)
                .map(|facts| facts.store_members.as_slice())
                .filter(|list| !list.is_empty())
                .unwrap_or(members);
            let same_machine = || own_list.iter().find(|member| machine_of(member).as_ref() == Some(&to));
            let Some(other) = own_list.iter().find(|member| *member == other).or_else(same_machine) else {
                all.push(Need::untried(
                    &from,
                    &to,
                    other.for_peers[0].port,
                    Purpose::StorePeer,
                    Finding::NotAmongPeers,
                ));
                continue;
            };
            let need = |endpoint: &Endpoint, purpose, handshake| {
                Need::new(&from, &to, endpoint.clone(), purpose, handshake)
            };
            for endpoint in other.for_peers.iter().filter(|endpoint| !endpoint.is_local()) {
                all.push(if kind.is_etcd() {
                    need(endpoint, Purpose::StorePeer, get("/version", Credentials::EtcdPeer))
                        .opened_by(Server::Etcd, None)
                } else {
                    need(endpoint, Purpose::StorePeer, Handshake::Nothing)
                });
            }
            all.extend(
                other
                    .as_leader
                    .iter()
                    .map(|endpoint| need(endpoint, Purpose::StoreLeader, Handshake::Nothing)),
            );
        }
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
