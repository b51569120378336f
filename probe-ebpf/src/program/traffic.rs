//! Counts the hits of each rule by peer and port.

use core::intrinsics::{AtomicOrdering, atomic_xadd};

use aya_ebpf::bindings::BPF_NOEXIST;
use probe_ebpf::{
    abi::{MAX_RULES, Ruleset},
    traffic::TrafficKey,
};

use super::{maps::TRAFFIC, parked::Parked};

/// Counts a packet for the rule of this rank, unless the table has no room for its entry.
#[inline(always)]
#[expect(clippy::cast_possible_truncation, reason = "counters are few")]
#[expect(clippy::needless_borrows_for_generic_args, reason = "by value, the key would be copied")]
pub(super) fn count_by_peer_and_port(ruleset: &Ruleset, parked: &Parked, rank: usize) {
    let rank = rank & (MAX_RULES - 1);
    let mut rest = TrafficKey::new(ruleset.entries[rank].counter as u16, [0; 16], parked.packet.protocol);
    if parked.packet.has_ports() {
        let (own_port, peer_port) = parked.ports();
        rest.add_ports(own_port, peer_port, ruleset.named_ports[rank]);
    }
    // The compiler would write the key byte by byte, and the kernel's reads of its words would wait for that.
    let [first, second] = parked.peer_in_words();
    let key = [first, second, rest.after_the_peer()];
    let packets = TRAFFIC.get_ptr_mut(&key).or_else(|| {
        // Another processor may have added the entry meanwhile.
        let _ = TRAFFIC.insert(&key, &0, BPF_NOEXIST.into());
        TRAFFIC.get_ptr_mut(&key)
    });
    let Some(packets) = packets else { return };
    // A relaxed addition returns nothing, so it also loads before Linux 5.12.
    // SAFETY: the pointer leads into an element of a map, and those are aligned to 8 bytes.
    unsafe { atomic_xadd::<u64, u64, { AtomicOrdering::Relaxed }>(packets, 1) };
}
