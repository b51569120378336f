//! Pods and containers, whose addresses can change during a run.

use super::{
    attempt::{Attempt, EarlyEnd},
    listening::mark_ports_without_a_server,
    typos::likely_typos,
};
use netsplit_base::errors::in_a_line;
use netsplit_protocol::{
    agent::{Agent, Request, TO_THE_END},
    events::Event,
};
use netsplit_spec::{
    cluster::{Inventory, Misplaced, PodAddresses, Target},
    policy::{
        AddressSurvey, Found, Lookup, Plan, Policy, ResolveError, Roles, Targets, WrittenRule, resolve,
        resolve_asking,
    },
    proof::{CutDoubt, DoubtKind},
};

/// A plan, and the addresses with which it was made.
pub(super) struct Located {
    pub(super) plan: Plan,
    /// The inventory with these addresses.
    pub(super) inventory: Inventory,
    pub(super) addresses: PodAddresses,
    /// The roles, with all that the hosts have said.
    pub(super) roles: Roles,
    pub(super) survey: AddressSurvey,
    pub(super) written: Vec<WrittenRule>,
    typos: Vec<String>,
}

fn look_up(agent: &dyn Agent, on: &Target, lookup: &Lookup) -> Result<Vec<Found>, String> {
    agent.call(Request::LookUp(on.clone(), lookup.clone()), TO_THE_END).map_err(|refused| in_a_line(&refused))
}

/// Resolves a policy of a run, and asks the hosts for names and ways.
pub(crate) fn resolve_by(
    agent: &dyn Agent,
    policy: &Policy,
    cluster: &Inventory,
    roles: &mut Roles,
) -> Result<Plan, ResolveError> {
    let targets = Targets { cluster: Some(cluster), local: Target::Local };
    resolve_asking(policy, &targets, roles, |on, lookup| look_up(agent, on, lookup))
}

impl Located {
    /// Resolves a policy with the addresses that the record shows.
    fn new(
        agent: Option<&dyn Agent>,
        policy: &Policy,
        roles: &Roles,
        first: &Inventory,
        events: &[Event],
    ) -> Result<Self, EarlyEnd> {
        let addresses = addresses_after(first, events);
        let inventory = first.with_addresses(&addresses);
        let mut roles = roles.clone();
        let plan = match agent {
            Some(agent) => resolve_by(agent, policy, &inventory, &mut roles),
            None => resolve(policy, &Targets { cluster: Some(&inventory), local: Target::Local }, &roles),
        };
        let plan = plan.map_err(|error| EarlyEnd::Failed(in_a_line(&error)))?;
        let targets = Targets { cluster: Some(&inventory), local: Target::Local };
        let survey = agent.map(|agent| {
            roles.survey_addresses(policy, &plan, &targets, |on, lookup| look_up(agent, on, lookup))
        });
        let mut written = policy.as_written(&plan, &targets, &roles);
        if let Some(agent) = agent {
            mark_ports_without_a_server(&mut written, policy, &inventory, &|on, lookup| {
                look_up(agent, on, lookup)
            });
        }
        // Without an agent, the caller only polls for the pods.
        let typos = if agent.is_some() { likely_typos(policy, &inventory) } else { Vec::new() };
        Ok(Self { survey: survey.unwrap_or_default(), written, typos, plan, inventory, addresses, roles })
    }

    /// Returns what a reader has to know of the cut: ways to the nodes that are unknown or stay open, those that `app` loses with its node, and
    /// likely typos.
    pub(super) fn doubts(&self) -> Vec<CutDoubt> {
        let cluster = &self.inventory;
        let of_app = self.roles.ways_cut(&self.plan, cluster).into_iter().filter(|(node, _)| {
            cluster.why_no_client().is_none()
                && cluster.node(node).is_some_and(|it| it.transport == *cluster.written_from())
        });
        let of_app = of_app.map(|(node, way)| {
            DoubtKind::ClientsLoseWay.saying(format!(
                "netsplit's clients run on {node}, so they also lose {way} until the cut ends; `from` in [client] names a host outside the cluster"
            ))
        });
        let claimed = cluster.claimable_address().and_then(|address| self.plan.lets_claim(address));
        self.roles
            .unknown_ways()
            .into_iter()
            .chain(of_app)
            .chain(self.survey.doubts.clone())
            .chain(claimed.map(|what| DoubtKind::ClaimableAddress.saying(what)))
            .chain(self.typos.iter().map(|what| DoubtKind::LikelyTypo.saying(what)))
            .collect()
    }

    /// Returns a pod without an address that has rules, or that rules name.
    fn lacks(&self) -> Option<&str> {
        self.addresses.missing().into_iter().find(|pod| self.concerns(pod))
    }

    fn concerns(&self, pod: &str) -> bool {
        let named = self.addresses.of_machine(pod).map(Into::into);
        let mut peers = self.plan.nodes.iter().flat_map(|node| &node.rules).flat_map(|rule| &rule.peers);
        self.plan.nodes.iter().any(|node| node.node == pod) || peers.any(|peer| Some(*peer) == named)
    }
}

impl Attempt<'_> {
    /// Resolves a policy with today's addresses. Waits for the pods that it needs.
    pub(super) fn locate(&mut self, policy: &Policy, roles: &Roles) -> Result<Located, EarlyEnd> {
        let (inventory, agent) = (self.inventory, self.agent);
        // A pod that is not there cannot be asked.
        let before = Located::new(None, policy, roles, inventory, self.live.events());
        if before.is_ok_and(|located| located.lacks().is_some()) {
            self.wait(self.waits.for_health(inventory), |events| {
                !Located::new(None, policy, roles, inventory, events).is_ok_and(|now| now.lacks().is_some())
            })?;
        }
        let located = Located::new(Some(agent), policy, roles, inventory, self.live.events())?;
        match located.lacks() {
            Some(pod) => {
                Err(EarlyEnd::Failed(format!("the cut needs the pod of {pod}, which has no address")))
            }
            None => Ok(located),
        }
    }

    /// Fails if a container has started again with another address. Cuts, clients and observers would go on with the old one.
    pub(super) fn check_containers(&self) -> Result<(), EarlyEnd> {
        let machines = self.inventory.machines().into_iter();
        let containers: Vec<_> =
            machines.filter(|it| matches!(it.transport, Target::Container(_))).cloned().collect();
        if containers.is_empty() {
            return Ok(());
        }
        match self.agent.call(Request::Locate(containers), TO_THE_END) {
            Ok(Some(Misplaced { node, address, .. })) => Err(EarlyEnd::Failed(format!(
                "netsplit has lost {node}, whose container no longer has the address {address}. Give the container a fixed address, \
                 and run `netsplit discover` again with `--force`"
            ))),
            _ => Ok(()),
        }
    }

    /// Fails if a pod that a plan names has moved while the plan was put in force. The verdict sees only later moves.
    pub(super) fn check_located(&mut self, located: &Located) -> Result<(), EarlyEnd> {
        self.live.look(self.progress);
        let now = addresses_after(self.inventory, self.live.events());
        let mut moved =
            now.present().filter(|(pod, address)| located.addresses.of_machine(pod) != Some(*address));
        match moved.find(|(pod, _)| located.concerns(pod)) {
            Some((pod, _)) => {
                Err(EarlyEnd::Failed(format!("the pod of {pod} was replaced while the cut was made")))
            }
            None => Ok(()),
        }
    }
}

fn addresses_after(first: &Inventory, events: &[Event]) -> PodAddresses {
    let mut addresses = PodAddresses::of(first);
    for event in events {
        event.note_pod_address(&mut addresses);
    }
    addresses
}
