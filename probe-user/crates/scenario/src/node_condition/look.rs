//! Checks whether a condition is true of a node.

use std::time::Duration;

use super::{ExpectedRole, ExpectedState, NodeCondition, ProcessState, Rest};
use crate::Evidence;
use netsplit_history::{FLAP, View};
use netsplit_protocol::events::{
    Inside, NodeRole, Observation, PortState, Streaming, WalReceiver, inside_in_words,
};
use netsplit_spec::cluster::Server;

impl NodeCondition {
    /// Returns whether the condition is true of the node; `None` if it is not seen. `start` is the view before the first cut or action.
    fn sees(&self, start: &View, view: &View, node: &str) -> Option<bool> {
        Some(match &self.state {
            ExpectedState::Server { proxy, up } => {
                view.servers.get(&(node.to_owned(), proxy.clone()))?.is_up() == *up
            }
            ExpectedState::Rest(wanted) => match (wanted, view.rest.get(node)?.status()) {
                (Rest::Status(wanted), Some(status)) => *wanted == status,
                (Rest::Any, Some(_)) | (Rest::Silent, None) => true,
                (Rest::Silent, Some(_)) | (Rest::Any | Rest::Status(_), None) => false,
            },
            ExpectedState::Port(meets) => {
                let state = view.ports.get(node)?;
                meets.iter().any(|meets| meets.is(state))
            }
            ExpectedState::MemberKey { present } => view.members.get(node)?.is_some() == *present,
            ExpectedState::Listed(listed) => listed.is(view.list.as_ref()?.members.get(node)),
            ExpectedState::Command(command) => {
                command.is(view.commands.get(&(node.to_owned(), command.text.clone()))?)?
            }
            ExpectedState::Role(wanted) => {
                *wanted
                    == match role(view, node)? {
                        NodeRole::Leader => ExpectedRole::Leader,
                        NodeRole::Follower => ExpectedRole::Follower,
                        NodeRole::Down(_) => ExpectedRole::Down,
                        NodeRole::Peer => ExpectedRole::Peer,
                        NodeRole::WithoutData => ExpectedRole::WithoutData,
                        NodeRole::Unknown(_) => return None,
                    }
            }
            ExpectedState::Replication { streaming } => streams(view, node)? == *streaming,
            ExpectedState::Inside { writable } => {
                view.inside_now(node)?.as_ref().is_some_and(Inside::writable) == *writable
            }
            ExpectedState::Process { server, state } => {
                let key = (node.to_owned(), *server);
                let now = view.processes.get(&key).filter(|_| !view.unseen.contains(node))?;
                let (now, then) = (*now, *start.processes.get(&key)?);
                match state {
                    ProcessState::Same => now.is_some() && now == then,
                    ProcessState::Another => now.is_some() && now != then,
                    ProcessState::Gone => now.is_none(),
                }
            }
        })
    }

    /// Describes the node's actual state in a few words.
    fn shown(&self, view: &View, node: &str) -> Option<String> {
        Some(match &self.state {
            ExpectedState::Server { proxy, .. } => {
                let server = view.servers.get(&(node.to_owned(), proxy.clone()))?;
                format!("{} ({})", server.status, server.check)
            }
            ExpectedState::Command(command) => {
                view.commands.get(&(node.to_owned(), command.text.clone()))?.outcome()
            }
            ExpectedState::Role(_) => role(view, node)?.to_string(),
            ExpectedState::Rest(_) => view.rest.get(node)?.to_string(),
            ExpectedState::Port(_) => view.ports.get(node)?.to_string(),
            ExpectedState::MemberKey { .. } => match view.members.get(node)? {
                Some(key) => format!("a key of a {}, {}", key.role, key.state),
                None => "no key".to_owned(),
            },
            ExpectedState::Listed(_) => match view.list.as_ref()?.members.get(node) {
                Some(row) => format!("{}, {}", row.role, row.state),
                None => "not listed".to_owned(),
            },
            ExpectedState::Replication { .. } => {
                let words = if streams(view, node)? { "streams" } else { "does not stream" };
                words.to_owned()
            }
            ExpectedState::Inside { .. } => inside_in_words(view.inside_now(node)?.as_ref()).to_owned(),
            ExpectedState::Process { server, .. } => match view.processes.get(&(node.to_owned(), *server))? {
                Some(pid) => format!("pid {pid}"),
                None => "no process".to_owned(),
            },
        })
    }

    /// Describes the actual state of every selected node, such as `pg1: read-only, pg2: writable`.
    pub(crate) fn shown_of(&self, view: &View, nodes: &[String]) -> String {
        let shown = nodes.iter().filter_map(|node| Some(format!("{node}: {}", self.shown(view, node)?)));
        shown.collect::<Vec<_>>().join(", ")
    }

    /// Returns whether the condition is true of all selected nodes; `None` if that is unknown, because one of them is not seen.
    pub(crate) fn all(&self, start: &View, view: &View, nodes: &[String]) -> Option<bool> {
        let mut all = Some(true);
        for node in nodes {
            match self.sees(start, view, node) {
                Some(true) => {}
                // One node is enough, even if others are not seen.
                Some(false) => return Some(false),
                None => all = None,
            }
        }
        all
    }

    /// Returns why a command or a role was last unknown on one of these nodes.
    pub(crate) fn why_unknown(&self, evidence: &Evidence<'_>, nodes: &[String]) -> Option<String> {
        let mut here = evidence
            .events
            .iter()
            .rev()
            .filter(|event| event.node.as_ref().is_some_and(|node| nodes.contains(node)));
        here.find_map(|event| match (&self.state, &event.observation) {
            (ExpectedState::Command(wanted), Observation::Command(is))
                if is.after.command == wanted.text && is.after.exit.is_none() =>
            {
                Some(is.after.said.clone())
            }
            (ExpectedState::Role(_), Observation::Role(is)) if let NodeRole::Unknown(why) = &is.after => {
                Some(why.clone())
            }
            _ => None,
        })
    }

    /// Returns whether the condition is true at the end of the record so far.
    pub(crate) fn now(&self, evidence: &Evidence<'_>) -> bool {
        let nodes = evidence.nodes_of(&self.node);
        !nodes.is_empty() && self.all(&evidence.start, &evidence.last, &nodes) == Some(true)
    }

    /// Returns how long the state may look different because of a failure of the probe, not of the cluster.
    pub(crate) fn flicker(&self, view: &View, nodes: &[String]) -> Duration {
        let is_read_only = |node: &String| matches!(view.inside_now(node), Some(Some(it)) if !it.writable());
        match self.state {
            ExpectedState::Rest(_) | ExpectedState::Port(_) => FLAP,
            // A busy server can be silent for a moment. What it says itself is certain.
            ExpectedState::Inside { writable: true } if !nodes.iter().any(is_read_only) => FLAP,
            _ => Duration::ZERO,
        }
    }
}

/// Returns what the node says of its role. Under Patroni, its PostgreSQL says that.
fn role(view: &View, node: &str) -> Option<NodeRole> {
    view.roles.of(node).cloned().or_else(|| {
        Some(match view.inside_now(node)? {
            Some(inside) if inside.in_recovery => NodeRole::Follower,
            Some(_) => NodeRole::Leader,
            None => NodeRole::Down("PostgreSQL does not answer".to_owned()),
        })
    })
}

/// Returns whether the node streams from the holder of the leader key. If no node holds the key, no node streams. The leader can list a
/// standby for a minute after its end, so the standby's own state comes first.
fn streams(view: &View, node: &str) -> Option<bool> {
    // A busy PostgreSQL can be silent for a moment, and still stream.
    let is_gone = view.processes.get(&(node.to_owned(), Server::Postgres)) == Some(&None)
        || view.ports.get(node).is_some_and(|port| *port != PortState::Accepts);
    if view.denies_streaming(node) || view.inside_now(node) == Some(&None) && is_gone {
        return Some(false);
    }
    // Another manager than Patroni may give its standbys other names than their nodes have.
    if !view.roles.is_empty() {
        return view
            .receivers
            .get(node)?
            .filter(|it| *it != WalReceiver::Hidden)
            .map(|it| it == WalReceiver::Streaming);
    }
    let Some(leader) = view.leader.as_ref()? else { return Some(false) };
    let standbys = view.replication.get(leader).filter(|_| !view.unseen.contains(leader))?;
    match standbys.as_ref().and_then(|standbys| standbys.get(node)).map(|standby| standby.state.as_str()) {
        Some(Streaming::HIDDEN) => None,
        state => Some(state == Some("streaming")),
    }
}
