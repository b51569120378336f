//! Reverts one cut, or everything.

use std::collections::BTreeSet;

use super::status::{could_miss_own_cuts, named, warn_of_unseen_cuts};
use crate::backend::{
    CutError, CutNamespace, ENFORCERS, Enforcer, Held, NamespaceLock, RevertScope, check_ebpf_privilege,
    check_privilege, history,
};
use netsplit_host::{can_enter_all_namespaces, missing_for_ebpf};
use netsplit_protocol::{
    agent::Removed,
    cut::{Cut, CutId, CutStatus},
};
use netsplit_spec::cluster::Target;

/// Removes one cut from every node, and returns its final counters.
pub fn revert(id: &CutId) -> Result<Vec<CutStatus>, CutError> {
    let ended = revert_within(id, None);
    history::end(id);
    ended
}

/// Removes one cut from its nodes at these targets, as [`status`](super::status()) names them. The cut stays in force on its other nodes.
pub fn revert_on(id: &CutId, targets: &[Target]) -> Result<Vec<CutStatus>, CutError> {
    revert_within(id, Some(targets))
}

/// Without targets, removes the cut from every node.
fn revert_within(id: &CutId, targets: Option<&[Target]>) -> Result<Vec<CutStatus>, CutError> {
    check_privilege()?;
    let mut ended = Vec::new();
    let mut failed = None;
    let mut unread = None;
    let mut unread_elsewhere = None;
    // On how many nodes the cut has to end, if that is known.
    let mut nodes = targets.map(<[Target]>::len);
    for enforcer in busy() {
        // The cut may be in the other enforcer.
        let lock = match enforcer.lock(&[]) {
            Ok(lock) => lock,
            Err(error) => {
                unread_elsewhere = unread_elsewhere.or(Some(error));
                continue;
            }
        };
        // The packets here need not wait for the search of all namespaces. After an error, the search finds this one again.
        if let Some(mut own) = lock.own_namespace().filter(|_| targets.is_none())
            && let Ok(Some(held)) = own.holds(id)
            && !held.is_last
        {
            nodes = held.nodes;
            ended.extend(own.revert(id).ok().flatten());
        }
        let mut namespaces: Vec<_> =
            lock.namespaces()?.into_iter().map(|namespace| (namespace.holds(id), namespace)).collect();
        namespaces.sort_by_key(is_last);
        if let Some(targets) = targets {
            namespaces = limit(id, targets, namespaces)?;
        }
        for (held, mut namespace) in namespaces {
            // If the cut cannot be reverted on one node, it is still reverted on the others.
            match held {
                Ok(None) => {}
                Ok(Some(held)) => {
                    nodes = nodes.or(held.nodes);
                    match namespace.revert(id) {
                        Ok(status) => ended.extend(status),
                        Err(error) => failed = failed.or(Some(error)),
                    }
                }
                // Another version of netsplit may have cut there, or the pins were deleted by hand. So it is
                // unknown whether this cut is there.
                Err(error) => unread = unread.or(Some(error)),
            }
        }
        // A cut is in one enforcer only.
        if !ended.is_empty() {
            break;
        }
        unread_elsewhere = unread_elsewhere.or(unread.take());
    }
    if ended.is_empty() {
        unread = unread_elsewhere;
    } else if !can_enter_all_namespaces() && nodes.is_some_and(|nodes| ended.len() < nodes) {
        unread = unread.or(Some(CutError::Privilege(missing_for_ebpf())));
    }
    match (failed, unread) {
        (Some(error), _) => Err(error),
        (None, Some(error)) if ended.is_empty() => Err(error),
        (None, None) if ended.is_empty() && !could_miss_own_cuts() => Err(CutError::NoSuchCut(id.clone())),
        // The cut may be where this process cannot look.
        (None, None) if ended.is_empty() => check_ebpf_privilege().and(Err(CutError::NoSuchCut(id.clone()))),
        // All nodes have the same lease.
        (None, Some(_)) if ended.iter().all(|part| part.expired) => Ok(ended),
        (None, Some(error)) if nodes != Some(ended.len()) => {
            Err(CutError::PartlyReverted { cut: id.clone(), ended, source: Box::new(error) })
        }
        (None, _) => Ok(ended),
    }
}

/// A network namespace, and whether a cut is there.
type Searched<'lock> = (Result<Option<Held>, CutError>, Box<dyn CutNamespace + 'lock>);

fn is_last((held, _): &Searched<'_>) -> bool {
    matches!(held, Ok(Some(Held { is_last: true, .. })))
}

/// Leaves out the nodes of a cut that are not at these targets, and makes sure that the cut stays in force there.
fn limit<'lock>(
    id: &CutId,
    targets: &[Target],
    namespaces: Vec<Searched<'lock>>,
) -> Result<Vec<Searched<'lock>>, CutError> {
    let (mut ending, mut staying) = (Vec::new(), Vec::new());
    for (held, namespace) in namespaces {
        let is_staying = match held {
            Ok(Some(_)) => {
                let parts = namespace.status()?;
                !parts.iter().any(|part| part.id == *id && targets.contains(&part.target))
            }
            Ok(None) | Err(_) => false,
        };
        if is_staying { staying.push(namespace) } else { ending.push((held, namespace)) }
    }
    if ending.iter().any(is_last) {
        staying.iter_mut().try_for_each(|namespace| namespace.keep_without_last(id))?;
    }
    Ok(ending)
}

/// Removes everything that netsplit put into the kernel for the hosts in scope, whatever its state.
///
/// First it removes what the pins list. Then it searches the kernel for the rest, because pins may be lost, hidden or
/// incomplete. An error does not stop it: it continues to the end.
pub fn revert_all(scope: RevertScope) -> Result<Removed, CutError> {
    check_privilege()?;
    warn_of_unseen_cuts();
    let mut removed = Removed::default();
    let mut left_alone = BTreeSet::new();
    let mut failed = None;
    // Includes enforcers that seem idle, because they may hold objects that no pin lists.
    for enforcer in ENFORCERS {
        match enforcer.clear(scope) {
            Ok(cleared) => {
                removed.ended.extend(cleared.ended);
                removed.unlisted |= cleared.unlisted;
                left_alone.extend(cleared.left_alone);
            }
            Err(error) => failed = failed.or(Some(error)),
        }
    }
    for part in &removed.ended {
        history::end(&part.id);
    }
    removed.other_hosts = named(left_alone);
    failed.map_or(Ok(removed), Err)
}

/// Removes everything that netsplit put into these network namespaces, and returns the cuts that it removed. Call it
/// before the namespaces are removed.
pub fn revert_targets(targets: &[Target]) -> Result<Vec<CutStatus>, CutError> {
    // If there is nothing to do, nothing is required: no capability, no bpffs.
    let busy: Vec<_> = busy().collect();
    if busy.is_empty() {
        return Ok(Vec::new());
    }
    check_privilege()?;
    let mut ended = Vec::new();
    let mut failed = None;
    for enforcer in busy {
        if let Err(error) =
            enforcer.lock(&[]).and_then(|lock| clear_targets(lock.as_ref(), targets, &mut ended))
        {
            failed = failed.or(Some(error));
        }
    }
    for part in &ended {
        history::end(&part.id);
    }
    failed.map_or(Ok(ended), Err)
}

/// Does the same for one enforcer, and adds the cuts to `ended`.
fn clear_targets(
    lock: &dyn NamespaceLock,
    targets: &[Target],
    ended: &mut Vec<CutStatus>,
) -> Result<(), CutError> {
    let mut cleared = Ok(());
    for namespace in lock.namespaces()? {
        // If a namespace's target cannot be read, the namespace is left alone.
        if namespace.target().is_some_and(|target| targets.contains(&target)) {
            match namespace.status() {
                Ok(status) => ended.extend(status),
                Err(error) => {
                    tracing::debug!(%error, "the cuts of a network namespace could not be read; they \
                    are removed anyway");
                }
            }
            // If one namespace cannot be cleared, the others are still cleared.
            cleared = cleared.and(namespace.clear());
        }
    }
    cleared
}

/// Returns the enforcers that enforce anything on this machine.
pub(super) fn busy() -> impl Iterator<Item = &'static dyn Enforcer> {
    ENFORCERS.into_iter().filter(|enforcer| !enforcer.is_idle())
}

/// Holds a cut and reverts it when dropped.
#[must_use = "a dropped guard reverts its cut at once"]
#[derive(Debug)]
pub struct Guard {
    cut: Option<Cut>,
}

impl Guard {
    pub fn new(cut: Cut) -> Self {
        Self { cut: Some(cut) }
    }

    /// Returns the cut, while it is held.
    pub fn cut(&self) -> Option<&Cut> {
        self.cut.as_ref()
    }

    /// Reverts the cut now, and returns its final counters.
    pub fn revert(mut self) -> Result<Vec<CutStatus>, CutError> {
        match self.cut.take() {
            Some(cut) => revert(&cut.id),
            None => Ok(Vec::new()),
        }
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if let Some(cut) = self.cut.take()
            && let Err(error) = revert(&cut.id)
        {
            tracing::error!(cut = %cut.id, %error, "a cut could not be reverted; its time limit ends it");
        }
    }
}
