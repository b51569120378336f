//! How a search reaches agents, and who hears of its progress.

use std::{collections::BTreeSet, time::Duration};

use crate::agents::{agent_at_guess, agent_on, reachable_of};
use netsplit_agent::Local;
use netsplit_protocol::{
    agent::{Agent, Refused},
    events::EventSink,
};
use netsplit_spec::cluster::{Inventory, Target};

/// The receiver of notices for the operator. Several threads can call it at the same time.
pub(crate) type Notify<'a> = &'a (dyn Fn(&str) + Sync);

pub(crate) struct Context<'a> {
    pub hosts: &'a dyn Hosts,
    pub notify: Notify<'a>,
}

impl Context<'_> {
    pub(super) fn notify(&self, notice: &str) {
        (self.notify)(notice);
    }
}

/// A source of agents. A search learns only from its answers which hosts it has to ask next.
pub(crate) trait Hosts: Sync {
    /// Connects to a target that is known, as [`agent_on`] does.
    fn known(&self, target: &Target, cluster: Option<&Inventory>) -> Result<Box<dyn Agent>, Refused>;

    /// Connects to a target that may not exist, as [`agent_at_guess`] does.
    fn guessed(&self, target: &Target, patience: &mut Duration) -> Result<Box<dyn Agent>, Refused>;

    /// Returns this machine's agent for a cluster.
    fn here(&self, cluster: &Inventory) -> Box<dyn Agent>;

    /// Returns an agent that knows the cluster, and so can read its machine at this target.
    fn reading(&self, _: &Target, cluster: &Inventory) -> Result<Box<dyn Agent>, Refused> {
        Ok(self.here(cluster))
    }
}

/// This machine, and the hosts behind SSH and `kubectl`.
pub(crate) struct RealHosts;

impl Hosts for RealHosts {
    fn known(&self, target: &Target, cluster: Option<&Inventory>) -> Result<Box<dyn Agent>, Refused> {
        agent_on(&[target], cluster)
    }

    fn guessed(&self, target: &Target, patience: &mut Duration) -> Result<Box<dyn Agent>, Refused> {
        agent_at_guess(target, patience)
    }

    fn here(&self, cluster: &Inventory) -> Box<dyn Agent> {
        Box::new(Local::of(cluster.clone(), None, EventSink::discard()))
    }

    fn reading(&self, target: &Target, cluster: &Inventory) -> Result<Box<dyn Agent>, Refused> {
        if target.is_here() {
            return Ok(self.here(cluster));
        }
        let (agent, mut refused) =
            reachable_of(&BTreeSet::from([target.clone()]), cluster, &EventSink::discard());
        refused.pop().map_or(Ok(agent), |(_, why)| Err(why))
    }
}
