//! Which state a path gets.

use super::*;
use crate::Cause;
use netsplit_fakes::haproxy_config;
use netsplit_protocol::paths::{CheckAnswer, ClientCertificate, LocalLogin, ProxyChecks, ServerCheck};
use netsplit_spec::cluster::Server;

#[test]
fn the_sockets_of_the_server_explain_a_reset() {
    let mut world = World::plain().meets(&["db1 db2:8008"], &Outcome::Reset);
    assert_eq!(world.first().cause, Some(Cause::Network));
    world.on("db2").listening = vec![([127, 0, 0, 1], 8008).into()];
    assert_eq!(world.first().cause, Some(Cause::Configuration));
    world.on("db2").listening.clear();
    assert_eq!(world.first().cause, Some(Cause::ServerDown));
    world.facts.remove("db2");
    assert_eq!(world.paths().into_iter().find_map(|path| path.cause), Some(Cause::Unknown));
}

#[test]
fn a_busy_server_closes_no_path() {
    let world = World::plain().meets(&["db1 db2:8008", "db1 db2:5432"], &Outcome::Stalled);
    assert_eq!(world.findings(), ["db1 db2:5432 unknown", "db1 db2:8008 unknown"]);
    assert_eq!(world.consequence(), Consequence::Unknown);

    let mut world = World::plain().drops(&["db1 db2:8008", "db1 db2:5432"]);
    world.on("db2").congested_ports.push(8008);
    assert_eq!(world.findings(), ["db1 db2:5432 timed-out", "db1 db2:8008 unknown"]);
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
    assert_eq!(World::with_client("host=10.0.0.1").findings().len(), 2);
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
fn the_fix_names_the_server_that_is_down() {
    let mut world = World::plain();
    world.inventory.nodes[1].pgbouncer = Some("/run/.s.PGSQL.6432".into());
    world.pool("db2", &[("*", &["/run"])]);
    world.on("db2").listening.retain(|socket| ![5432, 8008].contains(&socket.port()));
    world.on("db2").stopped = vec![Server::Patroni, Server::Postgres, Server::Haproxy];
    let down = ["db1 db2:5432", "db2 db2:5432", "db3 db2:5432", "db1 db2:8008", "db3 db2:8008"];
    let fixes = world.meets(&down, &Outcome::Reset).paths().into_iter().filter_map(|path| path.fix);
    assert_eq!(fixes.collect::<Vec<_>>(), ["start Patroni on db2"; 5]);
}

#[test]
fn a_listener_of_ipv6_finds_no_peer_in_an_allowlist_of_ipv4() {
    for (entry, closed) in [("10.0.0.0/24", 2), ("::ffff:10.0.0.0/120", 0)] {
        let mut world = World::patroni("", &json!({"failsafe_mode": true}));
        world.patroni_on("db3").rest.allowlist = vec![entry.to_owned()];
        world.on("db3").listening = vec!["[::]:8008".parse().unwrap()];
        assert_eq!(world.findings().len(), closed, "{entry}");
    }
}

#[test]
fn only_the_primary_may_pass_the_check_for_writers() {
    for (server, answer, findings) in [
        ("one", CheckAnswer::Passes, ""),
        ("two", CheckAnswer::OtherRole, ""),
        ("one", CheckAnswer::OtherRole, "ha db1:8008 denied"),
        ("two", CheckAnswer::Passes, "ha db2:8008 unreachable"),
        ("two", CheckAnswer::Broken, "ha db2:8008 denied"),
    ] {
        let mut world = World::with_proxy("server three 10.0.0.3:5432");
        let check = ServerCheck {
            backend: "primary".to_owned(),
            server: server.to_owned(),
            answer,
            status: String::new(),
        };
        world.on("ha").proxy_checks = ProxyChecks::Read(vec![check]);
        assert_eq!(world.findings().join(", "), findings);
    }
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

#[test]
fn an_open_port_is_not_enough() {
    let after = |change: fn(&mut World)| {
        let mut world = World::with_proxy("server three 10.0.0.3:5432");
        change(&mut world);
        world.findings().join(", ")
    };
    assert_eq!(
        after(|world| world.postgres_on("db1").hba_mistake = Some("line 3".to_owned())),
        "db1 db1:5432 denied"
    );
    assert_eq!(
        after(|world| world.postgres_on("db3").replicators.clear()),
        "db1 db3:5432 denied, db2 db3:5432 denied"
    );
    assert_eq!(
        after(|world| world.on("db3").refusal_of_patroni = Some("no".to_owned())),
        "db3 db3:5432 denied"
    );
    assert_eq!(after(|world| world.postgres_on("db3").next_listen = Some("localhost, *".to_owned())), "");
    assert!(
        after(|world| world.postgres_on("db3").next_listen = Some("127.0.0.1".to_owned()))
            .ends_with("ha db3:5432 refused")
    );
    let other_port = after(|world| {
        world.pool("db2", &[("*", &["/run"])]);
        world.on("db2").poolers[0].databases[0].hosts[0].port = 5433;
    });
    assert_eq!(other_port, "db2 db2:5433 refused");
    assert!(
        after(|world| world.on("ha").proxy_checks = ProxyChecks::Silent).starts_with("ha db1:5432 unknown")
    );
    let locked_out = after(|world| {
        let login = HbaLogin { user: "postgres".to_owned(), database: Some("postgres".to_owned()) };
        world.patroni_on("db1").local_logins = vec![LocalLogin { login, sources: vec![None] }];
    });
    assert_eq!(locked_out, "db1 db1:5432 denied");
    for option in ["weight 0", "send-proxy-v2", "port 5432"] {
        assert_eq!(
            World::with_proxy(&format!("server three 10.0.0.3:5432 {option}")).findings(),
            ["ha db3:5432 denied"]
        );
    }
}

#[test]
fn the_running_haproxy_can_differ_from_its_file() {
    for (name, state, is_closed) in [
        ("three", "0 1 6 -", false),
        ("three", "1 1 6 -", true),
        ("three", "0 0 6 -", true),
        ("three", "0 1 2 -", true),
        ("three", "0 1 6 10.0.0.2", true),
        ("new", "0 1 6 -", true),
    ] {
        let mut world = World::with_proxy("server three 10.0.0.3:5432");
        let answer = format!("1\n# be_id be_name srv_name srv_addr srv_port srv_admin_state srv_uweight srv_check_state srv_check_addr
             1 primary one 10.0.0.1 5432\n1 primary two 10.0.0.2 5432\n1 primary {name} 10.0.0.3 5432 {state}");
        assert!(world.on("ha").haproxies[0].take_servers(&answer));
        assert_eq!(world.findings().len(), usize::from(is_closed), "{name} {state}");
    }
}

#[test]
fn the_nodes_must_agree_on_their_logins() {
    let mut world = World::patroni("", &json!({"failsafe_mode": true}));
    for (node, password) in [("db1", 1), ("db2", 2), ("db3", 2)] {
        world.patroni_on(node).rest.shows_login = Some(Fingerprint(password));
    }
    world.patroni_on("db3").rest.wants_login = Some(Fingerprint(2));
    assert_eq!(world.findings(), ["db1 db3:8008 denied"]);
}

#[test]
fn large_packets_carry_the_wal_of_the_other_direction() {
    assert_eq!(
        World::plain().meets(&["db1 db3:5432"], &Outcome::LosesLargePackets).findings(),
        ["db3 db1:5432 timed-out"]
    );
}

#[test]
fn a_client_also_tries_a_node_that_cannot_lead() {
    let world =
        World::with_client("host=10.0.0.3,10.0.0.1,10.0.0.2").tag("db3", &json!({"nofailover": true}));
    assert_eq!(world.drops(&["ssh:app db3:5432"]).findings(), ["ssh:app db3:5432 timed-out"]);
}

#[test]
fn a_proxy_must_run_and_be_admitted() {
    let healthy = || World::with_proxy("server three 10.0.0.3:5432");
    let to_each_node = |state: &str| ["db1", "db2", "db3"].map(|node| format!("ha {node}:5432 {state}"));
    let (mut stopped, mut unlisted) = (healthy(), healthy());
    stopped.on("ha").listening.clear();
    for node in ["db1", "db2", "db3"] {
        unlisted.hba(node, &["all all 10.0.0.0/30", "replication all 10.0.0.0/24"]);
    }
    assert_eq!(stopped.findings().iter().filter(|line| line.ends_with("refused")).count(), 6);
    assert_eq!(unlisted.findings(), to_each_node("denied"));
}

#[test]
fn a_backend_that_a_template_writes_needs_each_node() {
    let mut world = World::with_proxy("");
    world.on("ha").haproxies = vec![haproxy_config("listen db\nbind *:5000\nserver one 10.0.0.1:5432")];
    assert_eq!(world.drops(&["ha db3:5432"]).findings(), ["ha db3:5432 timed-out"]);
}

#[test]
fn each_member_of_the_store_must_list_the_others() {
    let mut world = World::plain();
    world.on("db2").store_members.pop();
    assert_eq!(world.findings(), ["db2 db3:2380 unreachable"]);
}

#[test]
fn scram_cannot_check_a_password_of_md5() {
    let mut world = World::plain();
    world.postgres_on("db3").with_md5.push("replicator".to_owned());
    assert_eq!(world.findings(), [""; 0]);
    world.postgres_on("db3").lines[1].auth_method = "scram-sha-256".to_owned();
    assert_eq!(world.findings(), ["db1 db3:5432 denied", "db2 db3:5432 denied"]);
}

#[test]
fn the_pooler_of_a_node_must_lead_to_it() {
    let mut world = World::plain();
    world.inventory.nodes[1].pgbouncer = Some("/run/.s.PGSQL.6432".into());
    assert_eq!(world.findings(), ["db2 db2:5432 unknown"]);
    world.on("db2").stopped.push(Server::PGBOUNCER);
    assert_eq!(world.findings(), ["db2 db2:5432 refused"]);
    world.pool("db2", &[("*", &["10.0.0.3"])]);
    assert_eq!(world.findings(), ["db2 db2:5432 unreachable"]);
}

#[test]
fn a_backup_proxy_must_have_the_port_of_the_virtual_address() {
    let proxies =
        PROXY.replace("}] }", "}, { name = 'spare', transport = 'ssh:spare', address = '10.0.0.5' }] }");
    let client = "client = { from = 'ssh:app', connect = 'host=10.0.0.50 port=5000' }";
    let mut world = World::patroni(&format!("{proxies}{client}"), &json!({}));
    let config = format!("{HAPROXY_CFG}server three 10.0.0.3:5432");
    world.on("ha").haproxies = vec![haproxy_config(&config)];
    world.on("ha").addresses.push(ip(50));
    world.on("spare").haproxies = vec![haproxy_config(&config.replace("5000", "5001"))];
    world.on("spare").listening = vec![(ip(5), 5001).into()];
    assert_eq!(
        world.meets(&["ssh:app spare:5000"], &Outcome::Reset).findings(),
        ["ssh:app spare:5000 refused"]
    );
}

#[test]
fn replication_to_a_node_with_unread_roles_is_unknown() {
    let mut world = World::patroni("", &json!({}));
    world.on("db3").postgres = Some(Err("permission denied".to_owned()));
    assert_eq!(world.findings(), ["db1 db3:5432 unknown", "db2 db3:5432 unknown"]);
}

#[test]
fn a_connection_string_must_follow_the_primary() {
    let client = "client = { from = 'ssh:app', connect = 'host=10.0.0.1,10.0.0.2,10.0.0.3' }";
    let without_attributes = World::patroni(client, &json!({}));
    assert_eq!(
        without_attributes.findings(),
        ["ssh:app db2:5432 unreachable", "ssh:app db3:5432 unreachable"]
    );

    let mut one_pooler = World::with_client("host=10.0.0.1 port=6432");
    one_pooler.pool("db1", &[("*", &["/run"])]);
    assert_eq!(one_pooler.findings(), ["ssh:app db2:6432 unreachable", "ssh:app db3:6432 unreachable"]);

    for (name, closed, is_named) in [("db1.example", 2, false), ("primary.example", 0, true)] {
        let mut world = World::with_client(&format!("host={name}"));
        world.on("ssh:app").names.insert(name.to_owned(), vec![ip(1)]);
        let said = world.not_checked().join(" ");
        assert_eq!(
            (world.findings().len(), said.contains("follows a failover")),
            (closed, is_named),
            "{name}"
        );
    }
}

#[test]
fn the_next_holder_of_an_address_must_serve_it() {
    let world = || World::with_proxy_on_each_node("host=10.0.0.50 port=5000");
    assert_eq!(world().findings(), [""; 0]);
    assert!(world().not_checked().iter().any(|line| line.starts_with("whether 10.0.0.50 moves")));

    let mut mistyped = world();
    mistyped.on("db2").listening.retain(|socket| socket.port() != 5000);
    mistyped.on("db2").listening.push((ip(5), 5000).into());
    assert_eq!(
        mistyped.meets(&["ssh:app db2:5000"], &Outcome::Reset).findings(),
        ["ssh:app db2:5000 refused"]
    );

    let mut by_http = world();
    by_http.on("db2").haproxies = vec![haproxy_config(&format!("defaults\nmode http\n{HAPROXY_CFG}"))];
    assert_eq!(by_http.findings(), ["ssh:app db2:5000 unreachable"]);
    let with_readers = format!("{HAPROXY_CFG}mode http\nlisten reads\nbind *:5001\nserver one 10.0.0.1:5432");
    by_http.on("db2").haproxies = vec![haproxy_config(&with_readers)];
    by_http.on("db2").listening.push((ip(2), 5001).into());
    assert_eq!(by_http.findings(), ["ssh:app db2:5000 unreachable"]);

    let mut unheld = world();
    unheld.on("db1").addresses.clear();
    assert_eq!(unheld.drops(&["ssh:app 10.0.0.50:5000"]).findings(), ["ssh:app 10.0.0.50:5000 timed-out"]);
}
