//! A policy and the terms of its rules, as their author wrote them: with names and roles, not resolved yet.

use std::{
    collections::BTreeSet,
    fmt,
    net::{Ipv4Addr, Ipv6Addr},
};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Role, Rule, Topology};
use crate::cluster::{Node, Store};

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
    /// Returns a line for each topology that cuts less than its author may expect.
    pub fn notices(&self) -> impl Iterator<Item = String> {
        self.topologies.iter().filter_map(|topology| {
            let part = self.part(topology.terms.origin);
            let (node, from) = topology.shape.still_reached()?;
            Some(format!(
                "{part} cuts {node} only from {from}, so other hosts, such as those of applications, still reach it; a rule without \
                 `peers` cuts it from all"
            ))
        })
    }

    /// Returns the ports that only a `[system]` can name, in words.
    pub fn names_of_a_system(&self) -> BTreeSet<String> {
        let terms =
            self.rules.iter().map(|rule| &rule.terms).chain(self.topologies.iter().map(|it| &it.terms));
        let ports = terms.flat_map(|terms| terms.ports.iter().chain(&terms.peer_ports));
        let of_system = ports.filter(|port| matches!(port, Port::Named(_)) && **port != Port::PGBOUNCER);
        of_system.map(|name| format!("the port `{name}`")).collect()
    }

    /// Returns the name of a part of the policy in messages. Parts are counted from 0, the rules first, then the topologies.
    pub fn part(&self, origin: usize) -> String {
        match origin.checked_sub(Rule::tables(&self.rules)) {
            Some(topology) => format!("topology {}", topology + 1),
            None => format!("rule {}", origin + 1),
        }
    }
}

/// The addresses that every node has for itself on `lo` (RFC 1122 3.2.1.3, RFC 4291 2.5.3).
pub(crate) const LOOPBACK: [IpNet; 2] = [
    IpNet::V4(Ipv4Net::new_assert(Ipv4Addr::new(127, 0, 0, 0), 8)),
    IpNet::V6(Ipv6Net::new_assert(Ipv6Addr::LOCALHOST, 128)),
];

/// A peer that the node is cut from: an entry of the `peers` key.
///
/// A role never means the node itself, except on `lo`, in a rule with `loopback = true`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Peer {
    Node(Role),
    /// An address or a prefix, IPv4 or IPv6, as the author wrote it.
    Prefix(IpNet),
}

/// The direction of the packets, seen from the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum Direction {
    /// Packets that arrive at the node.
    #[cfg_attr(feature = "clap", value(aliases = ["input", "ingress"]))]
    In,
    /// Packets that leave the node.
    #[cfg_attr(feature = "clap", value(aliases = ["output", "egress"]))]
    Out,
    /// Packets in both directions.
    Both,
}

/// The transport protocol of the packets that a rule matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum Protocol {
    /// TCP (RFC 9293).
    Tcp,
    /// UDP (RFC 768).
    Udp,
    /// ICMP (RFC 792) and ICMPv6 (RFC 4443), without neighbour discovery.
    Icmp,
    /// Every IP protocol besides TCP, UDP and ICMP, such as VRRP.
    Other,
    /// Every IP protocol. ARP and IPv6 neighbour discovery pass, unless the cable is pulled. In a rule with ports: TCP and UDP.
    #[cfg_attr(feature = "clap", value(alias = "all"))]
    Any,
}

/// The packets of a flow that a rule matches. Only the packet itself decides, without connection tracking.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum Flows {
    /// Every packet.
    All,
    /// TCP segments with SYN and without ACK: attempts to connect.
    New,
    /// All other TCP segments: those of existing connections.
    Established,
}

/// What happens to a packet that the rule matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// The packet is lost, and the sender gets no answer.
    Drop,
    /// The sender gets ICMP or ICMPv6 destination unreachable (RFC 792, RFC 4443 3.1).
    Reject,
    /// The sender gets a TCP RST (RFC 9293 3.10.7.1).
    Reset,
    /// The packet arrives twice.
    Duplicate,
    /// The packet arrives with one wrong bit in its data, and a correct checksum.
    Corrupt,
    /// The packet arrives later.
    Delay,
    /// The packet waits in a queue that is emptied at a rate. It is lost if the queue is full.
    Throttle,
}

impl Action {
    /// Returns whether the action stops a packet.
    pub const fn stops(self) -> bool {
        match self {
            Self::Drop | Self::Reject | Self::Reset => true,
            Self::Duplicate | Self::Corrupt | Self::Delay | Self::Throttle => false,
        }
    }

    /// Returns whether the sender of a packet gets an answer.
    pub fn answers(self) -> bool {
        match self {
            Self::Reject | Self::Reset => true,
            Self::Drop | Self::Duplicate | Self::Corrupt | Self::Delay | Self::Throttle => false,
        }
    }

    /// Describes the effect on new and open connections.
    pub fn effect(self) -> &'static str {
        match self {
            Self::Drop => "packets vanish. A new connection times out, an open one hangs.",
            Self::Reject => {
                "packets are answered by ICMP, port unreachable. A new connection is refused; to an open one that is a soft error \
                 (RFC 1122, 4.2.3.9), so it hangs."
            }
            Self::Reset => {
                "packets are answered by a TCP RST. A new connection is refused, an open one ends at once."
            }
            Self::Duplicate => {
                "packets arrive twice. TCP discards the copies; an application that uses UDP gets both."
            }
            Self::Corrupt => {
                "packets arrive with one wrong bit in their data. Applications get wrong data; a connection with TLS ends."
            }
            Self::Throttle => {
                "packets wait in a queue, as before a thin link. A stream gets the rate, and all answers take longer."
            }
            Self::Delay => {
                "packets arrive later. Connections work, but a client with a shorter timeout gives up."
            }
        }
    }
}

/// Ports as a policy names them: numbers, or the port that the inventory says a server has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Port {
    Range(PortRange),
    /// `postgres`
    Postgres,
    /// `patroni`: its REST API.
    Patroni,
    /// `store`: the configuration store, between its members and for its clients.
    Store,
    /// A name in `ports` of `[system]`.
    Named(crate::system::Word),
}

impl Port {
    /// The words for the servers' ports.
    pub const WORDS: [(&'static str, Self); 3] =
        [("postgres", Self::Postgres), ("patroni", Self::Patroni), ("store", Self::Store)];

    /// `pgbouncer`: the port of a node's pooler, unless `[system]` gives that name to another.
    pub(crate) const PGBOUNCER: Self = Self::Named(crate::system::Word::PGBOUNCER);

    /// Returns whether these are at least the other ports, on every cluster.
    pub fn contains(self, other: Self) -> bool {
        match (self, other) {
            (Self::Range(one), Self::Range(other)) => one.contains(other),
            (one, other) => one == other,
        }
    }

    /// Returns whether the two have a port in common, on every cluster.
    pub fn overlaps(self, other: Self) -> bool {
        match (self, other) {
            (Self::Range(one), Self::Range(other)) => one.overlaps(other),
            (one, other) => one == other,
        }
    }

    /// Returns the ports on a node: at least one, except for a name that only `[system]` knows.
    pub fn on(self, node: &Node, store: Option<Store>) -> Vec<PortRange> {
        let ranges: &[(u16, u16)] = match (self, store) {
            (Self::Range(range), _) => return vec![range],
            (Self::PGBOUNCER, _) => &[(node.pgbouncer_port(), node.pgbouncer_port())],
            (Self::Named(_), _) => &[],
            (Self::Postgres, _) => &[(node.postgres_port, node.postgres_port)],
            (Self::Patroni, _) => &[(node.rest_port, node.rest_port)],
            // Patroni asks the Consul agent on its own host, on 8500. The agent asks the servers, on 8300.
            (Self::Store, Some(Store::Consul)) => &[(8300, 8302), (8500, 8503)],
            (Self::Store, Some(Store::Zookeeper)) => &[(2181, 2181), (2888, 2888), (3888, 3888)],
            // In a pod, the API server has the port of its service.
            (Self::Store, Some(Store::Kubernetes)) => &[(443, 443), (6443, 6443)],
            // The port in Patroni's documentation. There is no usual one.
            (Self::Store, Some(Store::Raft)) => &[(2222, 2222)],
            (Self::Store, Some(Store::Etcd3 | Store::Etcd) | None) => &[(2379, 2380)],
        };
        ranges.iter().map(|&(first, last)| PortRange { first, last }).collect()
    }
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range(range) => range.fmt(f),
            Self::Named(name) => name.fmt(f),
            named => {
                let word = Self::WORDS.iter().find(|(_, port)| port == named).map(|(word, _)| *word);
                f.write_str(word.unwrap_or_default())
            }
        }
    }
}

/// The ports from `first` to `last`, both included. Port 0 is never included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
pub struct PortRange {
    /// The lowest port of the range.
    pub first: u16,
    /// The highest port of the range. For a single port, it is equal to `first`.
    pub last: u16,
}

impl PortRange {
    pub fn contains(self, other: Self) -> bool {
        self.first <= other.first && other.last <= self.last
    }

    pub fn overlaps(self, other: Self) -> bool {
        self.first <= other.last && other.first <= self.last
    }
}

impl fmt::Display for PortRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.first == self.last {
            write!(f, "{}", self.first)
        } else {
            write!(f, "{}-{}", self.first, self.last)
        }
    }
}
