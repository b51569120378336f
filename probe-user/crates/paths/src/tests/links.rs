//! The paths that `links` of `[system]` reports.

use super::*;
use crate::Cause;
use netsplit_spec::cluster::Server;

/// Each node has two rings, and all are up. db1 answers this.
fn with_rings(of_db1: Result<&str, &str>) -> World {
    let system =
        "[system]\nkind = 'commands'\nfailover = '5s'\nlinks = 'x'\nports = { data = 1, ring = 5405 }";
    let mut world = World::new(system, &[1]);
    for node in ["db1", "db2", "db3"] {
        let lines =
            ["db1", "db2", "db3"].map(|peer| format!("{peer} ring up ring 0\n{peer} 5406 up ring 1\n"));
        world.on(node).udp_ports = vec![5405, 5406];
        world.on(node).links = Some(Ok(lines.concat()));
    }
    world.on("db1").links = Some(of_db1.map(str::to_owned).map_err(str::to_owned));
    world
}

#[test]
fn a_link_that_is_up_is_open() {
    let world = with_rings(Ok("db2.example.com 5405 up\n\n10.0.0.3 ring up\nstranger 7 down"));
    assert_eq!(world.findings(), [""; 0]);
    assert_eq!(world.listed(5406), "db2>db1 db2>db3 db3>db1 db3>db2");
    let result = world.drops(&["db1 db2:1", "db3 db2:1"]).result();
    assert_eq!((result.closed().len(), result.warnings.len()), (2, 0));
}

#[test]
fn one_dead_ring_of_two_is_closed() {
    for port in [5405, 5406] {
        let world = with_rings(Ok(&format!("db2 5405 up ring 0\ndb2 {port} down ring 1\ndb3 5405 up")));
        assert_eq!(world.findings(), [format!("db1 db2:{port} timed-out")]);
        let path = world.first();
        assert_eq!(path.seen.unwrap(), "db1 reports ring 1 as down");
        assert_eq!(path.cost.unwrap(), "db1 and db2 depend on their other links.");
    }
}

#[test]
fn a_stopped_server_explains_a_link_that_is_down() {
    let mut world = with_rings(Ok("db2 ring down\ndb3 ring up"));
    world.on("db2").stopped.push(Server::Etcd);
    assert_eq!(world.first().cause, Some(Cause::Unknown));
    world.on("db2").udp_ports.clear();
    assert_eq!(world.first().cause, Some(Cause::ServerDown));
}

#[test]
fn a_link_without_an_answer_is_unknown() {
    for (answer, seen) in [
        (Err("fails"), "`links` on db1 fails"),
        (Ok("db3 ring up"), "`links` on db1 says nothing of db2 and port 5405"),
        (Ok("db2 ring fine"), "`links` on db1 prints `db2 ring fine`, which is not"),
    ] {
        let mut world = with_rings(answer);
        for _ in 0..2 {
            let path = world.first();
            assert_eq!((path.state, path.port), (PathState::Unknown, 5405));
            assert!(path.seen.unwrap().starts_with(seen), "{seen}");
            // It is the same if no other node answers.
            world.on("db2").links = Some(Err(String::new()));
            world.on("db3").links = Some(Err(String::new()));
        }
    }
}

#[test]
fn a_named_port_that_the_links_do_not_use_is_unknown() {
    let mut world = with_rings(Ok(""));
    for node in ["db1", "db2", "db3"] {
        world.on(node).udp_ports = vec![5415];
        world.on(node).links = Some(Ok("db1 5415 up\ndb2 5415 up\ndb3 5415 up".to_owned()));
    }
    let path = world.first();
    assert_eq!((path.state, path.port), (PathState::Unknown, 5405));
}
