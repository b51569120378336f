//! The cuts that a run has in force. Dropping them reverts them.

use std::time::Duration;

use super::{attempt::ARRIVAL, cluster::Cluster, moves::Located};
use crate::recorder::Recorder;
use netsplit_base::{
    clock::{BootInstant, wait_until},
    errors::in_a_line,
    threads::at_once,
};
use netsplit_protocol::{
    agent::{Agent, CutNodes, RefusalReason, Refused, Request, TO_THE_END, WhenBusy},
    cut::{self, Cut, CutId, CutStatus, TcFlavour, hiding_all},
    events::{Applied, CutLinks, Event, Reverted, Source, Unenforced},
    explain::{close_paths, links, parties_of},
    traffic::mark_other_roles,
};
use netsplit_spec::{
    document::in_a_row,
    policy::{AddressSurvey, Lookup, NodePlan, Plan, WrittenCut},
    proof::{DoubtKind, PlannedEdge, planned_edges},
};

/// How long all peers of a cut may take to name their addresses. The next step waits for that.
const ADDRESS_CHECK: Duration = Duration::from_millis(500);

pub(super) struct Cuts<'run> {
    agent: &'run dyn Agent,
    pub(super) cluster: &'run Cluster<'run>,
    recorder: &'run Recorder,
    held: Vec<AppliedCut>,
}

struct AppliedCut {
    name: String,
    id: CutId,
    /// When its lease ends.
    deadline: BootInstant,
    /// The rules that it enforces on each node.
    nodes: Vec<NodePlan>,
    /// The length of the record before the cut.
    place: usize,
    survey: AddressSurvey,
    /// The names of the cuts that decided all its packets when it began.
    hidden_by: Vec<String>,
}

impl<'run> Cuts<'run> {
    pub(super) fn new(
        agent: &'run dyn Agent,
        cluster: &'run Cluster<'run>,
        recorder: &'run Recorder,
    ) -> Self {
        Self { agent, cluster, recorder, held: Vec::new() }
    }

    /// Applies a plan, and keeps the cut under this name.
    pub(super) fn apply(&mut self, name: &str, located: &Located, lease: Duration) -> Result<(), Refused> {
        let (Located { plan, inventory, addresses, .. }, cutting) = (located, self.cluster.cutting);
        let named = located.roles.without_further_addresses(plan, Some(inventory));
        let mut edges = planned_edges(&named, Some(inventory), &self.in_force());
        // A pod that is not there can neither send nor get a probe.
        edges.retain(|edge| !addresses.missing().contains(&edge.peer.as_str()));
        let doubts = located.doubts();
        // The record has the doubts as events. The kernel's copy of the edges is for `netsplit status`.
        let mut stored_edges = edges.clone();
        for doubt in &doubts {
            doubt.note_in(&mut stored_edges);
        }
        let protect = cutting.protected(inventory);
        let request = cut::CutRequest {
            id: None,
            plan: plan.clone(),
            lease,
            choice: cutting.choice,
            flavour: TcFlavour::default(),
            cut_own_session: false,
            protect,
            edges: stored_edges,
            replaces: None,
        };
        let parties = parties_of(&inventory.hosts(), inventory, plan, &located.roles);
        let mut paths = netsplit_paths::of_inventory(inventory);
        let links = close_paths(plan, &parties, &mut paths).and_then(|()| links(plan, &parties));
        let place = self.recorder.read(<[Event]>::len);
        let id: CutId = self.agent.call(Request::Prepare(Box::new(request), WhenBusy::Wait), TO_THE_END)?;
        let cut: Cut = self.agent.call(Request::Commit(id), TO_THE_END)?;
        let hidden_by = hiding_all(cut.nodes.iter().flat_map(|node| &node.rules));
        let hidden_by = hidden_by.iter().map(|id| self.name_of(id)).collect();
        // Keep the cut before anything else can fail.
        self.held.push(AppliedCut {
            name: name.to_owned(),
            id: cut.id.clone(),
            deadline: cut.deadline,
            nodes: plan.nodes.clone(),
            place,
            survey: located.survey.clone(),
            hidden_by,
        });
        self.record_applied(&cut, plan, &edges);
        let mut written = WrittenCut { cut: cut.id.to_string(), rules: located.written.clone() };
        for rule in &mut written.rules {
            mark_other_roles(rule, &paths, located.roles.leader.as_deref());
        }
        self.recorder.sink().send(Event::now(None, Source::Cut, None, written));
        if let Ok(links) = links {
            self.recorder.sink().send(Event::now(
                None,
                Source::Cut,
                None,
                CutLinks { cut: cut.id.to_string(), links, paths: Some(paths) },
            ));
        }
        for doubt in doubts {
            self.recorder.sink().send(Event::of_doubt(&cut.id, doubt));
        }
        self.agent.call(Request::Follow { cut: cut.id, edges }, TO_THE_END)
    }

    /// Reverts the cut with this name, or all. Returns what failed, each with the reason.
    ///
    /// A cut may have ended before, on some of its nodes or on all: with its lease, with a reset of the host, with its pod, or by an earlier request whose
    /// answer was lost. The record has each of these ends. If it has none, another command has ended the cut, and the run has failed.
    pub(super) fn revert(&mut self, name: Option<&str>) -> Vec<(String, Refused)> {
        let (wanted, kept) = std::mem::take(&mut self.held)
            .into_iter()
            .partition::<Vec<_>, _>(|held| name.is_none_or(|name| held.name == name));
        self.held = kept;
        let agent = self.agent;
        let revert =
            |held: &AppliedCut| agent.call(Request::Revert(held.id.clone(), CutNodes::All), TO_THE_END);
        // If a host of one cut does not answer, the other cuts must not stay in force meanwhile.
        let answers: Vec<Result<Vec<CutStatus>, Refused>> = at_once(&wanted, revert);
        let mut failed = Vec::new();
        for (held, answer) in wanted.into_iter().zip(answers) {
            let ended = match answer {
                Ok(ended) => ended,
                Err(refused) if refused.reason == RefusalReason::NoSuchCut => Vec::new(),
                // A new pod may not answer yet, and does not have the cut.
                Err(_) if self.went_with_a_pod(&held) => Vec::new(),
                Err(refused) => {
                    failed.push((
                        format!("{} cannot be reverted, and its time limit ends it", held.id),
                        refused,
                    ));
                    // The drop tries once more.
                    self.held.push(held);
                    continue;
                }
            };
            self.record_lease(&held, &ended);
            self.record_new_addresses(&held);
            self.record_if_hidden(&held, &ended);
            let nodes = self.ended_by_others(&held, &ended);
            if !nodes.is_empty() {
                let said = format!("it was no longer in force on {}", nodes.join(", "));
                let what = format!("another command has ended the cut {}", held.id);
                failed.push((what, Refused::of(RefusalReason::NoSuchCut, said)));
            }
        }
        failed
    }

    /// Returns the name that a step gave a cut, or else its id.
    fn name_of(&self, id: &CutId) -> String {
        let held = self.held.iter().find(|held| held.id == *id);
        held.map_or_else(|| id.to_string(), |held| format!("`{}`", held.name))
    }

    /// Records why a hidden cut has hit nothing. A scenario can hide a cut on purpose, so that it takes over from another one without a gap.
    fn record_if_hidden(&self, held: &AppliedCut, ended: &[CutStatus]) {
        let has_hit = ended.iter().flat_map(|part| &part.rules).any(|rule| rule.packets > 0);
        if held.hidden_by.is_empty() || ended.is_empty() || has_hit {
            return;
        }
        let earlier = in_a_row(&held.hidden_by, "and");
        let what = format!("`{}` was hidden, because {earlier} decided all its packets first", held.name);
        self.recorder.sink().send(Event::of_doubt(&held.id, DoubtKind::Hidden.saying(what)));
    }

    /// Records a lapse if a peer has got an address that the cut missed.
    fn record_new_addresses(&self, held: &AppliedCut) {
        let (agent, deadline) = (self.agent, BootInstant::now() + ADDRESS_CHECK);
        let outdated = held.survey.outdated_nodes(|machine| {
            // The record has each move of a pod.
            if machine.transport.pod().is_some() {
                return Vec::new();
            }
            let request = Request::LookUp(machine.transport.clone(), Lookup::Addresses);
            agent.call(request, &|| BootInstant::now() > deadline).unwrap_or_default()
        });
        let lapses = Unenforced::outdated_on(&held.id, outdated);
        for (node, lapse) in lapses {
            self.recorder.sink().send(Event::now(Some(&node), Source::Cut, None, lapse));
        }
    }

    /// If the lease of a cut is over, records that as the end on each node for which the record has none. `ended` has the last counters.
    fn record_lease(&self, held: &AppliedCut, ended: &[CutStatus]) {
        if BootInstant::now() < held.deadline {
            return;
        }
        for node in self.without_end(held) {
            let last = ended.iter().find(|last| last.node == node);
            let rules = last.map_or_default(|last| Reverted::of(last).rules);
            let reverted = Reverted { cut: held.id.to_string(), why: Reverted::LEASE.to_owned(), rules };
            let event = Event::now(Some(node), Source::Cut, None, reverted).seen_at(held.deadline);
            self.recorder.sink().send(event);
        }
    }

    /// Returns the nodes on which another command has ended a cut: they are not in `ended`, and the record gets no end for them soon.
    fn ended_by_others<'cut>(&self, held: &'cut AppliedCut, ended: &[CutStatus]) -> Vec<&'cut str> {
        let mut nodes = Vec::new();
        wait_until(ARRIVAL, Duration::from_millis(50), || {
            nodes = self.without_end(held);
            nodes.retain(|node| ended.iter().all(|last| last.node != *node));
            nodes.is_empty()
        });
        nodes
    }

    /// Returns the nodes for which the record has an end of a cut, each with the reason.
    fn ends(&self, held: &AppliedCut) -> Vec<(String, String)> {
        let id = held.id.to_string();
        let end = |event: &Event| {
            let reverted = event.after::<Reverted>().filter(|reverted| reverted.cut == id)?;
            Some((event.node.clone()?, reverted.why.clone()))
        };
        self.recorder.read(|events| events[held.place..].iter().filter_map(end).collect())
    }

    /// Returns the nodes of a cut for which the record has no end.
    fn without_end<'cut>(&self, held: &'cut AppliedCut) -> Vec<&'cut str> {
        let ends = self.ends(held);
        held.nodes
            .iter()
            .map(|node| &*node.node)
            .filter(|node| ends.iter().all(|(of, _)| of != node))
            .collect()
    }

    /// Returns whether the record has an end of a cut on all its nodes, and one of them is the end of a pod.
    fn went_with_a_pod(&self, held: &AppliedCut) -> bool {
        self.ends(held).iter().any(|(_, why)| why == Reverted::POD_GONE) && self.without_end(held).is_empty()
    }

    /// Returns whether every cut was reverted.
    pub(super) fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    /// Returns the rules of all cuts in force, the earliest first.
    pub(super) fn in_force(&self) -> Vec<NodePlan> {
        let now = BootInstant::now();
        self.held.iter().filter(|held| now < held.deadline).flat_map(|held| held.nodes.clone()).collect()
    }

    fn record_applied(&self, cut: &Cut, plan: &Plan, edges: &[PlannedEdge]) {
        for node in &plan.nodes {
            let status = cut.nodes.iter().find(|status| status.node == node.node);
            let hooks = status.map_or_default(|status| status.hooks.as_slice());
            let mut backends: Vec<_> =
                status.iter().flat_map(|status| &status.rules).map(|rule| rule.backend.to_string()).collect();
            backends.sort_unstable();
            backends.dedup();
            let applied = Applied {
                cut: cut.id.to_string(),
                deadline: cut.deadline,
                backend: backends.join("+"),
                hooks: hooks
                    .iter()
                    .map(|hook| format!("{} {} {}", hook.interface, hook.hook, hook.mode))
                    .collect(),
                rules: node.rules.clone(),
                edges: edges.iter().filter(|edge| edge.node == node.node).cloned().collect(),
                closed_sockets: cut.closed_sockets.get(&node.node).copied(),
                within_us: cut.within_us(),
                clock_error_us: cut.clock_error_us,
            };
            self.recorder.sink().send(Event::now(Some(&node.node), Source::Cut, None, applied));
        }
    }
}

impl Drop for Cuts<'_> {
    fn drop(&mut self) {
        for (what, refused) in self.revert(None) {
            tracing::error!(error = in_a_line(&refused), "{what}");
        }
    }
}
