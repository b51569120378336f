//! Pods and containers, whose addresses can change during a run.

use super::attempt::{Attempt, EarlyEnd};
use netsplit_model::{
    agent::{Request, TO_THE_END},
    causes::in_a_line,
    cluster::{Inventory, Misplaced, PodAddresses, Target},
    events::Event,
    policy::{Plan, Policy, Roles, Targets, resolve},
};

/// A plan, and the addresses with which it was made.
pub(super) struct Located {
    pub(super) plan: Plan,
    /// The inventory with these addresses.
    pub(super) inventory: Inventory,
    pub(super) addresses: PodAddresses,
}

impl Located {
    /// Resolves a policy with the addresses that the record shows.
    fn new(policy: &Policy, roles: &Roles, first: &Inventory, events: &[Event]) -> Result<Self, EarlyEnd> {
        let addresses = addresses_after(first, events);
        let inventory = first.with_addresses(&addresses);
        let targets = Targets { cluster: Some(&inventory), local: Target::Local };
        let plan = resolve(policy, &targets, roles).map_err(|error| EarlyEnd::Failed(in_a_line(&error)))?;
        Ok(Self { plan, inventory, addresses })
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
        let inventory = self.inventory;
        let mut located = Located::new(policy, roles, inventory, &self.live.events)?;
        if located.lacks().is_some() {
            self.wait(self.waits.for_health(inventory), |events| {
                !Located::new(policy, roles, inventory, events).is_ok_and(|now| now.lacks().is_some())
            })?;
            located = Located::new(policy, roles, inventory, &self.live.events)?;
        }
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
        let now = addresses_after(self.inventory, &self.live.events);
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
        addresses.take(event);
    }
    addresses
}
