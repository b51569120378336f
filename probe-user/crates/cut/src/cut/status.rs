//! The cuts in force and the results of their probes. They are always read from the kernel, never from memory.

use std::{collections::BTreeSet, sync::Once};

use super::{hidden::with_hidden_rules, revert::busy, with_names_checked};
use crate::backend::{CutError, ENFORCERS, Enforcer, HostId, check_privilege, history};
use netsplit_host::{NamespaceError, missing_for_ebpf, within};
use netsplit_protocol::{
    agent::OtherHosts,
    cut::{CutId, CutStatus},
    traffic::CutTraffic,
};
use netsplit_spec::{cluster::Target, proof::EdgeProbe};

/// Returns every cut that netsplit has in the kernel, on every node of this machine.
pub fn status() -> Result<Vec<CutStatus>, CutError> {
    check_privilege()?;
    warn_of_unseen_cuts();
    history::end_stale();
    let mut cuts = Vec::new();
    for enforcer in ENFORCERS {
        cuts.extend(enforcer.status()?);
    }
    Ok(with_hidden_rules(with_names_checked(cuts)))
}

/// Returns whom the rules of these cuts have hit.
pub fn traffic() -> Result<CutTraffic, CutError> {
    check_privilege()?;
    let mut all = CutTraffic::default();
    for enforcer in ENFORCERS {
        all.append(enforcer.traffic()?);
    }
    Ok(all)
}

/// Returns whether the operator can have cuts by eBPF here that a process without their capabilities does not see. In a pod, the
/// controller takes the container for eBPF if there is one. In a user namespace, no one can make them.
pub(super) fn could_miss_own_cuts() -> bool {
    !netsplit_host::pod::is_in_pod() && !netsplit_host::is_in_user_namespace()
}

/// Warns once if this process has only the capabilities for nft.
pub(super) fn warn_of_unseen_cuts() {
    static WARNED: Once = Once::new();
    let lacks = missing_for_ebpf().join(", ");
    if !lacks.is_empty() && could_miss_own_cuts() {
        WARNED.call_once(|| {
            tracing::warn!(
                "netsplit lacks {lacks}, so it sees only cuts by nft, in the network namespaces that it can enter"
            );
        });
    }
}

/// Finds the other hosts on this kernel that have cuts which [`status`] does not list, such as containers. Unreadable cuts count only
/// at these places, or on the whole host if there are none.
pub fn other_hosts(places: &[Target]) -> Result<OtherHosts, CutError> {
    check_privilege()?;
    let mut others = BTreeSet::new();
    for enforcer in ENFORCERS {
        others.extend(enforcer.unlisted_hosts()?);
    }
    let is_closed = |place| matches!(within(place, || ()), Err(NamespaceError::Enter { .. }));
    let has_unreadable_cuts = places.iter().any(is_closed)
        || ENFORCERS.into_iter().any(|enforcer| has_unreadable_cuts(enforcer, places));
    Ok(OtherHosts { has_unreadable_cuts, ..named(others) })
}

fn has_unreadable_cuts(enforcer: &dyn Enforcer, places: &[Target]) -> bool {
    if !enforcer.has_unreadable_cuts() {
        return false;
    }
    let is_there = |place| within(place, || enforcer.has_unreadable_cuts_here()).unwrap_or(true);
    places.is_empty() || places.iter().any(is_there)
}

/// Names this host and the others, so that the answers of several hosts can be compared.
pub(super) fn named(others: BTreeSet<HostId>) -> OtherHosts {
    let others = others.into_iter().map(HostId::unique_name).collect();
    OtherHosts { own: HostId::own().unique_name(), others, has_unreadable_cuts: false }
}

/// Reads each node's part of one cut from the kernel. Returns nothing if the cut has ended.
pub fn parts_of(id: &CutId) -> Result<Vec<CutStatus>, CutError> {
    check_privilege()?;
    history::end_stale();
    for enforcer in ENFORCERS {
        let mut parts = enforcer.status()?;
        parts.retain(|part| part.id == *id);
        // A cut is in one enforcer only, and reading the next one may be slow.
        if !parts.is_empty() {
            return Ok(parts);
        }
    }
    Ok(Vec::new())
}

/// Stores the probes' results with the cut, for `netsplit status`. If the cut has ended meanwhile, there is nothing to
/// store.
pub fn remember(id: &CutId, probes: &[EdgeProbe]) -> Result<(), CutError> {
    if probes.is_empty() {
        return Ok(());
    }
    let mut failed = None;
    for enforcer in busy() {
        let lock = enforcer.lock(&[])?;
        let mut here = false;
        for mut namespace in lock.namespaces()? {
            match namespace.note(id, probes) {
                Ok(found) => here |= found,
                // Another version of netsplit may have cut there. So it is unknown whether this cut is there.
                Err(error) => failed = failed.or(Some(error)),
            }
        }
        // A cut is in one enforcer only.
        if here {
            break;
        }
    }
    failed.map_or(Ok(()), Err)
}
