//! Reads a real cluster, and describes a lab with the settings that decide its failover.

mod copy;
mod route;
mod store;
#[cfg(test)]
mod tests;

use std::{
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
};

use crate::{
    agents::{discover, discover_chosen, located},
    discover::known_as,
    error::HostCannot,
    words::listed,
};
pub(crate) use copy::in_words;
use netsplit_lab::{Options, setup::find::postgres_bin_of};
use netsplit_model::{
    agent::{Agent, Discovered, PatroniChoice, Refused, Request, Survey, TO_THE_END},
    at_once,
    causes::in_a_line,
    cluster::{
        HaproxyChecks, Inventory, InventoryFile, Node, Server, Sites, Target, endpoint_address,
        lab_setting::NODE_NAMES,
    },
    endpoint::HttpEndpoint,
};

#[derive(Debug)]
pub(crate) struct Twin {
    pub options: Options,
    /// The real cluster.
    pub of: Inventory,
    /// The section of the real `haproxy.cfg` that checks for the primary.
    pub section: Option<String>,
    /// What the twin lacks, in words.
    pub lacks: Vec<String>,
}

/// The real cluster, as its inventory describes it.
pub(crate) struct Original {
    file: PathBuf,
    pub cluster: Inventory,
    sites: Sites,
}

/// What the real cluster has answered.
struct Seen {
    /// The inventory, with Patroni's setup and etcd's members as they are now.
    cluster: Inventory,
    sites: Sites,
    /// The answer of each node. Its round trips are to [`servers`].
    surveys: Vec<Option<Survey>>,
    members: Vec<store::Member>,
    proxy: Option<Proxy>,
    pgbouncer_port: Option<u16>,
    /// Whether this machine has a major version of PostgreSQL.
    is_installed: fn(u32) -> bool,
    /// What netsplit could not read, in words.
    unread: Vec<String>,
}

struct Proxy {
    section: String,
    checks: HaproxyChecks,
    is_pooled: bool,
    /// What the sections on the way to the primary have, and a twin does not copy.
    uncopied: Vec<String>,
}

impl Original {
    /// Reads an inventory. Fails if its cluster cannot have a twin.
    pub(crate) fn load(file: &Path) -> miette::Result<Self> {
        let InventoryFile { inventory: written, sites } = InventoryFile::load(file)?;
        miette::ensure!(
            written.profile().knows(Server::Patroni),
            help = "`--system FILE` makes the lab of another system",
            "only a cluster under Patroni can have a lab copy, and {} describes another system",
            file.display()
        );
        miette::ensure!(
            (2..=NODE_NAMES.len()).contains(&written.nodes.len()),
            help = "name 2 to 7 of the cluster's nodes in a copy of the inventory",
            "a lab copy has 2 to 7 nodes, but {} names {}",
            file.display(),
            written.nodes.len()
        );
        let cluster = located(&written)?.with_lab_machines().into_owned();
        Ok(Self { file: file.to_owned(), cluster, sites })
    }
}

/// Asks the real cluster for its settings, and returns its twin. `unreached` are the hosts that the agent lacks.
pub(crate) fn read(
    original: Original,
    agent: &dyn Agent,
    unreached: &[(Target, Refused)],
) -> miette::Result<Twin> {
    let Original { file, mut cluster, sites } = original;
    let mut unread = Vec::new();
    let found =
        at_once(&cluster.nodes, |node| discover_chosen(agent, &node.transport, &PatroniChoice::of(node)));
    let found: Vec<Discovered> = found.into_iter().flatten().collect();
    let mut live = found.iter().map(|it| &it.cluster).filter(|it| it.patroni.version.is_some());
    if let Some(first) = live.next() {
        let own = |it: &Inventory| (it.patroni.version.clone(), it.patroni.local, it.patroni.watchdog);
        if live.any(|other| own(other) != own(first)) {
            unread.push(format!(
                "the nodes' differences in version, watchdog or local connection: all are like {}",
                first.nodes[0].name
            ));
        }
        let unnamed = first.nodes.iter().filter(|it| cluster.node(&it.name).is_none());
        unread.extend(unnamed.map(|it| format!("the member {}, which the inventory lacks", it.name)));
        cluster.patroni = first.patroni.clone();
        // Patroni can know only a proxy, or one of the members.
        if first.etcd.endpoints.len() >= cluster.etcd.endpoints.len() {
            cluster.etcd.endpoints.clone_from(&first.etcd.endpoints);
        }
    } else {
        unread.push(
            "Patroni's own configuration: version, watchdog and local connection are those of the inventory"
                .to_owned(),
        );
    }
    // A package's example names an address that no machine holds.
    let is_held = |address: &IpAddr| found.iter().any(|node| node.addresses.contains(address));
    let configured = found.iter().filter_map(|node| node.virtual_address).find(is_held);
    cluster.virtual_address = cluster.virtual_address.or(configured);
    let servers = servers(&cluster);
    // One node after the other, so that they do not slow each other's round trips.
    let survey = |node: &Node| match unreached.iter().find(|(host, _)| *host == node.transport) {
        Some((_, why)) => Err(in_a_line(why)),
        None => agent
            .call::<Survey>(Request::Survey { node: node.name.clone(), servers: servers.clone() }, TO_THE_END)
            .map_err(|why| in_a_line(&why.by_name(&node.name))),
    };
    let answers: Vec<_> = cluster.nodes.iter().map(survey).collect();
    let silent: Vec<_> = answers.iter().filter_map(|it| it.as_ref().err()).collect();
    if silent.len() == answers.len() {
        let help = format!("`netsplit doctor --cluster {}` says what is missing", file.display());
        return Err(HostCannot::new(
            format!("no node tells its settings:\n{}", listed(silent, "\n")),
            Some(help),
        )
        .into());
    }
    unread.extend(silent.iter().map(|why| format!("the own settings of {why}")));
    let mut surveys: Vec<_> = answers.into_iter().map(Result::ok).collect();
    let members = read_members(&cluster, &mut surveys, |machine| survey(machine).ok());
    let pgbouncer_port = found.iter().find_map(|it| Some(it.pgbouncer.as_ref()?.port));
    Ok(copy::twin(Seen {
        proxy: proxy(agent, &cluster, &found),
        cluster,
        sites,
        surveys,
        members,
        pgbouncer_port,
        is_installed: |major| postgres_bin_of(major).is_some(),
        unread,
    }))
}

/// Takes the timeouts of etcd's members out of the nodes' surveys, and asks the members' other machines.
fn read_members(
    cluster: &Inventory,
    node_surveys: &mut [Option<Survey>],
    survey: impl Fn(&Node) -> Option<Survey>,
) -> Vec<store::Member> {
    let on_nodes: Vec<_> = node_surveys.iter_mut().map(|it| store::take_timeouts(it.as_mut()?)).collect();
    // The nodes come first.
    let machines = cluster.machines();
    let member = |url: &String| {
        let has_it = |machine: &&Node| machine.addresses().any(|own| Some(own) == endpoint_address(url));
        let Some(place) = machines.iter().position(has_it) else {
            return store::Member { name: url.clone(), timeouts: None };
        };
        let of_machine = || store::take_timeouts(&mut survey(machines[place])?);
        let timeouts = on_nodes.get(place).copied().unwrap_or_else(of_machine);
        store::Member { name: machines[place].name.clone(), timeouts }
    };
    cluster.etcd_urls().iter().map(member).collect()
}

fn proxy(agent: &dyn Agent, cluster: &Inventory, of_nodes: &[Discovered]) -> Option<Proxy> {
    let preferred = Vec::from_iter(cluster.haproxy.as_ref()?.proxies.get("primary").cloned());
    let hosts = of_nodes.iter().filter_map(|it| Some((&it.addresses, &it.cluster.nodes.first()?.name)));
    let held: Vec<_> = hosts.flat_map(|(all, node)| all.iter().map(|it| (*it, node.clone()))).collect();
    let mut all = discover(agent, cluster.haproxy_seen_from()).ok()?.haproxies;
    all.iter_mut().find_map(|found| {
        found.config.readdress(|address| known_as(address, &held, cluster));
        let route =
            found.config.routes(&cluster.nodes, &preferred).into_iter().find(|it| it.role == "primary")?;
        let (section, checks) = route.checks();
        let frontends = found.config.sections.iter().filter(|it| it.backends.contains(&route.section.name));
        let mut on_the_way = vec!["global", section, &route.section.name];
        on_the_way.extend(frontends.map(|it| it.name.as_str()));
        // The agent lists them as `SECTION: WHAT`.
        let mut uncopied = found.config.unread.clone();
        uncopied.retain(|entry| entry.split_once(": ").is_some_and(|(name, _)| on_the_way.contains(&name)));
        Some(Proxy { section: section.to_owned(), checks, is_pooled: route.is_pooled(), uncopied })
    })
}

/// Returns PostgreSQL on each node, and then the members of etcd that are on no node.
fn servers(cluster: &Inventory) -> Vec<SocketAddr> {
    let nodes = cluster.nodes.iter().map(|node| SocketAddr::new(node.address, node.postgres_port));
    nodes.chain(etcd_members(cluster).filter(|member| node_of(cluster, *member).is_none())).collect()
}

fn etcd_members(cluster: &Inventory) -> impl Iterator<Item = SocketAddr> {
    cluster.etcd_urls().iter().filter_map(|url| HttpEndpoint::parse(url).host_and_port.parse().ok())
}

fn node_of(cluster: &Inventory, server: SocketAddr) -> Option<usize> {
    cluster.nodes.iter().position(|node| node.addresses().any(|own| own == server.ip()))
}
