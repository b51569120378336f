//! The addresses that a cut's peers had when it began. A peer can escape the cut by a new one.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use ipnet::IpNet;

use super::{Found, Lookup, further::is_link_local};
use crate::{
    cluster::{Inventory, Node, Target},
    policy::{Plan, Policy, Roles},
    proof::CutDoubt,
};
use netsplit_base::threads::at_once;

/// What the machines of a cluster said about their addresses before a cut.
#[derive(Clone, Debug, Default)]
pub struct AddressSurvey {
    /// The addresses that stay open, or are unknown.
    pub doubts: Vec<CutDoubt>,
    peers: Vec<CutPeer>,
    /// The addresses that some machine had. A failover can move one of them.
    known: BTreeSet<IpAddr>,
}

/// A machine that one rule cuts from a node.
#[derive(Clone, Debug)]
struct CutPeer {
    node: String,
    machine: Node,
    prefixes: Vec<IpNet>,
    has_all_addresses: bool,
}

impl AddressSurvey {
    pub(super) fn new(
        doubts: Vec<CutDoubt>,
        policy: &Policy,
        plan: &Plan,
        cluster: &Inventory,
        roles: &Roles,
    ) -> Self {
        let mut survey = Self { doubts, ..Self::default() };
        survey.known.extend(cluster.virtual_address);
        let terms = policy
            .rules
            .iter()
            .map(|rule| &rule.terms)
            .chain(policy.topologies.iter().map(|shape| &shape.terms));
        let with_all_addresses: Vec<_> =
            terms.filter(|terms| terms.has_all_addresses()).map(|terms| terms.origin).collect();
        for machine in cluster.machines() {
            match roles.answer(&machine.transport, Lookup::Addresses) {
                Ok(Some(Ok(found))) => survey.known.extend(found.iter().flat_map(|found| &found.addresses)),
                // Kubernetes knows the address of a pod that has no agent.
                Ok(Some(Err(_))) if machine.transport.pod().is_some() => {
                    survey.known.insert(machine.address);
                }
                _ => continue,
            }
            // Behind NAT, a machine does not hold the address that its peers see.
            if !survey.known.contains(&machine.address) {
                continue;
            }
            for node in plan.nodes.iter().filter(|node| node.target != machine.transport) {
                let cutting = node
                    .rules
                    .iter()
                    .filter(|rule| rule.peers.iter().any(|peer| peer.contains(&machine.address)));
                survey.peers.extend(cutting.map(|rule| CutPeer {
                    node: node.node.clone(),
                    machine: machine.clone(),
                    prefixes: rule.peers.clone(),
                    has_all_addresses: with_all_addresses.contains(&rule.origin),
                }));
            }
        }
        survey
    }

    /// Asks the peers for their addresses again. Returns each node whose rules miss a new one.
    pub fn outdated_nodes(&self, ask: impl Fn(&Node) -> Vec<Found> + Sync) -> BTreeSet<String> {
        let hosts: BTreeMap<&Target, &Node> =
            self.peers.iter().map(|peer| (&peer.machine.transport, &peer.machine)).collect();
        let answers = at_once(hosts, |(host, machine)| {
            (host, ask(machine).into_iter().flat_map(|found| found.addresses).collect())
        });
        let answers: BTreeMap<_, Vec<IpAddr>> = answers.into_iter().collect();
        let mut outdated = BTreeSet::new();
        for CutPeer { node, machine, prefixes, has_all_addresses } in &self.peers {
            let held = &answers[&machine.transport];
            let has_moved = !held.contains(&machine.address);
            let escapes = |address: &IpAddr| {
                !is_link_local(*address)
                    && (has_moved || *has_all_addresses && !self.known.contains(address))
                    && !prefixes.iter().any(|prefix| prefix.contains(address))
            };
            if held.iter().any(escapes) {
                outdated.insert(node.clone());
            }
        }
        outdated
    }
}
