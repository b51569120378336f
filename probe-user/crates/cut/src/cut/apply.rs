//! Applies a plan on all its nodes or on none.
//!
//! First every node is prepared: programs are attached, and tables are written to the bank that packets do not use yet,
//! or nft checks the rules in a trial. When all nodes are ready, one step per node puts the cut in force. If anything
//! fails before that, no node is changed.

use std::{collections::BTreeSet, time::Duration};

use super::{
    hidden, protect, sockets, ssh_session,
    start::{Controller, arm, commit, wait},
};
use crate::{
    backend::{
        BackendOptions, CutError, NamespaceLock, PreparedNode, Stamp, check_privilege, enforcer, history,
        holds_on, warnings::tell_of_own_peers, with_enforcer,
    },
    probe::lacks_link,
};
use netsplit_base::clock::BootInstant;
use netsplit_host::{namespace_of, within};
use netsplit_protocol::cut::{BackendChoice, Cut, CutId, CutRequest, CutStatus, PlannedHooks};
use netsplit_spec::{
    cluster::{Protected, Target},
    policy::{NodePlan, Plan},
    proof::{EVERYONE, PlannedEdge},
};

/// Prepares a plan on all its nodes, and puts it in force when the controller wants it to start. Returns `None` if the
/// controller abandons it.
pub(super) fn apply_for(
    controller: &Controller,
    request: &CutRequest,
    id: &CutId,
    patience: Duration,
) -> Result<Option<Cut>, CutError> {
    check_privilege()?;
    let request = &with_each_namespace_once(request);
    let connections = ssh_session::check(&request.plan, request.cut_own_session)?;
    protect::check_here(&request.plan, &request.protect)?;
    request.plan.nodes.iter().try_for_each(sockets::check)?;
    check_targets(&request.plan)?;
    let plan = protect::with_needed_arp(&request.plan, &request.protect, request.cut_own_session)?;
    let targets: Vec<&Target> = request.plan.nodes.iter().map(|node| &node.target).collect();
    // Another enforcer can take over only until the controller hears that the nodes are prepared.
    let outcome = with_enforcer(request.choice, &request.plan.nodes, |enforcer, doubts| {
        let mut request = CutRequest { plan: plan.clone(), ..request.clone() };
        for (node, doubts) in plan.nodes.iter().zip(doubts) {
            leave_out_unreachable(node, &mut request.edges);
            for doubt in doubts {
                doubt.note_in(request.edges.iter_mut().filter(|edge| edge.node == node.node));
            }
        }
        if enforcer.repeats_chance() {
            // 32 bits only, so that an operator can type the seed again.
            request.plan.settle_seeds(|| fastrand::u32(..).into());
        }
        let lock = enforcer.lock_within(&targets, patience)?;
        let ready = prepare(lock.as_ref(), &request)?;
        Ok(start(ready, lock.as_ref(), controller, &request, id.clone()))
    })?;
    match outcome {
        Outcome::Abandoned => Ok(None),
        Outcome::InForce(cut) => {
            history::end_stale();
            for part in &cut.nodes {
                if let Err(error) = history::begin(part) {
                    tracing::warn!(%error, "netsplit may miss an interface that comes and goes on {}", part.node);
                }
            }
            request.plan.nodes.iter().for_each(tell_of_own_peers);
            ssh_session::tell_of_others(&request.plan, connections);
            Ok(Some(cut))
        }
        Outcome::Broken(error) => {
            // Some nodes may be cut already, and the caller would not know it. So the cut is reverted on all nodes.
            let _ = super::revert(id);
            Err(error)
        }
        Outcome::NotStarted(error) => Err(error),
    }
}

/// Leaves out a node that only loses the replaced cut, if an earlier node is the same network namespace by another name.
fn with_each_namespace_once(request: &CutRequest) -> CutRequest {
    let mut request = request.clone();
    if request.replaces.is_some() {
        let mut seen = BTreeSet::new();
        request.plan.nodes.retain(|node| {
            namespace_of(&node.target).is_none_or(|id| seen.insert(id)) || !node.rules.is_empty()
        });
    }
    request
}

/// Removes the edges to everyone from a node that has only `lo`, if their rule has an edge there.
fn leave_out_unreachable(node: &NodePlan, edges: &mut Vec<PlannedEdge>) {
    let of_node = edges.iter().filter(|edge| edge.node == node.node);
    let on_lo: BTreeSet<_> = of_node.filter(|edge| edge.peer == "lo").map(|edge| edge.rule).collect();
    let leads_out =
        |edge: &PlannedEdge| edge.node == node.node && edge.peer == EVERYONE && on_lo.contains(&edge.rule);
    if edges.iter().any(leads_out) && lacks_link(&node.target) {
        edges.retain(|edge| !leads_out(edge));
    }
}

/// Refuses a plan with two nodes in one place.
pub(super) fn check_targets(plan: &Plan) -> Result<(), CutError> {
    let mut seen = BTreeSet::new();
    let twice = plan.nodes.iter().find(|node| !seen.insert(&node.target));
    twice.map_or(Ok(()), |twice| Err(CutError::TwiceTheSame(twice.target.clone())))
}

type Prepared<'lock> = Vec<Box<dyn PreparedNode + 'lock>>;

/// Prepares all nodes, or none.
fn prepare<'lock>(lock: &'lock dyn NamespaceLock, request: &CutRequest) -> Result<Prepared<'lock>, CutError> {
    let options = BackendOptions { choice: request.choice, flavour: request.flavour };
    let mut ready = Vec::new();
    for node in &request.plan.nodes {
        match within(&node.target, || lock.prepare(node, options)).unwrap_or_else(|error| Err(error.into())) {
            Ok(prepared) => ready.push(prepared),
            Err(error) => {
                abandon(ready);
                return Err(error);
            }
        }
    }
    Ok(ready)
}

fn abandon(ready: Prepared<'_>) {
    for prepared in ready {
        prepared.abandon();
    }
}

/// What became of a cut whose nodes were prepared.
enum Outcome {
    InForce(Cut),
    Abandoned,
    /// It failed before the commit, and no node is cut.
    NotStarted(CutError),
    /// It failed in the commit or after it.
    Broken(CutError),
}

/// Waits for the start, and puts the cut in force.
fn start(
    mut ready: Prepared<'_>,
    lock: &dyn NamespaceLock,
    controller: &Controller,
    request: &CutRequest,
    id: CutId,
) -> Outcome {
    let Stamp { id, deadline, .. } = match stage(&mut ready, lock, controller, request, id) {
        Ok(Some(stamp)) => stamp,
        failed => {
            abandon(ready);
            return failed.map_or_else(Outcome::NotStarted, |_| Outcome::Abandoned);
        }
    };
    let applied = commit(&mut ready).and_then(|in_force| {
        // Sockets are closed right after the commit. Otherwise the next packet that passes could open a closed connection again.
        let closed_sockets = sockets::close(&request.plan.nodes)?;
        let nodes = parts_of(&ready, &request.plan, &id)?;
        ready.iter_mut().try_for_each(|prepared| prepared.clean_up())?;
        Ok(Cut { id, deadline, in_force, clock_error_us: None, nodes, closed_sockets })
    });
    applied.map_or_else(Outcome::Broken, Outcome::InForce)
}

/// Does everything except the last step, and waits for the start. Returns `None` if the controller abandons the cut.
fn stage(
    ready: &mut Prepared<'_>,
    lock: &dyn NamespaceLock,
    controller: &Controller,
    request: &CutRequest,
    id: CutId,
) -> Result<Option<Stamp>, CutError> {
    controller.report();
    let Some(start) = controller.start() else { return Ok(None) };
    // The lease starts with the cut, because the preparation may take long.
    let since = start.unwrap_or_else(BootInstant::now);
    let stamp = stamp_of(request, id, since);
    stage_nodes(ready, lock, &stamp, start.is_some())?;
    if let Some(at) = start {
        arm(ready, at)?;
    }
    Ok(wait(ready, start, controller).then_some(stamp))
}

fn stamp_of(request: &CutRequest, id: CutId, since: BootInstant) -> Stamp {
    let nodes: Vec<_> = request.plan.nodes.iter().filter(|node| !node.rules.is_empty()).collect();
    Stamp {
        id,
        description: request.plan.description.clone(),
        since,
        deadline: since + request.lease,
        edges: request.edges.clone(),
        nodes: nodes.len(),
        last: nodes.last().filter(|_| nodes.len() > 1).map(|last| last.target.clone()),
        replaces: request.replaces.clone(),
    }
}

fn stage_nodes(
    ready: &mut Prepared<'_>,
    lock: &dyn NamespaceLock,
    stamp: &Stamp,
    starts_later: bool,
) -> Result<(), CutError> {
    ready.iter_mut().try_for_each(|prepared| prepared.stage(stamp))?;
    // Joined nodes start together. A single node is joined, too, if the cut starts at a given moment.
    if ready.len() > 1 || starts_later {
        lock.separate()?;
        ready.iter_mut().try_for_each(|prepared| prepared.join())?;
    }
    Ok(())
}

/// Puts a plan in force on the nodes of a sandbox, by TC. Each node's part is a [`PeerCut`](crate::backend::PeerCut), or has no rules.
///
/// The nodes have no SSH session and no NAT of other programs, so it only prepares and commits them. It does not read the cut back.
pub fn apply_in_sandbox(request: &CutRequest, id: &CutId) -> Result<(), CutError> {
    let mut request = CutRequest { choice: BackendChoice::Tc, ..request.clone() };
    request.plan.settle_seeds(|| fastrand::u32(..).into());
    let lock = enforcer(BackendChoice::Tc).lock(&[])?;
    let mut ready = match lock.prepare_again(&request.plan.nodes) {
        Some(ready) => ready,
        None => prepare(lock.as_ref(), &request)?,
    };
    let stamp = stamp_of(&request, id.clone(), BootInstant::now());
    if let Err(error) = stage_nodes(&mut ready, lock.as_ref(), &stamp, false) {
        abandon(ready);
        return Err(error);
    }
    commit(&mut ready)?;
    ready.iter_mut().try_for_each(|prepared| prepared.clean_up())
}

/// Reads each node's part of a cut from its kernel.
fn parts_of(
    ready: &[Box<dyn PreparedNode + '_>],
    plan: &Plan,
    id: &CutId,
) -> Result<Vec<CutStatus>, CutError> {
    let mut nodes = Vec::new();
    for (prepared, node) in ready.iter().zip(&plan.nodes) {
        nodes.extend(hidden::new_part(id, &node.target, prepared.status()?));
    }
    Ok(nodes)
}

/// Refuses a plan that would cut a protected address, or the SSH session in which this process runs. Changes nothing.
pub fn check_way_in(plan: &Plan, cut_own_session: bool, protected: &[Protected]) -> Result<(), CutError> {
    ssh_session::check(plan, cut_own_session)?;
    protect::check_here(plan, protected)?;
    protect::with_needed_arp(plan, protected, cut_own_session).map(drop)
}

/// Returns how each rule of a node's plan would be enforced. The kernel checks the programs or rules as it would for a cut, but
/// nothing changes in the node's network namespace.
pub fn plan_enforcement(node: &NodePlan, choice: BackendChoice) -> Result<Vec<PlannedHooks>, CutError> {
    check_privilege()?;
    sockets::check(node)?;
    tell_of_own_peers(node);
    with_enforcer(choice, std::slice::from_ref(node), |enforcer, _| {
        let planned = within(&node.target, || {
            let present = enforcer.interfaces()?;
            let hooks_for = |rule| {
                let on = holds_on(&node.target, rule, &present)?;
                let hooks = enforcer.hooks_for(choice, rule, &on)?;
                Ok(PlannedHooks {
                    interfaces: on.iter().map(|interface| interface.name.clone()).collect(),
                    hooks,
                })
            };
            node.rules.iter().map(hooks_for).collect::<Result<_, CutError>>()
        })??;
        enforcer.rehearse(node, choice)?;
        Ok(planned)
    })
}
