//! Counts the hits of each rule by peer and port.

use core::intrinsics::{AtomicOrdering, atomic_xadd};

use aya_ebpf::bindings::BPF_NOEXIST;
use probe_ebpf::traffic::{PortSides, TrafficKey};

use super::{maps::TRAFFIC, parked::Parked};

/// Counts a parked packet, unless the table has no room for its entry. It is a separate function, to save stack.
#[inline(never)]
pub(super) fn count_by_peer(parked: &Parked, counter: u32, named: PortSides) {
    #[expect(clippy::cast_possible_truncation, reason = "there are only `MAX_COUNTERS` counters")]
    let mut key = TrafficKey::new(counter as u16, *parked.peer(), parked.packet.protocol);
    if parked.packet.has_ports() {
        let (own_port, peer_port) = parked.ports();
        key.add_ports(own_port, peer_port, named);
    }
    let packets = TRAFFIC.get_ptr_mut(&key).or_else(|| {
        // Another processor may have added the entry meanwhile.
        let _ = TRAFFIC.insert(&key, &0, BPF_NOEXIST.into());
        TRAFFIC.get_ptr_mut(&key)
    });
    if let Some(packets) = packets {
        // A relaxed addition returns nothing, so it also loads before Linux 5.12.
        // SAFETY: the pointer leads into an element of a map, and those are aligned to 8 bytes.
        unsafe { atomic_xadd::<u64, u64, { AtomicOrdering::Relaxed }>(packets, 1) };
    }
}
