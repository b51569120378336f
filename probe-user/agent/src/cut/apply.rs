//! Applies a plan on all its nodes or on none.
//!
//! First every node is prepared: programs are attached, and tables are written to the bank that packets do not use yet,
//! or nft checks the rules in a trial. When all nodes are ready, one step per node puts the cut in force. If anything
//! fails before that, no node is changed.

use std::collections::BTreeSet;

use super::{
    CutError, protect, sockets, ssh_session,
    start::{Controller, arm, commit, wait},
};
use crate::{
    backend::{BackendOptions, NamespaceLock, PreparedNode, Stamp, check_privilege, enforcer, holds_on},
    host::within,
};
use netsplit_model::{
    clock::BootInstant,
    cluster::Target,
    cut::{BackendChoice, Cut, CutId, CutRequest, CutStatus, PlannedHooks, random},
    policy::NodePlan,
};

/// Prepares a plan on all its nodes, and puts it in force when the controller wants it to start. Returns `None` if the
/// controller abandons it.
pub(super) fn apply_for(
    controller: &Controller,
    mut request: CutRequest,
    id: CutId,
) -> Result<Option<Cut>, CutError> {
    check_privilege()?;
    let connections = ssh_session::check(&request.plan, request.cut_own_session)?;
    protect::check(&request.plan, &request.protect)?;
    request.plan.nodes.iter().try_for_each(sockets::check)?;
    let enforcer = enforcer(request.choice);
    if enforcer.repeats_chance() {
        // 32 bits only, so that an operator can type the seed again.
        request.plan.settle_seeds(|| u32::from_ne_bytes(random::bytes()).into());
    }
    let request = &request;
    let mut seen = BTreeSet::new();
    if let Some(twice) = request.plan.nodes.iter().find(|node| !seen.insert(&node.target)) {
        return Err(CutError::TwiceTheSame(twice.target.clone()));
    }
    let targets: Vec<&Target> = request.plan.nodes.iter().map(|node| &node.target).collect();
    let lock = enforcer.lock(&targets)?;
    let mut ready = Vec::new();
    let stamp = match prepare(&mut ready, lock.as_ref(), controller, request, id) {
        Ok(Some(stamp)) => stamp,
        abandoned => {
            for prepared in ready {
                prepared.abandon();
            }
            return abandoned.map(|_| None);
        }
    };
    let committed = commit(&mut ready);
    // Sockets are closed right after the commit. Otherwise the next packet that passes could open a closed connection again.
    let applied = committed.and_then(|in_force| {
        let closed = sockets::close(&request.plan.nodes)?;
        Ok((in_force, closed, parts_of(&ready, &stamp.id)?))
    });
    drop(ready);
    drop(lock);
    match applied {
        Ok((in_force, closed_sockets, nodes)) => {
            ssh_session::tell_of_others(&request.plan, connections);
            let Stamp { id, deadline, .. } = stamp;
            Ok(Some(Cut { id, deadline, in_force, clock_error_us: None, nodes, closed_sockets }))
        }
        Err(error) => {
            // Some nodes may be cut already, and the caller would not know it. So the cut is reverted on all nodes.
            let _ = super::revert(&stamp.id);
            Err(error)
        }
    }
}

/// Does everything except the last step, and waits for the start. Adds each node that it has prepared to `ready`. Returns `None` if the
/// controller abandons the cut.
fn prepare<'lock>(
    ready: &mut Vec<Box<dyn PreparedNode + 'lock>>,
    lock: &'lock dyn NamespaceLock,
    controller: &Controller,
    request: &CutRequest,
    id: CutId,
) -> Result<Option<Stamp>, CutError> {
    let nodes = &request.plan.nodes;
    let options = BackendOptions { choice: request.choice, flavour: request.flavour };
    for node in nodes {
        ready.push(within(&node.target, || lock.prepare(node, options))??);
    }
    controller.report();
    let Some(start) = controller.start() else { return Ok(None) };
    // The lease starts with the cut, because the preparation may take long.
    let since = start.unwrap_or_else(BootInstant::now);
    let stamp = Stamp {
        id,
        description: request.plan.description.clone(),
        since,
        deadline: since + request.lease,
        edges: request.edges.clone(),
        last: nodes.last().filter(|_| nodes.len() > 1).map(|last| last.target.clone()),
    };
    ready.iter_mut().try_for_each(|prepared| prepared.stage(&stamp))?;
    // Joined nodes start together. A single node is joined, too, if the cut starts at a given moment.
    if ready.len() > 1 || start.is_some() {
        lock.separate()?;
        ready.iter_mut().try_for_each(|prepared| prepared.join())?;
    }
    if let Some(at) = start {
        arm(ready, at)?;
    }
    Ok(wait(ready, start, controller).then_some(stamp))
}

/// Reads each node's part of a cut from its kernel.
fn parts_of(ready: &[Box<dyn PreparedNode + '_>], id: &CutId) -> Result<Vec<CutStatus>, CutError> {
    let mut nodes = Vec::new();
    for prepared in ready {
        nodes.extend(prepared.status()?.into_iter().filter(|part| part.id == *id));
    }
    Ok(nodes)
}

/// Returns how each rule of a node's plan would be enforced, and changes nothing.
pub fn plan_enforcement(node: &NodePlan, choice: BackendChoice) -> Result<Vec<PlannedHooks>, CutError> {
    let enforcer = enforcer(choice);
    sockets::check(node)?;
    within(&node.target, || {
        let present = enforcer.interfaces()?;
        let hooks_for = |rule| {
            let on = holds_on(&node.target, rule, &present)?;
            let hooks = enforcer.hooks_for(choice, rule, &on)?;
            Ok(PlannedHooks {
                interfaces: on.iter().map(|interface| interface.name.clone()).collect(),
                hooks,
            })
        };
        node.rules.iter().map(hooks_for).collect()
    })?
}
