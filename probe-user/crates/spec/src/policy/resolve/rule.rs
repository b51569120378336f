//! Resolves one rule for each of its targets.

use ipnet::IpNet;

use super::{
    RuleTarget, Targets, Why, except::OnTarget, further, of_system, port_numbers, prefixes_of, shared,
};
use crate::{
    cluster::{Inventory, Node},
    policy::{Peer, PlannedRule, Port, Role, Roles, Rule, Terms},
};

/// Returns the rule for each of its nodes, at least one. `of_topology` are all rules of its topology, if it has one.
///
/// The result is empty only if the peers need a look-up, and `roles` has no answers.
pub(super) fn placed<'a>(
    rule: &Rule,
    of_topology: &[Rule],
    targets: &'a Targets<'_>,
    roles: &'a Roles,
) -> Result<Vec<(RuleTarget<'a>, PlannedRule)>, Why> {
    let narrowed = to_api_server(rule, targets);
    let rule = narrowed.as_ref().unwrap_or(rule);
    let nodes: Vec<_> = targets.cluster.iter().flat_map(|cluster| &cluster.nodes).collect();
    let rule_targets = targets.of_rule(&rule.node, roles)?;
    let with_rule = nodes_with_rule(rule, &rule_targets, of_topology, targets, roles)?;

    let mut placed = Vec::new();
    for target in &rule_targets {
        let Some(peers) = prefixes_of(&rule.terms, target, targets, roles)? else { continue };
        let on_target = OnTarget { rule, target, nodes: &nodes, targets, roles };
        let planned = plan(&on_target, peers, &with_rule)?;
        for part in split_into_parts(planned, &on_target)? {
            placed.push((target.clone(), part));
        }
    }
    if placed.is_empty() && !awaits_look_up(rule, roles) {
        return Err(why_on_no_node(rule, &rule_targets, targets));
    }
    Ok(placed)
}

fn has_shared_host(targets: &Targets<'_>) -> bool {
    targets.cluster.is_some_and(Inventory::has_shared_host)
}

/// Returns the nodes that get this rule. If nodes share a host, adds those that get a rule with the same terms from the topology.
fn nodes_with_rule<'a>(
    rule: &Rule,
    rule_targets: &[RuleTarget<'a>],
    of_topology: &[Rule],
    targets: &Targets<'a>,
    roles: &Roles,
) -> Result<Vec<&'a Node>, Why> {
    let mut nodes: Vec<_> = rule_targets.iter().filter_map(|target| target.node).collect();
    if has_shared_host(targets) {
        for same in of_topology.iter().filter(|other| other.terms == rule.terms) {
            nodes.extend(targets.meant(&same.node, roles)?);
        }
    }
    Ok(nodes)
}

/// Returns the rule for one target, with its ports, its process and its exceptions resolved.
fn plan(on_target: &OnTarget<'_>, peers: Vec<IpNet>, with_rule: &[&Node]) -> Result<PlannedRule, Why> {
    let OnTarget { rule, target, nodes, targets, roles } = *on_target;
    let ports = port_numbers(&rule.terms.ports, target.node.as_slice(), targets)?;
    // The peers' ports are those of all nodes. They are most often the same on each.
    let peer_ports = port_numbers(&rule.terms.peer_ports, nodes, targets)?;
    let mut planned = rule.terms.planned(peers, ports, peer_ports);
    if let Some(process) = &mut planned.narrowing.process {
        roles.identify(process, &target.target)?;
    }
    if has_shared_host(targets) {
        shared::fit(&mut planned, rule, target, with_rule, targets, roles)?;
    }
    planned.surroundings.named_peers = roles.named_peers(&rule.terms, &target.target, targets);
    planned.except = on_target.with_probed_ports()?;
    on_target.add_other_ssh_ports(&mut planned.except);
    planned.except.0.extend(on_target.ways_back()?);
    planned.except.0.extend(on_target.ssh_on_further_addresses(&planned.peers)?);
    Ok(planned)
}

/// Splits a rule into plain rules. Those for the cluster's virtual address come last.
fn split_into_parts(planned: PlannedRule, on_target: &OnTarget<'_>) -> Result<Vec<PlannedRule>, Why> {
    let OnTarget { rule, targets, .. } = *on_target;
    let mut parts = planned.parts(on_target)?;
    for part in &mut parts {
        if part.narrowing.pulls_cable() {
            part.surroundings.may_name_router =
                rule.terms.peers.iter().any(|peer| is_unknown_host(peer, targets));
        }
    }
    if let Some(address) = targets.cluster.and_then(|cluster| cluster.virtual_address) {
        let for_virtual: Vec<_> = parts.iter().filter_map(|part| part.part_for_virtual(address)).collect();
        parts.extend(for_virtual);
    }
    Ok(parts)
}

/// Returns whether only a look-up shows the addresses of the rule's peers, as for a client's host, and no host has been asked.
fn awaits_look_up(rule: &Rule, roles: &Roles) -> bool {
    let peers = &rule.terms.peers;
    roles.answers.is_none()
        && !peers.is_empty()
        && peers.iter().all(|peer| matches!(peer, Peer::Node(Role::ClientOf(_) | Role::FurtherAddresses)))
}

/// Returns why none of its targets gets the rule.
fn why_on_no_node(rule: &Rule, rule_targets: &[RuleTarget<'_>], targets: &Targets<'_>) -> Why {
    if !rule.terms.except.0.is_empty() {
        return Why::AllExcepted;
    }
    if rule.terms.peers.contains(&Peer::Node(Role::Kubelet)) {
        return match rule_targets.iter().find(|candidate| candidate.target.pod().is_some()) {
            Some(pod) => Why::NotFound {
                peer: Role::Kubelet,
                on: Box::new(pod.target.clone().into_owned()),
                why: "its node is not known".to_owned(),
            },
            None => Why::NoHost { role: Role::Kubelet },
        };
    }
    for peer in &rule.terms.peers {
        if let Peer::Node(role) = peer
            && role.is_outside()
            && targets.outside(role).is_ok_and(|hosts| hosts.is_empty())
        {
            return Why::NoHost { role: role.clone() };
        }
    }
    Why::OnlyItself { node: rule.node.clone() }
}

/// Returns whether a peer is a single host that the inventory does not have.
fn is_unknown_host(peer: &Peer, targets: &Targets<'_>) -> bool {
    match peer {
        Peer::Node(role) => matches!(role, Role::Name(_)) && targets.looks_up(role),
        Peer::Prefix(prefix) if further::is_link_local(prefix.addr()) => true,
        Peer::Prefix(prefix) => {
            let mut machines = targets.cluster.into_iter().flat_map(Inventory::machines);
            prefix.prefix_len() == prefix.max_prefix_len()
                && machines.all(|machine| machine.addresses().all(|own| own != prefix.addr()))
                && targets.cluster.and_then(|cluster| cluster.virtual_address) != Some(prefix.addr())
        }
    }
}

/// Returns the rule with the API server as its peer, if it names no peers and only the API server's ports. Other servers have port 443, too.
fn to_api_server(rule: &Rule, targets: &Targets<'_>) -> Option<Rule> {
    let Terms { peers, peer_ports, .. } = &rule.terms;
    let is_store = |port: &Port| of_system(*port, targets) == Ok(Port::Store);
    let means_it = peers.is_empty() && !peer_ports.is_empty() && peer_ports.iter().all(is_store);
    // The API server is never on a pod's `lo`.
    let terms = || Terms { peers: vec![Peer::Node(Role::Dcs)], loopback: false, ..rule.terms.clone() };
    (means_it && targets.api_server().is_some()).then(|| Rule { terms: terms(), ..rule.clone() })
}
