//! A primary cluster and its standby cluster.

use serde_json::json;

use super::streaming;
use crate::{KnownCluster, Need, PathsResult, judge, needs};
use netsplit_base::consequence::Consequence;
use netsplit_protocol::paths::{
    Fingerprint, HbaLine, HbaLogin, MachineFacts, Member, NodeStatus, Outcome, PRIMARY_SLOTS, PasswordMatch,
    PatroniFacts, PatroniUser, PostgresFacts, Tried, WalFacts,
};
use netsplit_spec::cluster::{Inventory, StandbySection};

const PAIR: &str = "system = { kind = 'postgres', failover = '30s' }
node = [{ name = 'a1', transport = 'ssh:a1', address = '10.1.0.1' }, { name = 'b1', transport = 'ssh:b1', address = '10.2.0.1' }]
[site.a]
machines = ['a1']
scope = 'shop'
timings = { ttl = 30, loop_wait = 10, retry_timeout = 10 }
standby_cluster = { primary_slot_name = 'back' }
[site.b]
machines = ['b1']
scope = 'shop-dr'
standby_cluster = { host = ' 10.1.0.1', port = 5432 }
timings = { ttl = 30, loop_wait = 10, retry_timeout = 10 }
";

#[derive(Clone)]
struct Node {
    patroni: PatroniFacts,
    postgres: PostgresFacts,
}

fn healthy() -> [Node; 2] {
    let login = |database: Option<&str>| HbaLogin {
        user: "patroni".to_owned(),
        database: database.map(str::to_owned),
    };
    let node = |section, slot: &str, postgres| Node {
        patroni: PatroniFacts {
            own: Member { is_leader: true, ..Member::default() },
            status: Some(NodeStatus { is_running: true, has_store: true, ..NodeStatus::default() }),
            dynamic: json!({"use_pg_rewind": true, "standby_cluster": section, PRIMARY_SLOTS: [slot]})
                .as_object()
                .cloned(),
            replication: Some(login(None)),
            rewind: Some(login(Some("postgres"))),
            passwords: PatroniUser::ALL.map(|user| (user, Fingerprint(1))).into(),
            ..PatroniFacts::default()
        },
        postgres,
    };
    let with_roles = PostgresFacts {
        users: vec!["patroni".to_owned()],
        replicators: vec!["patroni".to_owned()],
        passwords: PatroniUser::ALL.map(|user| (user, PasswordMatch::Right)).into(),
        ..PostgresFacts::default()
    };
    let primary = PostgresFacts {
        is_primary: true,
        lags: [("b1".to_owned(), 4096)].into(),
        wal: WalFacts { standbys: streaming(&["b1"]), ..WalFacts::default() },
        physical_slots: vec!["dr".to_owned()],
        ..with_roles.clone()
    };
    let standby = PostgresFacts { is_receiving: true, not_replayed: 100, ..with_roles };
    [
        node(json!(null), "dr", primary),
        node(json!({"host": "10.1.0.1", "primary_slot_name": "dr"}), "back", standby),
    ]
}

/// All attempts succeed, except those from `cut_off` to the other site.
fn result(nodes: [Node; 2], cut_off: &str) -> PathsResult {
    let mut cluster = KnownCluster::new(&Inventory::parse(PAIR, "x.toml").unwrap());
    for (name, Node { patroni, postgres }) in ["a1", "b1"].into_iter().zip(nodes) {
        cluster.learn(
            name,
            Ok(MachineFacts {
                patroni: Some(Ok(patroni)),
                postgres: Some(Ok(postgres)),
                ..MachineFacts::default()
            }),
        );
    }
    let outcomes = |need: &Need| {
        let is_cut = need.from == cut_off && need.to != cut_off;
        vec![Tried {
            source: Some([10, 9, 9, 9].into()),
            ..if is_cut { Outcome::Silence } else { Outcome::AsksPassword }.into()
        }]
    };
    judge(&cluster, needs(&cluster), &outcomes)
}

#[test]
fn a_drill_needs_the_paths_in_both_directions() {
    let open = result(healthy(), "");
    let drill = open.drill.unwrap();
    assert_eq!(
        (drill.could_work, drill.behind_bytes, open.primary.as_deref()),
        (Some(true), Some(4196), Some("a1"))
    );
    assert!(open.warnings.is_empty(), "{:?}", open.warnings);
    for site in ["a1", "b1"] {
        assert_eq!(result(healthy(), site).drill.unwrap().could_work, Some(false), "{site}");
    }
}

#[test]
fn each_obstacle_that_is_no_path_has_a_warning() {
    type Change = fn(&mut [Node; 2]);
    let cases: [(Change, &str); 14] = [
        (
            |[_, b]| {
                let strict =
                    ["synchronous_mode", "synchronous_mode_strict"].map(|key| (key.to_owned(), json!(true)));
                b.patroni.dynamic.as_mut().unwrap().extend(strict);
            },
            "site b could not commit",
        ),
        (
            |[_, b]| b.patroni.own.tags = json!({"nofailover": true}).as_object().cloned(),
            "No node of site b may",
        ),
        (
            |[_, b]| b.patroni.status = Some(NodeStatus { is_paused: true, ..NodeStatus::default() }),
            "Site b is in maintenance mode",
        ),
        (|[_, b]| b.postgres.system_identifier = "7".to_owned(), "Site b is no copy of site a"),
        (|[_, b]| b.patroni.status = Some(NodeStatus::default()), "site b does not reach its store"),
        (|[a, _]| a.postgres.physical_slots.clear(), "which the primary does not have"),
        (
            |[a, _]| a.patroni.dynamic.as_mut().unwrap()[PRIMARY_SLOTS] = json!([]),
            "Site b needs the slot `dr`",
        ),
        (
            |[_, b]| b.patroni.dynamic.as_mut().unwrap()[PRIMARY_SLOTS] = json!([]),
            "Site a would need the slot `back`",
        ),
        (|[a, _]| a.patroni.dynamic.as_mut().unwrap()["use_pg_rewind"] = json!(false), "would not rewind a1"),
        (|[a, b]| *a = b.clone(), "Both sites are standby clusters"),
        (|[a, b]| std::mem::swap(a, b), "[site.a.standby_cluster] differs"),
        (|[_, b]| b.postgres.is_receiving = false, "does not stream"),
        (|[_, b]| b.postgres.wal.is_ahead_of_source = true, "b1 is not healthy: its WAL is ahead"),
        (|[a, b]| *b = a.clone(), "Several nodes are primaries: a1 and b1"),
    ];
    for (change, said) in cases {
        let mut nodes = healthy();
        change(&mut nodes);
        let found = result(nodes, "");
        assert!(
            found.warnings.iter().any(|warning| warning.text.contains(said)),
            "{said}: {:?}",
            found.warnings
        );
        assert_eq!(
            (found.drill.unwrap().could_work, found.consequence),
            (Some(false), Consequence::Harm),
            "{said}"
        );
    }
}

#[test]
fn a_site_that_is_not_read_leaves_it_unknown() {
    let mut nodes = healthy();
    nodes[0].patroni.status = None;
    let silent = result(nodes, "");
    assert_eq!((silent.drill.unwrap().could_work, silent.consequence), (None, Consequence::Unknown));

    let mut nodes = healthy();
    nodes[1].patroni.dynamic = None;
    assert_eq!(result(nodes, "").drill.unwrap().could_work, None);
}

#[test]
fn the_way_back_is_tried_as_demote_would_write_it() {
    let mut nodes = healthy();
    let former = json!({"host": "10.2.0.1", "port": 6543});
    nodes[0].patroni.dynamic.as_mut().unwrap().insert(StandbySection::FORMER.to_owned(), former);
    assert!(result(nodes, "").paths.iter().any(|path| (&*path.from, path.port) == ("a1", 6543)));

    let mut nodes = healthy();
    nodes[1].postgres.without_rewind.push("patroni".to_owned());
    assert_eq!(result(nodes, "").drill.unwrap().could_work, Some(false), "a1 could not be rewound from b1");
}

#[test]
fn each_site_needs_the_password_of_the_role() {
    for (of_b, could_work) in [(PasswordMatch::Right, true), (PasswordMatch::Wrong, false)] {
        let mut nodes = healthy();
        for (node, password) in nodes.iter_mut().zip([PasswordMatch::Right, of_b]) {
            node.postgres.passwords = PatroniUser::ALL.map(|user| (user, password)).into();
            let line = json!({"type": "host", "database": ["all", "replication"], "user_name": ["all"], "address": "all", "auth_method": "md5"});
            node.postgres.lines = vec![serde_json::from_value::<HbaLine>(line).unwrap()];
        }
        assert_eq!(result(nodes, "").drill.unwrap().could_work, Some(could_work));
    }
}
