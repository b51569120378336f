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
    agents::{discover, located},
    discover::known_as,
    error::HostCannot,
    words::listed,
};
pub(crate) use copy::in_words;
use netsplit_base::{errors::in_a_line, shell, threads::at_once};
use netsplit_lab::Options;
use netsplit_protocol::agent::{Agent, Discovered, PatroniChoice, Refused, Request, Survey, TO_THE_END};
use netsplit_setup::find::postgres_bin_of;
use netsplit_spec::{
    cluster::{
        HaproxyChecks, HaproxyConfig, Inventory, Node, Server, Target, endpoint_address,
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
}

/// What the real cluster has answered.
struct Seen {
    /// The inventory, with Patroni's setup and etcd's members as they are now.
    cluster: Inventory,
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
        let written = Inventory::load(file)?;
        miette::ensure!(
            !written.is_pair(),
            help = "use the inventory of the primary cluster alone; `--set cluster.standby_site=true` makes the lab of a pair",
            "only one cluster can have a lab copy, but {} describes two",
            file.display()
        );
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
        Ok(Self { file: file.to_owned(), cluster })
    }
}

/// Asks the real cluster for its settings, and returns its twin. `unreached` are the hosts that the agent lacks.
pub(crate) fn read(
    original: Original,
    agent: &dyn Agent,
    unreached: &[(Target, Refused)],
) -> miette::Result<Twin> {
    let Original { file, mut cluster } = original;
    let found = at_once(&cluster.nodes, |node| discover(agent, &node.transport, &PatroniChoice::of(node)));
    let found: Vec<Discovered> = found.into_iter().flatten().collect();
    let mut unread = adopt_live_setup(&mut cluster, &found);
    cluster.virtual_address = cluster.virtual_address.or(held_virtual_address(&found));

    let surveyor = Surveyor { agent, unreached, servers: servers(&cluster) };
    // One node after the other, so that they do not slow each other's round trips.
    let answers: Vec<_> = cluster.nodes.iter().map(|node| surveyor.ask(node)).collect();
    let refusals: Vec<_> = answers.iter().filter_map(|answer| answer.as_ref().err()).collect();
    if refusals.len() == answers.len() {
        let why = format!("no node tells its settings:\n{}", listed(refusals, "\n"));
        let help = format!("`netsplit doctor --cluster {}` says what is missing", shell::word(file));
        return Err(HostCannot::new(why, Some(help)).into());
    }
    for why in refusals {
        unread.push(format!("the own settings of {why}"));
    }
    let mut surveys: Vec<_> = answers.into_iter().map(Result::ok).collect();
    let members = read_members(&cluster, &mut surveys, |machine| surveyor.ask(machine).ok());

    Ok(copy::twin(Seen {
        proxy: proxy(agent, &cluster, &found),
        cluster,
        surveys,
        members,
        pgbouncer_port: found.iter().find_map(|node| Some(node.pgbouncer.as_ref()?.port)),
        is_installed: |major| postgres_bin_of(major).is_some(),
        unread,
    }))
}

/// Copies Patroni's setup and etcd's endpoints from the first node that knows Patroni's version. Returns what the twin lacks, in words.
fn adopt_live_setup(cluster: &mut Inventory, found: &[Discovered]) -> Vec<String> {
    let mut live = found.iter().map(|node| &node.cluster).filter(|seen| seen.patroni.version.is_some());
    let Some(first) = live.next() else {
        return vec![
            "Patroni's own configuration: version, watchdog and local connection are those of the inventory"
                .to_owned(),
        ];
    };
    let mut unread = Vec::new();
    if live.any(|other| !has_same_local_setup(first, other)) {
        unread.push(format!(
            "the nodes' differences in version, watchdog or local connection: all are like {}",
            first.nodes[0].name
        ));
    }
    for member in &first.nodes {
        if cluster.node(&member.name).is_none() {
            unread.push(format!("the member {}, which the inventory lacks", member.name));
        }
    }
    cluster.patroni = first.patroni.clone();
    // Patroni can know only a proxy, or one of the members.
    if first.etcd.endpoints.len() >= cluster.etcd.endpoints.len() {
        cluster.etcd.endpoints.clone_from(&first.etcd.endpoints);
    }
    unread
}

/// Returns whether two nodes agree in what each Patroni has for itself.
fn has_same_local_setup(first: &Inventory, other: &Inventory) -> bool {
    let (first, other) = (&first.patroni, &other.patroni);
    first.version == other.version && first.local == other.local && first.watchdog == other.watchdog
}

/// Returns the first configured virtual address that a node holds. A package's example names an address that no machine holds.
fn held_virtual_address(found: &[Discovered]) -> Option<IpAddr> {
    let mut configured = found.iter().filter_map(|node| node.virtual_address);
    configured.find(|address| found.iter().any(|node| node.addresses.contains(address)))
}

/// What is needed to ask a machine for its [`Survey`].
struct Surveyor<'a> {
    agent: &'a dyn Agent,
    /// The hosts that the agent lacks, and why.
    unreached: &'a [(Target, Refused)],
    /// The servers to which each machine measures its round trips.
    servers: Vec<SocketAddr>,
}

impl Surveyor<'_> {
    /// Returns the machine's survey, or why there is none, in one line.
    fn ask(&self, machine: &Node) -> Result<Survey, String> {
        if let Some((_, why)) = self.unreached.iter().find(|(host, _)| *host == machine.transport) {
            return Err(in_a_line(why));
        }
        let request = Request::Survey { node: machine.name.clone(), servers: self.servers.clone() };
        self.agent.call::<Survey>(request, TO_THE_END).map_err(|why| in_a_line(&why.by_name(&machine.name)))
    }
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

/// Reads the first `HAProxy` that has a route to the primary. Returns `None` if the inventory has no `[haproxy]`.
fn proxy(agent: &dyn Agent, cluster: &Inventory, of_nodes: &[Discovered]) -> Option<Proxy> {
    let preferred_section = cluster.haproxy.as_ref()?.proxies.get("primary").cloned();
    let held = addresses_of_nodes(of_nodes);
    for mut haproxy in discover(agent, cluster.haproxy_seen_from(), &PatroniChoice::default()).ok()?.haproxies
    {
        haproxy.config.readdress(|address| known_as(address, &held, cluster));
        let routes = haproxy.config.routes(&cluster.nodes, preferred_section.as_slice());
        if let Some(route) = routes.iter().find(|route| route.role == "primary") {
            let (section, checks) = route.checks();
            let uncopied = uncopied(&haproxy.config, section, &route.section.name);
            return Some(Proxy {
                section: section.to_owned(),
                checks,
                is_pooled: route.is_pooled(),
                uncopied,
            });
        }
    }
    None
}

/// Returns all addresses of the nodes' hosts, each with the node's name.
fn addresses_of_nodes(of_nodes: &[Discovered]) -> Vec<(IpAddr, String)> {
    let mut held = Vec::new();
    for host in of_nodes {
        let Some(node) = host.cluster.nodes.first() else { continue };
        held.extend(host.addresses.iter().map(|address| (*address, node.name.clone())));
    }
    held
}

/// Returns what the agent has not read in the sections on the way to the primary: `global`, the section with the checks, the
/// backend, and its frontends.
fn uncopied(config: &HaproxyConfig, with_checks: &str, backend: &str) -> Vec<String> {
    let mut on_the_way = vec!["global", with_checks, backend];
    for section in &config.sections {
        if section.backends.iter().any(|name| name == backend) {
            on_the_way.push(&section.name);
        }
    }
    // The agent lists them as `SECTION: WHAT`.
    let mut uncopied = config.unread.clone();
    uncopied.retain(|entry| entry.split_once(": ").is_some_and(|(name, _)| on_the_way.contains(&name)));
    uncopied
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
