//! The seam between the record and the kinds of system: when a cluster is healthy.

use crate::{Coverage, View, app, writing};
use netsplit_model::{
    events::{ClientWrite, CommandResult, Event, EventKind, GapCause, Inside, NodeRole, PortState},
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
            .filter(|_| !view.kind.has_sql());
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
        let of_node = |node: &&str| match self.kind {
            SystemKind::Patroni => Vec::from_iter(self.member_lacks(node)),
            SystemKind::Postgres => [self.lacks_of_role(node), self.lacks_of_server(node)].concat(),
            SystemKind::Commands | SystemKind::Nodes => self.lacks_of_role(node),
        };
        self.kubernetes
            .lacks()
            .chain(self.lacking_as_a_whole(nodes, said))
            .chain(nodes.iter().flat_map(of_node))
            .collect()
    }

    /// Returns what the cluster lacks that is no matter of a single node.
    pub fn lacks_as_a_whole(&self, nodes: &[&str]) -> Vec<String> {
        self.lacking_as_a_whole(nodes, Said::All)
    }

    fn lacking_as_a_whole(&self, nodes: &[&str], said: Said) -> Vec<String> {
        if self.kind == SystemKind::Patroni {
            return self.lacks_under_patroni(nodes, said);
        }
        let of_roles = match self.roles.leaders()[..] {
            [] if !self.roles.is_empty() => Some("no node leads".to_owned()),
            [] | [_] => None,
            ref several => Some(format!("{} say that they lead", several.join(" and "))),
        };
        of_roles.into_iter().chain(self.lacks_of_proxy()).collect()
    }

    pub(crate) fn lacks_of_proxy(&self) -> Option<String> {
        // A node keeps the leader key for a while, also without power.
        let leads = if self.kind == SystemKind::Patroni { "has the leader key" } else { "leads" };
        self.unserved_leader().map(|leader| format!("{leader} {leads}, but HAProxy has no primary"))
    }

    /// Returns whether the node serves as it does in a healthy cluster: it [takes part](Self::takes_part), and leads or replicates.
    pub fn serves(&self, node: &str) -> bool {
        let is_well = match self.kind {
            SystemKind::Patroni => self.holder().is_some_and(|leader| {
                // A leader that was started again has its key before it takes writes.
                let is_read_only = |inside: &Option<Inside>| !inside.as_ref().is_some_and(Inside::writable);
                let waits = leader == node
                    && !self.standby_cluster
                    && self.inside_now(node).is_some_and(is_read_only);
                !waits && self.node_lacks(node, Some(leader)).is_empty()
            }),
            SystemKind::Postgres => {
                self.lacks_of_role(node).is_empty() && self.lacks_of_server(node).is_empty()
            }
            SystemKind::Commands | SystemKind::Nodes => self.lacks_of_role(node).is_empty(),
        };
        is_well && self.takes_part(node) && !self.unseen.contains(node)
    }

    /// In a healthy cluster, each node leads or follows, and `ready` succeeds on it.
    fn lacks_of_role(&self, node: &str) -> Vec<String> {
        let role = match self.roles.of(node) {
            Some(NodeRole::Leader | NodeRole::Follower) => None,
            Some(other) => Some(format!("{node} is {other}")),
            None => (!self.roles.is_empty()).then(|| format!("{node}: not seen yet")),
        };
        let ready = self.commands.get(&(node.to_owned(), CommandResult::READY.to_owned()));
        let ready =
            ready.filter(|it| it.exit != Some(0)).map(|it| format!("{node} is not ready: {}", it.outcome()));
        role.into_iter().chain(ready).collect()
    }

    /// Each PostgreSQL accepts clients, and each standby streams. A standby has its manager's name on the primary, so only its own word counts.
    fn lacks_of_server(&self, node: &str) -> Vec<String> {
        let port = self.ports.get(node).filter(|port| **port != PortState::Accepts);
        let is_cut_off = self.roles.of(node) == Some(&NodeRole::Follower) && self.denies_streaming(node);
        let port = port.map(|port| format!("{node}: its PostgreSQL port: {port}"));
        port.into_iter().chain(is_cut_off.then(|| format!("{node}: it does not stream"))).collect()
    }
}
