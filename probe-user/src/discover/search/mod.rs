//! Searches for the nodes of a cluster, and for its machines of etcd.

use std::{collections::BTreeSet, net::IpAddr};

use miette::miette;

use super::{
    Context,
    places::{candidates, enter, machine_at, names_at},
    unlisted::{Trace, is_same, traces},
};
use crate::{
    agents::{GUESS, discover},
    words::listed,
};
use netsplit_base::{errors::in_a_line, threads::at_once};
use netsplit_protocol::agent::{Discovered, FoundHaproxy, FoundPatroni, FoundPgbouncer, PatroniChoice};
use netsplit_spec::cluster::{Inventory, Node, Protected, Target};

/// What the nodes said so far.
#[derive(Default)]
pub(super) struct DiscoveredCluster {
    pub(super) cluster: Option<Inventory>,
    /// Whether netsplit has added a password to it.
    pub(super) has_password: bool,
    /// The names of the members whose inside is known.
    pub(super) asked: BTreeSet<String>,
    /// The cluster's Patronis on the hosts that were asked.
    pub(super) running: Vec<(FoundPatroni, Target)>,
    pub(super) way_in: Vec<Protected>,
    pub(super) neighbours: Vec<Target>,
    /// The names that nodes have for addresses.
    pub(super) names: Vec<(IpAddr, String)>,
    /// The addresses of the nodes' hosts, each with the node's name.
    pub(super) addresses: Vec<(IpAddr, String)>,
    /// The replication slots of members.
    pub(super) slots: BTreeSet<String>,
    /// The addresses of servers with which a node replicates.
    pub(super) peers: BTreeSet<IpAddr>,
    /// Whether Patroni's REST API on one node has given the members and their settings.
    pub(super) is_listed: bool,
    /// Why the REST APIs of other nodes have not given them.
    pub(super) refusals: Vec<String>,
    /// The targets that the operator has named, and that have no Patroni.
    pub(super) others: Vec<Target>,
    pub(super) haproxies: Vec<FoundHaproxy>,
    pub(super) pgbouncers: Vec<FoundPgbouncer>,
    pub(super) virtual_address: Option<IpAddr>,
    /// What the file says about nodes, by their names, and about tables.
    pub(super) notes: Vec<(String, String)>,
    pub(super) unknown: Vec<String>,
    /// The nodes that Patroni has not listed.
    pub(super) traced: BTreeSet<String>,
    pub(super) unasked: Vec<UnaskedNode>,
    /// The hosts on which the search has met a Patroni of another cluster.
    pub(super) strangers: Vec<Target>,
    /// Why a target that the operator has named is no node of this cluster.
    pub(super) named_stranger: Option<miette::Report>,
}

/// A node that netsplit could not ask. It can turn out to be one of another cluster.
pub(super) struct UnaskedNode {
    /// `None` if only a proxy or a replication slot hints at the node.
    pub(super) name: Option<String>,
    /// The address of such a node.
    pub(super) address: Option<IpAddr>,
    /// What is unknown without its answer.
    pub(super) unknown: String,
}

impl DiscoveredCluster {
    /// Adds what one host said.
    pub(super) fn add(&mut self, seen: Discovered) -> miette::Result<()> {
        if let Some(own) = seen.cluster.nodes.first() {
            self.add_node(own.clone(), &seen.cluster, seen.refusal)?;
            let of_cluster =
                seen.patronis.iter().filter(|it| it.scope_and_group() == seen.cluster.scope_and_group());
            self.running.extend(of_cluster.map(|it| (it.clone(), own.transport.clone())));
            self.addresses.extend(seen.addresses.iter().map(|address| (*address, own.name.clone())));
        }
        let new: Vec<_> = seen.way_in.into_iter().filter(|way| !self.way_in.contains(way)).collect();
        self.way_in.extend(new);
        self.neighbours.extend(seen.neighbours);
        self.names.extend(seen.names);
        self.slots.extend(seen.slots);
        self.peers.extend(seen.peers);
        for found in seen.haproxies {
            // Each node of a shared host finds the same one.
            if !self.haproxies.iter().any(|known| {
                known.machine.transport == found.machine.transport && known.config == found.config
            }) {
                self.haproxies.push(found);
            }
        }
        self.pgbouncers.extend(seen.pgbouncer);
        self.virtual_address = self.virtual_address.or(seen.virtual_address);
        self.unknown.extend(seen.unknown);
        Ok(())
    }

    /// Adds a node, and the cluster as this node sees it. `refusal` says why it does not see the members or their settings.
    fn add_node(&mut self, own: Node, seen: &Inventory, refusal: Option<String>) -> miette::Result<()> {
        if let Some(why) = self.why_not_a_member(seen, refusal.is_none()) {
            return Err(why);
        }
        let cluster = self.cluster.get_or_insert_with(|| seen.clone());
        let mut asked = Vec::new();
        if refusal.is_none() && !self.is_listed {
            self.is_listed = true;
            // The nodes before this one did not know all members and settings.
            asked = std::mem::replace(cluster, seen.clone()).nodes;
            asked.retain(|node| self.asked.contains(&node.name));
        }
        self.refusals.extend(refusal);
        self.asked.insert(own.name.clone());
        asked.push(own);
        // A host may know only a loopback address for its own name. Its peers know the other one.
        for node in &mut cluster.nodes {
            let Some(seen) = seen.node(&node.name) else { continue };
            node.address = if node.address.is_loopback() { seen.address } else { node.address };
            node.rest_address = node.rest_address.or(seen.rest_address);
        }
        for own in asked {
            match cluster.nodes.iter_mut().find(|node| node.name == own.name) {
                Some(node) => {
                    let address = if own.address.is_loopback() { node.address } else { own.address };
                    let rest_address = own.rest_address.or(node.rest_address);
                    *node = Node { address, rest_address, ..own };
                }
                None => cluster.nodes.push(own),
            }
        }
        cluster.nodes.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(())
    }

    /// Returns why a node is one of another cluster. A standby cluster can have the scope of the cluster that it replays.
    pub(super) fn why_not_a_member(&self, seen: &Inventory, has_settings: bool) -> Option<miette::Report> {
        let (cluster, name) = (self.cluster.as_ref()?, &seen.nodes.first()?.name);
        let (one, other) = (cluster.scope_and_group(), seen.scope_and_group());
        let help = "name nodes of one cluster, or of a cluster and its standby cluster";
        if one != other {
            return Some(miette!(
                help = help,
                "{name} belongs to the cluster `{other}`, and the first node to `{one}`"
            ));
        }
        let differs = cluster.patroni.standby_cluster.is_some() != seen.patroni.standby_cluster.is_some();
        (differs && has_settings && self.is_listed && !self.lists(name))
            .then(|| miette!(help = help, "{name} belongs to another cluster with the scope `{one}`"))
    }

    /// Returns whether Patroni has listed a node.
    fn lists(&self, name: &str) -> bool {
        !self.traced.contains(name)
            && self.cluster.as_ref().is_some_and(|cluster| cluster.node(name).is_some())
    }

    /// Returns a node whose inside is known.
    pub(super) fn first_asked(&self) -> Option<Node> {
        let mut nodes = self.cluster.iter().flat_map(|cluster| &cluster.nodes);
        nodes.find(|node| self.asked.contains(&node.name)).cloned()
    }

    /// Looks for all nodes of a cluster on hosts.
    pub(super) fn look_for_nodes(&mut self, context: &Context<'_>) {
        self.look_for_peers(context);
        self.look_for_others(context);
        self.readdress_servers();
        self.look_for_unlisted(context);
    }

    /// Looks for nodes on the machines that PostgreSQL, `HAProxy` and etcd name, until Patroni's REST API on one lists the members.
    pub(super) fn look_for_peers(&mut self, context: &Context<'_>) {
        let mut tried = BTreeSet::new();
        while !self.is_listed
            && let Some(first) = self.first_asked()
            && let Some(cluster) = &self.cluster
        {
            let is_new = |address: &IpAddr| {
                !tried.contains(address) && cluster.nodes.iter().all(|node| node.address != *address)
            };
            let peer = self.peers.iter().copied().find(is_new);
            let peer = peer.map(|address| machine_at(address, &self.names));
            let traces = traces(cluster, &self.haproxies, &self.slots).into_iter();
            let mut others = traces.filter_map(|trace| trace.node).chain(cluster.etcd.on.iter().cloned());
            let other = || others.find(|machine| is_new(&machine.address));
            let Some(machine) = peer.or_else(other) else { return };
            tried.insert(machine.address);
            let names = || names_at(machine.address, &self.names);
            let entered =
                enter(&machine, &candidates(&first, &machine, &self.neighbours, names), cluster, context);
            // `enter` returns only nodes of this cluster.
            if let Ok((_, seen)) = entered {
                let _ = self.add(seen);
            }
        }
    }

    /// Asks the members that were only listed.
    pub(super) fn look_for_others(&mut self, context: &Context<'_>) {
        let Some(first) = self.first_asked() else { return };
        let nodes = self.cluster.iter().flat_map(|cluster| &cluster.nodes);
        let others: Vec<Node> = nodes.filter(|node| !self.asked.contains(&node.name)).cloned().collect();
        for node in others {
            self.look_for(&first, node, context);
        }
    }

    /// Asks a node, which is most often reached as the first one was.
    fn look_for(&mut self, first: &Node, node: Node, context: &Context<'_>) {
        let names = || names_at(node.address, &self.names);
        let mut candidates = candidates(first, &node, &self.neighbours, names);
        if let Some((_, host)) = self.running.iter().find(|(patroni, _)| patroni.name == node.name) {
            candidates.insert(0, host.clone());
        }
        if let Err(why) = self.ask_candidates(&node.name, &candidates, context) {
            self.note_unasked(node.name, candidates.first().unwrap_or(&first.transport), &why);
        }
    }

    /// Asks one target after the other until the node with this name answers, and adds its answer. Fails with the last reason that a
    /// target has given.
    fn ask_candidates(
        &mut self,
        name: &str,
        candidates: &[Target],
        context: &Context<'_>,
    ) -> Result<(), String> {
        let choice = match &self.cluster {
            Some(cluster) => PatroniChoice::in_cluster(cluster, name),
            None => PatroniChoice::default(),
        };
        let mut why = "no target leads there".to_owned();
        let mut patience = GUESS;
        for target in candidates {
            context.notify(&format!("asking {target}, which may be {name}"));
            let agent = context.hosts.guessed(target, &mut patience);
            let seen = match agent.and_then(|agent| discover(&*agent, target, &choice)) {
                Ok(seen) => seen,
                Err(refused) => {
                    why = in_a_line(&refused);
                    continue;
                }
            };
            match seen.cluster.nodes.first() {
                // A node of another cluster counts as not found.
                Some(node) if node.name == name => {
                    let added = self.add(seen);
                    self.strangers.extend(added.is_err().then(|| target.clone()));
                    return added.map_err(|_| why);
                }
                Some(_) => {}
                None if seen.patronis.is_empty() => "Patroni does not run there".clone_into(&mut why),
                None => {
                    self.strangers.push(target.clone());
                    let others = listed(&seen.patronis, " and ");
                    why = format!("its Patroni does not run there, only {others}");
                }
            }
        }
        Err(why)
    }

    /// Gives a node that netsplit could not ask its most likely target, and says in the inventory that the node was not asked.
    fn note_unasked(&mut self, name: String, transport: &Target, why: &str) {
        if let Some(cluster) = &mut self.cluster {
            for node in cluster.nodes.iter_mut().filter(|node| node.name == name) {
                node.transport = transport.clone();
            }
        }
        let unknown = format!("what only {name} itself can say, such as its `socket_dir`: {why}");
        self.unasked.push(UnaskedNode { name: Some(name.clone()), address: None, unknown });
        let comment = format!(
            "netsplit could not ask this node ({why}). Run `netsplit discover` again with all nodes as targets and `--force`."
        );
        self.notes.push((name, comment));
    }

    /// Looks for the nodes that Patroni did not list. It no longer lists a node that has been down for longer than the ttl.
    pub(super) fn look_for_unlisted(&mut self, context: &Context<'_>) {
        let Some(first) = self.first_asked() else { return };
        let Some(cluster) = &self.cluster else { return };
        for Trace { node, address, seen } in traces(cluster, &self.haproxies, &self.slots) {
            let Some(node) = node else {
                let unknown = format!(
                    "whether the cluster has another node: {seen}, and Patroni listed no such node. If it is down, start it, and run \
                     `netsplit discover` again with `--force`. If it is of a primary or standby cluster of this one, name it, too."
                );
                self.notes.push(("[[node]]".to_owned(), format!("Not found out: {unknown}")));
                self.unasked.push(UnaskedNode { name: None, address, unknown });
                continue;
            };
            context.notify(&format!("Patroni did not list {}, but {seen}", node.name));
            let (name, postgres_port, rest_port) = (node.name.clone(), first.postgres_port, first.rest_port);
            let node = Node { postgres_port, rest_port, ..node };
            if let Some(cluster) = &mut self.cluster
                && cluster.node(&name).is_none()
            {
                self.traced.insert(name.clone());
                cluster.nodes.push(node.clone());
                cluster.nodes.sort_by(|one, other| one.name.cmp(&other.name));
            }
            self.look_for(&first, node, context);
            if !self.asked.contains(&name) {
                let rest = if first.rest_address.is_some_and(|address| address != first.address) {
                    "`rest_address` is missing: cuts that name this node leave its REST API open until you add it. "
                } else {
                    ""
                };
                let comment = format!(
                    "Patroni did not list it, but {seen}. Most often, such a node has been down for longer than Patroni's `ttl`. Its ports \
                     here are those of {}. {rest}If it was removed from the cluster, delete this table.",
                    first.name
                );
                self.notes.push((name, comment));
            }
        }
    }

    /// Looks for the machines of etcd that are not nodes. They are most often reached as the nodes are.
    pub(super) fn look_for_etcd(&mut self, context: &Context<'_>) {
        let Some(first) = self.first_asked() else { return };
        let Some(cluster) = &mut self.cluster else { return };
        let mut machines = std::mem::take(&mut cluster.etcd.on);
        machines.retain(|machine| !cluster.nodes.iter().any(|node| is_same(node, machine)));
        // A firewall may keep the operator from these machines. So netsplit tries all at the same time.
        let entered = at_once(&machines, |machine| {
            let names = || names_at(machine.address, &self.names);
            let mut guesses = candidates(&first, machine, &self.neighbours, names);
            // An ephemeral container cannot be removed, so netsplit enters such a pod only if the operator names it.
            guesses.retain(|target| target.pod().is_none());
            enter(machine, &[guesses, self.others.clone()].concat(), cluster, context)
        });
        let mut nodes = Vec::new();
        for (machine, entered) in machines.into_iter().zip(entered) {
            match entered {
                // Patroni does not list a node that has lost the configuration store.
                Ok((_, seen)) if !seen.cluster.nodes.is_empty() => nodes.push(seen),
                Ok((transport, seen)) => {
                    self.haproxies.extend(seen.haproxies);
                    self.unknown.extend(seen.unknown);
                    cluster.etcd.on.push(Node { transport, ..machine });
                }
                Err(why) => {
                    let Node { name, address, .. } = machine;
                    // Patroni no longer lists a node that has been down for longer than the ttl.
                    self.unknown.push(format!(
                        "how to enter {name}, a machine of etcd: {why}; if it is a node that is down, start it, and run this again"
                    ));
                    let note = format!(
                        "netsplit could not enter a machine of etcd ({why}). If it is a node that is down, run `netsplit discover` again \
                         with `--force` when it is up. Otherwise, runs do without it. If a step should stop etcd there, or a \
                         rule cut the machine, fill in its `transport` and remove the `#` before these four lines:\n[[etcd.on]]\nname = \"{name}\"\n\
                         transport = \"ssh:HOST\"\naddress = \"{address}\""
                    );
                    self.notes.push(("[etcd]".to_owned(), note));
                }
            }
        }
        for seen in nodes {
            // This cannot fail: `enter` returns only nodes of this cluster.
            let _ = self.add(seen);
        }
    }

    /// Says which REST APIs did not answer, and that the timings are assumed if none did.
    pub(super) fn describe_refusals(&mut self) {
        let mut refusals = std::mem::take(&mut self.refusals);
        // Patroni's dynamic configuration always decides `failsafe`.
        if self
            .cluster
            .as_ref()
            .is_some_and(|cluster| cluster.profile().has("[patroni]") && cluster.patroni.failsafe.is_none())
        {
            let why = format!("Patroni's REST API did not give them ({})", refusals.join("; "));
            let note = format!(
                "These timings are assumed: they are Patroni's defaults, in seconds. {why}. Compare them with `patronictl show-config`, and add \
                 `failsafe`, `synchronous` and, if it is missing, `local` to [patroni]."
            );
            self.notes.push(("[timings]".to_owned(), note));
            refusals = vec![format!(
                "the timings and settings of the cluster, so the inventory has Patroni's defaults: {why}"
            )];
        }
        self.unknown.extend(refusals);
    }
}

#[cfg(test)]
mod tests;
