//! The cuts of a sandbox.
//!
//! The agent enforces them as on any host. Only a partition takes a quicker way: with eBPF it changes the loaded tables, and otherwise the
//! sets that each node has prepared. Those sets are the only cuts that the agent does not know.

use std::collections::BTreeSet;

use super::{
    cannot,
    nodes::Nodes,
    options::{CutOrder, LEASE},
    wrong,
};
use netsplit_cut::{
    backend::{CutError, PeerCut, why_nft},
    cut::apply_in_sandbox,
};
use netsplit_host::{network::INTERFACE, within};
use netsplit_protocol::{
    agent::{Agent, CutNodes, RefusalReason, Refused, Request, TO_THE_END, WhenBusy},
    cut::{BackendChoice, Cut, CutId, CutRequest, CutStatus, nodes_in_force},
    events::Payload,
};
use netsplit_spec::policy::{NodePlan, Plan};

#[derive(Default)]
pub(super) struct SandboxCuts {
    /// The last partition, until it ends.
    partition: Option<Partition>,
    /// The other cuts that were made and not reverted.
    others: BTreeSet<CutId>,
    /// The cuts that are meant for all nodes, such as an isolation.
    covering: BTreeSet<CutId>,
    /// Whether this process can use eBPF. `None` before the first partition.
    has_ebpf: Option<bool>,
}

struct Partition {
    id: CutId,
    nodes: Vec<NodePlan>,
    enforced: EnforcedBy,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum EnforcedBy {
    Datapaths,
    PreparedSets,
    Agent,
}

impl SandboxCuts {
    /// Puts a partition in force in place of the last one. After an error in the request, the last one stays.
    pub(super) fn partition(
        &mut self,
        order: CutOrder,
        nodes: &mut Nodes,
        agent: &dyn Agent,
    ) -> Result<CutId, Refused> {
        let (mut request, id) = (order.request, CutId::random());
        let planned = request.plan.nodes.clone();
        if let Some(old) = &self.partition {
            request.replace(&old.id, &old.nodes, nodes.inventory());
        }
        let enforced = self.begin(&id, request.clone(), nodes, agent)?;
        let old = self.partition.replace(Partition { id: id.clone(), nodes: planned, enforced });
        if order.covers_all_nodes {
            self.note_covering(&id);
        }
        let Some(old) = old else { return Ok(id) };
        self.covering.remove(&old.id);
        match old.enforced {
            EnforcedBy::PreparedSets => end_in_sets(&old.id, nodes)?,
            EnforcedBy::Datapaths if enforced == EnforcedBy::Datapaths && request.replaces.is_some() => {}
            EnforcedBy::Datapaths => {
                let without_rules = old.nodes.into_iter().map(|node| NodePlan { rules: Vec::new(), ..node });
                let plan = Plan { description: String::new(), nodes: without_rules.collect() };
                apply_in_sandbox(&CutRequest { plan, replaces: Some(old.id), ..request }, &id)?;
            }
            EnforcedBy::Agent => drop(revert_by_agent(&old.id, agent)?),
        }
        Ok(id)
    }

    fn begin(
        &mut self,
        id: &CutId,
        request: CutRequest,
        nodes: &mut Nodes,
        agent: &dyn Agent,
    ) -> Result<EnforcedBy, Refused> {
        let parts = request.plan.nodes.iter().filter(|node| !node.rules.is_empty());
        let parts: Option<Vec<_>> = parts.map(|node| Some((&node.target, PeerCut::of_node(node)?))).collect();
        let has_ebpf = *self.has_ebpf.get_or_insert_with(|| why_nft().is_none());
        match parts {
            Some(_) if has_ebpf && matches!(request.choice, BackendChoice::Auto | BackendChoice::Tc) => {
                match apply_in_sandbox(&request, id) {
                    Ok(()) => return Ok(EnforcedBy::Datapaths),
                    // The agent tries nft, and says why.
                    Err(CutError::Datapath { .. }) => {}
                    Err(error) => return Err(error.into()),
                }
            }
            // The sets decide before all other cuts, and lose their counters with their lease.
            Some(parts) if self.others.is_empty() && request.lease == LEASE && is_for_nft(request.choice) => {
                for (target, part) in parts {
                    let Some(node) = nodes.iter_mut().find(|node| node.target == *target) else { continue };
                    let begun = node.table.begin(
                        (id, &request.plan.description),
                        part,
                        LEASE,
                        request.replaces.as_ref(),
                    );
                    if let Err(error) = begun {
                        end_in_sets(id, nodes)?;
                        return Err(cannot("change a node's rules")(error));
                    }
                }
                return Ok(EnforcedBy::PreparedSets);
            }
            _ => {}
        }
        apply_by_agent(CutRequest { id: Some(id.clone()), ..request }, agent)?;
        Ok(EnforcedBy::Agent)
    }

    pub(super) fn apply(
        &mut self,
        order: CutOrder,
        nodes: &mut Nodes,
        agent: &dyn Agent,
    ) -> Result<CutId, Refused> {
        let CutOrder { mut request, replaces, covers_all_nodes } = order;
        if let Some(old) = &replaces {
            request.replace(old, &nodes_in_force(old, &self.status(nodes, agent)?)?, nodes.inventory());
        }
        let id = apply_by_agent(request, agent)?;
        self.note_begun(&id);
        if covers_all_nodes {
            self.note_covering(&id);
        }
        if let Some(old) = &replaces {
            self.revert(old, nodes, agent)?;
        }
        Ok(id)
    }

    /// Notes a cut that the agent has put in force.
    pub(super) fn note_begun(&mut self, id: &CutId) {
        self.others.insert(id.clone());
    }

    pub(super) fn note_covering(&mut self, id: &CutId) {
        self.covering.insert(id.clone());
    }

    /// Refuses a new node while a cut is in force that is meant for all nodes. It would reach each side.
    pub(super) fn check_new_node(&self, name: &str, nodes: &Nodes, agent: &dyn Agent) -> Result<(), Refused> {
        if self.covering.is_empty() {
            return Ok(());
        }
        match self.status(nodes, agent)?.iter().find(|part| !part.expired && self.covering.contains(&part.id))
        {
            None => Ok(()),
            Some(CutStatus { id, description, .. }) => Err(wrong(format!(
                "the new node {name} would reach each side of the cut {id} ({description}); create the node before that cut, which needs no \
                 program, or end the cut first"
            ))),
        }
    }

    /// Notes that a cut has ended on all its nodes.
    fn note_ended(&mut self, id: &CutId) {
        self.others.remove(id);
        self.covering.remove(id);
        self.partition.take_if(|partition| partition.id == *id);
    }

    /// Returns whether the prepared sets enforce this cut.
    pub(super) fn is_in_sets(&self, id: &CutId) -> bool {
        self.partition
            .as_ref()
            .is_some_and(|partition| partition.id == *id && partition.enforced == EnforcedBy::PreparedSets)
    }

    /// Reads all cuts from the kernel, in the order in which they decide.
    pub(super) fn status(&self, nodes: &Nodes, agent: &dyn Agent) -> Result<Vec<CutStatus>, Refused> {
        let mut all = status_of_sets(nodes)?;
        let is_only_in_sets =
            self.partition.as_ref().is_none_or(|partition| partition.enforced == EnforcedBy::PreparedSets);
        if !is_only_in_sets || !self.others.is_empty() {
            all.extend(agent.call::<Vec<CutStatus>>(Request::Status, TO_THE_END)?);
        }
        Ok(all)
    }

    /// Ends a cut, and returns its last status. There is none if it had ended before.
    pub(super) fn revert(
        &mut self,
        id: &CutId,
        nodes: &mut Nodes,
        agent: &dyn Agent,
    ) -> Result<Vec<CutStatus>, Refused> {
        let ended = if self.is_in_sets(id) {
            let last = status_of_sets(nodes);
            end_in_sets(id, nodes)?;
            last?
        } else {
            revert_by_agent(id, agent)?
        };
        self.note_ended(id);
        Ok(ended)
    }

    /// Ends all cuts, and returns their last status. An error does not keep the others in force.
    pub(super) fn revert_all(
        &mut self,
        nodes: &mut Nodes,
        agent: &dyn Agent,
    ) -> Result<Vec<CutStatus>, Refused> {
        let ids: Vec<_> =
            self.partition.iter().map(|partition| &partition.id).chain(&self.others).cloned().collect();
        let outcomes: Vec<_> = ids.iter().map(|id| self.revert(id, nodes, agent)).collect();
        Ok(outcomes.into_iter().collect::<Result<Vec<_>, _>>()?.concat())
    }

    /// Also counts a cut that its time limit has ended, until the next cut removes it.
    ///
    /// Fails if a cut is not in force everywhere, because the test would take that time for part of its fault.
    pub(super) fn hits(&self, id: Option<&CutId>, nodes: &Nodes, agent: &dyn Agent) -> Result<u64, Refused> {
        let mut parts = self.status(nodes, agent)?;
        if let Some(id) = id {
            parts.retain(|part| part.id == *id);
            if parts.is_empty() {
                return Err(CutError::NoSuchCut(id.clone()).into());
            }
        }
        if let Some(place) = parts.iter().flat_map(CutStatus::unenforced).next() {
            return Err(wrong(format!("a cut is not in force everywhere: {}", place.in_words())));
        }
        Ok(packets(&parts))
    }

    pub(super) fn heal(
        &mut self,
        id: Option<&CutId>,
        nodes: &mut Nodes,
        agent: &dyn Agent,
    ) -> Result<u64, Refused> {
        let Some(id) = id else { return Ok(packets(&self.revert_all(nodes, agent)?)) };
        match self.revert(id, nodes, agent)?.as_slice() {
            [] => Err(CutError::NoSuchCut(id.clone()).into()),
            ended => Ok(packets(ended)),
        }
    }
}

fn is_for_nft(choice: BackendChoice) -> bool {
    matches!(choice, BackendChoice::Auto | BackendChoice::Nft)
}

fn packets(parts: &[CutStatus]) -> u64 {
    parts.iter().flat_map(|part| &part.rules).map(|rule| rule.packets).sum()
}

fn apply_by_agent(request: CutRequest, agent: &dyn Agent) -> Result<CutId, Refused> {
    let id = agent.call(Request::Prepare(Box::new(request), WhenBusy::Wait), TO_THE_END)?;
    Ok(agent.call::<Cut>(Request::Commit(id), TO_THE_END)?.id)
}

fn revert_by_agent(id: &CutId, agent: &dyn Agent) -> Result<Vec<CutStatus>, Refused> {
    match agent.call(Request::Revert(id.clone(), CutNodes::All), TO_THE_END) {
        Err(refused) if refused.reason == RefusalReason::NoSuchCut => Ok(Vec::new()),
        ended => ended,
    }
}

pub(super) fn status_of_sets(nodes: &Nodes) -> Result<Vec<CutStatus>, Refused> {
    let mut all = Vec::new();
    for node in nodes.iter().filter(|node| node.table.has_cuts()) {
        let parts = within(&node.target, || node.table.status(INTERFACE)).map_err(cannot("enter a node"))?;
        all.extend(parts.map_err(cannot("read a node's rules"))?);
    }
    Ok(all)
}

fn end_in_sets(id: &CutId, nodes: &mut Nodes) -> Result<(), Refused> {
    nodes.iter_mut().try_for_each(|node| node.table.end(id)).map_err(cannot("change a node's rules"))
}
