//! Which node leads, if only the nodes themselves say so.

use std::collections::BTreeMap;

use netsplit_model::events::NodeRole;

/// What each node last said of its role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Claims {
    roles: BTreeMap<String, NodeRole>,
    /// The nodes that have said `leader` and not `follower` since, the newest last. Each with whether it was not seen down after that.
    promoted: Vec<(String, bool)>,
}

impl Claims {
    pub(crate) fn take(&mut self, node: &str, role: &NodeRole) {
        let known = self.promoted.iter().position(|(name, _)| name == node);
        match (role, known) {
            // An old leader that returns has not won an election, so it keeps its place.
            (NodeRole::Leader | NodeRole::Down(_), Some(place)) => {
                self.promoted[place].1 = *role == NodeRole::Leader;
            }
            (NodeRole::Leader, None) => self.promoted.push((node.to_owned(), true)),
            (NodeRole::Follower, Some(place)) => drop(self.promoted.remove(place)),
            _ => {}
        }
        self.roles.insert(node.to_owned(), role.clone());
    }

    /// Returns the leader: of the nodes that say so, the one that began last. A leader whose role is unknown keeps its place.
    pub fn leader(&self) -> Option<&str> {
        self.promoted.iter().rfind(|(_, leads)| *leads).map(|(name, _)| name.as_str())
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
