//! From policy to plan: names and roles become targets and addresses. Pure.

mod error;
mod except;
mod further;
mod lookup;
#[cfg(test)]
mod named;
mod outside;
mod peers;
mod room;
mod rule;
mod shared;
mod site;
#[cfg(test)]
mod site_tests;
mod survey;
mod targets;
#[cfg(test)]
mod tests;
mod way_in;
mod written;

pub use error::ResolveError;
pub(super) use error::Why;
pub(crate) use lookup::Answers;
pub use lookup::{Found, Lookup, Way, resolve_asking};
pub use room::too_large;
pub(super) use shared::check_side;
pub use survey::AddressSurvey;
pub use targets::Targets;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use super::{NodePlan, Plan, PlannedRule, Policy, Port, PortRange, Role, Roles};
use crate::cluster::{Inventory, Node, Server, Store, Target, endpoint_port};
use peers::prefixes_of;
use rule::placed;
use targets::RuleTarget;

/// Resolves a policy.
///
/// Only a policy that [needs them](Policy::needs_roles) uses `roles`. Nodes come in the order of the inventory, a target outside
/// of it last. Each node has its rules in the policy's order, then those of topologies. If a rule's only peer on a node is the
/// node itself, that node does not get the rule. A rule that no node gets is an error, and so is a role that no node has.
pub fn resolve(policy: &Policy, targets: &Targets<'_>, roles: &Roles) -> Result<Plan, ResolveError> {
    // Topologies cut a lab's `ha` and `dcs` off on the nodes. Only a rule is enforced there.
    let with_lab = targets.cluster.map(Inventory::with_lab_machines);
    let of_rules = Targets { cluster: with_lab.as_deref(), local: targets.local.clone() };
    let mut planned: Vec<(RuleTarget<'_>, PlannedRule)> = Vec::new();
    let at = |origin| move |why: Why| why.in_part(policy, origin);
    for rule in &policy.rules {
        planned.extend(placed(rule, &[], &of_rules, roles).map_err(at(rule.terms.origin))?);
    }
    for topology in &policy.topologies {
        // A site can have these machines, so there they are machines like all others.
        let targets = if topology.shape.roles().any(Role::is_site) { &of_rules } else { targets };
        let generated = topology.rules(targets, roles).map_err(at(topology.terms.origin))?;
        for rule in &generated {
            planned.extend(placed(rule, &generated, targets, roles).map_err(at(rule.terms.origin))?);
        }
    }
    // Stable, so that each node keeps the policy's order.
    planned.sort_by_key(|(target, _)| target.rank);
    let mut nodes: Vec<NodePlan> = Vec::new();
    for (here, rule) in planned {
        let node = here.name();
        match nodes.last_mut() {
            Some(last) if last.node == node => last.rules.push(rule),
            _ => nodes.push(NodePlan { node, target: here.target.clone().into_owned(), rules: vec![rule] }),
        }
    }
    if targets.cluster.is_some_and(Inventory::has_shared_host) {
        nodes = shared::by_host(nodes);
    }
    Ok(Plan { description: policy.description.clone(), nodes })
}

/// Returns the ports on these nodes, or the usual ones if there is none.
fn port_numbers(ports: &[Port], nodes: &[&Node], targets: &Targets<'_>) -> Result<Vec<PortRange>, Why> {
    let ports = &ports.iter().map(|port| of_system(*port, targets)).collect::<Result<Vec<_>, _>>()?;
    let usual = Node::new("", Target::Local, IpAddr::from([0; 4]));
    let nodes: &[&Node] = if nodes.is_empty() { &[&usual] } else { nodes };
    let store = targets.cluster.and_then(|cluster| cluster.setup().store);
    let store = targets.api_server().map(|_| Store::Kubernetes).or(store);
    let mut all = Vec::new();
    for range in ports.iter().flat_map(|port| nodes.iter().flat_map(|node| port.on(node, store))) {
        // `postgres` can be a number that the rule has, too.
        if !all.contains(&range) {
            all.push(range);
        }
    }
    if ports.contains(&Port::Store) {
        for range in targets.cluster.iter().flat_map(|cluster| store_ports(cluster)) {
            if !all.iter().any(|known| known.contains(range)) {
                all.push(range);
            }
        }
    }
    Ok(all)
}

/// Replaces a port's name by the number that `[system]` has for it. Fails if a name stays that means nothing on this cluster.
fn of_system(port: Port, targets: &Targets<'_>) -> Result<Port, Why> {
    let named = targets.cluster.and_then(|cluster| Some(&cluster.system.as_ref()?.ports));
    let mut known = named.into_iter().flatten();
    if let Some((_, &number)) = known.find(|(name, _)| name.as_str() == port.to_string()) {
        return Ok(Port::Range(PortRange { first: number, last: number }));
    }
    let has = |server| targets.cluster.is_some_and(|cluster| cluster.profile().knows(server));
    match port {
        Port::Range(_) => Ok(port),
        Port::Postgres | Port::PGBOUNCER if has(Server::Postgres) => Ok(port),
        Port::Store if targets.api_server().is_some() => Ok(port),
        // Without a list of names, the usual ones hold.
        Port::Postgres | Port::PGBOUNCER | Port::Patroni | Port::Store if named.is_none() => Ok(port),
        _ => {
            let known = named.into_iter().flatten().map(|(name, _)| name.to_string()).collect();
            Err(Why::UnknownPort { name: port.to_string(), known })
        }
    }
}

/// Returns the ports that the inventory has for the configuration store. They may not be the usual ones.
fn store_ports(cluster: &Inventory) -> impl Iterator<Item = PortRange> {
    let ports = cluster.etcd.endpoints.iter().filter_map(|url| endpoint_port(url));
    ports.chain(cluster.patroni.store_ports.iter().copied()).map(|port| PortRange { first: port, last: port })
}

impl Policy {
    /// Returns why a port's name in the policy means nothing on this cluster, and the fix.
    pub fn unknown_port(&self, cluster: &Inventory) -> Option<(String, String)> {
        let targets = Targets { cluster: Some(cluster), local: Target::Local };
        let all = self
            .rules
            .iter()
            .map(|rule| &rule.terms)
            .chain(self.topologies.iter().map(|topology| &topology.terms));
        let mut ports = all.flat_map(|terms| terms.ports.iter().chain(&terms.peer_ports));
        ports.find_map(|port| of_system(*port, &targets).err()).map(|why| (why.to_string(), why.fix()))
    }

    /// Returns why the policy can never be resolved on this cluster, whichever node leads, and the fix. So a run can be refused before it
    /// begins.
    pub fn impossible_on(&self, cluster: &Inventory) -> Option<String> {
        let error = self.error_with_any_leader(cluster)?;
        Some(format!("{}; {}", error.why(), error.fix()))
    }

    /// Returns the first error, if the policy cannot be resolved whichever node leads. The error has the reason and the fix apart.
    pub fn error_with_any_leader(&self, cluster: &Inventory) -> Option<ResolveError> {
        let targets = Targets { cluster: Some(cluster), local: Target::Local };
        let mut first = None;
        for roles in possible_roles(cluster) {
            let Err(error) = resolve(self, &targets, &roles) else { return None };
            // Only the hosts know whether a name has an address.
            if error.needs_a_host() {
                return None;
            }
            first.get_or_insert(error);
        }
        first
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
                without_data: BTreeSet::new(),
                answers: None,
                store_leader: Some(leader.clone()),
                of_groups: cluster.groups().iter().map(|group| (*group, old_leader.clone())).collect(),
                groups_on: BTreeMap::new(),
                of_sites: BTreeMap::new(),
            }));
        }
    }
    possible
}
