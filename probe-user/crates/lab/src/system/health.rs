//! Finds out whether a system's lab is healthy, and repairs it.

use std::{
    collections::BTreeMap,
    iter::repeat,
    thread,
    time::{Duration, Instant},
};

use super::{
    SystemLab,
    servers::{named, runs},
    sql,
};
use crate::{HostStatus, LabError, LabStatus, Machine, create::BEAT};
use netsplit_agent::Local;
use netsplit_base::threads::at_once;
use netsplit_history::{View, named_by_group, role_in_groups};
use netsplit_host::{Ended, Process, Shell};
use netsplit_protocol::{
    agent::{Agent, Request, TO_THE_END},
    events::{CommandResult, Event, EventSink, NodeRole, OfKind, Source, roles_said_by},
};
use netsplit_spec::cluster::{Healed, Inventory, Node, Server};

/// For how many times `failover` a repair waits. A cluster that is not healthy by then needs an operator, such as one with two primaries.
const FAILOVERS: u32 = 3;

/// The shortest time for which a repair waits, because servers also have to start.
const SHORTEST_WAIT: Duration = Duration::from_secs(15);

/// The state of the cluster at one moment.
pub(super) struct Health {
    /// The view of each group.
    pub views: Vec<View>,
    /// What differs from a healthy cluster, in words.
    pub problems: Vec<String>,
}

impl SystemLab<'_> {
    pub(super) fn health(&self) -> Health {
        let mut of_all: Vec<_> =
            at_once(&self.cluster.nodes, |node| self.ready(node)).into_iter().flatten().collect();
        if self.cluster.profile().knows(Server::Postgres) {
            of_all.extend(sql::ask(&self.cluster, &self.layout.target(Machine::MON)));
        }
        let view = |group: &Inventory| {
            let own: Vec<_> = roles(group).into_iter().map(|(node, role)| seen_on(&node, role)).collect();
            View { kind: self.cluster.kind(), ..View::after(of_all.iter().chain(&own)) }
        };
        let views: Vec<_> = self.cluster.by_group().iter().map(view).collect();
        let groups = self.cluster.groups().iter().copied().map(Some).chain(repeat(None));
        let lacks: Vec<_> =
            groups.zip(&views).map(|(name, view)| (name, view.lacks(&self.cluster.names()))).collect();
        let mut problems = named_by_group(&lacks);
        problems.extend(self.cluster.nodes.iter().flat_map(|node| self.idle_servers(node)));
        Health { views, problems }
    }

    fn ready(&self, node: &Node) -> Option<Event> {
        let system = self.cluster.system.as_ref()?;
        let ended = Shell::on(&self.cluster, node).run(system.ready.as_ref()?, system.patience(), &|| false);
        Some(seen_on(&node.name, Ended::result(CommandResult::READY, ended)))
    }

    /// Names the servers of a node that do not run or are paused. A lab has to restore them, even if the cluster does not miss them.
    fn idle_servers(&self, node: &Node) -> Vec<String> {
        let of_server = |server| match Process::of(server, node) {
            Ok(process) => process.is_paused().then(|| format!("{} is paused", named(server, node))),
            Err(_) => (!runs(server, node)).then(|| format!("{} does not run", named(server, node))),
        };
        self.servers(node).into_iter().filter_map(of_server).collect()
    }

    /// Starts the servers that do not run, and waits until the cluster is healthy.
    pub(crate) fn heal(
        &self,
        began: Instant,
        mut repaired: Vec<String>,
        patience: Duration,
        stop: &(dyn Fn() -> bool + Sync),
    ) -> Result<Healed, LabError> {
        for node in &self.cluster.nodes {
            let started = self.start_missing(node)?;
            repaired.extend(started.into_iter().map(|server| format!("started {}", named(server, node))));
        }
        let patience = patience.min(SHORTEST_WAIT.max(FAILOVERS * self.cluster.failover()));
        while !stop() {
            let problems = self.health().problems;
            if problems.is_empty() {
                return Ok(Healed { took: began.elapsed(), repaired });
            }
            if began.elapsed() > patience {
                let name = self.layout.name().clone();
                return Err(LabError::Unhealthy { name, waited_s: patience.as_secs(), problems });
            }
            thread::sleep(BEAT);
        }
        Err(LabError::NotHealed)
    }

    pub(crate) fn status(&self) -> LabStatus {
        let views = self.health().views;
        let roles = views.iter().take(1).flat_map(|view| view.roles.iter());
        let roles = roles.map(|(node, role)| (node.to_owned(), role.clone())).collect();
        let machines = self.cluster.nodes.iter().cloned().chain(self.machine(Machine::MON.name));
        let hosts = machines.map(|node| {
            let pid = |server| Process::of(server, &node).ok().map(|process| process.pid());
            HostStatus {
                name: node.name.clone(),
                address: node.address.to_string(),
                namespace: node.transport.to_string(),
                role: role_in_groups(&node.name, self.cluster.groups(), &views),
                servers: self.servers(&node).into_iter().map(|it| (it.word().to_owned(), pid(it))).collect(),
                ..HostStatus::default()
            }
        });
        LabStatus {
            schema: 1,
            name: self.layout.name().to_string(),
            inventory: self.layout.inventory().display().to_string(),
            leader: roles_said_by(&roles).leader,
            system: Some(self.cluster.name().to_owned()),
            problems: self.cluster.nodes.iter().flat_map(|node| self.idle_servers(node)).collect(),
            hosts: hosts.collect(),
            ..LabStatus::default()
        }
    }
}

fn roles(cluster: &Inventory) -> BTreeMap<String, NodeRole> {
    if cluster.system.as_ref().is_none_or(|system| system.role.is_none()) {
        return BTreeMap::new();
    }
    let agent: &dyn Agent = &Local::of(cluster.clone(), None, EventSink::discard());
    agent.call(Request::NodeRoles, TO_THE_END).unwrap_or_else(|refused| {
        let unknown = |node: &Node| (node.name.clone(), NodeRole::Unknown(refused.to_string()));
        cluster.nodes.iter().map(unknown).collect()
    })
}

pub(super) fn seen_on(node: &str, what: impl OfKind) -> Event {
    Event::now(Some(node), Source::System, None, what)
}
