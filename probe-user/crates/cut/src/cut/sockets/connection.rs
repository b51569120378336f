//! Decides whether a rule applies to an open connection. Pure: it uses the compiled tables, which also decide packets.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    net::SocketAddr,
};

use probe_ebpf::abi::{Carries, Way};

use super::super::protect;
use crate::backend::CutError;
use netsplit_spec::{
    policy::NodePlan,
    tables::{PacketContext, PacketQuery, Tables},
};

/// An open TCP connection, seen from one of its ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Connection {
    /// The node's end.
    pub(super) local: SocketAddr,
    pub(super) peer: SocketAddr,
    /// The interface that its packets use, or `None` if there is no route to the peer any more.
    pub(super) interface: Option<String>,
}

/// The rules of a node, used to check its connections.
pub(super) struct Closers<'a> {
    node: &'a NodePlan,
    /// The rules for each interface that was checked.
    on: BTreeMap<Option<String>, OnInterface>,
}

/// The rules that apply on an interface, and their tables. Each rule's counter is its index.
struct OnInterface {
    rules: NodePlan,
    tables: Tables,
}

impl<'a> Closers<'a> {
    pub(super) fn new(node: &'a NodePlan) -> Self {
        Self { node, on: BTreeMap::new() }
    }

    /// Returns whether [`Self::concern`] may be true on some interface. Used before the interface is known.
    pub(super) fn may_concern(&mut self, local: SocketAddr, peer: SocketAddr) -> Result<bool, CutError> {
        let named = self.node.rules.iter().flat_map(|rule| rule.interfaces.iter().cloned().map(Some));
        // All interfaces that no rule names behave alike, so `None` represents them.
        let interfaces: BTreeSet<_> = named.chain([None, Some("lo".to_owned())]).collect();
        for interface in interfaces {
            if self.concern(&Connection { local, peer, interface })? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether a rule that closes sockets decides a packet of the connection, in either direction. If an
    /// earlier rule matches only some packets, such as one with a probability, the next rules are checked.
    pub(super) fn concern(&mut self, connection: &Connection) -> Result<bool, CutError> {
        let Connection { local, peer, interface } = connection;
        let here = match self.on.entry(interface.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => unknown.insert(OnInterface::of(self.node, interface.as_deref())?),
        };
        let loopback = interface.as_deref() == Some("lo");
        // On `lo` the node is at both ends, so each packet passes its rules twice: when it leaves and when it arrives.
        let mirrored = loopback.then_some((peer, local));
        let mut ends = [(local, peer)].into_iter().chain(mirrored);
        Ok(ends.any(|(own, other)| here.closes(own, other, loopback)))
    }
}

impl OnInterface {
    fn of(node: &NodePlan, interface: Option<&str>) -> Result<Self, CutError> {
        let mut rules = node.clone();
        rules.rules.retain(|rule| rule.is_on(interface));
        Ok(Self { tables: protect::tables(&rules)?, rules })
    }

    fn closes(&self, own: &SocketAddr, other: &SocketAddr, loopback: bool) -> bool {
        [Way::Ingress, Way::Egress].into_iter().any(|way| {
            let segment = PacketQuery {
                context: PacketContext {
                    way,
                    peer: other.ip(),
                    own: Some(own.ip()),
                    loopback,
                    narrowed_hit: false,
                },
                carries: Carries::TcpEstablished,
                ports: Some((own.port(), other.port())),
            };
            let rule = self.tables.answer(&segment).and_then(|rank| {
                let place = self.tables.ruleset.entries[rank].counter;
                self.rules.rules.get(place as usize)
            });
            rule.is_some_and(|rule| rule.close_sockets)
        })
    }
}
