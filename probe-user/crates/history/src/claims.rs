//! Which node leads, if only the nodes themselves say so.

use std::collections::{BTreeMap, BTreeSet};

use netsplit_protocol::events::NodeRole;

/// What each node last said of its role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Claims {
    roles: BTreeMap<String, NodeRole>,
    /// The nodes that have said `leader` and not `follower` since, the newest last. Each with whether it was not seen down after that.
    promoted: Vec<(String, bool)>,
    /// What each node said when it was last up.
    last_said: BTreeMap<String, NodeRole>,
    /// The node that `app` writes to.
    written_to: Option<String>,
    /// The peer that counts as the leader.
    first_peer: Option<String>,
}

impl Claims {
    /// Takes what a node says of its role.
    pub fn take(&mut self, node: &str, role: &NodeRole) {
        let known = self.promoted.iter().position(|(name, _)| name == node);
        match (role, known) {
            // An old leader that returns has not won an election, so it keeps its place.
            (NodeRole::Leader | NodeRole::Down(_), Some(place)) => {
                self.promoted[place].1 = *role == NodeRole::Leader;
            }
            (NodeRole::Leader, None) => self.promoted.push((node.to_owned(), true)),
            (_, Some(place)) if role.is_up() => drop(self.promoted.remove(place)),
            _ => {}
        }
        let is_new = self.roles.insert(node.to_owned(), role.clone()).is_none();
        if role.is_up() {
            self.last_said.insert(node.to_owned(), role.clone());
        }
        // The peer that `app` writes to leads. Without one, the lead stays where it is, but the order in which the nodes first speak must
        // not decide.
        let kept = self.first_peer.iter().filter(|_| !is_new);
        let mut nodes = self.written_to.iter().chain(kept).chain(self.roles.keys());
        self.first_peer = nodes.find(|node| self.is_peer_now(node)).cloned();
    }

    pub(crate) fn take_writes_to(&mut self, node: &str) {
        self.written_to = Some(node.to_owned());
        if self.is_peer_now(node) {
            self.first_peer = Some(node.to_owned());
        }
    }

    /// A peer whose role is unknown stays one.
    fn is_peer_now(&self, node: &str) -> bool {
        self.is_peer(node) && !matches!(self.of(node), Some(NodeRole::Down(_)))
    }

    /// Returns whether the node was a peer when it was last up.
    pub fn is_peer(&self, node: &str) -> bool {
        self.last_said.get(node) == Some(&NodeRole::Peer)
    }

    pub fn has_peers(&self) -> bool {
        self.last_said.values().any(|role| *role == NodeRole::Peer)
    }

    /// Returns the peers that are not down.
    pub fn peers(&self) -> Vec<&str> {
        self.roles.keys().map(String::as_str).filter(|node| self.is_peer_now(node)).collect()
    }

    /// Returns the node that last acknowledged a write of `app`.
    pub fn written_to(&self) -> Option<&str> {
        self.written_to.as_deref()
    }

    /// Returns the nodes that had no data when they were last up.
    pub fn without_data(&self) -> BTreeSet<String> {
        let all = self.last_said.iter().filter(|(_, role)| **role == NodeRole::WithoutData);
        all.map(|(node, _)| node.clone()).collect()
    }

    /// Returns the leader: of the nodes that say so, the one that began last. A leader whose role is unknown keeps its place. Among peers, it is
    /// the one that `app` writes to.
    pub fn leader(&self) -> Option<&str> {
        self.promoted
            .iter()
            .rfind(|(_, leads)| *leads)
            .map(|(name, _)| name.as_str())
            .or(self.first_peer.as_deref())
    }

    /// Returns all nodes that say that they lead.
    pub fn leaders(&self) -> Vec<&str> {
        self.iter().filter(|(_, role)| **role == NodeRole::Leader).map(|(name, _)| name).collect()
    }

    pub fn of(&self, node: &str) -> Option<&NodeRole> {
        self.roles.get(node)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, &NodeRole)> {
        self.roles.iter().map(|(name, role)| (name.as_str(), role))
    }

    /// Returns whether no node has said anything.
    pub fn is_empty(&self) -> bool {
        self.roles.is_empty()
    }
}
