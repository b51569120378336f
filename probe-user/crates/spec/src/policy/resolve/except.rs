//! What the names in a rule's exceptions mean on one of its nodes.

use ipnet::IpNet;

use super::{RuleTarget, Targets, Why, port_numbers, prefixes_of};
use crate::{
    cluster::{Node, SSH_PORT},
    policy::{
        Peer, Port, PortRange, Protocol, Role, Roles, Rule, Terms,
        except::{Exception, Exceptions, Names},
    },
};

/// A rule on one of its targets.
pub(super) struct OnTarget<'a> {
    pub(super) rule: &'a Rule,
    pub(super) target: &'a RuleTarget<'a>,
    pub(super) nodes: &'a [&'a Node],
    pub(super) targets: &'a Targets<'a>,
    pub(super) roles: &'a Roles,
}

impl OnTarget<'_> {
    /// Returns the rule's exceptions. One for `@kubelet` without ports is one for its probes: kube-proxy can give its address to other packets.
    pub(super) fn with_probed_ports(&self) -> Result<Exceptions, Why> {
        let mut all = Vec::new();
        for own in &self.rule.terms.except.0 {
            if own.peers != [Peer::Node(Role::Kubelet)] || !own.ports.is_empty() {
                all.push(own.clone());
                continue;
            }
            let ports = self.roles.kubelet(&self.target.target)?.ports.into_iter();
            let ports: Vec<_> =
                ports.map(|port| Port::Range(PortRange { first: port, last: port })).collect();
            let protocol = own.protocol.or(Some(Protocol::Tcp));
            all.extend((!ports.is_empty()).then(|| Exception { protocol, ports, ..own.clone() }));
        }
        Ok(Exceptions(all))
    }

    /// Lets a rule that spares TCP port 22 also spare the other ports that the inventory names for SSH. A rule spares it by an exception,
    /// or, as in a hunt's scenario, by listing all other ports for both ends.
    pub(super) fn add_other_ssh_ports(&self, exceptions: &mut Exceptions) {
        let Some(cluster) = self.targets.cluster else { return };
        let as_port = |port| Port::Range(PortRange { first: port, last: port });
        let others: Vec<_> =
            cluster.ssh_ports().into_iter().filter(|port| *port != SSH_PORT).map(as_port).collect();
        for exception in &mut exceptions.0 {
            if !matches!(exception.protocol, None | Some(Protocol::Tcp | Protocol::Any)) {
                continue;
            }
            for ports in [&mut exception.ports, &mut exception.peer_ports] {
                if ports.contains(&as_port(SSH_PORT)) {
                    let missing: Vec<_> =
                        others.iter().filter(|port| !ports.contains(port)).copied().collect();
                    ports.extend(missing);
                }
            }
        }
        let all_but_ssh = [(1, SSH_PORT - 1), (SSH_PORT + 1, u16::MAX)]
            .map(|(first, last)| Port::Range(PortRange { first, last }));
        if !others.is_empty()
            && self.rule.terms.ports == all_but_ssh
            && self.rule.terms.peer_ports == all_but_ssh
        {
            exceptions.0.push(Exception { ports: others.clone(), ..Exception::default() });
            exceptions.0.push(Exception { peer_ports: others, ..Exception::default() });
        }
    }

    /// Returns more exceptions for the inventory's `protect`. `ADDRESS:22` protects connections from the address and to it, but
    /// `except = { ports = [22] }` names only the first kind. So a rule that excepts a protected port on the node also excepts it on
    /// that address.
    pub(super) fn ways_back(&self) -> Result<Vec<Exception>, Why> {
        let mut more = Vec::new();
        for protected in self.targets.cluster.iter().flat_map(|cluster| &cluster.protect) {
            let Some(port) = protected.port.map(|port| PortRange { first: port, last: port }) else {
                continue;
            };
            for own in self
                .rule
                .terms
                .except
                .0
                .iter()
                .filter(|own| own.peers.is_empty() && own.peer_ports.is_empty())
            {
                if self.ports(&own.ports, true)?.iter().any(|range| range.contains(port)) {
                    more.push(Exception {
                        ports: Vec::new(),
                        peer_ports: vec![Port::Range(port)],
                        peers: vec![Peer::Prefix(protected.addresses)],
                        ..own.clone()
                    });
                }
            }
        }
        Ok(more)
    }
}

impl Names for OnTarget<'_> {
    type Error = Why;

    fn peers(&self, peers: &[Peer]) -> Result<Vec<IpNet>, Why> {
        let of = |loopback| {
            let mut terms = Terms { peers: peers.to_vec(), loopback, ..self.rule.terms.clone() };
            if self.rule.terms.has_all_addresses() && !peers.is_empty() {
                terms.add_all_addresses();
            }
            prefixes_of(&terms, self.target, self.targets, self.roles)
        };
        // If the node itself is among the peers, its packets on `lo` are excepted, too.
        Ok(of(true).or_else(|_| of(false))?.unwrap_or_default())
    }

    fn ports(&self, ports: &[Port], own: bool) -> Result<Vec<PortRange>, Why> {
        port_numbers(ports, if own { self.target.node.as_slice() } else { self.nodes }, self.targets)
    }
}
