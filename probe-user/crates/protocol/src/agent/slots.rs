//! The logical replication slots of a cluster, and those that a failover would lose.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use netsplit_spec::cluster::Inventory;

/// The logical slots that a reader could use, as far as netsplit could ask.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slots {
    /// Whether the kind of system has such slots.
    pub are_possible: bool,
    /// The slots of each node that has answered.
    pub by_node: BTreeMap<String, BTreeSet<String>>,
    /// The slots of the server that the client `app` reaches, if that has answered. A proxy does not say which node that is.
    pub on_route: Option<BTreeSet<String>>,
}

impl Slots {
    /// Adds what another host has seen.
    pub fn join(&mut self, other: Self) {
        self.by_node.extend(other.by_node);
        self.on_route = self.on_route.take().or(other.on_route);
        self.are_possible |= other.are_possible;
    }

    /// Returns whether the cluster can have slots, and no server has answered.
    pub fn are_unseen(&self) -> bool {
        self.are_possible && self.by_node.is_empty() && self.on_route.is_none()
    }

    /// Returns each slot that a failover can lose, with the nodes that can take over and were not seen to have it.
    ///
    /// Of two clusters, a node of the other one takes over only if a site is promoted (`across_sites`).
    pub fn at_risk(&self, cluster: &Inventory, across_sites: bool) -> BTreeMap<&str, BTreeSet<String>> {
        let mut at_risk = BTreeMap::new();
        for slot in self.by_node.values().chain(&self.on_route).flatten() {
            let has_slot = |node: &str| self.by_node.get(node).is_some_and(|slots| slots.contains(slot));
            let holders: Vec<&str> = cluster.names().into_iter().filter(|node| has_slot(node)).collect();
            let mut lacking = BTreeSet::new();
            for node in cluster.nodes_with_data().filter(|node| !has_slot(&node.name)) {
                let own_cluster = cluster.cluster_of(&node.name);
                let is_beside_a_holder =
                    holders.is_empty() || holders.iter().any(|holder| own_cluster.node(holder).is_some());
                if (across_sites || is_beside_a_holder)
                    && !own_cluster.setup().nofailover.contains(&node.name)
                {
                    lacking.insert(node.name.clone());
                }
            }
            // If no node was seen with the slot, one of these has it.
            if lacking.len() > usize::from(holders.is_empty()) {
                at_risk.insert(slot.as_str(), lacking);
            }
        }
        at_risk
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::cluster::{Node, Target, Timings};

    #[test]
    fn a_slot_is_at_risk_if_a_node_that_can_take_over_was_not_seen_with_it() {
        let names = |words: &str| words.split_whitespace().map(str::to_owned).collect::<BTreeSet<_>>();
        let node = |(last, name)| Node::new(name, Target::Local, [10, 0, 0, last].into());
        let nodes = (1..).zip(["pg1", "pg2", "pg3"]).map(node).collect();
        let mut cluster = Inventory::new("main", Timings::DEFAULT, nodes);
        for (answers, on_route, nofailover, lacking) in [
            (&["feed", "", ""][..], "feed", "", "pg2 pg3"),
            (&["feed", "feed", "feed"], "feed", "", ""),
            (&["feed", "feed", ""], "", "pg3", ""),
            (&["feed", "feed"], "", "", "pg3"),
            (&["", "feed", ""], "", "", "pg1 pg3"),
            (&[], "feed", "", "pg1 pg2 pg3"),
            (&[], "feed", "pg2 pg3", ""),
            (&["", "", ""], "", "", ""),
        ] {
            cluster.patroni.nofailover = names(nofailover);
            let by_node =
                cluster.nodes.iter().zip(answers).map(|(node, slots)| (node.name.clone(), names(slots)));
            let slots =
                Slots { by_node: by_node.collect(), on_route: Some(names(on_route)), are_possible: true };
            let found = slots.at_risk(&cluster, false).remove("feed").unwrap_or_default();
            assert_eq!(found, names(lacking), "{answers:?} {nofailover}");
        }
    }
}
