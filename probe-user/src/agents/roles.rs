//! Asks a cluster which node has which role.

use std::collections::BTreeSet;

use super::{connect, other_hosts};
use netsplit_agent::Local;
use netsplit_fleet::{Fleet, FleetMember};
use netsplit_protocol::{
    agent::{Agent, Refused, Request, TO_THE_END},
    events::EventSink,
};
use netsplit_spec::{
    cluster::{Inventory, Observer, Target},
    policy::Roles,
};

/// Returns which node has which role, as it is seen from outside. If the inventory has no `[observer]`, and one node cannot say that, asks
/// the next one. If no attempt succeeds, returns the refusal of the first.
pub(crate) fn roles_of(cluster: &Inventory) -> Result<Roles, Refused> {
    let hosts = other_hosts(cluster.nodes.iter().map(|node| &node.transport));
    // Each host runs `role` only on its own nodes.
    let has_role_command = cluster.system.as_ref().is_some_and(|system| system.role.is_some());
    if has_role_command && !hosts.is_empty() {
        return ask_all_hosts(cluster, &hosts);
    }

    let first = cluster.observed_from();
    let refusal = match ask_from(cluster, first) {
        Ok(roles) => return Ok(roles),
        Err(refusal) => refusal,
    };
    if cluster.observer.is_none() {
        for node in &cluster.nodes {
            if node.transport != *first
                && let Ok(roles) = ask_from(cluster, &node.transport)
            {
                return Ok(roles);
            }
        }
    }
    if !hosts.is_empty()
        && !cluster.profile().lead.is_in_store
        && let Ok(roles) = ask_all_hosts(cluster, &hosts)
    {
        return Ok(roles);
    }
    Err(refusal)
}

/// Asks the agent of one place, which observes the whole cluster from there.
fn ask_from(cluster: &Inventory, place: &Target) -> Result<Roles, Refused> {
    let cluster = Inventory { observer: Some(Observer { transport: place.clone() }), ..cluster.clone() };
    let events = EventSink::discard();
    let agent: Box<dyn Agent> = if place.is_here() {
        Box::new(Local::of(cluster, None, events))
    } else {
        FleetMember::connect(place, Some(cluster.as_seen_elsewhere()), true, events, None)?.into_agent()
    };
    agent.call(Request::Roles, TO_THE_END)
}

/// Asks the agents of these hosts and of this machine together. Fails if one of the hosts cannot be reached.
fn ask_all_hosts(cluster: &Inventory, hosts: &BTreeSet<Target>) -> Result<Roles, Refused> {
    let events = EventSink::discard();
    let mut members = Vec::new();
    for (_, connected) in connect(hosts, Some(cluster), true, &events, None) {
        members.push(connected?);
    }
    members.push(FleetMember::here(Local::of(cluster.clone(), None, events.clone())));
    let fleet: &dyn Agent = &Fleet::new(members, Some(cluster), events);
    fleet.call(Request::Roles, TO_THE_END)
}
