//! What a probe can prove about a gray failure.
//!
//! | Rule | A probe | CONFIRMED |
//! |---|---|---|
//! | `probability`, `nth`, `flap`, `share` | is repeated at once, a few times, until it meets the fault | if one probe met the fault and was hit; otherwise nothing is known |
//! | `tcp_flags` | sends segments with these flags: the handshake, or the end of a connection | as for other rules; nothing is known of flags that no probe sends |
//! | `longer_than` (40 bytes or more), `from_packet`, `from_byte`, `above_rate`, `process`, `only_open`, `idle` | is never hit, because it is short, new, the first of its flow, and netsplit's own | if the rule drops, has only this edge, and hit packets of others |
//! | `delay` | gets its answer late, by the time less the jitter at least | if that is at most five seconds, and the probe is a connection |
//! | `duplicate`, `corrupt` and other actions that let a packet go on | meets no fault | if the rule has only this edge, and hit packets of others |

use probe_ebpf::decode::tcp_flag::{ACK, FIN, SYN};

use super::{ProbeKind, ProbeMet};
use crate::policy::{Action, Flows, PlannedRule, Protocol, narrow::Narrowing};

/// How often a probe is repeated if the rule does not hit every packet.
const TRIES: u32 = 8;

/// The longest delay for which a probe waits, in nanoseconds.
const LATEST_NS: u64 = 5_000_000_000;

/// From this `longer_than` on, a rule hits no probe: the length of IPv4 and TCP headers without options.
const SHORTEST: u32 = 40;

/// The length of the longest probe: a SYN with its options, in IPv6.
const LONGEST: u16 = 80;

impl PlannedRule {
    /// Returns why the rule hits no probe, if that is so.
    pub(super) fn spares_probes(&self) -> Option<&'static str> {
        const { assert!(Narrowing::KEYS.len() == 16, "decide here whether a probe can meet the new condition") };
        let Narrowing {
            process,
            longer_than,
            shorter_than,
            from_packet,
            from_byte,
            above_rate,
            only_open,
            idle,
            // `tries` repeats a probe for these.
            probability: _,
            share: _,
            flap: _,
            nth: _,
            seed: _,
            // `names_flags` compares these with the probe's.
            tcp_flags: _,
            // A probe begins and ends on nodes.
            forwarded: _,
            // That part of a rule has no edge.
            pull_cable: _,
        } = &self.narrowing;
        if process.is_some() {
            Some("the rule matches only the packets of some programs, and a probe is netsplit's own")
        } else if only_open.is_some() || idle.is_some() {
            Some("the rule matches only forgotten connections, and a probe is a new one")
        } else if longer_than.is_some_and(|length| length.0 >= SHORTEST) {
            Some("the rule matches only long packets, and a probe is short")
        } else if shorter_than.is_some_and(|length| length.0 <= LONGEST) {
            Some("the rule matches only short packets, and a probe may be longer")
        } else if matches!(self.protocol, Protocol::Icmp | Protocol::Other) {
            Some("a probe is TCP or UDP")
        } else if !self.spared_interfaces.is_empty() {
            Some("the rule leaves interfaces out, and a probe may take one of them")
        } else if from_packet.is_some() || from_byte.is_some() {
            Some("the rule matches only later packets of a flow, and a probe is the first")
        } else if above_rate.is_some() {
            Some("the rule matches only traffic above a rate, and one probe is below it")
        } else if self.answer(ProbeKind::Connect).is_none() {
            Some("a probe cannot see what the rule does to a packet")
        } else {
            None
        }
    }

    /// Returns how often a probe is tried until it meets the rule's fault.
    pub(super) fn tries(&self) -> u32 {
        let chance = self.narrowing.probability.is_some()
            || self.narrowing.flap.is_some()
            || self.narrowing.nth.is_some()
            || self.narrowing.share.is_some();
        if chance { TRIES } else { 1 }
    }

    /// Returns the kind of probe whose packets the rule can hit.
    pub(super) fn probe_kind(&self) -> ProbeKind {
        match (self.protocol, self.flows) {
            (Protocol::Udp, _) => ProbeKind::Datagram,
            (_, Flows::Established) => ProbeKind::Farewell,
            _ if !self.names_flags(SYN) && self.names_flags(FIN | ACK) => ProbeKind::Farewell,
            _ => ProbeKind::Connect,
        }
    }

    /// Returns whether `tcp_flags` matches a segment with these control bits.
    pub(super) fn names_flags(&self, flags: u8) -> bool {
        self.narrowing.tcp_flags.is_none_or(|named| flags & named.mask == named.value)
    }

    /// Returns what the sender of a packet meets if the rule hits it; `None` if a probe cannot see the effect.
    pub(super) fn answer(&self, kind: ProbeKind) -> Option<ProbeMet> {
        match self.action {
            Action::Drop => Some(ProbeMet::Silence),
            Action::Reject => Some(ProbeMet::Rejected),
            // A datagram gets no RST; it is dropped.
            Action::Reset if kind == ProbeKind::Datagram => Some(ProbeMet::Silence),
            Action::Reset => Some(ProbeMet::Reset),
            // The receiver of a datagram may answer late or never, so a delay cannot be seen.
            Action::Delay if kind != ProbeKind::Datagram => {
                let least_ns = self.delay.map(|delay| delay.time_ns - delay.jitter_ns)?;
                (1..=LATEST_NS).contains(&least_ns).then_some(ProbeMet::Late { least_ns })
            }
            Action::Delay | Action::Throttle | Action::Duplicate | Action::Corrupt => None,
        }
    }
}
