//! Finds the nodes of a system that a file describes.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
};

use miette::miette;

use super::{
    Context, DescribedSystem, Named, Query, compose, pods::nodes_in_pods, search::DiscoveredCluster,
};
use crate::{
    agents::{discover, refused},
    words::listed,
};
use netsplit_agent::host::Process;
use netsplit_model::{
    agent::{Agent, Request, TO_THE_END},
    cluster::{Inventory, Node, Target, Timings},
    events::NodeRole,
    system::System,
};

const LOGIN: &str = "netsplit needs a login that works over the network:\n[postgres]\nuser = \"postgres\"\npassword = \"PASSWORD\"\ndatabase = \"postgres\"";

pub(super) fn find(
    query: &Query,
    described: &DescribedSystem,
    old: Option<Inventory>,
    context: &Context<'_>,
) -> miette::Result<DiscoveredCluster> {
    let DescribedSystem { file, system } = described;
    let (had_witnesses, system) = (!system.witnesses.is_empty(), without_lab(system.clone()));
    let cluster =
        |nodes| Inventory { system: Some(system.clone()), ..Inventory::new("", Timings::none(), nodes) };
    let mut found = DiscoveredCluster::default();
    let (mut nodes, kubernetes) = nodes_in_pods(query, &mut found.unknown, context.notify)?;
    let mut targets: Vec<_> = query.targets.iter().filter_map(Named::without_kubectl).cloned().collect();
    let mut guessed = Vec::new();
    for project in query.targets.iter().filter_map(Named::project) {
        guessed.extend(compose::running(project, &mut found.unknown)?);
    }
    targets.extend(guessed.iter().cloned());
    let mut machines = Vec::new();
    for target in targets {
        context.notify(&format!("asking {target}"));
        let node = Node::new(&name_of(&target), target.clone(), Ipv4Addr::LOCALHOST.into());
        let seen = discover(&*agent_for(&target, &cluster(vec![node.clone()]), context)?, &target)
            .map_err(refused)?;
        found.way_in.extend(seen.way_in);
        machines.push((node, seen.addresses));
    }
    found.way_in.dedup();
    for (place, (node, _)) in machines.iter().enumerate() {
        match &addresses_of(place, &machines)[..] {
            [] => context.notify(&format!("leaving out {}: it has no address of its own", node.transport)),
            [address, others @ ..] => {
                if !others.is_empty() {
                    let unknown = format!(
                        "whether the other nodes reach {} at {address}: it also has {}",
                        node.name,
                        listed(others, ", ")
                    );
                    found.notes.push((node.name.clone(), format!("Not found out: {unknown}.")));
                    found.unknown.push(unknown);
                }
                nodes.push(Node { address: *address, ..node.clone() });
            }
        }
    }
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    nodes.dedup_by(|one, other| one.transport == other.transport);
    let mut all = Inventory { kubernetes, ..cluster(nodes) };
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
    if system.profile().has("[postgres]") {
        all.postgres = old.as_ref().and_then(|old| old.postgres.clone());
        found.notes.extend(all.postgres.is_none().then(|| ("[postgres]".to_owned(), LOGIN.to_owned())));
        found.unknown.extend(
            all.postgres.is_none().then(|| "the login for PostgreSQL: fill in [postgres]".to_owned()),
        );
    }
    found.notes.push(("[system]".to_owned(), format!("The system, from {}.", file.display())));
    found.cluster = Some(all);
    if let Some(old) = old {
        found.keep_old_tables(old, context.notify);
    }
    Ok(found)
}

/// Removes what only a lab uses.
fn without_lab(mut system: System) -> System {
    system.lab_nodes.clear();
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

fn agent_for(target: &Target, cluster: &Inventory, context: &Context<'_>) -> miette::Result<Box<dyn Agent>> {
    if target.is_here() {
        return Ok(context.hosts.here(cluster));
    }
    context.hosts.known(target, Some(cluster)).map_err(refused)
}

/// Returns the addresses by which the others may reach a machine, the most likely first: the one nearest to an address of another machine.
fn addresses_of(place: usize, machines: &[(Node, Vec<IpAddr>)]) -> Vec<IpAddr> {
    let others =
        machines.iter().enumerate().filter(|(other, _)| *other != place).flat_map(|(_, (_, all))| all);
    let is_usable = |address: &&IpAddr| match address {
        IpAddr::V4(address) => !address.is_loopback() && !address.is_link_local(),
        IpAddr::V6(address) => !address.is_loopback() && !address.is_unicast_link_local(),
    };
    // Many hosts have the same address on a bridge of their own.
    let mut own: Vec<_> = machines[place]
        .1
        .iter()
        .filter(is_usable)
        .filter(|it| others.clone().all(|other| other != *it))
        .copied()
        .collect();
    let bits = |address: IpAddr| match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().to_bits(),
        IpAddr::V6(address) => address.to_bits(),
    };
    if own.iter().any(IpAddr::is_ipv4) {
        own.retain(IpAddr::is_ipv4);
    }
    own.sort_by_key(|address| {
        others.clone().map(|other| (bits(*address) ^ bits(*other)).checked_ilog2()).min()
    });
    own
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_is_reached_at_its_own_address_near_the_others() {
        let machine = |addresses: &str| {
            let node = Node::new("a", Target::Local, Ipv4Addr::LOCALHOST.into());
            (node, addresses.split(' ').map(|it| it.parse().unwrap()).collect())
        };
        let machines = [
            machine("127.0.0.1 172.17.0.1 192.168.7.9 10.0.0.1 fe80::1 fd00::1"),
            machine("127.0.0.1 172.17.0.1 10.0.0.2"),
            machine("::1 fe80::3 fd00::3"),
            machine("127.0.0.1"),
        ];
        let found = [0, 1, 2, 3].map(|place| listed(addresses_of(place, &machines), " "));
        assert_eq!(found, ["10.0.0.1 192.168.7.9", "10.0.0.2", "fd00::3", ""]);
    }
}
