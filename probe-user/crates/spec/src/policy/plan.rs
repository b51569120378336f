//! A policy resolved against a live cluster. Pure data: printing it is the dry run.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Action, Direction, Exceptions, Flows, PlannedRule, PortRange, Protocol, RuleSurroundings,
    SparedInterfaces,
};
use crate::{cluster::Target, policy::narrow::Narrowing};

/// The exact rules of each node, with addresses instead of names and roles.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Plan {
    /// The policy's description.
    pub description: String,
    /// The nodes that have rules. Each node is listed once.
    pub nodes: Vec<NodePlan>,
}

/// The rules of one node.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct NodePlan {
    /// The node's name in the inventory. If the target is not a node of an inventory, this is the target itself.
    pub node: String,
    /// The place where netsplit enforces the rules.
    pub target: Target,
    /// The node's rules in the policy's order. If two rules match a packet, the earlier rule decides.
    pub rules: Vec<PlannedRule>,
}

impl Plan {
    /// Gives a seed to every rule with random choices, so that a run can be repeated.
    pub fn settle_seeds(&mut self, mut draw: impl FnMut() -> u64) {
        for rule in self.nodes.iter_mut().flat_map(|node| &mut node.rules) {
            let jitters = rule.delay.is_some_and(|delay| delay.has_jitter());
            rule.narrowing.settle_seed(jitters, &mut draw);
        }
    }
}

impl PlannedRule {
    /// The first of the TCP ports from which netsplit's observers connect.
    pub const FIRST_OBSERVER_PORT: u16 = probe_ebpf::abi::FIRST_OBSERVER_PORT;

    /// Returns whether the packets of netsplit's observers are no traffic for the rule. It is meant for what its peers send by themselves.
    pub fn ignores_observers(&self) -> bool {
        let are_hosts =
            !self.peers.is_empty() && self.peers.iter().all(|it| it.prefix_len() == it.max_prefix_len());
        are_hosts && self.counts_observers()
    }

    /// Returns whether the kernel counts the packets of netsplit's observers apart from the others.
    pub fn counts_observers(&self) -> bool {
        self.narrowing.process.is_none() && matches!(self.protocol, Protocol::Tcp | Protocol::Any)
    }

    /// Returns the directions in which the kernel has to see the rule's packets.
    pub fn seen_directions(&self) -> Direction {
        if self.narrowing.tracks_connections() { Direction::Both } else { self.direction }
    }

    /// Returns an example rule, for tests and trials: it drops TCP from everyone to port 5432, also on `lo`.
    pub fn sample() -> Self {
        Self {
            origin: 0,
            direction: Direction::In,
            protocol: Protocol::Tcp,
            ports: vec![PortRange { first: 5432, last: 5432 }],
            peer_ports: Vec::new(),
            peers: Vec::new(),
            flows: Flows::All,
            narrowing: Narrowing::default(),
            action: Action::Drop,
            delay: None,
            addresses: Vec::new(),
            except: Exceptions::default(),
            reject_with: None,
            spared_interfaces: SparedInterfaces::default(),
            close_sockets: false,
            loopback: true,
            interfaces: Vec::new(),
            surroundings: RuleSurroundings::default(),
        }
    }
}

/// Returns which part of its rule the planned rule at this place is, from 0; `None` if it is the only one. `origins` has the origin of each
/// planned rule of a node.
pub fn part_of(origins: &[usize], place: usize) -> Option<usize> {
    let origin = origins.get(place)?;
    let count = |origins: &[usize]| origins.iter().filter(|other| *other == origin).count();
    (count(origins) > 1).then(|| count(&origins[..place]))
}
