//! Watches who connects to whom: in silence, while clients write, and through a failover.
//!
//! A packet does not say which program sent it. So netsplit runs none of a system's commands on the nodes meanwhile, and no probe.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use super::{
    Layout, LeaderIs, Shape, Survey,
    flows::{Flows, Phase},
    scenario::CutScenario,
    sets::has,
};
use crate::policy_run::RunTimes;
use crate::runner::{Cluster, order_of_clients, resolve_by};
use netsplit_base::{
    clock::{BootInstant, sleep},
    errors::Failure,
    threads::lock,
};
use netsplit_protocol::{
    agent::{self, Agent, Connection, CutNodes, Request, StopCheck, TO_THE_END, Watching, WhenBusy},
    cut::{Cut, CutId, CutRequest, CutStatus, TcFlavour},
    events::{Event, EventSink, NodeRole},
};
use netsplit_scenario::draft::policy_text;
use netsplit_spec::{
    cluster::Server,
    policy::{self, Roles},
};

/// The pause between two questions for the leader.
const PAUSE: Duration = Duration::from_millis(500);

/// How long the clients may take to begin.
const READY: Duration = Duration::from_secs(30);

/// What a survey watches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Surveyed {
    /// Only calm times. It makes no fault.
    Calm,
    /// Also a failover: it cuts the leader off, with these times.
    AlsoAFailover(RunTimes),
}

/// Returns the machines with their roles now. Waits for a leader as long as a run does.
pub fn layout_now(cluster: &Cluster<'_>, stop: &StopCheck<'_>) -> Result<Layout, Failure> {
    let inventory = cluster.connect.locate(cluster.inventory)?;
    let agent = cluster.connect.connect(&inventory, EventSink::discard())?;
    Ok(layout_by(&*agent, &Cluster { inventory: &inventory, ..*cluster }, stop)?.0)
}

/// Returns the connections that are open now.
pub fn connections_now(cluster: &Cluster<'_>, stop: &StopCheck<'_>) -> Result<Vec<Connection>, Failure> {
    let agent = cluster.connect.connect(&cluster.connect.locate(cluster.inventory)?, EventSink::discard())?;
    Ok(agent.call(Request::Connections(Duration::ZERO), stop)?)
}

fn layout_by(
    agent: &dyn Agent,
    cluster: &Cluster<'_>,
    stop: &StopCheck<'_>,
) -> Result<(Layout, Roles), Failure> {
    let inventory = cluster.inventory;
    let deadline = BootInstant::now() + inventory.detection() + Duration::from_mins(1);
    let (roles, node) = loop {
        let why = match agent.call::<Roles>(Request::Roles, stop) {
            Ok(roles) if let Some(leader) = roles.leader.clone() => break (roles, leader),
            Ok(_) => "no node leads, or two do".into(),
            Err(refused) => refused.into(),
        };
        if stop() || BootInstant::now() > deadline {
            return Err(why);
        }
        sleep(PAUSE);
    };
    let tags = if inventory.profile().knows(Server::Patroni) {
        agent.call::<agent::Survey>(Request::Survey { node, servers: Vec::new() }, stop)?.tags
    } else {
        BTreeMap::new()
    };
    Ok((Layout::of(inventory, &roles, &tags), roles))
}

/// Watches a cluster. `tell` gets what netsplit does meanwhile.
pub fn survey(
    cluster: &Cluster<'_>,
    what: Surveyed,
    stop: &StopCheck<'_>,
    tell: &mut dyn FnMut(&str),
) -> Result<Survey, Failure> {
    let inventory = &cluster.connect.locate(cluster.inventory)?;
    let cluster = &Cluster { inventory, ..*cluster };
    let agent = cluster.connect.connect(inventory, EventSink::discard())?;
    let (machines, roles) = layout_by(&*agent, cluster, stop)?;
    let old_leader = roles.leader.clone().unwrap_or_default();
    let node_roles =
        || agent.call::<BTreeMap<String, NodeRole>>(Request::NodeRoles, stop).unwrap_or_default();
    let leader_is = if inventory.profile().knows(Server::Postgres) {
        LeaderIs::Writable
    } else if node_roles().get(&old_leader) == Some(&NodeRole::Peer) {
        LeaderIs::Peer
    } else {
        LeaderIs::Leader
    };
    let mut survey = Survey {
        machines,
        seen_tags: BTreeMap::new(),
        leader_is,
        flows: Vec::new(),
        has_seen_a_failover: false,
    };

    let watch = |span| agent.call::<Vec<Connection>>(Request::Connections(span), stop);
    let calm = (inventory.failover() / 4).clamp(Duration::from_secs(3), Duration::from_secs(15));
    tell("watching who connects to whom");
    let mut phases = vec![(Phase::Quiet, watch(calm)?)];
    let clients = start_clients(cluster, &roles, stop)?;
    phases.push((Phase::Writing, watch(calm)?));
    survey.seen_tags = Flows::new(inventory, &survey.machines, None).differences(&phases);
    survey.machines = survey.machines.with_tags(&survey.seen_tags);
    let mut new_leader = None;
    if let Surveyed::AlsoAFailover(times) = what
        && !stop()
    {
        tell("cutting the leader off, to watch the connections of a failover");
        let cut = isolate_leader(&*agent, cluster, &survey, roles, times)?;
        phases.push((Phase::Failover, watch(Duration::from_secs(times.hold_s))?));
        // A leader that is cut off may still say that it leads.
        let is_new = |(node, role): &(String, NodeRole)| *node != old_leader && *role == NodeRole::Leader;
        let by_store =
            || agent.call::<Roles>(Request::Roles, stop).ok()?.leader.filter(|it| *it != old_leader);
        new_leader = node_roles().into_iter().find(is_new).map(|(node, _)| node).or_else(by_store);
        agent.call::<Vec<CutStatus>>(Request::Revert(cut, CutNodes::All), TO_THE_END)?;
        phases.push((Phase::Healed, watch(2 * calm)?));
        // Peers go on without a new leader.
        survey.has_seen_a_failover = new_leader.is_some() || leader_is == LeaderIs::Peer;
    }
    clients.call::<()>(Request::EndWatch { last_check: calm }, TO_THE_END)?;
    if stop() {
        return Err("interrupted".into());
    }
    let mut flows = Flows::new(inventory, &survey.machines, new_leader.as_deref());
    for (phase, connections) in &phases {
        flows.add(*phase, connections);
    }
    Ok(Survey { flows: flows.into_sorted(), ..survey })
}

/// Starts the clients that run on no machine of the cluster. They end with the returned agent.
fn start_clients<'c>(
    cluster: &Cluster<'c>,
    roles: &Roles,
    stop: &StopCheck<'_>,
) -> Result<Box<dyn Agent + 'c>, Failure> {
    let mut inventory = cluster.inventory.clone();
    if let Some(system) = &mut inventory.system {
        (system.role, system.ready) = (None, None);
    }
    let events = Arc::new(Mutex::new(Vec::<Event>::new()));
    let kept = Arc::clone(&events);
    let agent = cluster.connect.connect(&inventory, EventSink::to(move |event| lock(&kept).push(event)))?;
    agent.call::<()>(Request::Watch(Watching::Run), stop)?;
    let mut others = inventory.clients_of_run(roles)?;
    others.retain(|client| client.plan.machine.is_none());
    let deadline = BootInstant::now() + READY;
    loop {
        // The agent's answer can overtake its events.
        let seen = agent.call::<()>(Request::Seen { within: PAUSE }, stop);
        let order = order_of_clients(&others, &lock(&events));
        if let (Ok(()), Some(order)) = (&seen, order) {
            agent.call::<()>(Request::StartClients(order), stop)?;
            return Ok(agent);
        }
        if stop() || BootInstant::now() > deadline {
            seen?;
            return Err("netsplit's client did not begin to write; `netsplit doctor` says why".into());
        }
        sleep(PAUSE / 5);
    }
}

/// Cuts the leader from all other machines. The cut ends with the agent, at the latest.
fn isolate_leader(
    agent: &dyn Agent,
    cluster: &Cluster<'_>,
    survey: &Survey,
    mut roles: Roles,
    times: RunTimes,
) -> Result<CutId, Failure> {
    let layout = &survey.machines;
    let leader = layout.leader().and_then(|leader| layout.index_of(&leader.name)).ok_or("no node leads")?;
    let shape = &Shape::Links(layout.links().into_iter().filter(|link| has(*link, leader)).collect());
    let text =
        policy_text(&CutScenario { survey, shape, layout, times, then: None }.rules(cluster.inventory));
    let (inventory, cutting) = (cluster.inventory, cluster.cutting);
    let protect = cutting.protected(inventory);
    let request = CutRequest {
        id: None,
        plan: resolve_by(agent, &policy::parse("the leader alone", &text)?, inventory, &mut roles)?,
        lease: Duration::from_secs(times.hold_s + 30),
        choice: cutting.choice,
        flavour: TcFlavour::default(),
        cut_own_session: false,
        protect,
        edges: Vec::new(),
        replaces: None,
    };
    let id: CutId = agent.call(Request::Prepare(Box::new(request), WhenBusy::Wait), TO_THE_END)?;
    Ok(agent.call::<Cut>(Request::Commit(id), TO_THE_END)?.id)
}
