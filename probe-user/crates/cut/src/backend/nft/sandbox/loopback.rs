//! Makes what a node serves at 127.0.0.1 answer there for all nodes.
//!
//! The sender translates such a packet to the addresses of both nodes, and the receiver translates it back. So a cut sees the nodes'
//! addresses, and the programs see only 127.0.0.1.

use std::net::Ipv4Addr;

use super::{
    super::{
        NftError,
        batch::Verb,
        netlink::{attribute, nested},
    },
    SandboxTable, element,
};

/// The ports of the other nodes, each with its node's address.
const ELSEWHERE: &str = "elsewhere";

/// The same ports as a set. Linux 6.1 cannot only ask whether a map has a key.
const FOREIGN: &str = "foreign";

/// The node's own ports.
const OWN: &str = "own";

/// Returns the sets and chains, in the form that a table's braces need.
///
/// - A server that is bound to the node's own address gets its packets unchanged.
/// - NAT decides once for each flow. If a node sends UDP to a port before another one has it, that flow would stay on `lo` as long as it
///   sends. So UDP to 127.0.0.1 is tracked only if it goes to another node's port, or to a port from which another node has sent.
pub(super) fn chains(interface: &str) -> String {
    format!(
        "map {ELSEWHERE} {{ type inet_service : ipv4_addr; }}
        set {FOREIGN} {{ typeof udp dport; }}
        set {OWN} {{ typeof udp dport; }}
        set senders {{ typeof udp dport; flags dynamic; size 65535; }}
        chain untracked {{
            type filter hook output priority -300;
            ip daddr 127.0.0.1 udp dport != @{FOREIGN} udp dport != @senders notrack
        }}
        chain to_node {{
            type nat hook output priority -100;
            ip daddr 127.0.0.1 meta l4proto {{ 6, 17 }} dnat ip to th dport map @{ELSEWHERE}
        }}
        chain from_node {{
            type nat hook postrouting priority 100;
            oif \"{interface}\" ip saddr 127.0.0.0/8 masquerade
        }}
        chain to_loopback {{
            type nat hook prerouting priority -100;
            socket wildcard 0 accept
            meta l4proto {{ 6, 17 }} th dport @{OWN} dnat ip to 127.0.0.1
        }}
        chain from_loopback {{
            type nat hook input priority 100;
            iif \"{interface}\" ip daddr 127.0.0.1 snat ip to 127.0.0.1
        }}
        chain delivered {{
            type filter hook input priority 200;
            iif \"{interface}\" ip saddr 127.0.0.1 meta l4proto 17 add @senders {{ udp sport }}
        }}
        "
    )
}

impl SandboxTable {
    /// Lets the other nodes reach what this one serves at these ports of 127.0.0.1.
    pub fn serve(&self, ports: &[u16]) -> Result<(), NftError> {
        let add = |port: &u16| element(Verb::AddElements, OWN, &port.to_be_bytes(), &[]);
        self.transactions.commit(&ports.iter().map(add).collect::<Vec<_>>())
    }

    /// Leads these ports of 127.0.0.1 to other nodes.
    pub fn lead_away(&self, ports: &[(u16, Ipv4Addr)]) -> Result<(), NftError> {
        let mut changes = Vec::new();
        for (port, node) in ports {
            // `NFTA_SET_ELEM_DATA`
            let address = nested(2, &[attribute(1, &node.octets())]);
            changes.push(element(Verb::AddElements, ELSEWHERE, &port.to_be_bytes(), &[address]));
            changes.push(element(Verb::AddElements, FOREIGN, &port.to_be_bytes(), &[]));
        }
        self.transactions.commit(&changes)
    }

    /// Stops leading these ports to another node.
    pub fn take_back(&self, ports: &[u16]) -> Result<(), NftError> {
        let delete = |port: &u16| {
            [ELSEWHERE, FOREIGN].map(|set| element(Verb::DeleteElements, set, &port.to_be_bytes(), &[]))
        };
        self.transactions.commit(&ports.iter().flat_map(delete).collect::<Vec<_>>())
    }

    /// Forgets where NAT has led each flow.
    pub fn forget_flows(&self) -> Result<(), NftError> {
        self.transactions.forget_connections()
    }
}
