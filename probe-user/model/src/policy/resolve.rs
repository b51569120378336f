//! From policy to plan: names and roles become targets and addresses. Pure.

mod error;
mod peers;
mod ports;
mod targets;
#[cfg(test)]
mod tests;

pub use error::ResolveError;
pub(super) use error::Why;
pub use targets::Targets;

use std::collections::BTreeSet;

use super::{NodePlan, Plan, PlannedRule, Policy, Roles, Rule};
use crate::cluster::{Inventory, Target};
use targets::RuleTarget;

/// Resolves a policy.
///
/// Only a policy that [needs them](Policy::needs_roles) uses `roles`. Nodes come in the order of the inventory, a target outside
/// of it last. Each node has its rules in the policy's order, then those of topologies. If a rule's only peer on a node is the
/// node itself, that node does not get the rule. A rule that no node gets is an error, and so is a role that no node has.
pub fn resolve(policy: &Policy, targets: &Targets<'_>, roles: &Roles) -> Result<Plan, ResolveError> {
    let mut planned: Vec<(RuleTarget<'_>, PlannedRule)> = Vec::new();
    let at = |origin| move |why: Why| why.in_part(policy, origin);
    for rule in &policy.rules {
        planned.extend(placed(rule, targets, roles).map_err(at(rule.terms.origin))?);
    }
    for topology in &policy.topologies {
        for rule in topology.rules(targets, roles).map_err(at(topology.terms.origin))? {
            planned.extend(placed(&rule, targets, roles).map_err(at(rule.terms.origin))?);
        }
    }
    // Stable, so that each node keeps the policy's order.
    planned.sort_by_key(|(target, _)| target.rank);
    let mut nodes: Vec<NodePlan> = Vec::new();
    for (here, rule) in planned {
        let node = here.name();
        match nodes.last_mut() {
            Some(last) if last.node == node => last.rules.push(rule),
            _ => nodes.push(NodePlan { node, target: here.target.clone(), rules: vec![rule] }),
        }
    }
    Ok(Plan { description: policy.description.clone(), nodes })
}

/// Returns the rule for each of its nodes, at least one.
fn placed<'a>(
    rule: &Rule,
    targets: &'a Targets<'_>,
    roles: &Roles,
) -> Result<Vec<(RuleTarget<'a>, PlannedRule)>, Why> {
    let mut placed = Vec::new();
    for target in targets.of_rule(&rule.node, roles)? {
        if let Some(peers) = peers::of(&rule.terms, &target, targets, roles)? {
            let ports = ports::own(&rule.terms.ports, &target, targets);
            let peer_ports = ports::of_peers(&rule.terms.peer_ports, targets);
            placed.push((target, rule.terms.planned(peers, ports, peer_ports)));
        }
    }
    if placed.is_empty() { Err(Why::OnlyItself { node: rule.node.clone() }) } else { Ok(placed) }
}

impl Policy {
    /// Returns why the policy can never be resolved on this cluster, whichever node leads, and the fix. So a run can be refused before it
    /// begins.
    pub fn impossible_on(&self, cluster: &Inventory) -> Option<String> {
        let targets = Targets { cluster: Some(cluster), local: Target::Local };
        let mut first = None;
        for roles in possible_roles(cluster) {
            let Err(error) = resolve(self, &targets, &roles) else { return None };
            first.get_or_insert(error);
        }
        first.map(|error| format!("{}; {}", error.why(), error.fix()))
    }
}

/// Returns the roles that the nodes can have in a run: any node can lead, now and when the run began. One of the others is a synchronous
/// standby, or all of them are.
fn possible_roles(cluster: &Inventory) -> Vec<Roles> {
    let nodes: BTreeSet<String> = cluster.names().into_iter().map(str::to_owned).collect();
    let mut possible = Vec::new();
    for leader in &nodes {
        let others: BTreeSet<_> = nodes.iter().filter(|node| *node != leader).cloned().collect();
        let one = others.iter().map(|node| BTreeSet::from([node.clone()]));
        for sync in one.chain([others.clone()]) {
            possible.extend(nodes.iter().map(|old_leader| Roles {
                leader: Some(leader.clone()),
                old_leader: Some(old_leader.clone()),
                new_leader: None,
                sync: sync.clone(),
                old_sync: sync.clone(),
                nofailover: cluster.patroni.nofailover.clone(),
            }));
        }
    }
    possible
}
