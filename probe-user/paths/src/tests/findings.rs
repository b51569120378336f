//! Which state a path gets.

use super::*;
use crate::Cause;
use netsplit_model::{cluster::Server, paths::ClientCertificate};

#[test]
fn the_sockets_of_the_server_explain_a_reset() {
    let mut world = World::plain().meets(&["db1 db2:8008"], &Outcome::Reset);
    assert_eq!(world.first().cause, Some(Cause::Network));
    world.on("db2").listening = vec![([127, 0, 0, 1], 8008).into()];
    assert_eq!(world.first().cause, Some(Cause::Configuration));
    world.on("db2").listening.clear();
    assert_eq!(world.first().cause, Some(Cause::ServerDown));
    world.facts.remove("db2");
    assert_eq!(world.first().cause, Some(Cause::Unknown));
}

#[test]
fn what_was_not_tried_is_unknown() {
    let changes: [fn(&mut World); 6] = [
        |world| drop(world.facts.remove("ha")),
        |world| world.on("ha").haproxies.clear(),
        |world| world.inventory.haproxy.as_mut().unwrap().on.clear(),
        |world| world.on("db2").patroni = Some(Err("no file".to_owned())),
        |world| world.facts.values_mut().for_each(|facts| facts.store_members.clear()),
        |world| drop(world.patroni_on("db1").members.insert("db4".to_owned(), Member::default())),
    ];
    for (place, change) in changes.iter().enumerate() {
        let mut world = World::with_proxy("server three 10.0.0.3:5432");
        change(&mut world);
        assert!(
            world.findings().iter().all(|line| line.ends_with("unknown")) && world.first().fix.is_some(),
            "{place}"
        );
    }
    assert_eq!(World::with_client("host=10.0.0.50").findings()[0], "10.0.0.50 db1:5432 unknown");
}

#[test]
fn a_list_of_servers_must_have_each_node() {
    assert_eq!(World::with_proxy("").findings(), ["ha db3:5432 unreachable"]);
    assert_eq!(World::with_proxy("").tag("db3", &json!({"nofailover": true})).findings(), [""; 0]);
    assert_eq!(World::with_proxy("server three 10.0.0.3:5432 disabled").findings(), ["ha db3:5432 denied"]);
    assert_eq!(World::with_proxy("server three 10.0.0.33:5432").findings(), ["ha db3:5432 unknown"]);
    assert_eq!(World::with_client("host=10.0.0.1,10.0.0.2").findings(), ["ssh:app db3:5432 unreachable"]);
}

#[test]
fn a_name_is_resolved_on_each_machine() {
    for (on_db2, findings) in
        [(3, None), (1, Some("db2 db3:5432 unreachable")), (77, Some("db2 db3:5432 unknown"))]
    {
        let mut world = World::plain();
        world.patroni_on("db3").own.postgres = Some(Endpoint::new("three", 5432));
        world.on("db1").names.insert("three".to_owned(), vec![ip(3)]);
        world.on("db2").names.insert("three".to_owned(), vec![ip(on_db2)]);
        assert_eq!(world.findings(), Vec::from_iter(findings));
    }
}

#[test]
fn a_virtual_address_needs_each_machine() {
    let world = || {
        let mut world = World::with_client("host=10.0.0.50");
        world.on("db1").addresses.push(ip(50));
        world
    };
    assert_eq!(world().findings(), [""; 0]);
    assert_eq!(world().drops(&["ssh:app db2:5432"]).findings(), ["ssh:app db2:5432 timed-out"]);
    let only_virtual = world().drops(&["ssh:app 10.0.0.1:5432", "ssh:app db2:5432", "ssh:app db3:5432"]);
    assert_eq!(only_virtual.findings(), ["ssh:app db2:5432 unknown", "ssh:app db3:5432 unknown"]);
    let mut deaf = world();
    deaf.on("db3").listening = vec![(ip(3), 5432).into()];
    assert_eq!(deaf.findings(), ["ssh:app db3:5432 refused"]);
}

#[test]
fn a_standby_must_admit_the_applications_of_the_primary() {
    let mut world = World::with_proxy("server three 10.0.0.3:5432");
    world.hba("db1", &["shop app 10.0.0.4/32"]);
    assert_eq!(world.findings(), [""; 0], "a standby may admit more");
    world.hba("db3", &["shop other 10.0.0.4/32"]);
    assert_eq!(world.findings(), ["ha db3:5432 denied"]);
    world.on("db3").hba.as_mut().unwrap().is_changed = true;
    assert_eq!(world.findings(), ["db1 db3:5432 denied", "db2 db3:5432 denied", "ha db3:5432 denied"]);
}

#[test]
fn only_failsafe_mode_needs_the_right_to_change() {
    for (failsafe, findings) in [(false, &[][..]), (true, &["db1 db2:8008 denied", "db2 db3:8008 denied"])] {
        let mut world = World::patroni("", &json!({"failsafe_mode": failsafe}));
        world.patroni_on("db3").rest.allowlist = vec!["10.0.0.0/31".to_owned()];
        world.patroni_on("db2").rest.wants_certificate = ClientCertificate::ForChanges;
        world.patroni_on("db3").rest.shows_certificate = true;
        assert_eq!(world.findings(), findings);
    }
}

fn other_system() -> World {
    let system = "observer = { transport = 'ssh:app' }\n[system]\nkind = 'commands'\nfailover = '5s'\nports = { client = 1, leader = 2 }";
    World::new(system, &[1])
}

#[test]
fn a_port_of_another_role_may_reset() {
    let meets = |outcome| other_system().meets(&["db1 db2:2"], &outcome);
    assert_eq!(meets(Outcome::Reset).findings(), [""; 0]);
    assert_eq!(meets(Outcome::Rejected).findings(), ["db1 db2:2 refused"]);
    assert_eq!(meets(Outcome::Silence).findings(), ["db1 db2:2 timed-out"]);
    let mut world = meets(Outcome::Reset);
    world.on("db2").stopped.push(Server::Etcd);
    assert_eq!(world.first().cause, Some(Cause::ServerDown));
    world.on("db2").udp_ports.push(2);
    assert_eq!(world.first().state, PathState::Unknown);
}

#[test]
fn clients_need_the_ports_that_they_reach_on_some_node() {
    let world = other_system().drops(&["ssh:app db1:2", "ssh:app db2:2", "ssh:app db3:2", "ssh:app db3:1"]);
    assert_eq!(world.findings(), ["ssh:app db3:1 timed-out"]);
    assert_eq!(world.drops(&["ssh:app db1:1", "ssh:app db2:1"]).findings().len(), 6);
}

#[test]
fn postgres_without_patroni_must_admit_some_replication() {
    let mut world = World::new("[system]\nkind = 'postgres'\nfailover = '5s'", &[5432]);
    world.hba("db1", &["replication repmgr 10.0.0.0/24"]);
    world.hba("db2", &["replication repmgr 10.0.0.1/32", "all all 10.0.0.0/24"]);
    assert_eq!(world.findings(), ["db1 db3:5432 unknown", "db2 db3:5432 unknown", "db3 db2:5432 denied"]);
}
