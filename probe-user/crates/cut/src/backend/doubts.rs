//! The ways in which a host's network can lead packets around a cut.

use std::fs;

use super::{nat::NodeWithNat, nft, warnings::warn_once};
use netsplit_host::within;
use netsplit_protocol::cut::CutStatus;
use netsplit_spec::{cluster::Target, policy::NodePlan, proof::CutDoubt};

/// Reads the network of a cut's node as it is now, and returns a doubt for each way. Warns of those that are new to this process.
pub fn warn_of_doubts(part: &CutStatus) -> Vec<CutDoubt> {
    let node = part.planned();
    let doubts = doubts_of_node(&node, NodeWithNat::read(&node).as_ref(), part.is_by_nft());
    for doubt in &doubts {
        warn_once(doubt);
    }
    doubts
}

/// Returns the doubts about the rules of a node whose NAT has been read.
pub(super) fn doubts_of_node(node: &NodePlan, nat: Option<&NodeWithNat<'_>>, by_nft: bool) -> Vec<CutDoubt> {
    let mut doubts = nat.map_or_default(|nat| nat.doubts(by_nft));
    if by_nft {
        doubts.extend(nft::doubts(node));
    }
    doubts
}

/// Returns whether a machine has a table for NAT, or still knows a connection that a removed one has translated.
pub fn has_had_nat(machine: &Target) -> bool {
    let read = || {
        let connections = fs::read_to_string("/proc/thread-self/net/nf_conntrack").unwrap_or_default();
        nft::has_nat() || connections.lines().any(is_translated)
    };
    within(machine, read).unwrap_or(false)
}

/// Reads a line of connection tracking. It has the addresses and ports of the request, and then those of the reply.
fn is_translated(connection: &str) -> bool {
    let values =
        |key: &str| -> Vec<_> { connection.split(' ').filter_map(|word| word.strip_prefix(key)).collect() };
    let mirrors = |source, destination| values(source).into_iter().eq(values(destination).into_iter().rev());
    !mirrors("src=", "dst=") || !mirrors("sport=", "dport=")
}

#[test]
fn a_connection_is_translated_unless_its_reply_mirrors_its_request() {
    let line = |reply: &str| {
        format!(
            "ipv4 2 tcp 6 99 TIME_WAIT src=10.0.0.2 dst=10.0.0.1 sport=40000 dport=6432 {reply} [ASSURED] use=2"
        )
    };
    assert!(!is_translated(&line("src=10.0.0.1 dst=10.0.0.2 sport=6432 dport=40000")));
    assert!(is_translated(&line("src=10.0.0.1 dst=10.0.0.2 sport=5432 dport=40000")));
    assert!(is_translated(&line("src=10.0.0.3 dst=10.0.0.2 sport=6432 dport=40000")));
}
