//! The shape of a cluster: its groups, and its nodes without data.

use super::Word;
use crate::cluster::{Inventory, Node};

impl Inventory {
    /// Returns the names of the groups. There are none in a system with one leader.
    pub fn groups(&self) -> &[Word] {
        self.system.as_ref().map_or(&[], |system| &system.groups)
    }

    /// Returns each group as a cluster of its own, or else the cluster itself. The commands of a cluster are about its first group.
    pub fn by_group(&self) -> Vec<Self> {
        let alone = |group: &Word| {
            let mut cluster = self.clone();
            cluster.system.iter_mut().for_each(|system| system.groups = vec![*group]);
            cluster
        };
        if self.groups().is_empty() { vec![self.clone()] } else { self.groups().iter().map(alone).collect() }
    }

    /// Returns the names of the nodes that `[system]` names as having no data.
    pub fn witnesses(&self) -> &[String] {
        self.system.as_ref().map_or(&[], |system| &system.witnesses)
    }

    /// Returns the other nodes.
    pub fn nodes_with_data(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| !self.witnesses().contains(&node.name))
    }
}
