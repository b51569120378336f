//! The ports and peers of a policy as its author wrote them, each with what it meant when the cut began.

use ipnet::IpNet;
use probe_ebpf::traffic::PortSides;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::policy::{PlannedRule, PortRange};

/// The kernel's default range for a client's own port (`ip(7)`, `ip_local_port_range`).
pub(crate) const CLIENT_PORTS: PortRange = PortRange { first: 32_768, last: 60_999 };

/// Returns whether a list of ports chooses some. One such as `["1-21", "23-65535"]` only spares some, and `["1024-65535"]` means any client.
pub(crate) fn names_ports(ports: &[PortRange]) -> bool {
    if ports.iter().any(|range| range.contains(CLIENT_PORTS)) {
        return ports.len() > 1 && ports.iter().all(|range| range.first != 1);
    }
    !ports.is_empty()
}

impl PortRange {
    /// Returns whether it is a range that can stand for the clients' own ports, on which nothing listens.
    pub fn may_be_of_clients(self) -> bool {
        self.first != self.last && self.overlaps(CLIENT_PORTS)
    }
}

impl PlannedRule {
    /// Returns the sides whose ports the kernel counts the rule's hits under, whatever their numbers.
    pub fn named_ports(&self) -> PortSides {
        PortSides::new(names_ports(&self.ports), names_ports(&self.peer_ports))
    }
}

/// The rules and topologies of a cut, as their author wrote them.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct WrittenCut {
    /// The cut's id.
    pub cut: String,
    /// Its rules, and then its topologies.
    pub rules: Vec<WrittenRule>,
}

/// A rule or a topology, with the ports and peers that it names.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct WrittenRule {
    /// Its place in the policy, from 0.
    pub rule: usize,
    /// Its name in messages, such as `rule 2` or `topology 1`.
    pub name: String,
    /// Whether it is a topology. Its ports can then be those of either end, because some nodes enforce it on the packets that they send.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_topology: bool,
    /// Whether it says `must_hit = false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_idle: bool,
    /// The nodes that enforce it.
    pub nodes: Vec<String>,
    /// The places of the rules that differ from it at most in their ports and their direction. It is one of them.
    #[serde(default)]
    pub alike: Vec<usize>,
    /// Its ports and peers. Of the members of a topology, it has only the addresses outside the inventory.
    pub entries: Vec<WrittenEntry>,
}

/// One entry of a list of ports or peers.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct WrittenEntry {
    /// The list that has it.
    pub key: EntryKey,
    /// Its text, such as `6432`, `store` or `@replica`.
    pub written: String,
    /// The ports that it means. Missing for a peer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<PortRange>,
    /// The addresses that it means. Missing for a port.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<String>")]
    pub peers: Vec<IpNet>,
    /// Whether it is alone in its list, so that the rule's own counter shows its use.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_single: bool,
    /// Whether a node of the rule uses this port in another role than it had when the cut began.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_of_another_role: bool,
    /// Whether it is a port's number on which no machine of the cluster listened when the cut began.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_no_server: bool,
}

/// A list of a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EntryKey {
    /// The node's own ports. In a topology, the receiver's.
    Ports,
    /// The peer's ports. In a topology, the sender's.
    PeerPorts,
    /// The peers. In a topology, the members.
    Peers,
    /// The node's own addresses. The kernel does not count by them.
    Addresses,
}

impl WrittenEntry {
    pub(crate) fn new(key: EntryKey, written: String) -> Self {
        Self {
            key,
            written,
            ports: Vec::new(),
            peers: Vec::new(),
            is_single: false,
            is_of_another_role: false,
            has_no_server: false,
        }
    }

    pub fn is_port(&self) -> bool {
        matches!(self.key, EntryKey::Ports | EntryKey::PeerPorts)
    }

    /// Returns whether two entries have the same word, or one has a word for the other's numbers.
    pub fn is_same_port(&self, other: &Self) -> bool {
        self.written == other.written || self.ports == other.ports
    }

    pub fn has_port(&self, port: u16) -> bool {
        self.ports.iter().any(|range| (range.first..=range.last).contains(&port))
    }
}
