//! From policy to plan: names and roles become targets and addresses. Pure.

mod error;
mod except;
mod further;
mod lookup;
#[cfg(test)]
mod named;
mod outside;
mod room;
mod shared;
mod site;
#[cfg(test)]
mod site_tests;
mod survey;
mod targets;
#[cfg(test)]
mod tests;
mod written;

pub use error::ResolveError;
pub(super) use error::Why;
pub(crate) use lookup::Answers;
pub use lookup::{Found, Lookup, Way, resolve_asking};
pub use room::too_large;
pub(super) use shared::check_side;
#[doc(hidden)]
pub use survey::AddressSurvey;
pub use targets::Targets;

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    net::IpAddr,
};

use ipnet::IpNet;

use super::{LOOPBACK, NodePlan, Peer, Plan, PlannedRule, Policy, Port, PortRange, Role, Roles, Rule, Terms};
use crate::cluster::{Inventory, Node, Server, Sites, Store, Target};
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

/// Returns the rule for each of its nodes, at least one. `of_topology` are all rules of its topology, if it has one.
fn placed<'a>(
    rule: &Rule,
    of_topology: &[Rule],
    targets: &'a Targets<'_>,
    roles: &'a Roles,
) -> Result<Vec<(RuleTarget<'a>, PlannedRule)>, Why> {
    let narrowed = to_api_server(rule, targets);
    let rule = narrowed.as_ref().unwrap_or(rule);
    let nodes: Vec<_> = targets.cluster.iter().flat_map(|cluster| &cluster.nodes).collect();
    let mut placed = Vec::new();
    let own_targets = targets.of_rule(&rule.node, roles)?;
    let is_shared = targets.cluster.is_some_and(Inventory::has_shared_host);
    let mut with_rule: Vec<_> = own_targets.iter().filter_map(|target| target.node).collect();
    if is_shared {
        for same in of_topology.iter().filter(|other| other.terms == rule.terms) {
            with_rule.extend(targets.meant(&same.node, roles)?);
        }
    }
    for target in own_targets {
        if let Some(peers) = prefixes_of(&rule.terms, &target, targets, roles)? {
            let ports = port_numbers(&rule.terms.ports, target.node.as_slice(), targets)?;
            // The peers' ports are those of all nodes. They are most often the same on each.
            let peer_ports = port_numbers(&rule.terms.peer_ports, &nodes, targets)?;
            let names = except::OnTarget { rule, target: &target, nodes: &nodes, targets, roles };
            let mut planned = rule.terms.planned(peers, ports, peer_ports);
            if let Some(process) = &mut planned.narrowing.process {
                roles.identify(process, &target.target)?;
            }
            if is_shared {
                shared::fit(&mut planned, rule, &target, &with_rule, targets, roles)?;
            }
            planned.narrowing.named_peers = roles.named_peers(&rule.terms, &target.target, targets);
            planned.except = names.with_probed_ports()?;
            planned.except.0.extend(names.ways_back()?);
            let mut plain = planned.parts(&names)?;
            for part in plain.iter_mut().filter(|part| part.narrowing.pulls_cable()) {
                part.narrowing.may_name_router =
                    rule.terms.peers.iter().any(|peer| is_unknown_host(peer, targets));
            }
            if let Some(address) = targets.cluster.and_then(|cluster| cluster.virtual_address) {
                let further: Vec<_> =
                    plain.iter().filter_map(|part| part.part_for_virtual(address)).collect();
                plain.extend(further);
            }
            placed.extend(plain.into_iter().map(|planned| (target.clone(), planned)));
        }
    }
    // Only a look-up shows the addresses of a client's host.
    let is_unknown = |peer: &Peer| matches!(peer, Peer::Node(Role::ClientOf(_) | Role::FurtherAddresses));
    let peers = &rule.terms.peers;
    if !placed.is_empty() || roles.answers.is_none() && !peers.is_empty() && peers.iter().all(is_unknown) {
        return Ok(placed);
    }
    if !rule.terms.except.0.is_empty() {
        return Err(Why::AllExcepted);
    }
    if rule.terms.peers.contains(&Peer::Node(Role::Kubelet)) {
        let own = targets.of_rule(&rule.node, roles)?;
        let pod = own.iter().find(|it| it.target.pod().is_some());
        return Err(pod.map_or(Why::NoHost { role: Role::Kubelet }, |pod| Why::NotFound {
            peer: Role::Kubelet,
            on: Box::new(pod.target.clone().into_owned()),
            why: "its node is not known".to_owned(),
        }));
    }
    let without_host = rule.terms.peers.iter().find_map(|peer| match peer {
        Peer::Node(named)
            if named.is_outside() && targets.outside(named).is_ok_and(|hosts| hosts.is_empty()) =>
        {
            Some(Why::NoHost { role: named.clone() })
        }
        _ => None,
    });
    Err(without_host.unwrap_or_else(|| Why::OnlyItself { node: rule.node.clone() }))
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
    (means_it && targets.api_server().is_some()).then(|| Rule { node: rule.node.clone(), terms: terms() })
}

/// Returns the rule's peers as prefixes, in its order and without repetition: empty for everyone, `None` if the only peer is the
/// node itself.
fn prefixes_of(
    rule: &Terms<Peer, Port>,
    own: &RuleTarget<'_>,
    targets: &Targets<'_>,
    roles: &Roles,
) -> Result<Option<Vec<IpNet>>, Why> {
    if rule.peers.is_empty() {
        return Ok(Some(Vec::new()));
    }
    let (mut prefixes, mut reached) = (Vec::new(), Vec::new());
    for peer in &rule.peers {
        match peer {
            Peer::Prefix(prefix) => prefixes.push(*prefix),
            Peer::Node(Role::FurtherAddresses) => {}
            Peer::Node(named @ Role::ClientOf(_)) => {
                prefixes.extend(client_of(named, rule, own, targets, roles)?);
            }
            Peer::Node(named) if targets.looks_up(named) => {
                let addresses =
                    roles.addresses_of(named, &own.target).map_err(|why| targets.mistyped(why))?;
                prefixes.extend(addresses.into_iter().map(IpNet::from));
            }
            Peer::Node(Role::Dns) => prefixes.push(targets.dns_of_lab()?.1.into()),
            Peer::Node(named) if named.is_outside() => {
                let is_own =
                    |host: &IpAddr| own.node.is_some_and(|own| own.addresses().any(|it| it == *host));
                for host in targets.outside(named)? {
                    if !is_own(&host) {
                        prefixes.push(host.into());
                    } else if rule.loopback {
                        prefixes.extend(own.node.into_iter().flat_map(own_prefixes));
                    }
                }
            }
            Peer::Node(named) => {
                for node in targets.peers(named, own, roles, rule.loopback)? {
                    if own.is(node) {
                        prefixes.extend(own_prefixes(node));
                    } else {
                        prefixes.extend(node.addresses().map(IpNet::from));
                        reached.push(&node.name);
                    }
                }
                if named.is_site() {
                    prefixes.extend(client_of(named, rule, own, targets, roles)?);
                }
            }
        }
    }
    if let Some(cluster) = targets.cluster.filter(|_| !reached.is_empty()) {
        let ways = roles
            .ways(cluster)?
            .into_iter()
            .filter(|way| way.nodes.iter().all(|node| reached.contains(&node)));
        prefixes.extend(ways.flat_map(|way| way.addresses).map(IpNet::from));
    }
    if let Some(cluster) = targets.cluster.filter(|_| rule.has_all_addresses()) {
        // A rule that writes an address means that address.
        let is_written = |address: IpAddr| rule.peers.contains(&Peer::Prefix(address.into()));
        for machine in cluster.machines().into_iter().filter(|it| !own.is(it) && !is_written(it.address)) {
            if prefixes.contains(&machine.address.into()) {
                let further = roles.further_addresses(&machine.transport, &own.target, cluster)?;
                prefixes.extend(further.into_iter().map(IpNet::from));
            }
        }
    }
    let mut seen = HashSet::new();
    prefixes.retain(|prefix| seen.insert(*prefix));
    if prefixes.is_empty() {
        return Ok(None);
    }
    if rule.loopback
        && let Some(node) = own.node
    {
        let own: Vec<_> = own_prefixes(node).collect();
        if !prefixes.iter().any(|prefix| own.iter().any(|own| prefix.contains(own) || own.contains(prefix))) {
            return Err(Why::NothingOnLoopback { node: node.name.clone(), address: node.address });
        }
    }
    Ok(Some(prefixes))
}

/// Returns the addresses of the host of a site's client. There are none if that is a machine of the cluster, or without look-ups.
fn client_of(
    site: &Role,
    rule: &Terms<Peer, Port>,
    own: &RuleTarget<'_>,
    targets: &Targets<'_>,
    roles: &Roles,
) -> Result<Vec<IpNet>, Why> {
    let cluster = targets.cluster_for(site)?;
    let (name, site) = roles.site_of(site, cluster)?;
    let Some(host) =
        site.client_host(cluster).filter(|host| **host != *own.target && roles.answers.is_some())
    else {
        return Ok(Vec::new());
    };
    // Without an answer, the cut would leave this host out silently.
    roles.found(host, Lookup::Addresses, &Role::ClientOf(name))?;
    let addresses = roles.further_addresses(host, &own.target, cluster)?.into_iter();
    Ok(addresses
        .filter(|it| rule.has_all_addresses() || !further::is_link_local(*it))
        .map(IpNet::from)
        .collect())
}

/// Returns the addresses that a node has for itself on `lo`.
fn own_prefixes(node: &Node) -> impl Iterator<Item = IpNet> {
    node.addresses().map(IpNet::from).chain(LOOPBACK)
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
    let port = |url: &String| url.trim_end_matches('/').rsplit_once(':')?.1.parse().ok();
    let ports = cluster.etcd.endpoints.iter().filter_map(port);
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
        // An `Inventory` does not say which sites there are.
        if self.names_a_site() { None } else { self.impossible_with_sites(cluster, &Sites::new()) }
    }

    /// Does the same for a cluster with these sites.
    #[doc(hidden)]
    pub fn impossible_with_sites(&self, cluster: &Inventory, sites: &Sites) -> Option<String> {
        let targets = Targets { cluster: Some(cluster), local: Target::Local };
        let mut first = None;
        for roles in possible_roles(cluster) {
            let Err(error) = resolve(self, &targets, &roles.with_sites(sites.clone())) else { return None };
            // Only the hosts know whether a name has an address.
            if error.needs_a_host() {
                return None;
            }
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
                without_data: BTreeSet::new(),
                answers: None,
                sites: Sites::new(),
                store_leader: Some(leader.clone()),
                of_groups: cluster.groups().iter().map(|group| (*group, old_leader.clone())).collect(),
                groups_on: BTreeMap::new(),
            }));
        }
    }
    possible
}
