//! Who could take over, and the warnings.

use super::*;
use crate::WarningKind;
use netsplit_spec::cluster::Server;

impl World {
    fn status_of(&mut self, node: &str) -> &mut NodeStatus {
        self.patroni_on(node).status.as_mut().unwrap()
    }
}

type Change = fn(&mut World);

#[test]
fn each_condition_of_a_takeover_has_its_warning() {
    let changes: [Change; 11] = [
        |_| {},
        |world| ["db2", "db3"].iter().for_each(|node| world.status_of(node).is_paused = true),
        |world| world.status_of("db2").has_failed_watchdog = true,
        |world| world.status_of("db2").has_store = false,
        |world| world.status_of("db2").is_running = false,
        |world| world.patroni_on("db2").status = None,
        |world| {
            world.postgres_on("db1").lags.extend([("db2".to_owned(), 1 << 21), ("db3".to_owned(), 1 << 20)]);
        },
        |world| world.status_of("db1").position = Some(1 << 30),
        |world| world.postgres_on("db2").wal.timeline = 1,
        |world| world.postgres_on("db2").is_receiving = false,
        |world| world.inventory.nodes.truncate(1),
    ];
    let said = changes.map(|change| {
        let mut world = World::plain();
        change(&mut world);
        format!("{:?} [{}] {}", world.consequence(), world.able(), world.warnings()).trim_end().to_owned()
    });
    insta::assert_snapshot!(said.join("\n"));
}

#[test]
fn tags_and_synchronous_mode_warn_only_if_no_standby_is_left() {
    let barred = json!({"nofailover": true});
    let one = World::plain().tag("db3", &barred);
    assert_eq!((one.able(), one.warnings()), ("db2".to_owned(), String::new()));
    assert_eq!(one.consequence(), Consequence::Note);
    let both = one.tag("db2", &barred);
    assert!(
        both.warnings().starts_with("No standby could take over from db1. db2 could not take over: a tag")
    );
    assert_eq!(both.consequence(), Consequence::Harm);

    let mut silent = World::plain().tag("db3", &barred);
    silent.patroni_on("db2").status = None;
    assert_eq!(silent.consequence(), Consequence::Unknown, "db2 may be able to take over");

    let mut world = World::patroni("", &json!({"synchronous_mode": true}));
    assert!(world.warnings().contains("db3 could not take over: `synchronous_mode`"));
    world.patroni_on("db3").own.is_synchronous = true;
    assert_eq!((world.able(), world.warnings()), ("db3".to_owned(), String::new()));
}

#[test]
fn with_quorum_commit_a_standby_needs_its_votes() {
    let mut world = World::patroni("", &json!({"synchronous_mode": "quorum"}));
    for node in ["db2", "db3"] {
        world.patroni_on(node).own.is_synchronous = true;
    }
    assert_eq!(world.able(), "db2 db3");
    let mut world = world.drops(&["db2 db3:8008"]);
    assert_eq!(world.able(), "db3");
    world.status_of("db2").is_running = false;
    assert_eq!(world.able(), "");
}

#[test]
fn a_virtual_address_needs_one_holder_and_a_next_one() {
    let held_by = |holders: &[&str]| {
        let mut world = World::with_client("host=10.0.0.50");
        world.inventory.virtual_address = Some(ip(50));
        for holder in holders {
            world.on(holder).addresses.push(ip(50));
        }
        world
    };
    assert_eq!(held_by(&["db1"]).warnings(), "");
    assert!(
        held_by(&["db1", "db3"]).warnings().starts_with("db1 and db3 hold the virtual address 10.0.0.50")
    );
    assert!(held_by(&["db2"]).warnings().starts_with("The standby db2 holds"));
    for (outcome, kind) in
        [(Outcome::Silence, WarningKind::VirtualAddress), (Outcome::Stalled, WarningKind::HolderUnseen)]
    {
        let warning = held_by(&[]).meets(&["ssh:app 10.0.0.50:5432"], &outcome).result().warnings.remove(0);
        assert!(warning.text.starts_with("No machine") && warning.kind == kind, "{warning:?}");
    }
    assert_eq!(held_by(&[]).warnings(), "", "a machine outside the inventory answers there");

    let mut world = held_by(&["db1"]);
    world.on("db3").stopped.push(Server::KEEPALIVED);
    assert!(world.warnings().starts_with("keepalived does not run on db3"));
    world.on("db1").stopped.push(Server::KEEPALIVED);
    assert_eq!(world.warnings(), "", "another program moves the address");
}

#[test]
fn clients_must_know_more_than_one_node() {
    let warnings = |connect| World::with_proxy_on_each_node(connect).warnings();
    assert!(
        warnings("host=10.0.0.3 port=5000")
            .starts_with("The clients on ssh:app know only the address of db3")
    );
    assert_eq!(["host=10.0.0.50 port=5000", "host=10.0.0.2,10.0.0.3 port=5000"].map(warnings), ["", ""]);
}

#[test]
fn the_store_must_work_without_the_machine_of_the_primary() {
    let mut world = World::plain();
    world.on("db1").store_trouble = Some("ALARM NOSPACE".to_owned());
    assert_eq!(world.warnings(), "", "other nodes have a healthy member");
    for node in ["db2", "db3"] {
        world.on(node).store_trouble = Some("ALARM NOSPACE".to_owned());
    }
    assert!(world.able().is_empty() && world.warnings().contains("not healthy (ALARM NOSPACE)"));

    let mut world = World::plain();
    world.facts.values_mut().for_each(|facts| facts.store_members.truncate(2));
    assert!(world.warnings().starts_with("If the machine of db1 fails, the DCS loses its quorum"));
}

#[test]
fn strict_mode_needs_a_third_node_after_a_takeover() {
    let mut world = World::patroni("", &json!({"synchronous_mode": true, "synchronous_mode_strict": true}));
    world.patroni_on("db2").own.is_synchronous = true;
    assert_eq!(world.warnings(), "");
    world.inventory.nodes.truncate(2);
    assert!(world.warnings().starts_with("After a takeover, no standby is left"));
}

#[test]
fn a_learner_of_etcd_has_no_vote() {
    for (voters, loses_quorum) in [(3, false), (2, true)] {
        let mut world = World::plain();
        for node in ["db1", "db2", "db3"] {
            let members = &mut world.on(node).store_members;
            members.truncate(voters);
            members.push(StoreMember {
                for_peers: vec![Endpoint::new(ip(3), 2390)],
                is_learner: true,
                ..StoreMember::default()
            });
        }
        let result = world.drops(&["db1 db3:2390"]).result();
        assert_eq!(
            result.warnings.iter().any(|warning| warning.text.contains("loses its quorum")),
            loses_quorum
        );
        assert!(result.closed()[0].cost.as_ref().unwrap().ends_with("so the quorum stays."));
    }
}

#[test]
fn with_check_timeline_a_standby_on_an_old_timeline_cannot_take_over() {
    for (dynamic, able) in [(json!({}), &["db2", "db3"][..]), (json!({"check_timeline": "On"}), &["db3"])] {
        let mut world = World::patroni("", &dynamic);
        world.patroni_on("db2").status.as_mut().unwrap().timeline = Some(1);
        let result = world.result();
        assert_eq!(result.could_take_over.unwrap(), able);
        assert_eq!(world.warnings().contains("old timeline 1"), able.len() == 1);
    }
}
