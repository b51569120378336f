//! Topologies between two real nodes: who still hears whom.

use std::net::SocketAddr;

use crate::{
    command::{Files, inventory, revert},
    cut::traffic::{Met, Server, new_connection},
    harness::Pair,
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
    ] {
        let id = apply(&pair, topology);
        assert_eq!(met(), expected, "{topology}");
        revert(&id);
        assert_eq!(met(), [open, open], "{topology}, reverted");
    }
    assert_eq!(pair.traces(), Vec::<String>::new());
}
