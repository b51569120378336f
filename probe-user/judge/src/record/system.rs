//! The seam between the record and the kinds of system: when a cluster is healthy.

use super::{View, writing};
use netsplit_model::{
    events::{ClientWrite, CommandResult, Event, EventKind, LostAgent, NodeRole, PortState},
    system::SystemKind,
};

/// Returns what the cluster of these nodes lacks to be healthy after these events: what [its view lacks](View::lacks), and a fresh
/// acknowledged write if a client writes. Commits can wait for a standby while everything else looks well. `ordered` must be in order.
pub(crate) fn lacks_now(ordered: &[&Event], nodes: &[&str]) -> Vec<String> {
    let view = View::after(ordered.iter().copied());
    let mut lacks = view.lacks(nodes);
    let is_gone = ordered.iter().any(|event| event.after::<LostAgent>().is_some_and(|lost| lost.observer));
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

impl View {
    /// Returns whether the cluster of these nodes is healthy: it lacks [nothing](Self::lacks).
    pub fn healthy(&self, nodes: &[&str]) -> bool {
        self.lacks(nodes).is_empty()
    }

    /// Returns, in words, what this cluster lacks to be healthy. Conditions that are not watched are ignored.
    pub fn lacks(&self, nodes: &[&str]) -> Vec<String> {
        let own = match self.kind {
            SystemKind::Patroni => self.lacks_under_patroni(nodes),
            SystemKind::Postgres => [self.lacks_by_roles(nodes), self.lacks_by_sql(nodes)].concat(),
            SystemKind::Commands | SystemKind::Nodes => self.lacks_by_roles(nodes),
        };
        self.kubernetes.lacks().chain(own).collect()
    }

    /// In a healthy cluster, one node leads, all others follow, and `ready` succeeds on each.
    fn lacks_by_roles(&self, nodes: &[&str]) -> Vec<String> {
        let mut lacks = Vec::new();
        match self.roles.leaders()[..] {
            [] if !self.roles.is_empty() => lacks.push("no node leads".to_owned()),
            [] | [_] => {}
            ref several => lacks.push(format!("{} say that they lead", several.join(" and "))),
        }
        for node in nodes {
            match self.roles.of(node) {
                Some(NodeRole::Leader | NodeRole::Follower) => {}
                Some(other) => lacks.push(format!("{node} is {other}")),
                None if self.roles.is_empty() => {}
                None => lacks.push(format!("{node}: not seen yet")),
            }
            let ready = self.commands.get(&((*node).to_owned(), CommandResult::READY.to_owned()));
            lacks.extend(
                ready
                    .filter(|it| it.exit != Some(0))
                    .map(|it| format!("{node} is not ready: {}", it.outcome())),
            );
        }
        lacks
    }

    /// Each PostgreSQL accepts clients, and each standby streams. A standby has its manager's name on the primary, so only its own word counts.
    fn lacks_by_sql(&self, nodes: &[&str]) -> Vec<String> {
        let mut lacks: Vec<_> = self
            .unserved_leader()
            .map(|leader| format!("{leader} leads, but HAProxy has no primary"))
            .into_iter()
            .collect();
        for node in nodes {
            let port = self.ports.get(*node).filter(|port| **port != PortState::Accepts);
            lacks.extend(port.map(|port| format!("{node}: its PostgreSQL port: {port}")));
            if self.roles.of(node) == Some(&NodeRole::Follower) && self.denies_streaming(node) {
                lacks.push(format!("{node}: it does not stream"));
            }
        }
        lacks
    }
}
