//! The ways in which a host's network can lead packets around a cut.

use super::{nat::NodeWithNat, nft, warnings::warn_once};
use netsplit_host::within;
use netsplit_model::{
    cluster::Target,
    cut::{Backend, CutStatus},
    policy::NodePlan,
};

/// Reads the network of a cut's node as it is now, and returns a sentence for each way. Warns of those that are new to this process.
#[doc(hidden)]
pub fn warn_of_doubts(part: &CutStatus) -> Vec<String> {
    let rules = part.rules.iter().map(|status| status.rule.clone()).collect();
    let node = NodePlan { node: part.node.clone(), target: part.target.clone(), rules };
    let by_nft = part.rules.iter().any(|status| status.backend == Backend::Nft);
    warn_of_node(&node, NodeWithNat::read(&node).as_ref(), by_nft)
}

/// Does the same for a node whose NAT has been read.
pub(super) fn warn_of_node(node: &NodePlan, nat: Option<&NodeWithNat<'_>>, by_nft: bool) -> Vec<String> {
    let mut doubts = nat.map(|nat| nat.doubts(by_nft)).unwrap_or_default();
    if by_nft {
        doubts.extend(nft::doubts(node));
    }
    for doubt in &doubts {
        warn_once(doubt);
    }
    doubts
}

/// Returns whether a machine has a table for NAT. A table stays when its rules are flushed, and so do the connections that they have translated.
#[doc(hidden)]
pub fn has_nat_table(machine: &Target) -> bool {
    within(machine, nft::has_nat).unwrap_or(false)
}
