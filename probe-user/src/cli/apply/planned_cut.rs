//! What `netsplit apply` does before it cuts: it makes the plan, connects to the hosts, and builds the request.

use std::time::Duration;

use super::Args;
use crate::{
    agents::{Asker, agent_on, check_whereabouts, look_up_in_passing, refused},
    cli::{output::say, planned::in_force},
};
use netsplit_judge::runner::typos_of;
use netsplit_model::{
    agent::{Agent, Request, TO_THE_END},
    cluster::{Inventory, Target},
    cut::{BackendChoice, CutRehearsal, CutRequest, CutStatus},
    policy::{AddressSurvey, Lookup, Plan, Policy, Roles, too_large},
    proof::planned_edges,
    traffic::WrittenRule,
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

impl<'a> PlannedCut<'a> {
    /// Resolves the policy. Fails if it does not fit into the tables of the eBPF programs.
    pub(super) fn new(args: &'a Args, policy: &'a Policy) -> miette::Result<Self> {
        let (cluster, sites) = args.policy.inventory(policy)?;
        let asker = if args.dry_run { Asker::for_a_preview() } else { Asker::for_a_cut() };
        let (plan, roles) = args.policy.plan(policy, cluster.as_ref(), &sites, asker)?;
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
        if !self.args.prove {
            machines.retain(|machine| self.plan.nodes.iter().any(|planned| planned.node == machine.name));
        } else if let Some(cluster) = &self.cluster {
            // Probes start on the peers, so the command enters these, too.
            targets.extend(cluster.nodes.iter().map(|node| &node.transport));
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

    pub(super) fn request(&self, agent: &dyn Agent, lease: Duration) -> miette::Result<CutRequest> {
        let (args, cluster) = (self.args, self.cluster.as_ref());
        // Only probes need the earlier cuts. If an error here matters, apply itself reports it later.
        let earlier: Vec<CutStatus> =
            if args.prove { agent.call(Request::Status, TO_THE_END).unwrap_or_default() } else { Vec::new() };
        let probed = self.roles.without_further_addresses(&self.plan, cluster);
        Ok(CutRequest {
            id: None,
            plan: self.plan.clone(),
            edges: planned_edges(&probed, cluster, &in_force(&earlier)),
            lease,
            choice: args.backend,
            flavour: args.tc,
            cut_own_session: args.cut_own_session,
            protect: args.protect.all(cluster)?,
        })
    }

    pub(super) fn rules_as_written(&self) -> Vec<WrittenRule> {
        self.policy.as_written(&self.plan, &self.args.policy.targets(self.cluster.as_ref()), &self.roles)
    }
}
