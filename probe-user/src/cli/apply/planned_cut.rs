//! What `netsplit apply` does before it cuts: it makes the plan, connects to the hosts, and builds the request.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ipnet::IpNet;

use super::Args;
use crate::{
    agents::{Asker, agent_on, check_whereabouts, look_up_in_passing, refused, why_nft},
    cli::{
        hidden::{addresses_of, is_machine_of, places_of},
        output::say,
        planned::in_force,
    },
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::{
    agent::{Agent, Request, TO_THE_END},
    cut::{
        BackendChoice, Cut, CutId, CutRehearsal, CutRequest, CutStatus, mark_hidden, nodes_in_force,
        overriding_cuts,
    },
};
use netsplit_run::runner::typos_of;
use netsplit_spec::{
    cluster::{Inventory, Target},
    policy::{AddressSurvey, Direction, Lookup, NodePlan, Plan, Policy, Roles, WrittenRule, too_large},
    proof::{PlannedEdge, edges_to_prove, planned_edges},
};

/// A policy that is resolved for its cluster.
pub(super) struct PlannedCut<'a> {
    args: &'a Args,
    policy: &'a Policy,
    /// `None` if the policy needs no cluster, and the operator names none.
    pub(super) cluster: Option<Inventory>,
    pub(super) plan: Plan,
    roles: Roles,
}

/// The cuts that were in force before the new one.
#[derive(Default)]
pub(super) struct EarlierCuts {
    cuts: Vec<CutStatus>,
    /// The addresses of their targets, and of those of the new cut.
    addresses: BTreeMap<Target, Vec<IpNet>>,
}

impl EarlierCuts {
    /// Returns the rules that a packet meets before those of a new cut on these targets. There, an arrival meets eBPF before nft, and a
    /// departure meets nft before eBPF.
    fn met_before(&self, targets: &[&Target], by_nft: bool) -> Vec<NodePlan> {
        let mut all = in_force(&self.cuts);
        for (node, cut) in all.iter_mut().zip(&self.cuts) {
            if cut.is_by_nft() == by_nft || !targets.contains(&&cut.target) {
                continue;
            }
            let first = if by_nft { Direction::In } else { Direction::Out };
            node.rules.retain(|rule| [first, Direction::Both].contains(&rule.direction));
            for rule in &mut node.rules {
                rule.direction = first;
            }
        }
        all
    }
}

impl<'a> PlannedCut<'a> {
    /// Resolves the policy. Fails if it does not fit into the tables of the eBPF programs.
    pub(super) fn new(args: &'a Args, policy: &'a Policy) -> miette::Result<Self> {
        let cluster = args.policy.inventory(policy)?;
        let asker = if args.dry_run { Asker::for_a_preview() } else { Asker::for_a_cut() };
        let (plan, roles) = args.policy.plan(policy, cluster.as_ref(), asker)?;
        // nft has no such tables.
        if args.backend != BackendChoice::Nft
            && let Some((why, fix)) = too_large(&[policy], cluster.as_ref())
        {
            miette::bail!(help = fix, "the cut does not fit: {why}");
        }
        Ok(Self { args, policy, cluster, plan, roles })
    }

    /// Returns the agent of all places that the command enters. Fails if a machine is not where the inventory says.
    pub(super) fn connect(&self) -> miette::Result<Box<dyn Agent>> {
        let mut machines = self.cluster.as_ref().map_or_default(Inventory::machines);
        let mut targets = self.targets();
        let edges = if self.args.prove { self.edges(&[]) } else { Vec::new() };
        for probe in edges.iter().filter_map(|edge| edge.probe.as_ref().ok()) {
            targets.push(&probe.from);
            targets.extend(&probe.server);
        }
        if !self.args.prove && self.args.replace.is_none() {
            machines.retain(|machine| self.plan.nodes.iter().any(|planned| planned.node == machine.name));
        } else if let Some(cluster) = &self.cluster {
            // Probes start on the peers, so the command enters these, too.
            targets.extend(cluster.nodes.iter().map(|node| &node.transport));
            if self.args.replace.is_some() {
                targets.extend(machines.iter().map(|machine| &machine.transport));
            }
        }
        check_whereabouts(machines)?;
        agent_on(&targets, self.cluster.as_ref()).map_err(refused)
    }

    /// Returns where the rules are enforced.
    fn targets(&self) -> Vec<&Target> {
        self.plan.nodes.iter().map(|node| &node.target).collect()
    }

    /// Warns of the peers' addresses that the plan leaves open, and if it lets a node claim the virtual address. Returns the addresses that
    /// the peers have.
    pub(super) fn warn_of_addresses(&self) -> AddressSurvey {
        let cluster = self.cluster.as_ref();
        let survey = self.args.policy.survey_addresses(self.policy, &self.plan, cluster, &self.roles);
        if let Some(address) = cluster.and_then(Inventory::claimable_address)
            && let Some(warning) = self.plan.lets_claim(address)
        {
            say(&warning);
        }
        survey
    }

    /// Makes the checks of a dry run. Fails if the cut would end the SSH session or touch a protected address, and warns of likely
    /// typos.
    pub(super) fn rehearse(&self, agent: &dyn Agent) -> miette::Result<()> {
        let rehearsal = CutRehearsal {
            plan: self.plan.clone(),
            choice: None,
            cut_own_session: self.args.cut_own_session,
            protect: self.args.protect.all(self.cluster.as_ref())?,
        };
        agent.rehearse_cut(&rehearsal).map_err(|error| self.args.policy.refused(error))?;
        self.warn_of_typos(agent);
        Ok(())
    }

    fn warn_of_typos(&self, agent: &dyn Agent) {
        let targets = self.targets();
        let ask = |on: &Target, lookup: &Lookup| {
            if !targets.contains(&on) {
                return look_up_in_passing(on, lookup);
            }
            agent
                .call(Request::LookUp(on.clone(), lookup.clone()), TO_THE_END)
                .map_err(|refused| refused.said)
        };
        for sentence in typos_of(self.policy, self.cluster.as_ref(), &targets, &ask) {
            say(&format!("Warning: {sentence}"));
        }
    }

    /// Returns the nodes of the cut that `--replace` names. Fails if that is not in force.
    pub(super) fn replaced(&self, agent: &dyn Agent) -> miette::Result<Vec<NodePlan>> {
        let Some(id) = &self.args.replace else { return Ok(Vec::new()) };
        let cuts: Vec<CutStatus> = agent.call(Request::Status, TO_THE_END).map_err(refused)?;
        nodes_in_force(id, &cuts).map_err(refused)
    }

    /// Reads the cuts in force on the machines of the cluster and on the plan's targets. The new cut can close the way to them.
    pub(super) fn earlier_cuts(&self, agent: &dyn Agent) -> EarlierCuts {
        let (cluster, targets) = (self.cluster.as_ref(), self.targets());
        if !self.args.prove && cluster.is_none() {
            return EarlierCuts::default();
        }
        // If an error here matters, apply itself reports it later.
        let mut cuts: Vec<CutStatus> = agent.call(Request::Status, TO_THE_END).unwrap_or_default();
        cuts.retain(|cut| {
            let is_near = targets.contains(&&cut.target)
                || cluster.is_some_and(|cluster| is_machine_of(cluster, &cut.target));
            is_near && !cut.expired && self.args.replace.as_ref() != Some(&cut.id)
        });
        let mut addresses = BTreeMap::new();
        if cluster.is_some() && !cuts.is_empty() {
            for target in cuts.iter().map(|cut| &cut.target).chain(targets) {
                addresses.entry(target.clone()).or_insert_with(|| addresses_of(agent, target));
            }
        }
        EarlierCuts { cuts, addresses }
    }

    /// Marks the rules of the new cut that earlier cuts on their senders hide. Returns the cuts that decide some of its other packets
    /// with another action.
    pub(super) fn mark_hidden(&self, cut: &mut Cut, earlier: EarlierCuts) -> BTreeSet<CutId> {
        let EarlierCuts { mut cuts, addresses } = earlier;
        cuts.retain(|cut| cut.deadline > BootInstant::now());
        cuts.extend(cut.nodes.iter().cloned());
        let known = |target: &Target| addresses.get(target).cloned().unwrap_or_default();
        let mut places = places_of(cuts, self.cluster.as_ref(), known);
        mark_hidden(&mut places);
        let overriding = overriding_cuts(&places, &cut.id);
        for marked in places.into_iter().flat_map(|place| place.cuts).filter(|part| part.id == cut.id) {
            if let Some(part) = cut.nodes.iter_mut().find(|part| part.node == marked.node) {
                *part = marked;
            }
        }
        overriding
    }

    /// Returns the edges of the plan. A machine is one peer, whatever addresses lead to it.
    fn edges(&self, earlier: &[NodePlan]) -> Vec<PlannedEdge> {
        let cluster = self.cluster.as_ref();
        let mut plan = self.roles.without_further_addresses(&self.plan, cluster);
        if !self.args.prove {
            return planned_edges(&plan, cluster, &[]);
        }
        let ways = cluster.map_or_default(|cluster| self.roles.ways_cut(&self.plan, cluster));
        let to_nodes: Vec<_> =
            ways.iter().flat_map(|(_, way)| &way.addresses).map(|it| IpNet::from(*it)).collect();
        for rule in plan.nodes.iter_mut().flat_map(|node| &mut node.rules) {
            if rule.peers.iter().any(|peer| !to_nodes.contains(peer)) {
                rule.peers.retain(|peer| !to_nodes.contains(peer));
            }
        }
        edges_to_prove(&plan, cluster, earlier)
    }

    pub(super) fn request(
        &self,
        agent: &dyn Agent,
        lease: Duration,
        earlier: &EarlierCuts,
        survey: &AddressSurvey,
    ) -> miette::Result<CutRequest> {
        let (args, cluster) = (self.args, self.cluster.as_ref());
        let mut met_first = Vec::new();
        if args.prove && !earlier.cuts.is_empty() {
            let by_nft = args.backend == BackendChoice::Nft || why_nft(agent, args.backend)?.is_some();
            met_first = earlier.met_before(&self.targets(), by_nft);
        }
        let mut edges = self.edges(&met_first);
        for doubt in self.roles.unknown_ways().iter().chain(&survey.doubts) {
            doubt.note_in(&mut edges);
        }
        Ok(CutRequest {
            id: None,
            plan: self.plan.clone(),
            edges,
            lease,
            choice: args.backend,
            flavour: args.tc,
            cut_own_session: args.cut_own_session,
            protect: args.protect.all(cluster)?,
            replaces: None,
        })
    }

    pub(super) fn rules_as_written(&self) -> Vec<WrittenRule> {
        self.policy.as_written(&self.plan, &self.args.policy.targets(self.cluster.as_ref()), &self.roles)
    }
}
