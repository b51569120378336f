//! Lets the later fragments of a datagram meet the delays that its first one met.
//!
//! Only the first fragment has ports. If it alone were late, the receiver would give the datagram up (`ipfrag_max_dist`).

use aya_ebpf::{macros::map, maps::LruHashMap};
use probe_ebpf::abi::{RuleMask, Ruleset};

use super::{frame::Frame, parked::Parked};

#[repr(C)]
struct Datagram {
    source: [u8; 16],
    destination: [u8; 16],
    identification: u32,
}

/// The rules that hold packets, and that name the ports of a datagram. Each program has its own map, so it is not pinned.
#[map]
static DATAGRAMS: LruHashMap<Datagram, RuleMask> = LruHashMap::with_max_entries(1024, 0);

/// Notes the rules of a first fragment. Takes from a later fragment the rules that its first one did not have.
#[inline(always)]
pub(super) fn follow_first<F: Frame>(frame: &F, parked: &mut Parked, ruleset: &Ruleset) -> Option<()> {
    let holding = parked.candidates.and(&ruleset.hold_by_port);
    if holding.is_empty() {
        return None;
    }
    if parked.packet.later_fragment {
        parked.candidates = parked.candidates.without(&holding);
    }
    let identification = parked.packet.fragment_of(frame)?;
    let datagram = Datagram { source: parked.source, destination: parked.destination, identification };
    if !parked.packet.later_fragment {
        return DATAGRAMS.insert(&datagram, &holding, 0).ok();
    }
    // SAFETY: the entry's memory stays valid while the program runs.
    let of_first = unsafe { DATAGRAMS.get(&datagram) }?;
    parked.candidates = parked.candidates.or(&of_first.and(&holding));
    Some(())
}
