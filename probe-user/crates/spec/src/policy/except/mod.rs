//! `except = { ports = [22] }`: the packets that a rule leaves alone.
//!
//! No backend knows exceptions. A rule is a set of packets, and so is each exception. netsplit subtracts them, and plans plain rules
//! for what remains. So an exception cannot let a packet pass that another rule or another cut stops, and all that reads a plan
//! sees what the kernel enforces.

mod cover;
mod region;
mod set;

use std::{collections::BTreeSet, convert::Infallible};

use ipnet::IpNet;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Action, Direction, Flows, Peer, PlannedRule, Port, PortRange, Protocol, RejectWith, Terms};
use crate::policy::narrow::Narrowing;
pub use cover::{Obstacle, stopping_cuts};
use region::Region;
pub use set::addresses_without;
pub(super) use set::{addresses_between, other_addresses};

/// The entry of `interfaces` for all of them, `lo` included.
pub(super) const EVERY_INTERFACE: &str = "*";

/// The exceptions of a rule. The rule leaves a packet alone if one of them matches it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Exceptions(pub Vec<Exception>);

/// Some packets, described with the keys of a rule. A key that is left out matches every packet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Exception {
    pub direction: Option<Direction>,
    pub protocol: Option<Protocol>,
    pub ports: Vec<Port>,
    pub peer_ports: Vec<Port>,
    pub peers: Vec<Peer>,
    pub addresses: Vec<IpNet>,
    pub interfaces: Vec<String>,
    pub flows: Option<Flows>,
    /// Only the conditions that the packet alone decides: its length and its control bits.
    pub narrowing: Narrowing,
    /// The packets that do not belong to these.
    pub except: Exceptions,
}

/// The interfaces on which a rule without `interfaces` does not apply.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct SparedInterfaces(pub Vec<String>);

impl SparedInterfaces {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// What the names in an exception mean.
pub(super) trait Names {
    type Error;

    /// Returns the addresses of these peers; there may be none.
    fn peers(&self, peers: &[Peer]) -> Result<Vec<IpNet>, Self::Error>;

    /// Returns the numbers of the node's own ports, or of the peers'.
    fn ports(&self, ports: &[Port], own: bool) -> Result<Vec<PortRange>, Self::Error>;
}

/// Knows no cluster, and so fails for every name.
pub(super) struct NoNames;

impl Names for NoNames {
    type Error = ();

    fn peers(&self, peers: &[Peer]) -> Result<Vec<IpNet>, ()> {
        peers.iter().map(|peer| if let Peer::Prefix(prefix) = peer { Ok(*prefix) } else { Err(()) }).collect()
    }

    fn ports(&self, ports: &[Port], _: bool) -> Result<Vec<PortRange>, ()> {
        ports.iter().map(|port| if let Port::Range(range) = port { Ok(*range) } else { Err(()) }).collect()
    }
}

/// Takes every name for all that it can mean.
struct Widest;

impl Names for Widest {
    type Error = Infallible;

    fn peers(&self, peers: &[Peer]) -> Result<Vec<IpNet>, Infallible> {
        Ok(NoNames.peers(peers).unwrap_or_else(|()| other_addresses(&[])))
    }

    fn ports(&self, ports: &[Port], own: bool) -> Result<Vec<PortRange>, Infallible> {
        Ok(NoNames.ports(ports, own).unwrap_or_else(|()| vec![PortRange { first: 1, last: u16::MAX }]))
    }
}

impl Exceptions {
    /// Returns the exceptions, and those within them.
    pub(super) fn all(&self) -> Vec<&Exception> {
        self.0.iter().flat_map(|one| std::iter::once(one).chain(one.except.all())).collect()
    }

    /// Returns the same packets as their other end sees them. The peers stay, because they are the other end for both.
    pub(super) fn at_the_other_end(&self) -> Self {
        let turned = |one: &Exception| Exception {
            ports: one.peer_ports.clone(),
            peer_ports: one.ports.clone(),
            except: one.except.at_the_other_end(),
            ..one.clone()
        };
        Self(self.0.iter().map(turned).collect())
    }
}

impl Exception {
    /// Returns whether no packet belongs to these, on any cluster.
    pub(super) fn is_nothing(&self) -> bool {
        let interfaces = interfaces_of(&self.interfaces, &self.except);
        self.widest_regions(&interfaces).next().is_none()
    }

    /// Returns whether some packet can belong both to these and to the others.
    pub(super) fn may_overlap(&self, others: &Self) -> bool {
        let all = [self, others].into_iter().chain(self.except.all()).chain(others.except.all());
        let interfaces = told_apart(all.flat_map(|packets| &packets.interfaces));
        let (Ok(own), Ok(other)) =
            (Region::of(self, &interfaces, &Widest), Region::of(others, &interfaces, &Widest));
        if !own.overlaps(&other) {
            return false;
        }
        let theirs: Vec<_> = others.widest_regions(&interfaces).collect();
        self.widest_regions(&interfaces).any(|own| theirs.iter().any(|other| own.overlaps(other)))
    }

    /// Returns all packets that can belong to these on some cluster.
    fn widest_regions(&self, interfaces: &[String]) -> impl Iterator<Item = Region> + use<> {
        let Ok(whole) = Region::of(self, interfaces, &Widest);
        let known = self.except.0.iter().filter_map(|one| one.regions(interfaces, &NoNames).ok());
        whole.without(known.flatten().collect())
    }

    /// Returns the packets as regions that do not overlap.
    fn regions<N: Names>(&self, interfaces: &[String], names: &N) -> Result<Vec<Region>, N::Error> {
        Ok(self.except.taken_from(Region::of(self, interfaces, names)?, interfaces, names)?.collect())
    }
}

/// The packets that earlier lines of iptables have accepted.
pub(super) struct Accepted {
    /// The names of all interfaces in the lines.
    interfaces: Vec<String>,
    all: Vec<(Exception, Region)>,
}

impl Accepted {
    /// Begins with none. `lines` are the packets of all lines.
    pub(super) fn among<'l>(lines: impl Iterator<Item = &'l Exception>) -> Self {
        Self { interfaces: told_apart(lines.flat_map(|packets| &packets.interfaces)), all: Vec::new() }
    }

    pub(super) fn add(&mut self, packets: &Exception) {
        let Ok(region) = Region::of(packets, &self.interfaces, &Widest);
        self.all.push((packets.clone(), region));
    }

    /// Returns those that may have a packet in common with these.
    pub(super) fn overlapping(&self, packets: &Exception) -> impl Iterator<Item = &Exception> + use<'_> {
        let Ok(own) = Region::of(packets, &self.interfaces, &Widest);
        self.all.iter().filter(move |(_, region)| region.overlaps(&own)).map(|(packets, _)| packets)
    }
}

impl Exceptions {
    fn taken_from<N: Names>(
        &self,
        whole: Region,
        interfaces: &[String],
        names: &N,
    ) -> Result<impl Iterator<Item = Region> + use<N>, N::Error> {
        let holes: Vec<_> =
            self.0.iter().map(|one| one.regions(interfaces, names)).collect::<Result<_, _>>()?;
        Ok(whole.without(holes.into_iter().flatten().collect()))
    }
}

/// Returns the names of all interfaces that a rule and its exceptions tell apart.
fn interfaces_of(own: &[String], except: &Exceptions) -> Vec<String> {
    told_apart(own.iter().chain(except.all().into_iter().flat_map(|one| &one.interfaces)))
}

/// Returns the names of interfaces in their order, each once, and without `lo`.
fn told_apart<'n>(names: impl Iterator<Item = &'n String>) -> Vec<String> {
    let own: BTreeSet<_> = names.filter(|name| *name != "lo" && *name != EVERY_INTERFACE).collect();
    own.into_iter().cloned().collect()
}

impl<P, N> Terms<P, N> {
    /// Returns whether the rule has `interfaces = ["*"]`.
    pub(super) fn is_on_every_interface(&self) -> bool {
        self.interfaces.iter().any(|name| name == EVERY_INTERFACE)
    }

    /// Returns the packets that the rule would match if it had these peers and ports.
    fn packets(&self, peers: Vec<Peer>, ports: Vec<Port>, peer_ports: Vec<Port>) -> Exception {
        let mut except = self.except.clone();
        if self.interfaces.is_empty() && !self.loopback {
            except.0.insert(0, Exception { interfaces: vec!["lo".to_owned()], ..Exception::default() });
        }
        Exception {
            direction: Some(self.direction),
            protocol: Some(self.protocol),
            ports,
            peer_ports,
            peers,
            addresses: self.addresses.clone(),
            interfaces: self.interfaces.clone(),
            flows: Some(self.flows),
            narrowing: self.narrowing.clone(),
            except,
        }
    }
}

impl Terms<Peer, Port> {
    /// Returns whether the rule matches no packet, on any cluster.
    pub(super) fn matches_nothing(&self) -> bool {
        self.packets(self.peers.clone(), self.ports.clone(), self.peer_ports.clone()).is_nothing()
    }
}

impl PlannedRule {
    /// Returns whether the rule applies on an interface other than `lo`. `None` is one that no rule names.
    pub fn is_on(&self, interface: Option<&str>) -> bool {
        let among = |names: &[String]| names.iter().any(|name| Some(name.as_str()) == interface);
        (self.interfaces.is_empty() || among(&self.interfaces)) && !among(&self.spared_interfaces.0)
    }

    /// Returns plain rules that together match the same packets, and of which no two match the same one.
    pub(super) fn plain<N: Names>(self, names: &N) -> Result<Vec<Self>, N::Error> {
        self.first_plain(names, usize::MAX)
    }

    /// Returns at most so many of them.
    pub(super) fn first_plain<N: Names>(mut self, names: &N, most: usize) -> Result<Vec<Self>, N::Error> {
        if self.is_on_every_interface() {
            (self.interfaces, self.loopback) = (Vec::new(), true);
        }
        if self.reject_with == Some(RejectWith::TcpReset) {
            (self.action, self.reject_with) = (Action::Reset, None);
        }
        self.reject_with = self.reject_with.filter(|kind| *kind != RejectWith::default());
        if self.except.0.is_empty() {
            return Ok(vec![self]);
        }
        let ports = |ranges: &[PortRange]| ranges.iter().copied().map(Port::Range).collect();
        let peers = self.peers.iter().copied().map(Peer::Prefix).collect();
        let packets = self.packets(peers, ports(&self.ports), ports(&self.peer_ports));
        let interfaces = interfaces_of(&packets.interfaces, &packets.except);
        let Ok(whole) = Region::of(&packets, &interfaces, &Widest);
        let regions = packets.except.taken_from(whole, &interfaces, names)?;
        self.except = Exceptions::default();
        Ok(regions.flat_map(|region| region.rules(&self, &interfaces)).take(most).collect())
    }
}
