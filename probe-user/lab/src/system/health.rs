//! Finds out whether a system's lab is healthy, and repairs it.

use std::{
    collections::BTreeMap,
    thread,
    time::{Duration, Instant},
};

use super::{
    SystemLab,
    servers::{named, runs},
    sql,
};
use crate::{HostStatus, LabError, LabMachine, LabStatus, create::BEAT};
use netsplit_agent::{
    Local,
    host::{Process, Shell},
};
use netsplit_model::{
    agent::{Agent, Request, TO_THE_END},
    at_once,
    cluster::{Healed, Node},
    events::{EventSink, NodeRole},
    policy::Roles,
};

/// For how many times `failover` a repair waits. A cluster that is not healthy by then needs an operator, such as one with two primaries.
const FAILOVERS: u32 = 3;

/// The shortest time for which a repair waits, because servers also have to start.
const SHORTEST_WAIT: Duration = Duration::from_secs(15);

/// The state of the cluster at one moment.
pub(super) struct Health {
    /// What each node says of itself. Empty if the system has no `role`.
    roles: BTreeMap<String, NodeRole>,
    /// What differs from a healthy cluster, in words.
    pub problems: Vec<String>,
}

impl SystemLab<'_> {
    pub(super) fn health(&self) -> Health {
        let (roles, of_replication) = if self.cluster.kind().has_sql() {
            sql::ask(&self.cluster, &self.layout.target(LabMachine::Mon))
        } else {
            (self.roles(), Vec::new())
        };
        let of_nodes = at_once(&self.cluster.nodes, |node| self.problems_of(node)).concat();
        Health { problems: [problems_in(&roles), of_replication, of_nodes].concat(), roles }
    }

    fn roles(&self) -> BTreeMap<String, NodeRole> {
        if self.cluster.why_no_roles().is_some() {
            return BTreeMap::new();
        }
        let agent: &dyn Agent = &Local::of(self.cluster.clone(), None, EventSink::discard());
        agent.call(Request::NodeRoles, TO_THE_END).unwrap_or_else(|refused| {
            let unknown = |node: &Node| (node.name.clone(), NodeRole::Unknown(refused.to_string()));
            self.cluster.nodes.iter().map(unknown).collect()
        })
    }

    /// Names the servers of a node that do not run or are paused, and a `ready` that fails.
    fn problems_of(&self, node: &Node) -> Vec<String> {
        let of_server = |server| match Process::of(server, node) {
            Ok(process) => process.is_paused().then(|| format!("{} is paused", named(server, node))),
            Err(_) => (!runs(server, node)).then(|| format!("{} does not run", named(server, node))),
        };
        let of_ready = self.cluster.system.as_ref().and_then(|system| {
            let ended =
                Shell::on(&self.cluster, node).succeed(system.ready.as_ref()?, system.patience(), &|| false);
            Some(format!("`ready` on {} {}", node.name, ended.err()?))
        });
        self.servers(node).into_iter().filter_map(of_server).chain(of_ready).collect()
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
        let Health { roles, problems } = self.health();
        let machines = self.cluster.nodes.iter().cloned().chain(self.machine(LabMachine::Mon.name()));
        let hosts = machines.map(|node| {
            let pid = |server| Process::of(server, &node).ok().map(|process| process.pid());
            HostStatus {
                name: node.name.clone(),
                address: node.address.to_string(),
                namespace: node.transport.to_string(),
                role: roles.get(&node.name).map(|role| word(role).to_owned()),
                servers: self.servers(&node).into_iter().map(|it| (it.word().to_owned(), pid(it))).collect(),
                ..HostStatus::default()
            }
        });
        LabStatus {
            schema: 1,
            name: self.layout.name().to_string(),
            inventory: self.layout.inventory().display().to_string(),
            leader: Roles::said_by(&roles).leader,
            system: Some(self.cluster.name().to_owned()),
            healthy: problems.is_empty(),
            problems,
            hosts: hosts.collect(),
            ..LabStatus::default()
        }
    }
}

fn word(role: &NodeRole) -> &'static str {
    match role {
        NodeRole::Leader => "leader",
        NodeRole::Follower => "follower",
        NodeRole::Down(_) => "down",
        NodeRole::Unknown(_) => "unknown",
    }
}

/// Returns what differs from one leader and only followers, in words.
fn problems_in(roles: &BTreeMap<String, NodeRole>) -> Vec<String> {
    let leaders: Vec<_> =
        roles.iter().filter(|(_, role)| **role == NodeRole::Leader).map(|(name, _)| name.as_str()).collect();
    let of_leaders = match leaders[..] {
        [] if !roles.is_empty() => Some("no node says that it leads".to_owned()),
        [] | [_] => None,
        _ => Some(format!("several nodes say that they lead: {}", leaders.join(", "))),
    };
    let of_nodes = roles.iter().filter_map(|(name, role)| match role {
        NodeRole::Leader | NodeRole::Follower => None,
        NodeRole::Down(why) => Some(format!("{name} is down: {why}")),
        NodeRole::Unknown(why) => Some(format!("the role of {name} is unknown: {why}")),
    });
    of_leaders.into_iter().chain(of_nodes).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_healthy_cluster_has_one_leader_and_only_followers() {
        use NodeRole::{Down, Follower, Leader, Unknown};
        for (roles, problems) in [
            (vec![], ""),
            (vec![Follower, Leader], ""),
            (vec![Follower, Follower], "no node says that it leads"),
            (vec![Leader, Leader], "several nodes say that they lead: a, b"),
            (vec![Leader, Down("refused".to_owned())], "b is down: refused"),
            (vec![Unknown("late".to_owned()), Leader], "the role of a is unknown: late"),
        ] {
            let roles = ["a", "b"].map(str::to_owned).into_iter().zip(roles).collect();
            assert_eq!(problems_in(&roles).join("; "), problems);
        }
    }
}
