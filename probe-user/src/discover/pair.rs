//! Finds the standby cluster of a primary cluster, or the other way round, and makes one inventory of both.

use std::{net::IpAddr, time::Duration};

use super::{Context, Query, search::DiscoveredCluster, unlisted::is_same};
use netsplit_base::errors::in_a_line;
use netsplit_protocol::{
    agent::{FoundHaproxy, Request, TO_THE_END},
    paths::{MachineFacts, PatroniFacts},
};
use netsplit_spec::{
    cluster::{Inventory, Node, PatroniSetup, Site, Sites, StandbySection, Timings},
    system::{System, Word},
};

const ABOUT: &str = "A primary cluster and its standby cluster are one system. Each site at the end of this file has its own Patroni.";

impl DiscoveredCluster {
    /// Returns the other cluster that the search has met, if one of the two replays the other.
    pub(super) fn other_cluster(&mut self, context: &Context<'_>) -> miette::Result<Option<Self>> {
        let named = self.named_stranger.take();
        self.strangers.sort();
        self.strangers.dedup();
        let mut other = Self { neighbours: self.neighbours.clone(), ..Self::default() };
        let asked = self.strangers.first().map(|_| other.ask_named(&self.strangers, None, None, context));
        if asked.is_some_and(|asked| asked.is_ok()) && other.named_stranger.is_none() {
            // The operator may know that a name or an archive leads to the other cluster.
            let replays = |standby: &Self, primary: &Self| {
                let is_its_source = |sources: &Vec<IpAddr>| {
                    named.is_some() || sources.iter().any(|it| primary.has_address(*it))
                };
                primary.sources().is_none() && standby.sources().is_some_and(is_its_source)
            };
            if replays(self, &other) || replays(&other, self) {
                other.look_for_nodes(context);
                return Ok(Some(other));
            }
        }
        named.map_or(Ok(None), Err)
    }

    fn sources(&self) -> Option<&Vec<IpAddr>> {
        self.cluster.as_ref()?.patroni.standby_cluster.as_ref()
    }

    fn has_address(&self, address: IpAddr) -> bool {
        self.addresses.iter().any(|(own, _)| *own == address)
            || self.nodes().iter().any(|node| node.address == address)
            || self.haproxies.iter().any(|haproxy| haproxy.machine.address == address)
            || self.virtual_address == Some(address)
    }

    fn nodes(&self) -> &[Node] {
        self.cluster.as_ref().map_or(&[], |cluster| &cluster.nodes)
    }

    /// Forgets the nodes that only a proxy has named, and that are those of the other cluster.
    pub(super) fn forget_nodes_of(&mut self, other: &Self) {
        self.unasked.retain(|node| node.address.is_none_or(|address| !other.has_address(address)));
        let mut foreign = self.nodes().to_vec();
        foreign.retain(|node| {
            !self.asked.contains(&node.name) && other.nodes().iter().any(|own| is_same(own, node))
        });
        for Node { name, .. } in foreign.iter().filter(|node| self.traced.contains(&node.name)) {
            self.cluster.iter_mut().for_each(|cluster| cluster.nodes.retain(|node| node.name != *name));
            self.notes.retain(|(about, _)| about != name);
            self.unasked.retain(|node| node.name.as_ref() != Some(name));
        }
    }

    /// Reads the dynamic configuration as `netsplit paths` does.
    fn patroni(&self, context: &Context<'_>) -> Result<PatroniFacts, String> {
        let (node, cluster) = self.first_asked().zip(self.cluster.as_ref()).ok_or("no node was asked")?;
        let agent = context.hosts.reading(&node.transport, cluster).map_err(|why| in_a_line(&why))?;
        let request =
            Request::ReadMachine { machine: Box::new(node), connects: Vec::new(), with_passwords: false };
        let facts = agent.call::<Box<MachineFacts>>(request, TO_THE_END).map_err(|why| in_a_line(&why))?;
        facts.patroni.ok_or("its node has no Patroni")?
    }
}

/// Returns the two sites, with the names and the keys that the operator has given to the old ones.
pub(super) fn with_keys_of_old(found: &Sites, old: &Sites) -> Sites {
    let mut sites = Sites::new();
    for (name, site) in found {
        let is_it = |known: &Site| site.machines.iter().any(|machine| known.has(machine));
        let Some((name, known)) = old.iter().find(|(_, known)| is_it(known)) else {
            sites.insert(*name, site.clone());
            continue;
        };
        let Site { from, connect, tls, standby_cluster, .. } = known.clone();
        let standby_cluster = standby_cluster.or_else(|| site.standby_cluster.clone());
        sites.insert(*name, Site { from, connect, tls, standby_cluster, ..site.clone() });
    }
    if sites.len() == found.len() { sites } else { found.clone() }
}

/// Returns both clusters as one system. The primary cluster is the site `a`.
pub(super) fn join(
    mut both: [DiscoveredCluster; 2],
    query: &Query,
    old: Option<Inventory>,
    context: &Context<'_>,
) -> miette::Result<DiscoveredCluster> {
    both.sort_by_key(|found| found.sources().is_some());
    let [mut primary, mut standby] = both;
    primary.forget_nodes_of(&standby);
    standby.forget_nodes_of(&primary);
    if let Some(twice) =
        primary.nodes().iter().find(|node| standby.nodes().iter().any(|it| it.name == node.name))
    {
        miette::bail!(
            help = "give each member of the two clusters a name of its own, or discover each cluster alone",
            "both clusters have a member `{}`",
            twice.name
        );
    }
    let mut pair = DiscoveredCluster::default();
    let patroni = standby.patroni(context);
    pair.unknown.extend(patroni.as_ref().err().map(|why| format!("the `standby_cluster` of site b: {why}")));
    let sections = standby_sections(patroni.as_ref().ok(), &mut pair.unknown);
    let all_nodes = [primary.nodes(), standby.nodes()].concat();
    let mut haproxies = Vec::<FoundHaproxy>::new();
    for found in [&mut primary, &mut standby] {
        found.look_for_etcd(context);
        found.readdress_servers();
        for haproxy in found.haproxies.drain(..) {
            if !haproxies
                .iter()
                .any(|it| it.machine.transport == haproxy.machine.transport && it.file == haproxy.file)
            {
                haproxies.push(haproxy);
            }
        }
    }
    for haproxy in haproxies {
        let leads_to = |found: &DiscoveredCluster| !haproxy.config.routes(found.nodes(), &[]).is_empty();
        match (leads_to(&primary), leads_to(&standby)) {
            (true, false) => primary.haproxies.push(haproxy),
            (false, true) => standby.haproxies.push(haproxy),
            _ => pair.haproxies.push(haproxy),
        }
    }
    let mut system = System::postgres(Duration::ZERO);
    let mut sites = Sites::new();
    let mut taken: Vec<String> = all_nodes.iter().map(|node| node.name.clone()).collect();
    for ((name, mut found), section) in ["a", "b"].into_iter().zip([primary, standby]).zip(sections) {
        found.describe_haproxy(&query.haproxy, context.notify)?;
        found.describe_refusals();
        let (Some(cluster), Ok(name)) = (found.cluster, name.parse::<Word>()) else { continue };
        system.failover.0 = system.failover.0.max(cluster.failover());
        system.name.get_or_insert_with(|| cluster.scope.clone());
        sites.insert(name, site_of(name, cluster, section, &mut taken));
        pair.notes.extend(found.notes.into_iter().filter(|(about, _)| !about.starts_with('[')));
        pair.unknown.extend(found.unknown);
        pair.unasked.extend(found.unasked);
        pair.way_in
            .extend(found.way_in.into_iter().filter(|way| !pair.way_in.contains(way)).collect::<Vec<_>>());
    }
    pair.cluster =
        Some(Inventory { system: Some(system), sites, ..Inventory::new("", Timings::none(), all_nodes) });
    pair.notes.push(("[system]".to_owned(), ABOUT.to_owned()));
    pair.describe_haproxy(&query.haproxy, context.notify)?;
    if let Some(old) = old {
        pair.keep_old_tables(old, context.notify);
    }
    Ok(pair)
}

/// `taken` has the names of the machines so far. Each store can have a member `etcd1`.
fn site_of(name: Word, mut cluster: Inventory, section: StandbySection, taken: &mut Vec<String>) -> Site {
    let proxies = cluster.haproxy.iter_mut().flat_map(|haproxy| &mut haproxy.on);
    for machine in cluster.etcd.on.iter_mut().chain(proxies) {
        if taken.contains(&machine.name) && cluster.nodes.iter().all(|node| node.name != machine.name) {
            machine.name = format!("{}-{name}", machine.name);
        }
    }
    let machines: Vec<_> = cluster.machines().iter().map(|machine| machine.name.clone()).collect();
    taken.extend(machines.clone());
    Site {
        machines,
        namespace: Some(cluster.namespace),
        scope: cluster.scope,
        timings: Some(cluster.timings),
        patroni: PatroniSetup { standby_cluster: None, ..cluster.patroni },
        standby_cluster: Some(section).filter(|section| *section != StandbySection::default()),
        etcd: cluster.etcd,
        haproxy: cluster.haproxy,
        ..Site::default()
    }
}

/// Returns how the primary site would replay the standby site, and how that one replays it. The way back takes the permanent slot with the same name.
fn standby_sections(patroni: Option<&PatroniFacts>, unknown: &mut Vec<String>) -> [StandbySection; 2] {
    let in_force = patroni.and_then(PatroniFacts::standby_section).unwrap_or_default();
    let slots = patroni.and_then(PatroniFacts::slots_of_a_primary).unwrap_or_default();
    // A slot with another name can belong to a backup.
    let slot = match in_force.primary_slot_name.as_deref() {
        Some(same) if slots.contains(&same) => Some(same),
        None if patroni.is_some() => None,
        _ => {
            unknown.push(
                "which slot of site b the site a would use after a drill: name it as `primary_slot_name` in [site.a.standby_cluster]".to_owned(),
            );
            None
        }
    };
    [StandbySection { primary_slot_name: slot.map(str::to_owned), ..StandbySection::default() }, in_force]
}
