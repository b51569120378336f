//! The addresses that a machine has beside those in the inventory: of IPv6, or of a second interface.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use ipnet::IpNet;

use super::{AddressSurvey, Found, Lookup, Targets, Why, resolve_asking};
use crate::{
    cluster::{Inventory, Node, Target},
    policy::{
        LOOPBACK, NodePlan, Peer, Plan, PlannedRule, Policy, Port, Role, Roles, Terms, addresses_without,
    },
    proof::DoubtKind,
};

impl Terms<Peer, Port> {
    /// Returns whether the rule covers all addresses of its machines.
    pub(in crate::policy) fn has_all_addresses(&self) -> bool {
        self.peers.contains(&Peer::Node(Role::FurtherAddresses))
    }

    pub(in crate::policy) fn add_all_addresses(&mut self) {
        if !self.has_all_addresses() {
            self.peers.push(Peer::Node(Role::FurtherAddresses));
        }
    }
}

impl Roles {
    /// Returns all addresses that a host has named. There are none if it gave no answer.
    pub(super) fn held_addresses(&self, host: &Target) -> Result<Vec<IpAddr>, Why> {
        let found = self.answer(host, Lookup::Addresses)?.and_then(|answer| answer.as_deref().ok());
        Ok(found.into_iter().flatten().flat_map(|found| found.addresses.clone()).collect())
    }

    /// Returns the hosts that did not name their addresses, each with the reason.
    pub fn hosts_with_unknown_addresses(&self) -> impl Iterator<Item = (&Target, &String)> {
        self.failures(&Lookup::Addresses)
    }

    /// Returns the addresses of a host that are its own, as seen from the target `own`. There are none if the host gave no answer.
    ///
    /// Many hosts have the same address on a bridge for containers. A cut of it would hit the wrong host.
    pub(super) fn further_addresses(
        &self,
        host: &Target,
        own: &Target,
        cluster: &Inventory,
    ) -> Result<Vec<IpAddr>, Why> {
        let mut addresses = self.held_addresses(host)?;
        let mut taken = self.held_addresses(own)?;
        taken.extend(cluster.machines().into_iter().flat_map(Node::addresses));
        let is_protected = |address: &IpAddr| {
            cluster.protect.iter().any(|it| it.port.is_none() && it.addresses.contains(address))
        };
        addresses.retain(|address| !taken.contains(address) && !is_protected(address));
        Ok(addresses)
    }

    /// Returns an address that a host has named, if possible one that the plan has.
    pub fn address_of(&self, host: &Target, plan: &Plan) -> Option<IpAddr> {
        let found = self.answer(host, Lookup::Addresses).ok()??.as_ref().ok()?;
        let peers = || plan.nodes.iter().flat_map(|node| &node.rules).flat_map(|rule| &rule.peers);
        let all =
            found.iter().flat_map(|found| found.addresses.iter().copied()).filter(|it| !is_link_local(*it));
        all.min_by_key(|address| !peers().any(|peer| peer.contains(address)))
    }

    /// Returns a plan without the further addresses of machines, so that each machine is one peer.
    pub fn without_further_addresses(&self, plan: &Plan, cluster: Option<&Inventory>) -> Plan {
        let mut plan = plan.clone();
        let Some(cluster) = cluster.map(Inventory::with_lab_machines) else { return plan };
        for node in &mut plan.nodes {
            let further: Vec<_> =
                node.rules.iter().map(|rule| self.further_peers(node, rule, &cluster)).collect();
            for (rule, further) in node.rules.iter_mut().zip(further) {
                if further.is_empty() || rule.peers.is_empty() {
                    continue;
                }
                rule.peers.retain(|peer| !addresses_without(&[*peer], &further).is_empty());
                // An exception can leave a part with only further addresses. It keeps its place, and matches no packet.
                if rule.peers.is_empty() {
                    (rule.peers, rule.loopback, rule.interfaces) = (LOOPBACK.to_vec(), false, Vec::new());
                }
            }
        }
        plan
    }

    /// Returns the further addresses of the machines that some part of this rule cuts from the node.
    fn further_peers(&self, node: &NodePlan, rule: &PlannedRule, cluster: &Inventory) -> Vec<IpNet> {
        let parts = node.rules.iter().filter(|part| part.origin == rule.origin);
        let peers: Vec<_> = parts.flat_map(|part| &part.peers).collect();
        let mut further = Vec::new();
        for machine in cluster.machines() {
            if peers.iter().any(|peer| peer.contains(&machine.address)) {
                further.extend(
                    self.further_addresses(&machine.transport, &node.target, cluster).unwrap_or_default(),
                );
            }
        }
        further.into_iter().map(IpNet::from).collect()
    }

    /// Asks the machines that a plan cuts from each other for their addresses.
    pub fn survey_addresses(
        &self,
        policy: &Policy,
        plan: &Plan,
        targets: &Targets<'_>,
        mut ask: impl FnMut(&Target, &Lookup) -> Result<Vec<Found>, String>,
    ) -> AddressSurvey {
        let Some(cluster) = targets.cluster.map(Inventory::with_lab_machines) else {
            return AddressSurvey::default();
        };
        let mut roles = self.clone();
        let Ok(full_plan) = resolve_asking(&with_all_addresses(policy), targets, &mut roles, &mut ask) else {
            return AddressSurvey::default();
        };
        let mut doubts = Vec::new();
        let open = roles.addresses_left_open(plan, &full_plan, &cluster);
        if !open.is_empty() {
            doubts.push(DoubtKind::OpenAddresses.saying(describe_open_addresses(&open)));
        }
        for (host, why) in roles.failures(&Lookup::Addresses) {
            doubts.push(DoubtKind::UnknownAddresses.saying(format!(
                "netsplit does not know whether {} has further addresses, and cuts none of them: {why}",
                cluster.name_of_host(host)
            )));
        }
        // A peer can also escape a rule with `all_addresses = false`, if its address changes. That shows only against the old ones.
        let peers: Vec<_> =
            plan.nodes.iter().flat_map(|node| &node.rules).flat_map(|rule| &rule.peers).collect();
        for machine in cluster.machines() {
            if peers.contains(&&IpNet::from(machine.address)) && spares_further_addresses(policy) {
                roles.find_out(&machine.transport, Lookup::Addresses, &mut ask);
            }
        }
        AddressSurvey::new(doubts, policy, plan, &cluster, &roles)
    }

    /// Returns the further addresses that a node cuts in `full_plan` but not in `plan`, by the name of their machine.
    fn addresses_left_open<'c>(
        &self,
        plan: &Plan,
        full_plan: &Plan,
        cluster: &'c Inventory,
    ) -> BTreeMap<&'c str, BTreeSet<IpAddr>> {
        let mut open = BTreeMap::<&str, BTreeSet<IpAddr>>::new();
        for node in &full_plan.nodes {
            for machine in cluster.machines() {
                let further = self.further_addresses(&machine.transport, &node.target, cluster);
                for address in further.unwrap_or_default() {
                    if !is_link_local(address)
                        && has_peer(full_plan, &node.node, address)
                        && !has_peer(plan, &node.node, address)
                    {
                        open.entry(&machine.name).or_default().insert(address);
                    }
                }
            }
        }
        open
    }
}

/// Returns the policy with `all_addresses = true` in each rule that names peers, and does not have that key.
fn with_all_addresses(policy: &Policy) -> Policy {
    let mut policy = policy.clone();
    for rule in &mut policy.rules {
        if !rule.terms.peers.is_empty() && !rule.spares_further_addresses {
            rule.terms.add_all_addresses();
        }
    }
    policy
}

/// Returns whether a rule or a topology says `all_addresses = false`.
fn spares_further_addresses(policy: &Policy) -> bool {
    policy.rules.iter().any(|rule| rule.spares_further_addresses)
        || policy.topologies.iter().any(|topology| !topology.terms.has_all_addresses())
}

/// Returns whether a rule on this node has the address among its peers.
fn has_peer(plan: &Plan, node: &str, address: IpAddr) -> bool {
    let rules = plan.nodes.iter().filter(|planned| planned.node == node).flat_map(|planned| &planned.rules);
    rules.flat_map(|rule| &rule.peers).any(|peer| peer.contains(&address))
}

fn describe_open_addresses(open: &BTreeMap<&str, BTreeSet<IpAddr>>) -> String {
    let mut clauses = Vec::new();
    for (machine, addresses) in open {
        let addresses: Vec<_> = addresses.iter().map(IpAddr::to_string).collect();
        clauses.push(format!("{machine} also has {}", addresses.join(", ")));
    }
    format!(
        "the cut leaves addresses open: {}. `all_addresses = true` cuts them, too, and `all_addresses = false` says that they are to stay open",
        clauses.join("; ")
    )
}

/// Every interface has such an address of IPv6, and servers are rarely reached by it.
pub(super) fn is_link_local(address: IpAddr) -> bool {
    matches!(address, IpAddr::V6(address) if address.is_unicast_link_local())
}
