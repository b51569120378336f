//! Topologies between two real nodes: who still hears whom.

use std::net::SocketAddr;

use crate::{
    command::{Files, inventory, revert},
    cut::traffic::{Met, Server, new_connection},
    harness::{Pair, netsplit},
};

/// Applies the topology to both ends of the cable, called `one` and `two`, and returns the cut's id.
fn apply(pair: &Pair, topology: &str) -> String {
    let nodes = [("one", pair.node_target(), "10.99.0.1"), ("two", pair.peer_target(), "10.99.0.2")];
    Files::new(&inventory(&nodes), &format!("[[topology]]\n{topology}\n"))
        .run("apply", &["--for", "60s"])
        .id()
}

#[test]
fn an_edge_is_cut_in_both_directions_and_a_one_way_cut_in_one() {
    let pair = Pair::new();
    let (one, two) = (pair.node_target(), pair.peer_target());
    let _servers = [&one, &two].map(|target| [5432, 8008].map(|port| Server::start(target, port)));
    let at = |address, port| SocketAddr::new(address, port);
    let met = || {
        [5432, 8008].map(|port| {
            let calls_two = new_connection(&one, at(Pair::PEER_V4, port));
            (calls_two, new_connection(&two, at(Pair::V4, port)))
        })
    };
    let open = (Met::Answer, Met::Answer);
    assert_eq!(met(), [open, open]);
    for (topology, expected) in [
        (
            "kind = \"edge\"\nbetween = [\"one\", \"two\"]\nports = [5432]\naction = \"drop\"",
            [(Met::Silence, Met::Silence), open],
        ),
        (
            "kind = \"isolate\"\nnode = \"two\"\nports = [8008]\naction = \"reset\"",
            [open, (Met::Refused, Met::Refused)],
        ),
        (
            "kind = \"one-way\"\nfrom = \"one\"\nto = \"two\"\nflows = \"new\"\naction = \"reset\"",
            [(Met::Refused, Met::Answer), (Met::Refused, Met::Answer)],
        ),
        ("kind = 'edge'\nbetween = ['one', 'two']\naction = 'reset'", [(Met::Refused, Met::Refused); 2]),
        (
            "kind = 'edge'\nbetween = ['one', 'two']\naction = 'reject'\nprotocol = 'any'",
            [(Met::Refused, Met::Refused); 2],
        ),
    ] {
        let id = apply(&pair, topology);
        assert_eq!(met(), expected, "{topology}");
        revert(&id);
        assert_eq!(met(), [open, open], "{topology}, reverted");
    }
    assert_eq!(pair.traces(), Vec::<String>::new());
}

#[test]
fn a_topology_also_cuts_the_further_addresses_of_its_nodes() {
    let pair = Pair::new();
    let _server = Server::start(&pair.node_target(), 5432);
    let by_ipv6 = || new_connection(&pair.peer_target(), SocketAddr::new(Pair::V6, 5432));
    for (key, expected) in [("", Met::Silence), ("all_addresses = false", Met::Answer)] {
        let id = apply(&pair, &format!("kind = 'isolate'\nnode = 'one'\naction = 'drop'\n{key}"));
        assert_eq!(by_ipv6(), expected, "{key}");
        revert(&id);
    }
}

#[test]
fn plain_hosts_are_partitioned_without_a_file_written_by_hand() {
    let pair = Pair::new();
    let (one, two) = (pair.node_target(), pair.peer_target());
    let _server = Server::start(&two, 5432);
    let met = || new_connection(&one, SocketAddr::new(Pair::PEER_V4, 5432));
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("inventory.toml").display().to_string();
    let run = |line: String| netsplit(&line.split(' ').collect::<Vec<_>>());

    let refused = run(format!("discover {one} {two} --out {file}"));
    assert!(refused.code == Some(2) && refused.err.contains("--plain"), "{refused:?}");
    let typo = run(format!("discover --plain {one} {two}x --out {file}"));
    assert!(typo.code != Some(0) && typo.err.contains("are unknown"), "{typo:?}");
    let found = run(format!("discover --plain {one} {two} --out {file}"));
    assert_eq!(found.code, Some(0), "{found:?}");

    let nodes = format!("{one} {two}").replace("netns:", "");
    let apply = format!("apply --cluster {file} --topology edge {nodes} --action drop --for 60s");
    let proven = run(format!("{apply} --prove"));
    assert_eq!(proven.err.matches("CONFIRMED").count(), 2, "{proven:?}");
    assert_eq!(met(), Met::Silence);
    revert(&proven.id());
    assert_eq!(met(), Met::Answer);

    let refusing = run(format!("{} --prove", apply.replace("drop", "reject")));
    assert_eq!(refusing.err.matches("CONFIRMED").count(), 2, "{refusing:?}");
    revert(&refusing.id());

    let idle = run(format!("{apply} --prove -- true"));
    assert!(idle.code == Some(4) && idle.err.contains("it hit no packet"), "{idle:?}");
    assert_eq!(pair.traces(), Vec::<String>::new());
}
