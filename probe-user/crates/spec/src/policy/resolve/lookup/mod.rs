//! What only the world knows when a cut is applied: the addresses of names, and the ways that lead to nodes.
//!
//! Resolving stays pure. It stops at the first question that has no answer yet, and begins again with the answer.

use std::{collections::BTreeMap, fmt, net::IpAddr};

use serde::{Deserialize, Serialize};

use super::{ResolveError, Targets, Why, resolve};
use crate::{
    cluster::{Inventory, Node, Pod, Target},
    policy::{
        NamedPeer, Peer, Plan, Policy, Port, Protocol, Role, Roles, Terms,
        narrow::{Process, ProcessBy},
    },
    proof::{CutDoubt, DoubtKind},
};

/// A question to a target.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Lookup {
    /// The addresses of a host name, as the target's programs find them.
    Host(String),
    /// The addresses of a container on the target's host.
    Container(String),
    /// The addresses that the target holds.
    Held,
    /// The target's default gateways.
    Gateways,
    /// The Services of a namespace, or of the pod's own.
    Services(Option<String>),
    /// The addresses of the pod's Kubernetes node, and the ports that its kubelet probes.
    Kubelet,
    /// The kernel's id of a user or of a cgroup. The name in the answer is the cgroup's folder.
    Process(ProcessBy, String),
    /// All addresses of the target, also those that only one link reaches.
    Addresses,
    /// The ports of this protocol on which the target listens, or to which it is connected.
    UsedPorts(Protocol),
    /// The DNS servers on other hosts that the target's programs ask.
    DnsServers,
    /// The SSH connections by which netsplit has entered the target's host.
    WayIn,
}

/// One entry of an answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    pub name: String,
    pub addresses: Vec<IpAddr>,
    pub ports: Vec<u16>,
    pub id: Option<u64>,
    /// The addresses to which a Service leads now, or the server of a connection.
    pub leads_to: Vec<IpAddr>,
}

impl Found {
    pub fn at(addresses: impl IntoIterator<Item = IpAddr>) -> Self {
        Self { addresses: addresses.into_iter().collect(), ..Self::default() }
    }
}

/// The answers so far, each of which can be the reason why there is none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Answers(BTreeMap<(Target, Lookup), Result<Vec<Found>, String>>);

/// An address that is not a node's own, and leads to nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Way {
    /// The name of the Service. `None` for the virtual address.
    pub service: Option<String>,
    pub addresses: Vec<IpAddr>,
    pub nodes: Vec<String>,
}

impl fmt::Display for Way {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.service {
            Some(name) => write!(f, "the Service {name}"),
            None => f.write_str("the virtual address"),
        }
    }
}

/// Resolves a policy, and asks for what the inventory does not say. `roles` keeps the answers, so [`resolve`] gives the same plan afterwards.
pub fn resolve_asking(
    policy: &Policy,
    targets: &Targets<'_>,
    roles: &mut Roles,
    mut ask: impl FnMut(&Target, &Lookup) -> Result<Vec<Found>, String>,
) -> Result<Plan, ResolveError> {
    roles.answers.get_or_insert_default();
    loop {
        match resolve(policy, targets, roles) {
            Err(ResolveError { why: Why::Unasked { on, lookup }, .. }) => {
                let answer = ask(&on, &lookup);
                roles.answers.get_or_insert_default().0.insert((*on, lookup), answer);
            }
            other => return other,
        }
    }
}

impl Roles {
    /// Returns the answer to a question; `None` if the policy is resolved without look-ups.
    pub(super) fn answer(
        &self,
        on: &Target,
        lookup: Lookup,
    ) -> Result<Option<&Result<Vec<Found>, String>>, Why> {
        let Some(Answers(answers)) = &self.answers else { return Ok(None) };
        let question = (on.clone(), lookup);
        answers.get(&question).map(Some).ok_or(Why::Unasked { on: Box::new(question.0), lookup: question.1 })
    }

    /// Asks a question, unless it has an answer.
    pub(super) fn find_out(
        &mut self,
        on: &Target,
        lookup: Lookup,
        ask: impl FnOnce(&Target, &Lookup) -> Result<Vec<Found>, String>,
    ) {
        let answers = &mut self.answers.get_or_insert_default().0;
        answers.entry((on.clone(), lookup)).or_insert_with_key(|(on, lookup)| ask(on, lookup));
    }

    /// Returns the targets that gave no answer to a question, each with the reason.
    pub(super) fn failures(&self, asked: &Lookup) -> impl Iterator<Item = (&Target, &String)> {
        let answers = self.answers.iter().flat_map(|answers| &answers.0);
        answers
            .filter(move |((_, lookup), _)| lookup == asked)
            .filter_map(|((on, _), answer)| Some((on, answer.as_ref().err()?)))
    }

    /// Returns the entries of an answer that is needed.
    pub(super) fn found(&self, on: &Target, lookup: Lookup, peer: &Role) -> Result<&[Found], Why> {
        let why = match self.answer(on, lookup)? {
            Some(Ok(found)) => return Ok(found),
            Some(Err(why)) => why.clone(),
            None => "netsplit looks it up only for a cut".to_owned(),
        };
        Err(Why::NotFound { peer: peer.clone(), on: Box::new(on.clone()), why })
    }

    /// Returns the addresses of a peer that is no part of the inventory.
    pub(super) fn addresses_of(&self, peer: &Role, on: &Target) -> Result<Vec<IpAddr>, Why> {
        let none =
            |why: &str| Why::NotFound { peer: peer.clone(), on: Box::new(on.clone()), why: why.to_owned() };
        let all = |lookup| {
            Ok::<_, Why>(self.found(on, lookup, peer)?.iter().flat_map(|it| it.addresses.clone()).collect())
        };
        let addresses: Vec<_> = match peer {
            Role::Kubelet => return Ok(self.kubelet(on)?.addresses),
            Role::Dns => all(Lookup::DnsServers)?,
            Role::Container(name) => all(Lookup::Container(name.clone()))?,
            Role::Service(_) if on.pod().is_none() => {
                return Err(none("only pods reach a Service by its address"));
            }
            Role::Service(Pod { namespace, name }) => {
                let mut services = self.found(on, Lookup::Services(namespace.clone()), peer)?.iter();
                let service =
                    services.find(|it| it.name == *name).ok_or_else(|| none("there is no such Service"))?;
                // The name of a headless Service stands for its endpoints.
                if service.addresses.is_empty() { &service.leads_to } else { &service.addresses }.clone()
            }
            name => all(Lookup::Host(name.to_string()))?,
        };
        if addresses.is_empty() { Err(none("it has no address")) } else { Ok(addresses) }
    }

    /// Returns the peers that a target can look up again by itself.
    pub(super) fn named_peers(
        &self,
        terms: &Terms<Peer, Port>,
        on: &Target,
        targets: &Targets<'_>,
    ) -> Vec<NamedPeer> {
        let named = |peer: &Peer, is_exception| {
            let Peer::Node(role) = peer else { return None };
            let (name, is_container) = match role {
                Role::Name(name) if targets.looks_up(role) => (name.clone(), false),
                Role::Container(name) => (name.clone(), true),
                Role::Service(Pod { namespace: Some(namespace), name }) => {
                    (format!("{name}.{namespace}.svc"), false)
                }
                Role::Service(Pod { name, .. }) => (name.clone(), false),
                _ => return None,
            };
            Some(NamedPeer { name, is_container, is_exception, addresses: self.addresses_of(role, on).ok()? })
        };
        let mut all: Vec<_> = terms.peers.iter().filter_map(|peer| named(peer, false)).collect();
        for exception in &terms.except.0 {
            let hit_again = exception.except.0.iter().flat_map(|inner| &inner.peers);
            all.extend(hit_again.filter_map(|peer| named(peer, false)));
            all.extend(exception.peers.iter().filter_map(|peer| named(peer, true)));
        }
        all
    }

    /// Adds the kernel's ids of the programs that a rule names.
    pub(super) fn identify(&self, process: &mut Process, on: &Target) -> Result<(), Why> {
        match self.answer(on, Lookup::Process(process.by, process.name.clone()))? {
            Some(Ok(found)) => {
                process.id = found.first().and_then(|it| it.id);
                process.folder = found.first().map(|it| it.name.clone()).filter(|it| !it.is_empty());
                Ok(())
            }
            Some(Err(why)) => Err(Why::NoProcess { on: Box::new(on.clone()), why: why.clone() }),
            None => Ok(()),
        }
    }

    /// Returns from where the kubelet probes a pod, and at which ports. That is its node's address, or the gateway of the pod's network.
    pub(super) fn kubelet(&self, on: &Target) -> Result<Found, Why> {
        let mut kubelet = Found::default();
        for lookup in [Lookup::Kubelet, Lookup::Gateways]
            .into_iter()
            .filter(|_| on.pod().is_some() && self.answers.is_some())
        {
            for found in self.found(on, lookup, &Role::Kubelet)? {
                kubelet.addresses.extend(&found.addresses);
                kubelet.ports.extend(&found.ports);
            }
        }
        Ok(kubelet)
    }

    /// Returns the Services and the virtual address that lead to nodes now, and to nothing else.
    pub(super) fn ways(&self, cluster: &Inventory) -> Result<Vec<Way>, Why> {
        let known = |on: &Target, lookup| {
            Ok::<_, Why>(self.answer(on, lookup)?.and_then(|it| it.as_deref().ok()).unwrap_or_default())
        };
        let node_at =
            |address: &IpAddr| Some(cluster.nodes.iter().find(|node| node.address == *address)?.name.clone());
        let mut ways = Vec::new();
        let mut pods: Vec<_> = cluster.pods();
        pods.dedup_by_key(|(_, pod)| &pod.namespace);
        for (machine, _) in pods {
            for service in known(&machine.transport, Lookup::Services(None))? {
                let nodes: Option<Vec<_>> = service.leads_to.iter().map(node_at).collect();
                let (name, addresses) = (Some(service.name.clone()), service.addresses.clone());
                ways.extend(nodes.map(|nodes| Way { service: name, addresses, nodes }));
            }
        }
        if let Some(address) = cluster.virtual_address {
            let mut nodes = Vec::new();
            for Node { name, transport, .. } in &cluster.nodes {
                let holds =
                    known(transport, Lookup::Held)?.iter().any(|held| held.addresses.contains(&address));
                nodes.extend(holds.then(|| name.clone()));
            }
            ways.push(Way { service: None, addresses: vec![address], nodes });
        }
        ways.retain(|way| !way.nodes.is_empty() && !way.addresses.is_empty());
        Ok(ways)
    }

    /// Returns the ways that a plan cuts, each with the node that has the rule.
    pub fn ways_cut<'p>(&self, plan: &'p Plan, cluster: &Inventory) -> Vec<(&'p str, Way)> {
        let ways = self.ways(cluster).unwrap_or_default();
        let each = plan.nodes.iter().flat_map(|node| ways.iter().map(move |way| (node, way)));
        each.filter(|(node, way)| {
            let mut peers = node.rules.iter().flat_map(|rule| &rule.peers);
            peers.any(|peer| way.addresses.iter().any(|address| *peer == (*address).into()))
        })
        .map(|(node, way)| (node.node.as_str(), way.clone()))
        .collect()
    }

    /// Says which ways to the nodes are unknown, and so were not cut.
    pub fn unknown_ways(&self) -> Vec<CutDoubt> {
        let unknown =
            self.answers.iter().flat_map(|answers| &answers.0).filter_map(|((on, lookup), answer)| {
                let why = answer.as_ref().err()?;
                match lookup {
                    Lookup::Services(None) => {
                        Some(format!("which Services lead to the nodes, so it cuts none of them: {why}"))
                    }
                    Lookup::Held => Some(format!("whether {on} holds the virtual address: {why}")),
                    _ => None,
                }
            });
        unknown.map(|what| DoubtKind::UnknownWay.saying(format!("netsplit does not know {what}"))).collect()
    }
}

#[cfg(test)]
mod tests;
