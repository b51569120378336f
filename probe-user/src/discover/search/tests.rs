//! Joins the answers of several nodes.

use super::*;
use netsplit_spec::cluster::{EtcdEndpoints, PatroniSetup, Timings};

/// Returns the answer of an agent whose node describes the cluster like this.
fn seen(cluster: Inventory, refusal: Option<&str>) -> Discovered {
    Discovered { refusal: refusal.map(str::to_owned), ..Discovered::of(cluster) }
}

#[test]
fn what_the_nodes_share_comes_from_a_rest_api_that_answers() {
    let node = |last| Node::new(&format!("db{last}"), Target::Local, [10, 0, 0, last].into());
    let inside = |last| Node { data_dir: Some("/data".into()), ..node(last) };
    let why = "https://10.0.0.3:8008/patroni: wrong certificate";
    let refusing = || {
        let etcd = EtcdEndpoints {
            on: vec![node(1), node(2)],
            ..EtcdEndpoints::at(vec!["https://10.0.0.1:2379".to_owned()])
        };
        seen(Inventory { etcd, ..Inventory::new("main", Timings::DEFAULT, vec![inside(3)]) }, Some(why))
    };
    let shared = Inventory {
        patroni: PatroniSetup {
            version: Some("4.1.5".to_owned()),
            failsafe: Some(true),
            ..PatroniSetup::default()
        },
        ..Inventory::new("main", Timings::FAST, vec![inside(1), node(2), node(3)])
    };
    let answering = || seen(shared.clone(), None);
    for both in [[refusing(), answering()], [answering(), refusing()]] {
        let mut found = DiscoveredCluster::default();
        for one in both {
            found.add(one).expect("one cluster");
        }
        found.describe_refusals();
        assert_eq!((&found.unknown[..], &found.notes[..]), (&[why.to_owned()][..], &[][..]));
        let nodes = vec![inside(1), node(2), inside(3)];
        assert_eq!(found.cluster, Some(Inventory { nodes, ..shared.clone() }));
    }

    let mut found = DiscoveredCluster::default();
    found.add(refusing()).expect("one cluster");
    found.describe_refusals();
    assert!(found.unknown.len() == 1 && found.unknown[0].contains(why), "{:?}", found.unknown);
    let text = found.cluster.expect("a cluster").written("x", &found.notes).expect("TOML");
    let assumed = text.contains("# These timings are assumed") && text.contains(why);
    assert!(text.contains("`local`"), "it is unknown, too: {text}");
    assert!(assumed && !text.contains("# Patroni's dynamic configuration"), "{text}");
}

#[test]
fn a_loopback_address_stays_only_if_no_member_knows_another() {
    let seen = |nodes: [(&str, [u8; 4]); 2]| {
        let nodes = nodes.map(|(name, address)| Node::new(name, Target::Local, address.into()));
        seen(Inventory::new("main", Timings::DEFAULT, nodes.to_vec()), None)
    };
    for (one, other, expected) in [
        (
            [("db1", [127, 0, 1, 1]), ("db2", [10, 0, 0, 2])],
            [("db2", [127, 0, 1, 1]), ("db1", [10, 0, 0, 1])],
            ["10.0.0.1", "10.0.0.2"],
        ),
        (
            [("db1", [127, 0, 0, 1]), ("db2", [127, 0, 0, 2])],
            [("db2", [127, 0, 0, 2]), ("db1", [127, 0, 0, 1])],
            ["127.0.0.1", "127.0.0.2"],
        ),
    ] {
        let mut found = DiscoveredCluster::default();
        for nodes in [one, other] {
            found.add(seen(nodes)).expect("one cluster");
        }
        let nodes = found.cluster.expect("a cluster").nodes;
        assert_eq!(nodes.iter().map(|node| node.address.to_string()).collect::<Vec<_>>(), expected);
    }
}
