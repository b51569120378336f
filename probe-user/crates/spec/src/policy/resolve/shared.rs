//! Fits rules to nodes that share a host.
//!
//! A packet shows which node's server it belongs to, by that server's address and port. It does not show which node is the client.

use std::collections::BTreeSet;

use ipnet::IpNet;

use super::{RuleTarget, Targets, Why, port_numbers};
use crate::{
    cluster::{Inventory, Node},
    policy::{NodePlan, Peer, PlannedRule, Port, Role, Roles, Rule},
};

/// Returns one of these nodes, and a node on its host that is not among them.
fn divided_host<'c>(cluster: &'c Inventory, named: &[&'c Node]) -> Option<(&'c Node, &'c Node)> {
    named
        .iter()
        .find_map(|node| Some((*node, cluster.nodes_beside(node).find(|other| !named.contains(other))?)))
}

fn needs_sender((node, other): (&Node, &Node)) -> Why {
    Why::NeedsSender { node: node.name.clone(), other: other.name.clone() }
}

/// Refuses a topology that would separate two nodes of one host.
pub(in crate::policy) fn check_side(cluster: &Inventory, side: &[&str]) -> Result<(), Why> {
    let nodes: Vec<_> = side.iter().filter_map(|name| cluster.node(name)).collect();
    divided_host(cluster, &nodes).map_or(Ok(()), |pair| Err(needs_sender(pair)))
}

/// Limits a planned rule to the nodes that it names, or refuses it. `all` are the rule's targets, and `own` is that of `planned`.
pub(super) fn fit(
    planned: &mut PlannedRule,
    rule: &Rule,
    own: &RuleTarget<'_>,
    all: &[&Node],
    targets: &Targets<'_>,
    roles: &Roles,
) -> Result<(), Why> {
    let Some(cluster) = targets.cluster else { return Ok(()) };
    let nodes_among = |peers: &[Peer]| {
        let mut nodes = Vec::new();
        for peer in peers {
            match peer {
                Peer::Node(named) => nodes.extend(targets.peers(named, own, roles, true).unwrap_or_default()),
                Peer::Prefix(prefix) => {
                    nodes.extend(cluster.nodes.iter().filter(|node| prefix.contains(&node.address)));
                }
            }
        }
        nodes
    };
    for exception in rule.terms.except.all() {
        if let Some(pair) = divided_host(cluster, &nodes_among(&exception.peers)) {
            return Err(needs_sender(pair));
        }
    }
    let peers = nodes_among(&rule.terms.peers);
    if let Some(pair) = divided_host(cluster, &peers) {
        if rule.terms.peer_ports.is_empty() {
            return Err(needs_sender(pair));
        }
        planned.peer_ports = port_numbers(&rule.terms.peer_ports, &peers, targets)?;
        check_ports(&rule.terms.peer_ports, cluster, &peers)?;
    }

    let Some(node) = own.node else { return Ok(()) };
    let beside: Vec<_> = cluster.nodes_beside(node).collect();
    // `local` names the host.
    if rule.node == Role::Local {
        planned.ports = port_numbers(&rule.terms.ports, &[&[node], &beside[..]].concat(), targets)?;
        return Ok(());
    }
    if let Some(other) = beside.iter().find(|other| !all.contains(other)) {
        if planned.ports.is_empty() {
            return Err(needs_sender((node, other)));
        }
        check_ports(&rule.terms.ports, cluster, all)?;
        let covers = |node: &Node| {
            planned.addresses.is_empty()
                || planned.addresses.iter().any(|prefix| prefix.contains(&node.address))
        };
        if covers(node)
            && beside.iter().any(|other| covers(other))
            && !has_only_own_ports(planned, node, &beside)
        {
            planned.addresses = node.addresses().map(IpNet::from).collect();
        }
    }
    let is_peer = |other: &&&Node| rule.terms.peers.is_empty() || peers.contains(other);
    match beside.iter().find(is_peer) {
        Some(other) if !planned.loopback && planned.interfaces.is_empty() => {
            Err(Why::SharedLoopback { node: node.name.clone(), other: other.name.clone() })
        }
        _ => Ok(()),
    }
}

/// Returns whether the ports alone tell the node. The rule then also hits a client that uses another address of the host.
fn has_only_own_ports(planned: &PlannedRule, node: &Node, beside: &[&Node]) -> bool {
    let is_own =
        |port: u16| node.ports().contains(&port) && beside.iter().all(|other| !other.ports().contains(&port));
    planned.ports.iter().all(|range| (range.first..=range.last).all(is_own))
        || beside.iter().all(|other| other.address == node.address)
}

/// Refuses the ports that are not known as those of the named nodes, if another node has the same address.
fn check_ports(ports: &[Port], cluster: &Inventory, named: &[&Node]) -> Result<(), Why> {
    for node in named {
        for other in cluster.nodes_beside(node).filter(|it| it.address == node.address && !named.contains(it))
        {
            let is_of_other = |port: &&Port| match port {
                Port::Range(range) => {
                    !(range.first..=range.last).all(|port| named.iter().any(|it| it.ports().contains(&port)))
                }
                Port::Store | Port::Named(_) => true,
                Port::Postgres | Port::Patroni => false,
            };
            if let Some(port) = ports.iter().find(is_of_other) {
                return Err(Why::PortOfOther {
                    port: *port,
                    node: node.name.clone(),
                    other: other.name.clone(),
                });
            }
        }
    }
    Ok(())
}

/// Gives a host one list of rules, under the host's name, if several of its nodes have some.
pub(super) fn by_host(nodes: Vec<NodePlan>) -> Vec<NodePlan> {
    let (mut hosts, mut seen) = (Vec::<NodePlan>::new(), BTreeSet::new());
    for mut node in nodes {
        if seen.insert(node.target.clone()) {
            hosts.push(node);
        } else if let Some(host) = hosts.iter_mut().find(|host| host.target == node.target) {
            host.node = host.target.to_string();
            node.rules.retain(|rule| !host.rules.contains(rule));
            host.rules.append(&mut node.rules);
            host.rules.sort_by_key(|rule| rule.origin);
        }
    }
    hosts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        cluster::Target,
        policy::{parse, resolve},
    };

    /// Returns three nodes on one host: at one address, or each at its own with the same ports.
    fn on_one_host(by_port: bool) -> String {
        let node = |number: u16| {
            let (last, more) = if by_port { (1, number) } else { (10 + number, 0) };
            let ports = format!("postgres_port = {}\nrest_port = {}", 5432 + more, 8008 + more);
            format!(
                "[[node]]\nname = 'n{number}'\ntransport = 'netns:d'\naddress = '127.0.0.{last}'\n{ports}\n"
            )
        };
        [0, 1, 2].map(node).concat()
    }

    fn planned(by_port: bool, policy: &str) -> Result<Vec<NodePlan>, String> {
        let cluster = Inventory::parse(&on_one_host(by_port), "inventory").unwrap();
        let targets = Targets { cluster: Some(&cluster), local: Target::Local };
        let plan = resolve(&parse("policy", policy).unwrap(), &targets, &Roles::default());
        plan.map(|plan| plan.nodes).map_err(|error| format!("{}; {}", error.why(), error.fix()))
    }

    fn rule(keys: &str) -> String {
        format!("rule = [{{ action = 'drop', {keys} }}]")
    }

    #[test]
    fn a_rule_for_the_ports_of_a_node_has_what_tells_it_from_the_others() {
        let policy = rule("node = 'n1', ports = ['postgres'], loopback = true");
        let [by_port, by_address] =
            [true, false].map(|it| planned(it, &policy).unwrap().remove(0).rules.remove(0));
        assert_eq!((by_port.ports[0].first, by_port.addresses.len()), (5433, 0));
        assert_eq!(
            (by_address.ports[0].first, by_address.addresses),
            (5432, vec!["127.0.0.11/32".parse().unwrap()])
        );
    }

    #[test]
    fn several_nodes_of_a_host_get_one_list_of_rules() {
        let hosts =
            planned(true, &rule("node = ['n1', 'n2'], ports = ['patroni'], loopback = true")).unwrap();
        let ports: Vec<_> = hosts[0].rules.iter().map(|rule| rule.ports[0].first).collect();
        assert_eq!((hosts.len(), &*hosts[0].node, ports), (1, "netns:d", vec![8009, 8010]));
        let whole =
            planned(true, &rule("node = ['n0', 'n1', 'n2'], peer_ports = [2379], loopback = true")).unwrap();
        assert_eq!(whole[0].rules.len(), 1);
    }

    #[test]
    fn a_rule_that_would_hit_another_node_or_miss_it_is_refused() {
        for (policy, said) in [
            (rule("node = 'n1', loopback = true"), "which of them"),
            (rule("node = 'n1', ports = ['postgres']"), "loopback = true"),
            (rule("node = 'n1', peer_ports = [2379], direction = 'out', loopback = true"), "which of them"),
            (rule("node = 'n1', ports = ['postgres'], peers = ['n2']"), "which of them"),
            (
                rule("node = 'n1', ports = ['postgres'], loopback = true, except = { peers = ['n2'] }"),
                "which of them",
            ),
            ("topology = [{ kind = 'isolate', node = 'n1', action = 'drop' }]".to_owned(), "which of them"),
        ] {
            for by_port in [true, false] {
                let error = planned(by_port, &policy).unwrap_err();
                assert!(error.contains(said), "{policy}: {error}");
            }
        }
        let wide = rule("node = 'n1', ports = ['postgres'], loopback = true, addresses = ['127.0.0.0/8']");
        assert_eq!(planned(false, &wide).unwrap()[0].rules[0].addresses, ["127.0.0.11/32".parse().unwrap()]);
        let error = planned(true, &rule("node = 'n1', ports = [5432], loopback = true")).unwrap_err();
        assert!(error.contains("n0 has the same address"), "{error}");
        assert!(
            planned(false, &rule("node = 'n1', ports = [5432], loopback = true, peers = ['127.0.0.12']"))
                .is_err()
        );
    }

    #[test]
    fn nodes_at_one_address_need_one_host_and_ports_of_their_own() {
        let good = on_one_host(true);
        for bad in [
            good.replace("5433", "5432"),
            good.replace("8009", "5434"),
            good.replacen("netns:d", "netns:e", 1),
        ] {
            assert!(Inventory::parse(&bad, "inventory").is_err(), "{bad}");
        }
    }
}
