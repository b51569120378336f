//! The links between nodes, as the system's own servers see them: the lines of `links` in `[system]`.

use std::collections::{BTreeMap, BTreeSet};

use super::nodes::pairs;
use crate::{
    cluster::KnownCluster,
    finding::Finding,
    need::{Need, Purpose},
};
use netsplit_protocol::{events::name_in_the_inventory, paths::MachineFacts};
use netsplit_spec::system::System;

/// A line `PEER PORT up|down [LABEL]`.
struct Link {
    /// The peer's name in the inventory, or else as the line has it.
    peer: String,
    port: u16,
    is_up: bool,
    label: String,
}

/// The links of a node, or why they are unknown.
type Answer = Result<Vec<Link>, String>;

/// Returns a need for each link. It takes the place of an attempt by TCP.
pub(super) fn needs(cluster: &KnownCluster) -> Vec<Need> {
    let Some(system) = &cluster.inventory.system else { return Vec::new() };
    let mut answers = BTreeMap::new();
    for node in &cluster.inventory.nodes {
        if let Some(printed) = cluster.facts(&node.name).and_then(|facts| facts.links.clone()) {
            answers.insert(&node.name, printed.and_then(|text| read(&text, cluster, system)));
        }
    }
    if answers.is_empty() {
        return Vec::new();
    }
    let reported = answers.values().flatten().flatten().map(|link| link.port).collect();
    let of_each_pair = ports_of_each_pair(cluster, system, &reported);
    let (mut all, no_answer) = (Vec::new(), Ok(Vec::new()));
    for (from, to) in pairs(cluster) {
        let answer = answers.get(&from.name).unwrap_or(&no_answer);
        let mut ports = of_each_pair.clone();
        ports.extend(answer.iter().flatten().filter(|link| link.peer == to.name).map(|link| link.port));
        for port in ports {
            let name = system.ports.iter().find(|(_, named)| **named == port).map(|(name, _)| *name);
            let need =
                Need::untried(&from.name, &to.name, port, Purpose::SystemLink(name), Finding::LinkUnreported);
            all.push(Need { finding: finding(cluster, answer, &to.name, port), ..need });
        }
    }
    all
}

/// Returns the ports of `[system]` that belong to links. Each pair of nodes needs them, and another port only if a line says so.
fn ports_of_each_pair(cluster: &KnownCluster, system: &System, reported: &BTreeSet<u16>) -> BTreeSet<u16> {
    let mut ports: BTreeSet<u16> = system.ports.values().copied().collect();
    let has_moved = !reported.is_empty() && reported.is_disjoint(&ports);
    // A port at which no node takes TCP can be that of a link. An attempt by TCP would say nothing of it.
    let has_tcp = |port: u16| cluster.inventory.nodes.iter().any(|node| cluster.listens(&node.name, port));
    ports.retain(|port| {
        reported.contains(port)
            || has_moved && !has_tcp(*port)
            || cluster.all_facts().any(|facts| is_udp(facts, *port))
    });
    ports
}

fn is_udp(facts: &MachineFacts, port: u16) -> bool {
    facts.udp_ports.contains(&port) && facts.listening.iter().all(|socket| socket.port() != port)
}

fn read(text: &str, cluster: &KnownCluster, system: &System) -> Answer {
    let mut links = Vec::new();
    for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let link = read_line(line, cluster, system);
        links.push(
            link.ok_or_else(|| format!("prints `{line}`, which is not `PEER PORT up` or `PEER PORT down`"))?,
        );
    }
    Ok(links)
}

fn read_line(line: &str, cluster: &KnownCluster, system: &System) -> Option<Link> {
    let words: Vec<_> = line.split_whitespace().collect();
    let [peer, port, state @ ("up" | "down"), ref label @ ..] = words[..] else { return None };
    let named = system.ports.iter().find(|(name, _)| name.as_str() == port).map(|(_, port)| *port);
    Some(Link {
        peer: node_called(peer, cluster),
        port: named.or(port.parse().ok())?,
        is_up: state == "up",
        label: label.join(" "),
    })
}

/// Returns the name of the node with this address, also a further one, or with this host.
fn node_called(word: &str, cluster: &KnownCluster) -> String {
    match word.parse().ok().and_then(|address| cluster.machine_at(address)) {
        Some(node) => node.name.clone(),
        None => name_in_the_inventory(word, &cluster.inventory.nodes),
    }
}

/// Returns `None` if each link to the peer on this port is up.
fn finding(cluster: &KnownCluster, answer: &Answer, peer: &str, port: u16) -> Option<Finding> {
    let to_peer: Vec<_> = match answer {
        Ok(links) => links.iter().filter(|link| link.peer == peer).collect(),
        Err(why) => return Some(Finding::LinksFailed(why.clone())),
    };
    if to_peer.iter().all(|link| link.port != port) {
        return Some(Finding::LinkUnreported);
    }
    let down: Vec<_> = to_peer.iter().filter(|link| link.port == port && !link.is_up).collect();
    if down.is_empty() {
        return None;
    }
    if let Some(facts) = cluster.facts(peer)
        && !facts.stopped.is_empty()
        && !facts.udp_ports.contains(&port)
        && !cluster.listens(peer, port)
    {
        return Some(Finding::NotListening { stopped: facts.stopped.clone() });
    }
    Some(Finding::LinkDown {
        labels: down.iter().map(|link| link.label.clone()).filter(|label| !label.is_empty()).collect(),
        has_other: to_peer.iter().any(|link| link.is_up),
    })
}
