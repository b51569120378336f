//! Draws which host reaches which, before and after a policy is applied.

use std::iter::once;

use comfy_table::Row;

use crate::words::listed;
use netsplit_protocol::explain::{Cell, Matrix, Party, Reachability};
use netsplit_report::table::columns;

/// Returns the matrix before and after as text, at most `width` columns wide, without a newline at its end.
pub(super) fn picture(reached: &[Reachability], parties: &[Party], width: u16) -> String {
    let mut parts = Vec::new();
    for reach in reached {
        let classes = listed(&reach.classes, ", ");
        if reach.before.iter().flatten().all(|cell| *cell == Cell::default()) {
            parts.push(format!("{classes}, before: everyone reaches everyone"));
        } else {
            parts.push(format!("{classes}, before:\n{}", matrix(&reach.before, parties, width)));
        }
        if reach.before == reach.after {
            parts.push(format!("{classes}, after: as before"));
        } else {
            parts.push(format!("{classes}, after:\n{}", matrix(&reach.after, parties, width)));
        }
    }
    parts.join("\n\n")
}

fn matrix(matrix: &Matrix, parties: &[Party], width: u16) -> String {
    let called = parties.iter().map(|party| party.name.clone());
    let heading = Row::from(once("FROM \\ TO".to_owned()).chain(called));
    let rows = parties.iter().zip(matrix).map(|(from, row)| {
        let cells = parties.iter().zip(row).map(|(to, cell)| in_words(from, to, cell));
        Row::from(once(from.name.clone()).chain(cells))
    });
    columns(once(heading).chain(rows), width)
}

/// Leaves out pairs of outside hosts, because no rule can affect them.
fn in_words(from: &Party, to: &Party, cell: &Cell) -> String {
    if from.target.is_none() && to.target.is_none() { "-".to_owned() } else { cell.to_string() }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use netsplit_protocol::explain::{parties, reach};
    use netsplit_spec::{
        cluster::{Inventory, Target},
        policy::{Plan, PlannedRule, Roles, Targets, parse, resolve},
    };

    fn inventory(nodes: u8) -> Inventory {
        let cluster = "scope = 'main'\n[timings]\nttl = 30\nloop_wait = 10\nretry_timeout = 10\n\
                       [etcd]\nendpoints = ['http://10.88.0.20:2379']\n";
        let node = |number: u8| {
            let address = format!("10.88.0.{}", 10 + number);
            format!("[[node]]\nname = 'pg{number}'\ntransport = 'netns:pg{number}'\naddress = '{address}'\n")
        };
        let nodes: Vec<_> = (1..=nodes).map(node).collect();
        Inventory::parse(&(cluster.to_owned() + &nodes.concat()), "x.toml").expect("a good inventory")
    }

    fn plan(policy: &str, cluster: Option<&Inventory>) -> Plan {
        let policy = parse("x.toml", policy).expect("a good policy");
        let roles = Roles::led_by(Some("pg1"));
        resolve(&policy, &Targets { cluster, local: Target::Local }, &roles).expect("a plan")
    }

    fn pictured(
        policy: &str,
        cluster: Option<&Inventory>,
        in_force: &BTreeMap<Target, Vec<PlannedRule>>,
    ) -> String {
        let plan = plan(policy, cluster);
        let parties = parties(&plan, cluster);
        picture(&reach(&plan, &parties, in_force).expect("it fits"), &parties, 200)
    }

    #[test]
    fn a_bridge_hears_both_sides() {
        let shipped = include_str!("../../../../policies/topologies/bridge.toml");
        insta::assert_snapshot!(pictured(shipped, Some(&inventory(3)), &BTreeMap::new()));
    }

    #[test]
    fn the_dcs_is_seen_where_a_topology_names_it() {
        let shipped = include_str!("../../../../policies/topologies/split.toml");
        insta::assert_snapshot!(pictured(shipped, Some(&inventory(3)), &BTreeMap::new()));
    }

    #[test]
    fn cuts_in_force_come_first() {
        let cluster = inventory(2);
        let earlier = plan("[[rule]]\nnode = \"pg2\"\nports = [5432]\naction = \"reject\"", Some(&cluster));
        let in_force = earlier.nodes.into_iter().map(|node| (node.target, node.rules)).collect();
        let policy = "[[rule]]\nnode = \"*\"\nports = [5432]\naction = \"drop\"\nloopback = true";
        insta::assert_snapshot!(pictured(policy, Some(&cluster), &in_force));
    }

    #[test]
    fn without_an_inventory_it_is_about_whom_the_rules_name() {
        let policy = r#"
            [[rule]]
            node = "local"
            protocol = "any"
            peers = ["10.0.0.0/8", "192.0.2.7"]
            action = "drop"
            [[rule]]
            node = "local"
            ports = [8008]
            action = "reset"
        "#;
        insta::assert_snapshot!(pictured(policy, None, &BTreeMap::new()));
    }
}
