//! When a cluster is healthy. Runs, labs and the live view all ask this.

use std::time::Duration;

use crate::{
    Coverage, View, app,
    patroni::{Patroni, Postgres},
    writing,
};
use netsplit_model::{
    clock::BootInstant,
    events::{ClientWrite, CommandResult, Event, EventKind, GapCause, NodeRole},
    system::SystemKind,
};

/// Returns what the cluster of these nodes lacks to be healthy after these events: what [its view lacks](View::lacks), and a fresh
/// acknowledged write if a client writes. Commits can wait for a standby while everything else looks well. `ordered` must be in order.
pub fn lacks_now(ordered: &[&Event], nodes: &[&str]) -> Vec<String> {
    let view = View::after(ordered.iter().copied());
    let mut lacks = view.lacks(nodes);
    let is_gone = Coverage::of(ordered)
        .gaps(&app())
        .any(|gap| gap.until.is_none() && gap.cause == GapCause::Connection);
    let writes = !is_gone && ordered.iter().any(|event| event.kind() == EventKind::Write);
    if writes && writing(ordered).is_none() {
        // The words of a system's own command show what is wrong with it.
        let last = ordered
            .iter()
            .rev()
            .find_map(|event| event.after::<ClientWrite>())
            .filter(|_| view.kind.profile().is_probed_by_writes);
        let why = last
            .and_then(|write| write.error.as_ref())
            .map(|error| format!(" ({error})"))
            .unwrap_or_default();
        lacks.push(format!("the client's writes are not acknowledged{why}"));
    }
    lacks
}

/// Which of the things that a cluster lacks are said.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Said {
    All,
    /// See [`View::lacks_for_a_live_view`].
    Live,
}

/// When a kind of system is healthy. The defaults need only the nodes' roles.
pub(crate) trait Healthy {
    /// Returns what the cluster lacks that is no matter of a single node.
    fn cluster_lacks(&self, view: &View, _nodes: &[&str], _said: Said) -> Vec<String> {
        let of_roles = match view.roles.leaders()[..] {
            [] if !view.roles.is_empty() && !view.roles.iter().any(|(_, role)| role.takes_writes()) => {
                Some("no node leads".to_owned())
            }
            [] | [_] => None,
            ref several => Some(format!("{} say that they lead", several.join(" and "))),
        };
        of_roles.into_iter().chain(view.lacks_of_proxy()).collect()
    }

    fn node_lacks(&self, view: &View, node: &str) -> Vec<String> {
        view.lacks_of_role(node)
    }

    /// Returns whether the node leads or replicates.
    fn is_well(&self, view: &View, node: &str) -> bool {
        self.node_lacks(view, node).is_empty()
    }
}

struct ByRoles;

impl Healthy for ByRoles {}

fn rules(kind: SystemKind) -> &'static dyn Healthy {
    match kind {
        SystemKind::Patroni => &Patroni,
        SystemKind::Postgres => &Postgres,
        SystemKind::Commands | SystemKind::Nodes => &ByRoles,
    }
}

impl View {
    /// Returns whether the cluster of these nodes is healthy: it lacks [nothing](Self::lacks).
    pub fn healthy(&self, nodes: &[&str]) -> bool {
        self.lacks(nodes).is_empty()
    }

    /// Returns, in words, what this cluster lacks to be healthy. Conditions that are not watched are ignored.
    pub fn lacks(&self, nodes: &[&str]) -> Vec<String> {
        self.lacking(nodes, Said::All)
    }

    /// Does the same without two writable nodes, which a live view shows by itself, and without a leader key that was not read yet.
    pub fn lacks_for_a_live_view(&self, nodes: &[&str]) -> Vec<String> {
        self.lacking(nodes, Said::Live)
    }

    fn lacking(&self, nodes: &[&str], said: Said) -> Vec<String> {
        let rules = rules(self.kind);
        let of_nodes = nodes.iter().flat_map(|node| rules.node_lacks(self, node));
        self.kubernetes.lacks().chain(rules.cluster_lacks(self, nodes, said)).chain(of_nodes).collect()
    }

    /// Returns what the cluster lacks that is no matter of a single node.
    pub fn lacks_as_a_whole(&self, nodes: &[&str]) -> Vec<String> {
        rules(self.kind).cluster_lacks(self, nodes, Said::All)
    }

    pub(crate) fn lacks_of_proxy(&self) -> Option<String> {
        let leads = self.kind.profile().lead.does;
        self.unserved_leader().map(|leader| format!("{leader} {leads}, but HAProxy has no primary"))
    }

    /// Returns whether the node serves as it does in a healthy cluster: it [takes part](Self::takes_part), and leads or replicates.
    pub fn serves(&self, node: &str) -> bool {
        rules(self.kind).is_well(self, node) && self.takes_part(node) && !self.unseen.contains(node)
    }

    /// In a healthy cluster, each node says a role, and `ready` succeeds on it.
    pub(crate) fn lacks_of_role(&self, node: &str) -> Vec<String> {
        let role = match self.roles.of(node) {
            Some(role) if role.is_up() => None,
            Some(other) => Some(format!("{node} is {other}")),
            None => (!self.roles.is_empty()).then(|| format!("{node}: not seen yet")),
        };
        let ready = self.commands.get(&(node.to_owned(), CommandResult::READY.to_owned()));
        let ready =
            ready.filter(|it| it.exit != Some(0)).map(|it| format!("{node} is not ready: {}", it.outcome()));
        role.into_iter().chain(ready).collect()
    }
}

/// What is wrong with a cluster in a way that waiting does not mend.
#[derive(Debug, Default)]
pub struct Hopeless {
    /// Since when it has been so without a change, and what it is.
    since: Option<(BootInstant, Vec<String>)>,
}

impl Hopeless {
    /// For how long a command must have had no result, for the same reason.
    const STEADY: Duration = Duration::from_secs(10);

    /// Takes a look at a cluster that is not healthy. Returns the fix, if the description of its system is most likely wrong.
    pub fn after(&mut self, view: &View, failover: Duration, now: BootInstant) -> Option<&'static str> {
        let is_described = matches!(view.kind, SystemKind::Commands | SystemKind::Nodes);
        let roles =
            view.roles.iter().filter(|(_, role)| is_described && matches!(role, NodeRole::Unknown(_)));
        let mut broken: Vec<_> = roles.map(|(node, role)| format!("{node} {role}")).collect();
        broken.extend(view.commands.values().filter(|it| it.exit.is_none()).map(CommandResult::outcome));
        let (wrong, limit, fix) = match view.roles.leaders() {
            _ if !broken.is_empty() => (broken, Self::STEADY, "correct the command in [system]"),
            leaders if leaders.len() > 1 => {
                let fix = if is_described {
                    "name the shards in `groups`, or let `role` print `peer` for equals and `none` for a node without data"
                } else {
                    "repair it, or name a node without data in `witnesses`"
                };
                (leaders.into_iter().map(str::to_owned).collect(), failover.max(Self::STEADY), fix)
            }
            _ => (Vec::new(), Duration::MAX, ""),
        };
        self.since.take_if(|(_, known)| *known != wrong);
        let (since, _) = self.since.get_or_insert((now, wrong));
        (now.since(*since) >= limit).then_some(fix)
    }
}
