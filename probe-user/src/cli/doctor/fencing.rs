//! Whether a part of netsplit would end with a node that the cluster fences.

use std::net::IpAddr;

use netsplit_protocol::agent::{Ability, Agent, CheckResult, FoundMachine, Request, TO_THE_END};
use netsplit_spec::cluster::{Inventory, Node, Target};

pub(super) fn check(cluster: &Inventory, agent: &dyn Agent) -> Vec<CheckResult> {
    if !cluster.is_fencing() {
        return Vec::new();
    }
    let here: Box<FoundMachine> =
        agent.call(Request::DiscoverMachine(Target::Local), TO_THE_END).unwrap_or_default();
    warnings(cluster, &here.addresses)
}

/// Returns a warning for each such part. `here` has the addresses of this machine.
fn warnings(cluster: &Inventory, here: &[IpAddr]) -> Vec<CheckResult> {
    let mut parts = vec![
        ("netsplit itself", &Target::Local, "run netsplit on a machine that is no node"),
        ("the observer", cluster.observed_from(), "name a host that is no node as `transport` in [observer]"),
    ];
    if cluster.why_no_client().is_none()
        && cluster.client.as_ref().is_some_and(|client| client.from.is_some())
    {
        parts.push((
            "the client",
            cluster.written_from(),
            "name a host that is no node as `from` in [client]",
        ));
    } else if cluster.why_no_client().is_none() {
        parts[1].0 = "the observer, with the client,";
    }
    let mut findings = Vec::new();
    for (part, place, fix) in parts {
        if let Some(node) = node_at(cluster, place, here) {
            let seen = format!("{part} runs on this node, and ends if the cluster fences it");
            findings
                .push(CheckResult::fails(CheckResult::WARNING, Ability::Lacking, seen, fix).of(&node.name));
        }
    }
    findings
}

fn node_at<'c>(cluster: &'c Inventory, place: &Target, here: &[IpAddr]) -> Option<&'c Node> {
    let is_here = *place == Target::Local;
    cluster.nodes.iter().find(|node| node.transport == *place || is_here && here.contains(&node.address))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLUSTER: &str = "node = [
        { name = 'db1', transport = 'ssh:db1', address = '10.0.0.1' },
        { name = 'db2', transport = 'ssh:db2', address = '10.0.0.2' },
    ]
    system = { kind = 'postgres', failover = '5s', fencing = true }
    ";

    #[test]
    fn no_part_may_be_on_a_node_that_can_be_fenced() {
        let local = "observer = { transport = 'local' }";
        let client = format!("{local}\nclient = {{ connect = 'host=10.0.0.50', from = 'ssh:db1' }}");
        for (tables, here, expected) in [
            (local, 30, &[][..]),
            ("", 30, &["db2: the observer, with the client,"]),
            (&client, 30, &["db1: the client"]),
            (local, 1, &["db1: netsplit itself", "db1: the observer, with the client,"]),
        ] {
            let cluster = Inventory::parse(&format!("{CLUSTER}{tables}"), "i.toml").unwrap();
            let here = [[10, 0, 0, here].into()];
            let named =
                |one: CheckResult| format!("{}: {}", one.place, one.seen.split(" runs").next().unwrap());
            assert_eq!(warnings(&cluster, &here).into_iter().map(named).collect::<Vec<_>>(), expected);
        }
    }
}
