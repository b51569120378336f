//! Tests rules and topologies with sites, and with all addresses of a machine.

use super::{Found, Lookup, Targets, resolve_asking};
use crate::{
    cluster::{Inventory, Target, site::tests::THREE_SITES},
    policy::{Peer, Roles, parse},
};

/// Each host has the address of a bridge for containers. `db3` also has IPv6.
#[expect(clippy::unnecessary_wraps, reason = "a look-up can fail")]
fn held(on: &Target, lookup: &Lookup) -> Result<Vec<Found>, String> {
    if *lookup == Lookup::WayIn {
        return Ok(Vec::new());
    }
    let own: &[&str] = match on.to_string().as_str() {
        "ssh:app1" => &["10.1.0.9"],
        "ssh:db3" => &["10.2.0.1", "fd00::3", "fe80::3"],
        _ => &[],
    };
    Ok(vec![Found::at(own.iter().chain(&["172.17.0.1"]).map(|it| it.parse().unwrap()))])
}

/// Returns each rule with its node and its peers, and then the warnings; or why there is no plan.
fn planned(part: &str, leader: &str) -> String {
    let inventory = Inventory::parse(THREE_SITES, "x.toml").unwrap();
    let policy = parse("p.toml", &format!("{part}\naction = 'drop'")).expect(part);
    let targets = Targets { cluster: Some(&inventory), local: Target::Local };
    let mut roles = Roles::led_by(Some(leader));
    let plan = match resolve_asking(&policy, &targets, &mut roles, held) {
        Ok(plan) => plan,
        Err(error) => return error.why(),
    };
    let lines = plan.nodes.iter().flat_map(|node| {
        node.rules.iter().map(|rule| {
            let peers: Vec<_> = rule.peers.iter().map(|peer| Peer::Prefix(*peer).to_string()).collect();
            format!("{} {} {}", node.node, rule.direction, peers.join(","))
        })
    });
    lines
        .chain(
            roles.survey_addresses(&policy, &plan, &targets, held).doubts.into_iter().map(|doubt| doubt.what),
        )
        .collect::<Vec<_>>()
        .join("; ")
}

#[test]
fn a_site_has_its_machines_and_the_host_of_its_client() {
    let rule = "[[rule]]\nnode = '@leader-site'\npeers = ['@site:arbiter']";
    assert_eq!(planned(rule, "db2"), "db1 in 10.3.0.1; db2 in 10.3.0.1; ssh:app1 in 10.3.0.1");
    let rule = "[[rule]]\nnode = 'e1'\npeers = ['@other-site']";
    assert_eq!(planned(rule, "db3"), "e1 in 10.1.0.1,10.1.0.2,10.1.0.9");
    let edge = "[[topology]]\nkind = 'edge'\nbetween = ['@site:a', '@site:arbiter']";
    assert_eq!(
        planned(edge, "db1"),
        "db1 in 10.3.0.1; db2 in 10.3.0.1; e1 in 10.1.0.1,10.1.0.2,10.1.0.9; e1 out 10.1.0.9"
    );
    assert_eq!(planned("[[rule]]\nnode = '@site:c'", "db1"), "the inventory has no site `c`");
    assert!(
        planned("[[topology]]\nkind = 'ring'\nnodes = ['@site:a', '@site:b', 'e1']", "db1")
            .contains("a ring has single")
    );
}

#[test]
fn an_isolated_site_loses_every_other_machine() {
    let planned = planned("[[topology]]\nkind = 'isolate'\nnode = '@other-site'", "db1");
    let of_others = ["db1", "db2", "e1"].map(|name| format!("{name} in 10.2.0.1,fd00::3,fe80::3"));
    let [db1, db2, e1] = of_others;
    assert_eq!(
        planned,
        format!("{db1}; {db2}; db3 in 10.1.0.1,10.1.0.2,10.3.0.1,10.1.0.9; db3 out 10.1.0.9; {e1}")
    );
}

#[test]
fn further_addresses_are_named_or_cut() {
    let rule = "[[rule]]\nnode = 'db1'\npeers = ['db3']";
    let warning = "the cut leaves addresses open: db3 also has fd00::3. `all_addresses = true` cuts them, too, and \
         `all_addresses = false` says that they are to stay open";
    assert_eq!(planned(rule, "db1"), format!("db1 in 10.2.0.1; {warning}"));
    assert_eq!(planned(&format!("{rule}\nall_addresses = true"), "db1"), "db1 in 10.2.0.1,fd00::3,fe80::3");
    assert_eq!(planned(&format!("{rule}\nall_addresses = false"), "db1"), "db1 in 10.2.0.1");
    assert_eq!(planned("[[rule]]\nnode = 'db1'\npeers = ['10.2.0.1']", "db1"), "db1 in 10.2.0.1");
    assert_eq!(planned("[[rule]]\nnode = 'db1'\nall_addresses = true", "db1"), "db1 in ");
}
