//! Makes a node of each target: for a system that a file describes, or for no system.

mod addresses;
mod outside;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, net::IpAddr};

use miette::miette;

use super::{
    Context, DescribedSystem, Named, Query, compose, pods::nodes_in_pods, search::DiscoveredCluster,
};
use crate::{agents::refused, words::listed};
use netsplit_host::Process;
use netsplit_protocol::{
    agent::{FoundMachine, FoundPostgres, Refused, Request, TO_THE_END},
    events::NodeRole,
};
use netsplit_spec::{
    cluster::{Client, Inventory, Node, Server, Target, Timings},
    policy::Lookup,
    system::System,
};

/// A target, and what it says about itself.
struct Machine {
    name: String,
    target: Target,
    seen: FoundMachine,
}

pub(super) fn find(
    query: &Query,
    described: &DescribedSystem,
    old: Option<Inventory>,
    context: &Context<'_>,
) -> miette::Result<DiscoveredCluster> {
    let DescribedSystem { file, system } = described;
    let (had_witnesses, system) = (!system.witnesses.is_empty(), without_lab(system.clone()));
    let mut found = DiscoveredCluster::default();
    let (mut nodes, kubernetes) = nodes_in_pods(query, &mut found.unknown, context.notify)?;
    let guessed = containers_of_projects(query, &mut found.unknown)?;
    let mut machines = ask_all(query, &guessed, &mut found, context)?;
    if system.fenced.is_some() || system.links.is_some() {
        name_by_hosts(&mut machines);
    }
    nodes.extend(nodes_on(&machines, Some(&system), &mut found, context));
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    nodes.dedup_by(|one, other| one.transport == other.transport);
    let mut all =
        Inventory { kubernetes, system: Some(system.clone()), ..Inventory::new("", Timings::none(), nodes) };
    let roles = leave_out_strangers(&mut all, &guessed, &mut found.unknown, context);
    if all.nodes.is_empty() {
        let help = "`role` has to print a role in each node, or [system.server] has to name a program that runs there";
        return Err(miette!(help = help, "{} has no node of this system", listed(&query.targets, " ")));
    }
    // With shards, `none` can also mean a node of another one.
    if all.groups().is_empty()
        && all.nodes.iter().all(|node| roles.get(&node.name) == Some(&NodeRole::WithoutData))
    {
        let help = "let `role` print `leader`, `follower` or `peer` on the nodes with data; if their server wants a password, put that into `env`";
        return Err(miette!(
            help = help,
            "no node has data: `role` prints `none` on {}",
            listed(all.names(), ", ")
        ));
    }
    found.unknown.extend(
        had_witnesses.then(|| "which nodes have no data: name them as `witnesses` in [system]".to_owned()),
    );
    machines.retain(|machine| all.nodes.iter().any(|node| node.transport == machine.target));
    let has_sql = system.profile().has("[postgres]");
    if has_sql || system.fencing {
        addresses::describe_virtual(&machines, &system, &mut found, context);
    }
    if has_sql {
        describe_postgres(&mut all, found.virtual_address);
        all.postgres = old.as_ref().and_then(|old| old.postgres.clone());
    }
    found.notes.push(("[system]".to_owned(), format!("The system, from {}.", file.display())));
    found.cluster = Some(all);
    if let Some(old) = old {
        found.keep_old_tables(old, context.notify);
    }
    if system.fencing {
        outside::place_observer(&mut found, context);
    }
    if has_sql {
        outside::describe_login(&mut found, context);
    }
    Ok(found)
}

/// Returns an inventory of only nodes.
pub(super) fn find_plain(
    query: &Query,
    old: Option<Inventory>,
    context: &Context<'_>,
) -> miette::Result<DiscoveredCluster> {
    let mut found = DiscoveredCluster::default();
    let (mut nodes, kubernetes) = nodes_in_pods(query, &mut found.unknown, context.notify)?;
    let containers = containers_of_projects(query, &mut found.unknown)?;
    let machines = ask_all(query, &containers, &mut found, context)?;
    // A topology would silently leave out a host that is missing here.
    for (place, machine) in machines.iter().enumerate() {
        if !containers.contains(&machine.target) && addresses::own(place, &machines).is_empty() {
            return Err(why_no_address(machine, context));
        }
    }
    nodes.extend(nodes_on(&machines, None, &mut found, context));
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    nodes.dedup_by(|one, other| one.transport == other.transport);
    if nodes.is_empty() {
        return Err(miette!("{} has no machine with an address of its own", listed(&query.targets, " ")));
    }
    found.cluster = Some(Inventory { kubernetes, ..Inventory::new("", Timings::none(), nodes) });
    if let Some(old) = old {
        found.keep_old_tables(Inventory { postgres: None, ..old }, context.notify);
    }
    Ok(found)
}

fn why_no_address(machine: &Machine, context: &Context<'_>) -> miette::Report {
    let Machine { target, seen, .. } = machine;
    // `ask` does not say why it could not enter the target.
    if seen.addresses.is_empty() {
        let request = Request::LookUp(target.clone(), Lookup::Addresses);
        let asked = context.hosts.known(target, None).and_then(|agent| agent.ask(request, TO_THE_END));
        if let Err(refusal) = asked {
            return refused(refusal).wrap_err(format!("the addresses of {target} are unknown"));
        }
    }
    let help = "name each machine once, and leave out one that has only loopback addresses";
    miette!(help = help, "{target} has no address that the other targets lack")
}

fn containers_of_projects(query: &Query, unknown: &mut Vec<String>) -> miette::Result<Vec<Target>> {
    let mut containers = Vec::new();
    for project in query.targets.iter().filter_map(Named::project) {
        containers.extend(compose::running(project, unknown)?);
    }
    Ok(containers)
}

/// Asks the targets of the query, and then these containers. Each machine gets a name of its own.
fn ask_all(
    query: &Query,
    containers: &[Target],
    found: &mut DiscoveredCluster,
    context: &Context<'_>,
) -> miette::Result<Vec<Machine>> {
    let mut targets = Vec::new();
    for target in query.targets.iter().filter_map(Named::without_kubectl).chain(containers) {
        if !targets.contains(&target) {
            targets.push(target);
        }
    }
    let mut machines = Vec::new();
    for &target in &targets {
        context.notify(&format!("asking {target}"));
        let seen = ask(target, context).map_err(refused)?;
        found.way_in.extend(&seen.way_in);
        let is_shared = targets.iter().any(|other| *other != target && name_of(other) == name_of(target));
        let name = if is_shared { long_name_of(target) } else { name_of(target) };
        machines.push(Machine { name, target: target.clone(), seen });
    }
    found.way_in.dedup();
    Ok(machines)
}

fn ask(target: &Target, context: &Context<'_>) -> Result<FoundMachine, Refused> {
    let request = Request::DiscoverMachine(target.clone());
    let seen: Box<FoundMachine> = context.hosts.known(target, None)?.call(request, TO_THE_END)?;
    Ok(*seen)
}

/// Gives each host its own name, without the domain, because the system's commands print that. Names that are not unique stay unused.
fn name_by_hosts(machines: &mut [Machine]) {
    let mut names = Vec::new();
    for machine in &*machines {
        let host_name = machine.seen.host_name.as_deref().and_then(|name| name.split('.').next());
        names.push(host_name.filter(|name| !name.is_empty()).unwrap_or(&machine.name).to_owned());
    }
    for (machine, name) in machines.iter_mut().zip(&names) {
        if names.iter().filter(|other| *other == name).count() == 1 {
            machine.name.clone_from(name);
        }
    }
}

/// Makes a node of each machine that has an address of its own.
fn nodes_on(
    machines: &[Machine],
    system: Option<&System>,
    found: &mut DiscoveredCluster,
    context: &Context<'_>,
) -> Vec<Node> {
    let mut nodes = Vec::new();
    for (place, machine) in machines.iter().enumerate() {
        let own = addresses::own(place, machines);
        let Some((address, others)) = own.split_first() else {
            context.notify(&format!("leaving out {}: it has no address of its own", machine.target));
            continue;
        };
        if !others.is_empty() {
            let unknown = format!(
                "whether the other nodes reach {} at {address}: it also has {}",
                machine.name,
                listed(others, ", ")
            );
            found.notes.push((machine.name.clone(), format!("Not found out: {unknown}.")));
            found.unknown.push(unknown);
        }
        let mut node = Node::new(&machine.name, machine.target.clone(), *address);
        if let Some(postgres) = system.and_then(|system| machine.postgres(system)) {
            node.postgres_port = postgres.port;
            node.socket_dir.clone_from(&postgres.socket_dir);
        }
        nodes.push(node);
    }
    nodes
}

/// Gives the port `postgres` the number that all nodes use, and lets the client write to the virtual address.
fn describe_postgres(cluster: &mut Inventory, virtual_address: Option<IpAddr>) {
    let Some(port) = cluster.nodes.first().map(|node| node.postgres_port) else { return };
    if let Some(address) = virtual_address {
        cluster.client = Some(Client { connect: format!("host={address} port={port}"), from: None });
    }
    // A node has a `socket_dir` if its PostgreSQL was found.
    if cluster.nodes.iter().all(|node| node.socket_dir.is_some() && node.postgres_port == port)
        && let Some(system) = &mut cluster.system
        && let Ok(name) = Server::Postgres.word().parse()
    {
        system.ports.entry(name).and_modify(|named| *named = port);
    }
}

impl Machine {
    /// Returns the system's PostgreSQL: the only one, or the one that has a port of the system.
    fn postgres(&self, system: &System) -> Option<&FoundPostgres> {
        if !system.profile().knows(Server::Postgres) {
            return None;
        }
        match &self.seen.postgres[..] {
            [only] => Some(only),
            all => all.iter().find(|postgres| system.ports.values().any(|port| *port == postgres.port)),
        }
    }
}

/// Removes what only a lab uses.
fn without_lab(mut system: System) -> System {
    (system.setup, system.nodes, system.packages, system.witnesses) = (None, None, Vec::new(), Vec::new());
    for spec in system.server.values_mut() {
        (spec.init, spec.start) = (None, None);
    }
    system
}

fn name_of(target: &Target) -> String {
    match target {
        Target::Ssh(host) if host.host.parse::<IpAddr>().is_err() => {
            host.host.split('.').next().unwrap_or_default().to_owned()
        }
        Target::Ssh(host) => host.host.replace(['.', ':'], "-"),
        Target::Container(name) | Target::Netns(name) => name.clone(),
        _ => "this-machine".to_owned(),
    }
}

/// Returns a name with all parts of the target, such as `db-east` for `ssh:db.east`.
fn long_name_of(target: &Target) -> String {
    target.to_string().trim_start_matches("ssh:").replace(|sign: char| !sign.is_alphanumeric(), "-")
}

/// Leaves out the containers of a project in which `role` prints no role, and no server of the system runs. Returns the roles that it saw.
fn leave_out_strangers(
    cluster: &mut Inventory,
    guessed: &[Target],
    unknown: &mut Vec<String>,
    context: &Context<'_>,
) -> BTreeMap<String, NodeRole> {
    let whole = cluster.clone().spelled_out();
    if !whole.nodes.iter().any(|node| node.transport.is_here())
        || whole
            .system
            .as_ref()
            .is_none_or(|it| it.role.is_none() && whole.nodes.iter().all(|node| node.server.is_empty()))
    {
        return BTreeMap::new();
    }
    let agent = context.hosts.here(&whole);
    let roles: BTreeMap<String, NodeRole> = agent.call(Request::NodeRoles, TO_THE_END).unwrap_or_default();
    for node in whole.nodes.iter().filter(|node| guessed.contains(&node.transport)) {
        let role = roles.get(&node.name);
        let runs =
            || whole.described_servers(node).into_iter().any(|server| Process::of(server, node).is_ok());
        match role {
            Some(role) if role.is_up() => {}
            Some(role) if runs() => {
                unknown.push(format!(
                    "the role of {}, which is {role}. If it has no data, let `role` print `none` there",
                    node.name
                ));
            }
            None if runs() => {}
            _ => {
                let why = role.map_or("no server of the system runs there".to_owned(), |role| {
                    format!("its role is {role}")
                });
                context.notify(&format!("leaving out {}: {why}", node.transport));
                cluster.nodes.retain(|other| other.name != node.name);
            }
        }
    }
    roles
}
