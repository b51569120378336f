//! The extra conditions of narrowed rules. A narrowed rule hits only some of the packets that its ports,
//! peers and flows match.
//!
//! Each kind of condition has its own file. Its type has the parameters that the kernel reads, which are a
//! part of [`Sieve`], and a function that says whether a packet is hit. Some conditions need state from
//! earlier packets, such as the length of the flow so far. They access it through [`Memory`], so that host
//! tests can use their own.

mod chance;
mod connection;
mod flags;
mod flap;
mod length;
mod nth;
mod owner;
mod pace;
mod position;

pub use chance::{Chance, mix};
pub use connection::{Change, Connection, Forgetting, Share, hash_of_end};
pub use flags::FlagPattern;
pub use flap::Flap;
pub use length::Length;
pub use nth::Nth;
pub use owner::{CGROUP_LEVELS, Owner, Sender};
pub use pace::Pace;
pub use position::{FlowLength, Position};

/// The extra conditions of a rule. A condition that is all zero matches every packet.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sieve {
    /// Hits only the packets of some sockets. [`hits`] leaves that to the caller, which knows the socket.
    pub owner: Owner,
    /// When the rule came into force, on the boot clock, in nanoseconds.
    pub since_ns: u64,
    /// Hits packets only in a part of each period.
    pub flap: Flap,
    /// Hits packets only after a number of packets or bytes of their flow.
    pub position: Position,
    /// Hits only packets that exceed a rate.
    pub pace: Pace,
    /// Hits a random share of the packets.
    pub chance: Chance,
    /// Hits one packet of every so many.
    pub nth: Nth,
    /// Hits only long packets.
    pub length: Length,
    /// Hits only packets with certain control bits of TCP.
    pub flags: FlagPattern,
    /// Hits only packets of fewer bytes than this, counted as for `length`.
    pub shorter_than: u16,
    /// Hits only forgotten connections. A program of its own checks that before the other conditions.
    pub forgetting: Forgetting,
    /// Hits a share of the connections. [`hits`] leaves that to the caller, which knows the addresses.
    pub share: Share,
    /// Not 0 if the data before the byte of `position` pass, also in the packet with that byte.
    pub shortens: u32,
}

impl Sieve {
    /// No conditions: the rule hits every packet that it matches.
    pub const OPEN: Self = Self {
        owner: Owner { id: 0, kind: 0, others: 0 },
        since_ns: 0,
        flap: Flap { period_ns: 0, on_ns: 0 },
        position: Position { packet: 0, byte: 0 },
        pace: Pace { ps_per_byte: 0, burst_ns: 0 },
        chance: Chance { seed: 0, of_2_32: 0 },
        nth: Nth { every: 0, packet: 0 },
        length: Length { longer_than: 0 },
        flags: FlagPattern { mask: 0, value: 0 },
        shorter_than: 0,
        forgetting: Forgetting { idle_ns: 0, only_open: 0 },
        share: Share { of_2_32: 0 },
        shortens: 0,
    };

    /// Returns whether a condition counts packets. The kernel can do that from Linux 5.12 on.
    pub const fn counts(&self) -> bool {
        !(self.position.is_open() && self.chance.is_open() && self.nth.is_open())
    }
}

/// The properties of a packet that the conditions need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    /// The length of the IP packet, in bytes. If an `skb` contains several segments, the length of the
    /// longest.
    pub segment_bytes: u32,
    /// The length of the IP packet, in bytes. If an `skb` contains several segments, their total length.
    pub bytes: u32,
    /// The control bits of TCP.
    pub tcp_flags: u8,
    /// The time on the boot clock, in nanoseconds.
    pub now_ns: u64,
}

/// The state that a rule keeps between packets.
pub trait Memory {
    /// Adds the packet to its flow, and returns the length of the flow so far.
    fn advance(&self, bytes: u32) -> FlowLength;
    /// Counts a random choice, and returns the number of earlier ones.
    fn throws(&self) -> u64;
    /// Returns whether the packet is within the rate. If it is, it uses up a part of the rate.
    fn keeps_pace(&self, pace: &Pace, bytes: u32, now_ns: u64) -> bool;
}

/// Returns whether the rule hits the packet. The random choice comes last, so only packets that meet all
/// other conditions count for it.
#[inline(always)]
pub fn hits(sieve: &Sieve, sample: &Sample, memory: &impl Memory) -> bool {
    fits(sieve, sample)
        && (sieve.position.is_open() || sieve.position.hits(memory.advance(sample.bytes)))
        && is_too_fast(sieve, sample, memory)
        && (sieve.chance.is_open() && sieve.nth.is_open() || is_chosen(sieve, memory.throws()))
}

/// Does the same for a rule that does not [count](Sieve::counts).
#[inline(always)]
pub fn hits_uncounted(sieve: &Sieve, sample: &Sample, memory: &impl Memory) -> bool {
    fits(sieve, sample) && is_too_fast(sieve, sample, memory)
}

/// Checks the conditions that need no memory.
#[inline(always)]
fn fits(sieve: &Sieve, sample: &Sample) -> bool {
    sieve.length.hits(sample.segment_bytes)
        && (sieve.shorter_than == 0 || sample.segment_bytes < u32::from(sieve.shorter_than))
        && sieve.flags.hits(sample.tcp_flags)
        && sieve.flap.hits(sample.now_ns.wrapping_sub(sieve.since_ns))
}

#[inline(always)]
fn is_too_fast(sieve: &Sieve, sample: &Sample, memory: &impl Memory) -> bool {
    sieve.pace.is_open() || !memory.keeps_pace(&sieve.pace, sample.bytes, sample.now_ns)
}

/// Returns whether the rule chooses the packet that has so many before it.
#[inline(always)]
fn is_chosen(sieve: &Sieve, before: u64) -> bool {
    sieve.nth.hits(before) && (sieve.chance.is_open() || sieve.chance.hits(before))
}
