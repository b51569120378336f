//! Warnings about a plan that netsplit does not refuse. The controller shows those of an agent with the name of its host.

use std::{collections::BTreeSet, sync::Mutex};

use ipnet::IpNet;

use netsplit_base::threads::lock;
use netsplit_host::{has_address, within};
use netsplit_spec::{
    policy::{NodePlan, PlannedRule},
    proof::{CutDoubt, DoubtKind},
};

/// Warns unless this process has said the same before. A run checks each cut several times.
pub(crate) fn warn_once(doubt: &CutDoubt) {
    static SAID: Mutex<BTreeSet<CutDoubt>> = Mutex::new(BTreeSet::new());
    if lock(&SAID).insert(doubt.clone()) {
        tracing::warn!("{doubt}");
    }
}

/// Warns of each rule that leaves `lo` out, although all its peers are the node itself.
pub(crate) fn tell_of_own_peers(node: &NodePlan) {
    let is_own = |peer: &IpNet| {
        peer.addr().is_loopback()
            || peer.prefix_len() == peer.max_prefix_len()
                && matches!(within(&node.target, || has_address(peer.addr())), Ok(Ok(true)))
    };
    let misses =
        |rule: &PlannedRule| !rule.loopback && !rule.peers.is_empty() && rule.peers.iter().all(is_own);
    for parts in
        node.rules.chunk_by(|one, next| one.origin == next.origin).filter(|parts| parts.iter().all(misses))
    {
        warn_once(&DoubtKind::MissedLoopback.saying(format!(
            "rule {} needs `loopback`: {} reaches its peers, such as {}, only over `lo`; set loopback = true, or add --loopback",
            parts[0].origin + 1,
            node.node,
            parts[0].peers[0].addr()
        )));
    }
}
