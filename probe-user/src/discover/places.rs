//! Finds the targets that lead to machines of which only the name or the address is known.

use std::{collections::BTreeSet, net::IpAddr};

use super::Context;
use crate::agents::{GUESS, discover};
use netsplit_base::errors::in_a_line;
use netsplit_host::names_of;
use netsplit_protocol::agent::{Discovered, PatroniChoice, Request, TO_THE_END};
use netsplit_spec::cluster::{Inventory, Misplaced, Node, Pod, SshHost, Target};

/// Finds the target that leads to a machine, and asks the machine: a node that `cluster` lacks, or a machine without Patroni. Returns the
/// reason if no target is found.
pub(super) fn enter(
    machine: &Node,
    candidates: &[Target],
    cluster: &Inventory,
    context: &Context<'_>,
) -> Result<(Target, Discovered), String> {
    let is_new = |seen: &Inventory| {
        let lacks = |own: &Node| {
            seen.scope_and_group() == cluster.scope_and_group() && cluster.node(&own.name).is_none()
        };
        seen.nodes.first().is_none_or(lacks)
    };
    let (mut why, mut patience) = ("no target leads there".to_owned(), GUESS);
    for target in candidates {
        context.notify(&format!("asking {target}, which may be {}", machine.name));
        let there = Node { transport: target.clone(), ..machine.clone() };
        let asked = context.hosts.guessed(target, &mut patience).and_then(|agent| {
            let misplaced: Option<Misplaced> = agent.call(Request::Locate(vec![there]), TO_THE_END)?;
            Ok((misplaced, discover(&*agent, target, &PatroniChoice::in_cluster(cluster, &machine.name))?))
        });
        match asked {
            Ok((None, seen)) if is_new(&seen.cluster) => return Ok((target.clone(), seen)),
            Ok(_) => {}
            Err(refused) => why = in_a_line(&refused),
        }
    }
    Err(why)
}

/// Returns the targets that may lead to a member. The first guess is the first member's target, with this member's name in it. Otherwise,
/// ssh may know the member by one of the names that `names` returns for its address.
pub(super) fn candidates(
    first: &Node,
    node: &Node,
    neighbours: &[Target],
    names: impl FnOnce() -> Vec<String>,
) -> Vec<Target> {
    let alike = |place: &str| place.replacen(&first.name, &node.name, 1);
    let by_ssh = |host: &SshHost| {
        let mut names = names();
        names.push(node.name.clone());
        names = names.into_iter().flat_map(|name| [short(&name), name]).collect();
        // Most operators write the domain either for all hosts or for none.
        names.sort_by_key(|name| name.contains('.') != host.host.contains('.'));
        let by_short_name = host.host.replacen(&short(&first.name), &short(&node.name), 1);
        let mut hosts =
            [vec![alike(&host.host), by_short_name], names, vec![node.address.to_string()]].concat();
        let mut known = BTreeSet::from([host.host.clone()]);
        hosts.retain(|name| known.insert(name.clone()));
        hosts.into_iter().map(|name| Target::Ssh(SshHost { host: name, ..host.clone() })).collect()
    };
    match &first.transport {
        Target::Ssh(host) => by_ssh(host),
        Target::Container(name) => {
            let mut neighbours = neighbours.to_vec();
            neighbours.sort_by_key(|target| !target.to_string().contains(&node.name));
            // A container that does not run is no neighbour.
            let stopped = Target::Container(alike(name));
            if stopped != first.transport && !neighbours.contains(&stopped) {
                neighbours.insert(0, stopped);
            }
            neighbours
        }
        Target::Netns(name) => vec![Target::Netns(alike(name))],
        // Patroni calls a member on Kubernetes by the name of its pod.
        Target::Pod(pod) => {
            let alike = Target::Pod(Pod { name: node.name.clone(), ..pod.clone() });
            Pod::is_name(&node.name).then_some(alike).into_iter().collect()
        }
        Target::Local => by_ssh(&SshHost { user: None, host: String::new(), port: None }),
    }
}

/// Returns whether two entries mean the same machine. Two clusters may have the same names.
pub(super) fn is_same_machine(one: &Node, other: &Node) -> bool {
    one.address == other.address || one.transport == other.transport
}

/// Returns a name without its domain, which many operators do not write.
fn short(name: &str) -> String {
    let is_address = name.parse::<IpAddr>().is_ok();
    name.split('.').next().filter(|_| !is_address).unwrap_or(name).to_owned()
}

/// Returns the names that this machine has for an address, then those that nodes have for it. `on_nodes` has the names that nodes
/// have for any address.
pub(super) fn names_at(address: IpAddr, on_nodes: &[(IpAddr, String)]) -> Vec<String> {
    let mut names = names_of(address);
    names.extend(on_nodes.iter().filter(|(named, _)| *named == address).map(|(_, name)| name.clone()));
    names
}

/// Returns a machine of which only the address is known. ssh often knows a host's key only by its name, so the machine gets the first of
/// the names that [`names_at`] returns, if there is one.
pub(super) fn machine_at(address: IpAddr, on_nodes: &[(IpAddr, String)]) -> Node {
    let name = names_at(address, on_nodes).into_iter().next().unwrap_or_else(|| address.to_string());
    Node::new(&name, Target::Local, address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_looked_for_where_the_first_one_was() {
        let node = |name: &str, target: &str| Node::new(name, target.parse().unwrap(), [10, 0, 0, 2].into());
        let neighbours = ["container:web", "container:demo-db2"].map(|text| text.parse().unwrap());
        let beta = &["beta.example.com", "beta"][..];
        for (first, names, expected) in [
            ("ssh:dba@db1:2222", &[][..], &["ssh:dba@db2:2222", "ssh:dba@10.0.0.2:2222"][..]),
            ("ssh:db1.example.com", &[], &["ssh:db2.example.com", "ssh:db2", "ssh:10.0.0.2"]),
            ("ssh:jump", &[], &["ssh:db2", "ssh:10.0.0.2"]),
            ("ssh:alpha", beta, &["ssh:beta", "ssh:db2", "ssh:beta.example.com", "ssh:10.0.0.2"]),
            ("ssh:alpha.example.com", beta, &["ssh:beta.example.com", "ssh:beta", "ssh:db2", "ssh:10.0.0.2"]),
            ("netns:lab-db1", beta, &["netns:lab-db2"]),
            ("container:demo-db1", beta, &["container:demo-db2", "container:web"]),
            ("local", &[], &["ssh:db2", "ssh:10.0.0.2"]),
        ] {
            let names = || names.iter().copied().map(str::to_owned).collect();
            let found = candidates(&node("db1", first), &node("db2", "local"), &neighbours, names);
            assert_eq!(found.iter().map(ToString::to_string).collect::<Vec<_>>(), expected);
        }
        let found =
            candidates(&node("db1", "container:demo-db1"), &node("db2", "local"), &neighbours[..1], Vec::new);
        assert_eq!(found.first().map(ToString::to_string).as_deref(), Some("container:demo-db2"));
        let far = [node("Db1.far.example", "ssh:Db1"), node("Db2.far.example", "local")];
        let found = candidates(&far[0], &far[1], &[], Vec::new);
        let found: Vec<_> = found.iter().map(ToString::to_string).collect();
        assert_eq!(found, ["ssh:Db2", "ssh:Db2.far.example", "ssh:10.0.0.2"]);
        let found = candidates(&node("db1", "ssh:db1"), &node("10.0.0.2", "local"), &[], Vec::new);
        assert_eq!(found, [Target::Ssh("10.0.0.2".parse().unwrap())], "only the address is known");
    }
}
