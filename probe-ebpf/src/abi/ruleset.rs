//! The rules of one bank, in the form that the programs read.

use core::mem::size_of;

use super::{Carries, MAX_CLASSES, MAX_COUNTERS, MAX_RULES, RuleMask, Sieve, Way};
use crate::traffic::PortSides;

/// The number of situations: each [`Way`] with each [`Carries`].
pub const SITUATIONS: usize = 12;

/// Returns the index into [`Ruleset::situations`].
#[inline(always)]
pub const fn situation(way: Way, carries: Carries) -> usize {
    way as usize * 6 + carries as usize
}

/// The rules of one bank, as sets for each property of a packet. The rules that match a packet are the
/// intersection of these sets (bit-vector classification: Lakshman and Stiliadis, SIGCOMM 1998).
#[repr(C)]
#[derive(Clone, Copy)]
pub struct Ruleset {
    /// The class of each port, if it is the node's port. It is an index into `own_ports`.
    pub own_class: [u16; 65536],
    /// The class of each port, if it is the peer's port. It is an index into `peer_ports`.
    pub peer_class: [u16; 65536],
    /// The rules that match each class of the node's ports.
    pub own_ports: [RuleMask; MAX_CLASSES],
    /// The rules that match each class of the peer's ports.
    pub peer_ports: [RuleMask; MAX_CLASSES],
    /// The rules that name no port. Only these can match a packet without ports.
    pub portless: RuleMask,
    /// The rules that match each direction and payload. [`situation`] returns the index.
    pub situations: [RuleMask; SITUATIONS],
    /// The rules that apply on interfaces other than `lo`.
    pub wire: RuleMask,
    /// The rules that apply on `lo`.
    pub loopback: RuleMask,
    /// The rules that name no peer. `PEERS` has the others.
    pub any_peer: RuleMask,
    /// The rules that name none of the node's own addresses. `PEERS` has the others.
    pub any_address: RuleMask,
    /// The rules that name no interface. `INTERFACES` has the others.
    pub any_interface: RuleMask,
    /// The narrowed rules. They hit only some of the packets that they match, as `sieves` says.
    pub narrowed: RuleMask,
    /// The narrowed rules that XDP enforces. TC ignores them: otherwise, it would check a packet again that
    /// XDP has let pass.
    pub narrowed_by_xdp: RuleMask,
    /// The rules that spare the packets that the node only passes on.
    pub spare_forwarded: RuleMask,
    /// The rules for ARP and neighbour discovery. They match nothing else.
    pub neighbours: RuleMask,
    /// The rules that name ports and send packets to a holder. They also match the later fragments of these packets.
    pub hold_by_port: RuleMask,
    /// The narrowed rules that track connections, for each [`Way`]. They see all segments of both directions, also where they do not act.
    pub tracking: [RuleMask; 2],
    /// Not 0 if a packet's headers are not enough to decide it: a rule spares forwarded packets, pulls a cable or lets packets
    /// through to the next cut, or `LINKS` has an entry. Most cuts need none of this, so TC has separate programs for it.
    pub is_thorough: u64,
    /// Not 0 if a narrowed rule asks for the socket of a packet.
    pub has_owners: u64,
    /// The first deadline on the boot clock, in nanoseconds. Until then, all rules are in force, and the
    /// programs do not search `deadlines_ns`.
    pub first_deadline_ns: u64,
    /// The deadlines on the boot clock, in nanoseconds. They are in ascending order, and each is there once.
    /// The unused elements at the end are [`NEVER_NS`].
    pub deadlines_ns: [u64; MAX_DEADLINES],
    /// The rules that are still in force when the first `n` deadlines have passed, at index `n`.
    pub live: [RuleMask; MAX_DEADLINES],
    /// What each rule does. The index is the rule's rank.
    pub entries: [Entry; MAX_RULES],
    /// The extra conditions of the narrowed rules. The index is the rule's rank.
    pub sieves: [Sieve; MAX_RULES],
    /// The rules that a packet has behind it when a rule lets it through: those of the rule's cut, and of the earlier ones. The index
    /// is the rule's counter, which stays the same while a holder has the packet.
    pub passed: [RuleMask; MAX_COUNTERS as usize],
    /// The sides on which each rule names ports. The index is the rule's rank.
    pub named_ports: [PortSides; MAX_RULES],
}

impl Ruleset {
    /// A ruleset without rules: all packets pass.
    #[expect(clippy::large_stack_arrays, reason = "a constant; it is copied into a box")]
    pub const EMPTY: Self = Self {
        own_class: [0; 65536],
        peer_class: [0; 65536],
        own_ports: [RuleMask::EMPTY; MAX_CLASSES],
        peer_ports: [RuleMask::EMPTY; MAX_CLASSES],
        portless: RuleMask::EMPTY,
        situations: [RuleMask::EMPTY; SITUATIONS],
        wire: RuleMask::EMPTY,
        loopback: RuleMask::EMPTY,
        any_peer: RuleMask::EMPTY,
        any_address: RuleMask::EMPTY,
        any_interface: RuleMask::EMPTY,
        narrowed: RuleMask::EMPTY,
        narrowed_by_xdp: RuleMask::EMPTY,
        spare_forwarded: RuleMask::EMPTY,
        neighbours: RuleMask::EMPTY,
        hold_by_port: RuleMask::EMPTY,
        tracking: [RuleMask::EMPTY; 2],
        is_thorough: 0,
        has_owners: 0,
        first_deadline_ns: NEVER_NS,
        deadlines_ns: [NEVER_NS; MAX_DEADLINES],
        live: [RuleMask::EMPTY; MAX_DEADLINES],
        entries: [Entry { counter: 0, action: 0, hook: 0, icmp_codes: [0; 2] }; MAX_RULES],
        sieves: [Sieve::OPEN; MAX_RULES],
        passed: [RuleMask::EMPTY; MAX_COUNTERS as usize],
        named_ports: [PortSides::NONE; MAX_RULES],
    };
}

/// The maximum number of deadlines, plus 1: the last element is always [`NEVER_NS`].
pub const MAX_DEADLINES: usize = 256;

/// A moment on the boot clock that no machine reaches. It is half of the largest number, so that the sign of
/// a difference tells which of two moments comes first.
pub const NEVER_NS: u64 = i64::MAX as u64;

/// What a rule does.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// The rule's index in `COUNTERS`. It stays the same if the rule's rank changes.
    pub counter: u32,
    /// The rule's [`Action`] as a number.
    pub action: u8,
    /// The [`Hook`] that enforces the rule, as a number.
    pub hook: u8,
    /// The codes of "destination unreachable" with which the rule rejects: in ICMP, and in `ICMPv6`.
    pub icmp_codes: [u8; 2],
}

const _: () = {
    assert!(size_of::<Entry>() == 8);
    assert!(
        size_of::<Ruleset>()
            == 2 * 131_072
                + 2 * 32 * MAX_CLASSES
                + 32 * (13 + SITUATIONS + MAX_COUNTERS as usize)
                + 24
                + (8 + 32) * MAX_DEADLINES
                + (8 + 128 + 1) * MAX_RULES
    );
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_situation_has_a_place_of_its_own() {
        let mut seen = [false; SITUATIONS];
        for way in [Way::Ingress, Way::Egress] {
            for carries in [
                Carries::TcpNew,
                Carries::TcpEstablished,
                Carries::TcpFragment,
                Carries::Udp,
                Carries::Icmp,
                Carries::Other,
            ] {
                assert!(!core::mem::replace(&mut seen[situation(way, carries)], true));
            }
        }
        assert_eq!(seen, [true; SITUATIONS]);
    }
}
