//! Finds the nodes that Patroni does not list. It no longer lists a node that has been down for longer than the ttl.

use std::{collections::BTreeSet, net::IpAddr};

use netsplit_protocol::agent::FoundHaproxy;
use netsplit_spec::cluster::{Inventory, Node, Target};

/// A sign of a node that Patroni does not list.
pub(super) struct Trace {
    /// The node, if both its name and its address are known.
    pub(super) node: Option<Node>,
    pub(super) address: Option<IpAddr>,
    /// What was seen, in words.
    pub(super) seen: String,
}

/// Returns the signs of nodes that are not in the inventory. `slots` are the replication slots of members.
pub(super) fn traces(
    cluster: &Inventory,
    haproxies: &[FoundHaproxy],
    slots: &BTreeSet<String>,
) -> Vec<Trace> {
    let mut known = cluster.nodes.clone();
    let mut traces = Vec::new();
    let members = cluster.etcd.on.iter().filter(|member| !known.iter().any(|node| is_same(node, member)));
    // A machine that has only etcd has no slot.
    for member in members.filter(|member| slots.contains(&slot_of(&member.name))) {
        let Node { name, address, .. } = member;
        let seen = format!("PostgreSQL has its replication slot, and etcd the member `{name}` at {address}");
        traces.push(Trace { node: Some(member.clone()), address: Some(*address), seen });
    }
    known.extend(traces.iter().filter_map(|trace| trace.node.clone()));
    for FoundHaproxy { machine, file, config } in haproxies {
        let is_named = config.names_nodes(&cluster.nodes);
        for (server, address) in config.other_servers(&known) {
            let (file, machine) = (file.display(), &machine.name);
            let seen = format!("{file} on {machine} has the server `{server}` at {address}");
            let node = Node::new(server, Target::Local, address);
            known.push(node.clone());
            traces.push(Trace { node: is_named.then_some(node), address: Some(address), seen });
        }
    }
    for slot in slots.iter().filter(|slot| known.iter().all(|node| slot_of(&node.name) != **slot)) {
        traces.push(Trace {
            node: None,
            address: None,
            seen: format!("PostgreSQL has the replication slot `{slot}`"),
        });
    }
    traces
}

/// Returns whether two entries mean the same machine.
pub(super) fn is_same(one: &Node, other: &Node) -> bool {
    one.name == other.name || one.address == other.address
}

/// Returns the name that Patroni gives to a member's replication slot.
fn slot_of(member: &str) -> String {
    let word = |one: char| match one {
        '-' | '.' => "_".to_owned(),
        '_' | 'a'..='z' | '0'..='9' => one.to_string(),
        other => format!("u{:04}", u32::from(other)),
    };
    let name: String = member.to_lowercase().chars().map(word).collect();
    // PostgreSQL's names have at most 63 characters.
    name.chars().take(63).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_fakes::haproxy_config;
    use netsplit_spec::cluster::Timings;

    #[test]
    fn a_node_that_patroni_did_not_list_is_named_by_others() {
        let node = |name: &str, last| Node::new(name, Target::Local, [10, 0, 0, last].into());
        let haproxy = |servers: &str| FoundHaproxy {
            machine: node("ha1", 9),
            file: "/etc/haproxy.cfg".into(),
            config: haproxy_config(&format!("listen pg\noption httpchk\n{servers}")),
        };
        let named = "server db-1 10.0.0.1:5432\nserver db-3 10.0.0.3:5432";
        let unnamed = "server a 10.0.0.1:5432\nserver c 10.0.0.3:5432";
        let etcd = "PostgreSQL has its replication slot, and etcd the member `db-3` at 10.0.0.3";
        let server = "/etc/haproxy.cfg on ha1 has the server `db-3` at 10.0.0.3";
        let other_server = "/etc/haproxy.cfg on ha1 has the server `c` at 10.0.0.3";
        let slot = "PostgreSQL has the replication slot `db_3`";
        for (slots, members, servers, expected) in [
            (&["db_1"][..], &[][..], &[][..], &[][..]),
            (&["db_1", "db_3"], &[node("db-3", 3)], &[named, unnamed], &[("db-3", etcd)]),
            (&["db_3"], &[], &[named, named], &[("db-3", server)]),
            (&["db_3"], &[node("etcd-3", 3)], &[], &[("", slot)]),
            (&["db_3"], &[], &[unnamed], &[("", other_server), ("", slot)]),
            // Only etcd runs there.
            (&[], &[node("witness", 4)], &[], &[]),
        ] {
            let mut cluster = Inventory::new("main", Timings::DEFAULT, vec![node("db-1", 1)]);
            cluster.etcd.on = members.to_vec();
            let haproxies: Vec<_> = servers.iter().copied().map(haproxy).collect();
            let slots = slots.iter().map(|slot| (*slot).to_owned()).collect();
            let traces = traces(&cluster, &haproxies, &slots);
            let name = |trace: &Trace| trace.node.as_ref().map_or_default(|node| node.name.clone());
            let traces: Vec<_> = traces.iter().map(|trace| (name(trace), trace.seen.clone())).collect();
            let expected: Vec<_> =
                expected.iter().map(|(name, seen)| ((*name).to_owned(), (*seen).to_owned())).collect();
            assert_eq!(traces, expected, "{members:?} {servers:?}");
        }
    }

    #[test]
    fn slots_have_the_names_that_patroni_gives_them() {
        for (member, slot) in [("pg1", "pg1"), ("DB-3.example.com", "db_3_example_com"), ("a b", "au0032b")] {
            assert_eq!(slot_of(member), slot);
        }
    }
}
