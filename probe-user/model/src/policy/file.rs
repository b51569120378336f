//! A policy as its author wrote it: with names and roles, not resolved yet.

use super::{Rule, Topology};

/// A policy file: a description, and at least one rule or topology.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    pub description: String,
    /// Where two rules match a packet, the earlier one decides.
    pub rules: Vec<Rule>,
    /// Their rules come after all others.
    pub topologies: Vec<Topology>,
}

impl Policy {
    /// Returns the name of a part of the policy in messages. Parts are counted from 0, the rules first, then the topologies.
    pub fn part(&self, origin: usize) -> String {
        match origin.checked_sub(self.rules.len()) {
            Some(topology) => format!("topology {}", topology + 1),
            None => format!("rule {}", origin + 1),
        }
    }
}
