//! The types that user space and the kernel share, and their layout.
//!
//! Each network namespace has one datapath, and each datapath has two banks of tables. [`Control::bank`] says
//! which bank packets use. User space writes a new ruleset into the other bank, and then changes that single
//! number.

mod delay;
mod link;
mod mask;
mod ruleset;

use core::mem::size_of;

pub use delay::{DelayRoute, DelayRouteKey, MAX_DELAY_ROUTES, Origin, Return};
pub use link::{LinkKey, MAX_LINKS};
pub use mask::RuleMask;
pub use ruleset::{Entry, MAX_DEADLINES, NEVER_NS, Ruleset, SITUATIONS, situation};

use crate::narrow::{Connection, FlowLength, Sieve};

/// The version of these types, of the maps, and of their meaning. Raise it with every change: user space
/// refuses a datapath of another version.
pub const ABI_VERSION: u32 = 13;

/// The maximum number of rules in a namespace, over all its cuts.
pub const MAX_RULES: usize = 256;

/// The maximum number of narrowed rules in a namespace. A rule for both directions counts twice. The programs
/// check these rules one by one.
pub const MAX_NARROWED: usize = 32;

/// The maximum number of flows that the narrowed rules of a namespace can follow at the same time. If there
/// are more, the kernel removes those that were least recently used.
pub const MAX_FLOWS: u32 = 1 << 16;

/// The maximum number of open connections that the rules with `only_open` or `idle` track in a namespace. Each rule has its own entries.
pub const MAX_CONNECTIONS: u32 = 1 << 16;

/// The maximum number of counters. Each rule has one, for both directions.
pub const MAX_COUNTERS: u32 = 256;

/// The maximum number of classes of ports in a namespace. Ports that are named by the same rules form a
/// class. Each port range adds at most two boundaries, and so at most two classes.
pub const MAX_CLASSES: usize = 1024;

/// The maximum number of peer prefixes in both banks together.
pub const MAX_PEERS: u32 = 1 << 18;

/// The maximum number of interfaces that rules are bound to, in both banks together.
pub const MAX_BOUND_INTERFACES: u32 = 8192;

/// The size of one page of the journal. The journal is the list of cuts. User space keeps it in a map, so
/// that it exists as long as the ruleset, and changes together with it.
pub const JOURNAL_PAGE_BYTES: usize = 4096;

/// The maximum number of pages in the map `JOURNAL`: those of both banks, and those of the list of attached
/// programs.
pub const MAX_JOURNAL_PAGES: u32 = 8192;

/// The index of `lo` (Linux `LOOPBACK_IFINDEX`). It is the first interface of every network namespace.
pub const LOOPBACK_IFINDEX: u32 = 1;

/// The `skb->priority` of netsplit's answers, to which no rule applies. Firewalls and the networks of Kubernetes use every bit of
/// the mark. The kernel clears the priority when a packet leaves the namespace, and qdiscs take this one for 0.
pub const ANSWER_PRIORITY: u32 = 0x6e73_0000;

/// The observers connect from this TCP port and the higher ones. Linux gives clients lower ports, unless `ip_local_port_range` was changed.
pub const FIRST_OBSERVER_PORT: u16 = 0xF000;

/// The direction of a packet at the hook.
#[repr(u8)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// The packet arrives at the node.
    Ingress = 0,
    /// The packet leaves the node.
    Egress = 1,
}

impl Way {
    /// Returns the direction with this number.
    #[inline(always)]
    pub const fn from_number(number: u32) -> Self {
        if number == Self::Egress as u32 { Self::Egress } else { Self::Ingress }
    }
}

/// The payload of a packet, as far as rules distinguish it.
#[repr(u8)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Carries {
    /// A TCP segment with SYN and without ACK.
    TcpNew = 0,
    /// Any other TCP segment.
    TcpEstablished = 1,
    /// A later fragment of a TCP segment, which does not contain the flags.
    TcpFragment = 2,
    Udp = 3,
    /// ICMP in IPv4, and `ICMPv6` in IPv6.
    Icmp = 4,
    /// Any other protocol.
    Other = 5,
}

/// What happens to a packet that a rule hits.
#[repr(u8)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// The packet is dropped.
    Drop = 0,
    /// The packet is dropped, and its sender gets an ICMP destination unreachable, with the codes of its [`Entry`].
    Reject = 1,
    /// The packet is dropped, and its sender gets a RST.
    Reset = 2,
    /// The packet passes, and so does a copy of it.
    Duplicate = 3,
    /// One bit of the packet's data is changed, and its checksum is corrected. Then the packet passes.
    Corrupt = 4,
    /// The packet passes later.
    Delay = 5,
}

/// The maximum number of actions. This is the size of the program arrays `XDP_ACTIONS` and `TC_ACTIONS`.
pub const MAX_ACTIONS: u32 = 16;

/// The index, in these arrays, of the program that checks narrowed rules.
pub const NARROWED: u32 = MAX_ACTIONS - 1;

/// The index, in `TC_ACTIONS`, of the program that tracks connections.
pub const TRACKING: u32 = MAX_ACTIONS - 4;

/// Returns the index, in `TC_ACTIONS`, of the program that decides packets while the ruleset [is thorough](Ruleset::is_thorough).
#[inline(always)]
pub const fn thorough(way: Way) -> u32 {
    NARROWED - 2 + way as u32
}

impl Action {
    /// Returns the action with this number.
    #[inline(always)]
    pub const fn from_number(number: u8) -> Option<Self> {
        match number {
            0 => Some(Self::Drop),
            1 => Some(Self::Reject),
            2 => Some(Self::Reset),
            3 => Some(Self::Duplicate),
            4 => Some(Self::Corrupt),
            5 => Some(Self::Delay),
            _ => None,
        }
    }
}

/// The hook whose program enforces a rule.
#[repr(u8)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hook {
    /// The XDP hook, for arriving packets.
    Xdp = 0,
    /// The TC hooks, for both directions.
    Tc = 1,
}

/// The only element of the map `CONTROL`.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Control {
    /// The [`ABI_VERSION`] of the netsplit that loaded the datapath.
    pub version: u32,
    /// The bank that packets use, 0 or 1. [`JOINED`] is added while the other bank waits for the moment in
    /// `STARTS_AT`.
    pub bank: u32,
    /// Not 0 while a process reads `HITS`.
    pub recording: u32,
    /// The host that created the datapath, by the inode number of its PID namespace. 0 until the datapath is
    /// complete.
    pub host: u32,
}

/// Added to [`Control::bank`] while the other bank is staged for a cut of several nodes, or for a cut that
/// starts at a given moment. Packets use the other bank from the moment in `STARTS_AT`. All datapaths of a
/// machine share that map.
pub const JOINED: u32 = 2;

/// The value of `STARTS_AT` while no cut is going to start.
pub const NO_START: u64 = 0;

/// Returns whether a cut with this value in `STARTS_AT` has started. A moment in the past starts the cut at
/// once.
#[inline(always)]
pub const fn has_started(starts_at_ns: u64, now_ns: u64) -> bool {
    starts_at_ns != NO_START && starts_at_ns <= now_ns
}

/// When a timer saw that packets use a bank. The times are on the boot clock, in nanoseconds. 0 means never.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sightings {
    /// The time just after the first such observation.
    pub first_ns: u64,
    /// The time just before the last such observation.
    pub last_ns: u64,
}

/// The counter of a rule on one processor.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counter {
    /// The hits of TCP with a port from [`FIRST_OBSERVER_PORT`] on.
    pub of_observers: u64,
    /// The packets that passed at once, because no process held them. They are no hits.
    pub unheld: u64,
    /// The packets that the rule hit. An `skb` with several segments counts as one.
    pub packets: u64,
    /// The bytes of these packets, including the link-layer headers.
    pub bytes: u64,
    /// The time of the first hit on the boot clock, in nanoseconds. 0 if there was none.
    pub first_ns: u64,
    /// The time of the last hit on the boot clock, in nanoseconds. 0 if there was none.
    pub last_ns: u64,
}

/// The state of a narrowed rule. The rule's index in `STATES` is the same as in `COUNTERS`.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RuleState {
    /// The number of random choices so far.
    pub throws: u64,
    /// When the next byte is due at the rule's rate, on the boot clock, in nanoseconds.
    pub due_ns: u64,
    /// Not 0 if `CONNECTIONS` had no room for a connection of the rule. From then on, the connections without an entry pass.
    pub has_overflowed: u64,
}

/// The key of `FLOWS`: a flow, and the rule that follows it. The node's own address and port come first in
/// both directions, so a connection is one flow.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FlowKey {
    /// When the rule came into force. An earlier rule may have used the same counter, and this keeps their
    /// flows apart.
    pub since_ns: u64,
    /// The node's address. IPv4 addresses are mapped into IPv6.
    pub own: [u8; 16],
    /// The peer's address, in the same form.
    pub peer: [u8; 16],
    /// The rule's index in `COUNTERS`.
    pub counter: u32,
    pub own_port: u16,
    pub peer_port: u16,
    /// The IP protocol number.
    pub protocol: u32,
    /// Always zero.
    pub reserved: u32,
}

/// A hit, as the ring buffer `HITS` reports it.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hit {
    /// The time of the hit on the boot clock, in nanoseconds.
    pub boot_ns: u64,
    /// The source address. IPv4 addresses are mapped into IPv6 (RFC 4291 2.5.5.2).
    pub source: [u8; 16],
    /// The destination address, in the same form.
    pub destination: [u8; 16],
    /// The source port. 0 if the packet has none.
    pub source_port: u16,
    /// The destination port. 0 if the packet has none.
    pub destination_port: u16,
    /// The rule's index in `COUNTERS`.
    pub counter: u32,
    /// The packet's bytes, including the link-layer header.
    pub bytes: u32,
    /// The IP protocol number.
    pub protocol: u8,
    /// TCP's flags. 0 for other protocols.
    pub tcp_flags: u8,
    /// The rule's [`Action`] as a number.
    pub action: u8,
    /// The packet's direction: a [`Way`] as a number.
    pub way: u8,
}

/// The key of `PEERS`: the bank, and then an address.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerKey {
    /// The bank, 0 or 1. [`OWN_ADDRESSES`] is added if the address is the node's own.
    pub bank: u32,
    /// The address in network byte order. IPv4 addresses are mapped into IPv6.
    pub address: [u8; 16],
}

/// Added to [`PeerKey::bank`] for the prefixes that rules name as the node's own addresses.
pub const OWN_ADDRESSES: u32 = 2;

/// The number of bits of a [`PeerKey`] before its address.
pub const PEER_KEY_BANK_BITS: u32 = 32;

/// The key of `INTERFACES`.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InterfaceKey {
    /// The bank, 0 or 1.
    pub bank: u32,
    pub ifindex: u32,
}

/// A page of the journal. Its key is the bank times 65536, plus the page's number. The first page that is not
/// full is the last one.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct JournalPage {
    /// The number of bytes that are used.
    pub used: u32,
    /// Always zero.
    pub reserved: u32,
    /// The page's part of the text.
    pub bytes: [u8; JOURNAL_PAGE_BYTES],
}

/// The events that the datapath counts besides hits. The number is an index into `OBSERVED`.
#[repr(u32)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DatapathEvent {
    /// An IP packet could not be parsed, and passed.
    Unparsed = 0,
    /// A later fragment passed, because it has no ports that a rule could match.
    FragmentPassed = 1,
    /// A packet was dropped without an answer: none was allowed, or none could be built.
    Unanswered = 2,
    /// A hit was counted but not reported, because the ring buffer was full.
    HitUntold = 3,
}

/// The number of [`DatapathEvent`]s.
pub const DATAPATH_EVENTS: u32 = 4;

const _: () = {
    assert!(size_of::<RuleMask>() == 32);
    assert!(size_of::<Control>() == 16);
    assert!(size_of::<Sightings>() == 16);
    assert!(size_of::<Counter>() == 48);
    assert!(size_of::<Hit>() == 56);
    assert!(size_of::<PeerKey>() == 20);
    assert!(size_of::<InterfaceKey>() == 8);
    assert!(size_of::<Sieve>() == 128);
    assert!(size_of::<RuleState>() == 24);
    assert!(size_of::<Connection>() == 16);
    assert!(size_of::<FlowKey>() == 56);
    assert!(size_of::<FlowLength>() == 16);
    assert!(size_of::<JournalPage>() == JOURNAL_PAGE_BYTES + 8);
};

#[cfg(feature = "user")]
mod pod {
    use super::{
        Connection, Control, Counter, DelayRoute, DelayRouteKey, Entry, FlowKey, FlowLength, Hit,
        InterfaceKey, JournalPage, LinkKey, PeerKey, RuleMask, RuleState, Ruleset, Sightings,
    };

    // SAFETY: the type is `repr(C)` and consists of integers. The size assertions above prove that it has no
    // padding.
    unsafe impl aya::Pod for RuleMask {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for Entry {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for Ruleset {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for Control {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for Sightings {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for Counter {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for Hit {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for PeerKey {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for InterfaceKey {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for JournalPage {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for RuleState {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for FlowKey {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for FlowLength {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for Connection {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for DelayRouteKey {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for DelayRoute {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for LinkKey {}
    // SAFETY: as for `RuleMask`.
    unsafe impl aya::Pod for crate::traffic::TrafficKey {}
}
