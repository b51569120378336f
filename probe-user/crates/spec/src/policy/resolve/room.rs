//! Whether policies fit into the kernel's tables, before any of them is applied.

use std::{collections::BTreeMap, iter};

use probe_ebpf::abi::{MAX_CLASSES, MAX_NARROWED, MAX_PEERS, MAX_RULES};

use super::{
    super::{Peer, PlannedRule, Policy, Port, Role, Rule, Terms, except::NoNames},
    Targets, port_numbers, possible_roles, resolve,
};
use crate::{
    cluster::{Inventory, Target},
    tables::{CompileError, Tables},
};

/// Returns why these policies cannot be in force together, and the fix.
///
/// With a cluster, they must fit whichever node leads. Without one, only rules that surely meet on a node count together.
pub fn too_large(policies: &[&Policy], cluster: Option<&Inventory>) -> Option<(String, &'static str)> {
    let targets = Targets { cluster, local: Target::Local };
    let rules: Vec<&Rule> = policies.iter().flat_map(|policy| &policy.rules).collect();
    // The sketches of the rules come first, in the same order.
    let mut sketches: Vec<_> = rules.iter().map(|rule| sketch(&rule.terms, &targets)).collect();
    for topology in policies.iter().flat_map(|policy| &policy.topologies) {
        // A topology gives a node at most two rules.
        sketches.extend(iter::repeat_n(sketch(&topology.terms, &targets), 2));
    }

    // Nearly always, one node would have room for everything. But exceptions can make several rules of one.
    let has_exceptions = rules.iter().any(|rule| !rule.terms.except.0.is_empty());
    if !has_exceptions && overflow("", &sketches).is_none() {
        return None;
    }
    // This check comes first, because it would take minutes to compile all parts of such a rule.
    if let Some(refusal) = sketches.iter().find_map(overflow_by_exceptions) {
        return Some(refusal);
    }
    match cluster {
        Some(cluster) => overflow_in_cluster(policies, cluster, &targets),
        None => overflow_without_cluster(&rules, &sketches),
    }
}

/// Returns why the exceptions of one rule divide it into more than a node has room for, and the fix.
fn overflow_by_exceptions(rule: &PlannedRule) -> Option<(String, &'static str)> {
    if rule.except.0.is_empty() {
        return None;
    }
    let parts = rule.clone().first_plain(&NoNames, MAX_RULES + 1).unwrap_or_default();
    let (room, what) = if parts.len() > MAX_RULES {
        (MAX_RULES, "rules")
    } else if parts.iter().any(|part| part.peers.len() > MAX_PEERS as usize / 2) {
        (MAX_PEERS as usize / 2, "prefixes")
    } else {
        return None;
    };
    let why = format!(
        "the exceptions of a rule divide it into more than {room} {what}, but a node has room for {room}"
    );
    Some((
        why,
        "merge exceptions, or lines with ACCEPT: one can have many ports, and a prefix for many peers",
    ))
}

/// Resolves the policies for each possible leader, and returns the first overflow of a node.
fn overflow_in_cluster(
    policies: &[&Policy],
    cluster: &Inventory,
    targets: &Targets<'_>,
) -> Option<(String, &'static str)> {
    let mut possible = possible_roles(cluster);
    if !policies.iter().any(|policy| policy.needs_roles()) {
        possible.truncate(1);
    }
    for roles in &possible {
        let mut rules_by_node = BTreeMap::<String, Vec<PlannedRule>>::new();
        for policy in policies {
            let Ok(plan) = resolve(policy, targets, roles) else { continue };
            for node in plan.nodes {
                rules_by_node.entry(node.node).or_default().extend(node.rules);
            }
        }
        if let Some(refusal) = rules_by_node.iter().find_map(|(node, rules)| overflow(node, rules)) {
            return Some(refusal);
        }
    }
    None
}

/// Returns the first overflow of a node that the rules name. `sketches` begins with the sketch of each rule.
fn overflow_without_cluster(rules: &[&Rule], sketches: &[PlannedRule]) -> Option<(String, &'static str)> {
    let mut nodes: Vec<&Role> = Vec::new();
    for node in rules.iter().flat_map(|rule| rule.node.entries()) {
        if !nodes.contains(&node) {
            nodes.push(node);
        }
    }
    for node in nodes {
        let mut parts = Vec::new();
        for (rule, sketch) in rules.iter().zip(sketches) {
            if is_surely_on(rule, node) {
                parts.extend(sketch.clone().parts(&NoNames).unwrap_or_else(|()| vec![sketch.clone()]));
            }
        }
        if let Some(refusal) = overflow(&node.to_string(), &parts) {
            return Some(refusal);
        }
    }
    None
}

/// Returns whether the rule applies on this node in every cluster.
fn is_surely_on(rule: &Rule, node: &Role) -> bool {
    rule.node.entries().iter().any(|role| role == node || *role == Role::All && is_surely_a_node(node))
}

fn is_surely_a_node(role: &Role) -> bool {
    *role != Role::Local && !role.is_outside() && !role.is_site()
}

/// Returns a rule with the usual ports, and only those peers that are addresses.
fn sketch(terms: &Terms<Peer, Port>, targets: &Targets<'_>) -> PlannedRule {
    let prefixes = terms.peers.iter().filter_map(|peer| match peer {
        Peer::Prefix(prefix) => Some(*prefix),
        Peer::Node(_) => None,
    });
    // A name that is unknown here is reported when the rule is resolved.
    let numbers = |ports: &Vec<Port>| port_numbers(ports, &[], targets).unwrap_or_default();
    let [own, theirs] = [&terms.ports, &terms.peer_ports].map(numbers);
    terms.planned(prefixes.collect(), own, theirs)
}

fn overflow(node: &str, rules: &[PlannedRule]) -> Option<(String, &'static str)> {
    let (count, what, room, fix) = match Tables::in_force(rules).err()? {
        CompileError::TooManyRules(count) => (
            count,
            "rules",
            MAX_RULES,
            "merge rules: one rule can have many ports and many peers, and a rule of direction `both` counts twice",
        ),
        CompileError::TooManyNarrowed(count) => (
            count,
            "rules with extra conditions, such as `probability`",
            MAX_NARROWED,
            "merge rules with the same conditions: one rule can have many ports and many peers, and a rule of direction `both` \
             counts twice",
        ),
        CompileError::TooManyPeers(count) => (
            count,
            "peers",
            MAX_PEERS as usize / 2,
            "write prefixes such as \"10.0.0.0/16\" instead of single addresses",
        ),
        CompileError::TooManyPorts(count) => (
            count,
            "different sets of ports",
            MAX_CLASSES,
            "write ranges such as \"5432-5440\" instead of single ports",
        ),
        other @ CompileError::TooManyDeadlines(_) => {
            return Some((format!("on `{node}`, {other}"), "write fewer rules"));
        }
    };
    Some((format!("`{node}` would have {count} {what}, but a node has room for {room}"), fix))
}
