use std::time::Duration;

use super::*;
use crate::{
    cluster::{Inventory, Server},
    policy::Roles,
};

const NODES: &str = "[[node]]\nname = 'a'\ntransport = 'ssh:a'\naddress = '10.0.0.1'\n\
    [[node]]\nname = 'b'\ntransport = 'ssh:b'\naddress = '10.0.0.2'\n";

fn cluster(system: &str) -> Inventory {
    Inventory::parse(&format!("[system]\nfailover = '10s'\n{system}\n{NODES}"), "i.toml").expect(system)
}

#[test]
fn an_inventory_may_have_only_nodes_and_is_saved_without_patronis_keys() {
    let folder = tempfile::tempdir().expect("a folder");
    let only = Inventory::parse(NODES, "i.toml").expect("nodes are enough");
    assert_eq!(
        (only.kind(), only.why_no_client()),
        (SystemKind::Nodes, Some("the inventory has only nodes"))
    );
    for inventory in
        [only, cluster("kind = 'commands'\nrole = 'x'\nports = { data = 1 }\n[system.server.s]\nunit = 'u'")]
    {
        let path = folder.path().join("i.toml");
        inventory.save(&path).expect("saved");
        let text = std::fs::read_to_string(&path).expect("read");
        assert!(["timings", "_port", "scope", "namespace"].iter().all(|key| !text.contains(key)), "{text}");
        assert_eq!(Inventory::load(&path).expect("loaded"), inventory);
    }
}

#[test]
fn mistakes_are_refused_with_their_reason() {
    let commands = |more: &str| format!("[system]\nkind = 'commands'\nfailover = '10s'\n{more}\n");
    for (text, why) in [
        ("scope = 'main'\n".to_owned(), "has no [timings]"),
        ("[timings]\nttl = 30\nloop_wait = 10\nretry_timeout = 10\n".to_owned(), "has no `scope`"),
        (commands("[timings]\nttl = 30\nloop_wait = 10\nretry_timeout = 10"), "only Patroni has [timings]"),
        (commands("role_query = 'SELECT 1'"), "has no `role_query`"),
        ("[system]\nkind = 'postgres'\nfailover = '10s'\ngroups = ['a']\n".to_owned(), "add a `role_query`"),
        (commands("role = ' '"), "`role` is empty"),
        (commands("read = 'x'"), "does nothing without `write`"),
        (commands("nodes = 2"), "cannot have 2 nodes"),
        (commands("timeout = 2"), "unit"),
        (commands("user = '--help'"), "not the name of"),
        (commands("env = { NETSPLIT_ID = '1' }"), "cannot be a variable's name"),
        (commands("ports = { Data = 1 }"), "cannot be a name"),
        (commands("[system.server.postgresql]"), "typing error for `postgres`"),
        (commands("[system.server.a]\nafter = 'b'\n[system.server.b]\nafter = 'a'"), "never starts"),
        ("[system]\nkind = 'postgres'\nfailover = '10s'\nrole = 'x'\n".to_owned(), "has no `role`"),
    ] {
        let refused =
            format!("{:?}", Inventory::parse(&format!("{text}{NODES}"), "i.toml").expect_err(&text));
        assert!(refused.contains(why), "{text}: {refused}");
    }
    let without_start = SystemFile::parse(&commands("[system.server.a]\nunit = 'a'"), "s.toml");
    assert!(format!("{without_start:?}").contains("has no `start`"));
}

#[test]
fn a_node_can_change_a_server_and_servers_start_in_order() {
    let mut cluster = cluster(
        "kind = 'postgres'\n[system.server.a]\nunit = 'a'\nafter = 'z'\n[system.server.z]\nunit = 'z'",
    );
    let [a, z] = ["a", "z"].map(|name| name.parse::<Word>().expect("a name"));
    cluster.nodes[1].server.insert(a, ServerSpec { unit: Some("a@2".to_owned()), ..ServerSpec::default() });
    assert_eq!(cluster.servers_on("b"), [Server::Named(z), Server::Named(a), Server::Postgres]);
    let units: Vec<_> = cluster.spelled_out().nodes.iter().map(|node| node.unit(Server::Named(a))).collect();
    assert_eq!(units, ["a.service", "a@2.service"]);
}

#[test]
fn commands_get_their_values_in_variables() {
    let mut cluster =
        cluster("kind = 'commands'\nports = { raft-peer = 7 }\nenv = { MODE = 'x', DB_PASSWORD = 's' }");
    let system = cluster.system.as_mut().expect("a system");
    system.set("MODE=a b; c").expect("a known variable");
    assert_eq!(
        system.set("MOED=1"),
        Err("the system has no variable `MOED`: did you mean `MODE`?".to_owned())
    );
    assert_eq!(system.clone().without_secrets().env["DB_PASSWORD"], "(not kept)");
    assert_eq!((system.timeout(), system.failover.0), (Duration::from_secs(2), Duration::from_secs(10)));
    let all = cluster.variables(&cluster.nodes[1]);
    let values =
        ["MODE", "NETSPLIT_ADDRESS", "NETSPLIT_INDEX", "NETSPLIT_MEMBERS", "NETSPLIT_PORT_RAFT_PEER"]
            .map(|name| &all[name]);
    assert_eq!(values, ["a b; c", "10.0.0.2", "2", "a=10.0.0.1 b=10.0.0.2", "7"]);
}

#[test]
fn each_node_has_a_client_beside_it() {
    let clients =
        cluster("kind = 'commands'\nwrite = 'x'").clients_of_run(&Roles::default()).expect("clients");
    assert_eq!(clients.iter().map(|it| &it.plan.name).collect::<Vec<_>>(), ["app", "beside-a", "beside-b"]);
    assert_eq!(cluster("kind = 'commands'").why_no_client(), Some("[system] has no `write`"));
}

#[test]
fn ids_name_their_run_and_client_in_any_decoration() {
    let (run, other): (RunNumber, RunNumber) =
        ("899999".parse().expect("a run"), "123456".parse().expect("a run"));
    assert!(run.id(99, 99_999_999) < 1 << 53);
    let output = format!("ids/{0} {0}\r\n\n 2) \"{1}\",\n{2}\n", run.id(1, 7), run.id(1, 8), other.id(0, 1));
    let parts: Vec<_> = ids_in(&output).expect("ids").iter().map(|id| run.parts(*id)).collect();
    assert_eq!(parts.iter().flatten().collect::<std::collections::BTreeSet<_>>(), [&(1, 7), &(1, 8)].into());
    assert_eq!(parts.last(), Some(&None), "the id of another run");
    assert_eq!(ids_in("1\nERR no leader\n"), Err("ERR no leader"));
}

#[test]
fn a_query_for_roles_brings_the_commands_that_are_missing_and_the_login() {
    let login = "[postgres]\nuser = 'dba'\npassword = 'hidden'\ndatabase = 'shop'";
    let parsed =
        cluster(&format!("kind = 'postgres'\ngroups = ['a', 'b']\nrole_query = 'Q'\nclean = 'own'\n{login}"));
    let (system, variables) = (parsed.system.clone().expect("a system"), parsed.variables(&parsed.nodes[0]));
    assert_eq!((parsed.kind(), system.clean.as_deref()), (SystemKind::Commands, Some("own")));
    assert_eq!(parsed.system_facts().and_then(|facts| facts.why_unread()), None);
    assert_eq!(
        ["ROLE_QUERY", "PGUSER", "PGPASSWORD"].map(|name| variables[name].as_str()),
        ["Q", "dba", "hidden"]
    );
    assert!(!format!("{:?}", parsed.without_passwords()).contains("hidden"));
}

#[test]
fn a_password_is_masked_in_each_command() {
    let commands =
        ["ready", "fenced", "links", "warnings"].map(|key| format!("{key} = 'ask -p hunter2-secret'\n"));
    let keys = "kind = 'commands'\nfencing = true\nenv = { DB_PASSWORD = 'hunter2-secret' }";
    let kept = cluster(&format!("{keys}\n{}", commands.concat())).without_passwords();
    let text = format!("{kept:?}");
    assert!(text.contains("ask -p") && !text.contains("hunter2"), "{text}");
}
