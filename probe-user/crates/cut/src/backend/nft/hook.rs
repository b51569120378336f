//! The points at which netfilter judges packets for netsplit.

use serde::{Deserialize, Serialize};

use super::process::{is_of_cgroup, receiving_user};
use netsplit_protocol::cut::HookKind;
use netsplit_spec::policy::{Action, Direction, PlannedRule};

/// Returns whether only the input and output hooks can tell a rule's packets.
pub(super) fn is_of_sockets(rule: &PlannedRule) -> bool {
    is_of_cgroup(rule) || rule.narrowing.spares_forwarded()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Hook {
    /// Incoming packets at an interface, before connection tracking and before fragments are reassembled.
    Arriving,
    /// Incoming packets after connection tracking, and before NAT. A firewall takes an answer from here for `RELATED`.
    Tracked,
    /// Incoming packets for the node's own sockets, where netfilter can look for their cgroup.
    Delivering,
    /// Packets that the node itself sends, while netfilter can still answer the sender.
    Sending,
    /// Packets that leave by an interface. Here netfilter cannot answer (EOPNOTSUPP), only drop. At an earlier hook,
    /// the sender would get an error for a dropped packet (EPERM), and it must not notice the drop.
    Leaving,
}

pub(super) const HOOKS: [Hook; 5] =
    [Hook::Arriving, Hook::Tracked, Hook::Delivering, Hook::Sending, Hook::Leaving];

impl Hook {
    /// Returns the hooks that a rule needs. If a rule drops outgoing packets, the output hook accepts them, so that no
    /// later rule answers them, and the egress hook drops them.
    pub(super) fn of(rule: &PlannedRule) -> &'static [Self] {
        use Hook::{Arriving, Delivering, Leaving, Sending};
        if !rule.action.stops() {
            // netfilter cannot do that to a packet, so rules with such an action are refused.
            return &[];
        }
        match (rule.direction, rule.action) {
            (Direction::In, _) if is_of_sockets(rule) && receiving_user(rule).is_some() => {
                &[Delivering, Sending]
            }
            (Direction::In, _) if is_of_sockets(rule) => &[Delivering],
            (Direction::Both, Action::Drop) if is_of_sockets(rule) => &[Delivering, Sending, Leaving],
            (Direction::Both, _) if is_of_sockets(rule) => &[Delivering, Sending],
            (Direction::In, _) if receiving_user(rule).is_some() => &[Arriving, Sending],
            (Direction::In, _) => &[Arriving],
            (Direction::Out, Action::Drop) => &[Sending, Leaving],
            (Direction::Both, Action::Drop) => &[Arriving, Sending, Leaving],
            (Direction::Out, _) => &[Sending],
            (Direction::Both, _) => &[Arriving, Sending],
        }
    }

    /// Returns whether this hook sees incoming packets.
    pub(super) const fn is_arriving(self) -> bool {
        matches!(self, Self::Arriving | Self::Tracked | Self::Delivering)
    }

    /// Returns the hook's name in the names of chains.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Arriving => "in",
            Self::Tracked => "tracked",
            Self::Delivering => "input",
            Self::Sending => "out",
            Self::Leaving => "egress",
        }
    }

    /// Returns nft's keyword for the packet's interface.
    pub(super) const fn interface(self) -> &'static str {
        if self.is_arriving() { "iif" } else { "oif" }
    }

    /// Returns the hook as `netsplit status` shows it.
    pub(super) const fn kind(self) -> HookKind {
        match self {
            Self::Arriving | Self::Tracked | Self::Delivering => HookKind::NftIngress,
            Self::Sending => HookKind::NftOutput,
            Self::Leaving => HookKind::NftEgress,
        }
    }
}
