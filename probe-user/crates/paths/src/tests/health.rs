//! What the check of health finds in one look at each node.

use super::*;
use netsplit_protocol::events::{ClusterMember, ClusterView, TimelineEnd, TimelineHistory, WalPosition};

impl World {
    fn list(&mut self, members: [(&str, &str); 3]) {
        let mut list = ClusterView { members: BTreeMap::new(), paused: false };
        for (node, (role, state)) in ["db1", "db2", "db3"].into_iter().zip(members) {
            let member = ClusterMember { role: role.to_owned(), state: state.to_owned(), timeline: None };
            list.members.insert(node.to_owned(), member);
        }
        self.patroni_on("db1").list = Some(list);
    }
}

#[test]
fn two_primaries_are_harm_with_and_without_patroni() {
    let mut by_another = World::new("[system]\nkind = 'postgres'\nfailover = '5s'", &[5432]);
    for node in ["db1", "db2", "db3"] {
        by_another.hba(node, &["replication repmgr 10.0.0.0/24"]);
    }
    for mut world in [World::plain(), by_another] {
        assert_eq!((world.consequence(), world.warnings()), (Consequence::Note, String::new()));
        world.postgres_on("db2").is_primary = true;
        assert_eq!(world.warnings(), "Several nodes are primaries: db1 and db2.");
        assert_eq!((world.consequence(), world.findings().len()), (Consequence::Harm, 0));
    }
}

#[test]
fn a_missing_primary_is_harm_only_if_each_node_has_answered() {
    let mut world = World::plain();
    world.postgres_on("db1").is_primary = false;
    world.patroni_on("db1").own.is_leader = false;
    world.patroni_on("db1").members.clear();
    assert_eq!(world.consequence(), Consequence::Harm);
    world.on("db1").postgres = Some(Err("no answer in time".to_owned()));
    assert_eq!(world.consequence(), Consequence::Unknown);
}

#[test]
fn a_standby_with_a_timeline_of_its_own_could_not_take_over() {
    let mut world = World::plain();
    for (node, fork) in [("db1", "0/A0"), ("db2", "0/A0"), ("db3", "0/90")] {
        let ancestors = vec![TimelineEnd { timeline: 1, at: WalPosition(fork.to_owned()) }];
        world.postgres_on(node).wal.history = Some(TimelineHistory { timeline: 2, ancestors });
    }
    assert_eq!((world.able().as_str(), world.consequence()), ("db2", Consequence::Harm));
    assert!(world.warnings().starts_with("db3 is not healthy"), "{}", world.warnings());
}

#[test]
fn a_standby_that_netsplit_cannot_ask_is_not_seen_to_be_ready() {
    let mut world = World::plain();
    world.on("db3").postgres = Some(Err("no answer in time".to_owned()));
    assert_eq!((world.able().as_str(), world.consequence()), ("db2", Consequence::Unknown));
    let barred = world.tag("db3", &json!({"nofailover": true}));
    assert_eq!((barred.findings().len(), barred.consequence()), (0, Consequence::Unknown));
}

#[test]
fn the_leader_of_a_standby_cluster_must_get_wal() {
    for (state, expected) in [("streaming", Consequence::Note), ("running", Consequence::Harm)] {
        let mut world = World::patroni("", &json!({"standby_cluster": {"host": "10.9.0.1"}}));
        world.postgres_on("db1").is_primary = false;
        world.postgres_on("db1").is_receiving = state == "streaming";
        world.list([("standby_leader", state), ("replica", "streaming"), ("replica", "streaming")]);
        assert_eq!(world.consequence(), expected, "{}", world.warnings());
    }
}

#[test]
fn a_standby_that_stands_still_could_not_take_over() {
    let mut world = World::plain();
    world.postgres_on("db1").wal.standing_standbys = vec!["db2".to_owned(), "backup".to_owned()];
    assert_eq!((world.able().as_str(), world.consequence()), ("db3", Consequence::Harm));
}

#[test]
fn the_warnings_of_a_system_count() {
    for (printed, consequence, words) in [
        (Ok("\n"), Consequence::Note, ""),
        (Ok("no fence device\n"), Consequence::Harm, "On db1 and db2: no fence device"),
        (Err("fails."), Consequence::Unknown, "`warnings` on db1 fails. `warnings` on db2 fails."),
    ] {
        let mut world =
            World::new("[system]\nkind = 'commands'\nfailover = '5s'\nports = { data = 1 }", &[1]);
        for node in ["db1", "db2"] {
            world.on(node).warnings = Some(printed.map(str::to_owned).map_err(str::to_owned));
        }
        assert_eq!((world.consequence(), world.warnings().as_str()), (consequence, words));
    }
}

#[test]
fn a_described_system_needs_one_leader_and_ready_nodes() {
    use netsplit_protocol::events::{
        CommandResult,
        NodeRole::{Down, Follower, Leader, Unknown},
    };
    for (second, ready, consequence, words) in [
        (Follower, Some(0), Consequence::Note, ""),
        (Leader, Some(0), Consequence::Harm, "db1 and db2"),
        (Down("refused".to_owned()), Some(0), Consequence::Harm, "refused"),
        (Unknown("no answer".to_owned()), Some(0), Consequence::Unknown, "no answer"),
        (Follower, Some(1), Consequence::Harm, "db2 is not ready"),
        (Follower, None, Consequence::Unknown, "db2"),
    ] {
        let system = "[system]\nkind = 'commands'\nfailover = '5s'\nports = { data = 1 }\nrole = 'role'";
        let mut world = World::new(system, &[1]);
        for (node, role) in [("db1", Leader), ("db2", second), ("db3", Follower)] {
            world.on(node).roles = vec![role];
        }
        world.on("db2").ready = Some(CommandResult {
            command: String::new(),
            exit: ready,
            output: String::new(),
            said: String::new(),
        });
        assert_eq!(world.consequence(), consequence, "{}", world.warnings());
        assert!(world.warnings().contains(words), "{}", world.warnings());
    }
}
