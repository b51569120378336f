//! `reject_with = "admin-prohibited"`: the answers of the action `reject`.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The answer to a packet that a rule rejects. Where an IP family has no such answer, it gets the nearest one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RejectWith {
    /// The network cannot be reached. IPv6: no route.
    NetUnreachable,
    /// The host cannot be reached. IPv6: address unreachable.
    HostUnreachable,
    /// The host does not know the protocol. IPv6: port unreachable.
    ProtoUnreachable,
    /// No program listens on the port.
    #[default]
    PortUnreachable,
    /// A firewall forbids the network. IPv6: administratively prohibited.
    NetProhibited,
    /// A firewall forbids the host. IPv6: administratively prohibited.
    HostProhibited,
    /// A firewall forbids the packet.
    AdminProhibited,
    /// A firewall forbids the source address. IPv4: administratively prohibited.
    PolicyFail,
    /// The route rejects packets. IPv4: administratively prohibited.
    RejectRoute,
    /// A TCP RST. A plan has the action `reset` instead.
    TcpReset,
}

impl RejectWith {
    /// Every kind with its word.
    pub const WORDS: &'static [(&'static str, Self)] = &[
        ("net-unreachable", Self::NetUnreachable),
        ("host-unreachable", Self::HostUnreachable),
        ("proto-unreachable", Self::ProtoUnreachable),
        ("port-unreachable", Self::PortUnreachable),
        ("net-prohibited", Self::NetProhibited),
        ("host-prohibited", Self::HostProhibited),
        ("admin-prohibited", Self::AdminProhibited),
        ("policy-fail", Self::PolicyFail),
        ("reject-route", Self::RejectRoute),
        ("tcp-reset", Self::TcpReset),
    ];

    /// The names that iptables and ip6tables have for the kinds, long and short.
    const OF_IPTABLES: &'static [(&'static str, Self)] = &[
        ("icmp-net-unreachable", Self::NetUnreachable),
        ("icmp-host-unreachable", Self::HostUnreachable),
        ("icmp-proto-unreachable", Self::ProtoUnreachable),
        ("icmp-port-unreachable", Self::PortUnreachable),
        ("icmp-net-prohibited", Self::NetProhibited),
        ("icmp-host-prohibited", Self::HostProhibited),
        ("icmp-admin-prohibited", Self::AdminProhibited),
        ("icmp6-no-route", Self::NetUnreachable),
        ("icmp6-adm-prohibited", Self::AdminProhibited),
        ("icmp6-addr-unreachable", Self::HostUnreachable),
        ("icmp6-port-unreachable", Self::PortUnreachable),
        ("icmp6-policy-fail", Self::PolicyFail),
        ("icmp6-reject-route", Self::RejectRoute),
        ("net-unreach", Self::NetUnreachable),
        ("host-unreach", Self::HostUnreachable),
        ("proto-unreach", Self::ProtoUnreachable),
        ("port-unreach", Self::PortUnreachable),
        ("net-prohib", Self::NetProhibited),
        ("host-prohib", Self::HostProhibited),
        ("admin-prohib", Self::AdminProhibited),
        ("no-route", Self::NetUnreachable),
        ("adm-prohibited", Self::AdminProhibited),
        ("addr-unreach", Self::HostUnreachable),
        ("tcp-rst", Self::TcpReset),
    ];

    /// Returns every name with its kind.
    pub(super) fn names() -> impl Iterator<Item = (&'static str, Self)> {
        Self::WORDS.iter().chain(Self::OF_IPTABLES).copied()
    }

    /// Returns the codes of "destination unreachable": in ICMP (RFC 792, RFC 1812 5.2.7.1), and in `ICMPv6` (RFC 4443 3.1).
    pub const fn codes(self) -> [u8; 2] {
        match self {
            Self::NetUnreachable => [0, 0],
            Self::HostUnreachable => [1, 3],
            Self::ProtoUnreachable => [2, 4],
            Self::PortUnreachable | Self::TcpReset => [3, 4],
            Self::NetProhibited => [9, 1],
            Self::HostProhibited => [10, 1],
            Self::AdminProhibited => [13, 1],
            Self::PolicyFail => [13, 5],
            Self::RejectRoute => [13, 6],
        }
    }
}

impl fmt::Display for RejectWith {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(Self::WORDS.iter().find(|(_, kind)| kind == self).map_or("", |(word, _)| word))
    }
}
