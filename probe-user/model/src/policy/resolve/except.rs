//! What the names in a rule's exceptions mean on one of its nodes.

use ipnet::IpNet;

use super::{RuleTarget, Targets, Why, port_numbers, prefixes_of};
use crate::{
    cluster::Node,
    policy::{Peer, Port, PortRange, Roles, Rule, Terms, except::Names},
};

/// A rule on one of its targets.
pub(super) struct OnTarget<'a> {
    pub(super) rule: &'a Rule,
    pub(super) target: &'a RuleTarget<'a>,
    pub(super) nodes: &'a [&'a Node],
    pub(super) targets: &'a Targets<'a>,
    pub(super) roles: &'a Roles,
}

impl Names for OnTarget<'_> {
    type Error = Why;

    fn peers(&self, peers: &[Peer]) -> Result<Vec<IpNet>, Why> {
        let of = |loopback| {
            let terms = Terms { peers: peers.to_vec(), loopback, ..self.rule.terms.clone() };
            prefixes_of(&terms, self.target, self.targets, self.roles)
        };
        // If the node itself is among the peers, its packets on `lo` are excepted, too.
        Ok(of(true).or_else(|_| of(false))?.unwrap_or_default())
    }

    fn ports(&self, ports: &[Port], own: bool) -> Result<Vec<PortRange>, Why> {
        port_numbers(ports, if own { self.target.node.as_slice() } else { self.nodes }, self.targets)
    }
}
