//! Stores what is known of a packet ("parks" it), if a rule may concern it. The program that carries out the
//! action reads it, too.

use core::mem::offset_of;

use aya_ebpf::{macros::map, maps::PerCpuArray};
use probe_ebpf::{
    abi::{Entry, RuleMask, Ruleset, Way},
    decode::{Family, Packet},
    narrow::{Sample, hash_of_end},
    neighbour::Ends,
};

use super::{frame::Frame, maps::RULESETS};

/// A parked packet.
#[derive(Clone, Copy)]
pub(super) struct Parked {
    pub(super) packet: Packet,
    pub(super) candidates: RuleMask,
    pub(super) source: [u8; 16],
    pub(super) destination: [u8; 16],
    pub(super) way: Way,
    /// The bank that applies to the packet. All programs use it until they have finished the packet, because
    /// the bank in `CONTROL` may change meanwhile.
    pub(super) bank: u32,
    /// The length of the IP packet, in bytes. If an `skb` contains several segments, their total length.
    pub(super) bytes: u32,
    /// The length of the IP packet, in bytes. If an `skb` contains several segments, the length of the
    /// longest.
    pub(super) segment_bytes: u32,
    /// Whether the node itself has sent the packet. It is known only while the ruleset is thorough.
    pub(super) is_sent_here: bool,
    /// The ICMP codes of the rule that decided.
    pub(super) icmp_codes: [u8; 2],
    /// The place of the byte of `from_byte` in the IP packet, from 1, if the rule that decided shortens it. Otherwise 0.
    pub(super) place_of_byte: u32,
}

/// The parked packet of each processor.
///
/// The verifier checks each path through the decoder separately, with the values that are possible on it. It
/// knows nothing of values that are read back from a map. So after this point all paths are the same to it,
/// and it checks the rest of the program only once. The map also saves stack. One element is enough, because
/// a processor finishes one packet before it begins the next.
#[map]
pub(super) static PARKED: PerCpuArray<Parked> = PerCpuArray::with_max_entries(1, 0);

#[inline(always)]
pub(super) fn park<F: Frame>(
    frame: &F,
    packet: Packet,
    candidates: RuleMask,
    way: Way,
    bank: u32,
) -> Option<()> {
    // SAFETY: each processor has its own element, and no other program uses it while this one runs.
    let place = unsafe { &mut *PARKED.get_ptr_mut(0)? };
    // With the family as a constant, the compiler makes no code that moves the 12 constant bytes of an IPv4 address.
    match packet.family {
        Family::V4 => place.take_addresses(frame, &Packet { family: Family::V4, ..packet })?,
        Family::V6 => place.take_addresses(frame, &Packet { family: Family::V6, ..packet })?,
    }
    place.bytes = (packet.end - packet.network) as u32;
    place.segment_bytes = match frame.segment_data() {
        0 => place.bytes,
        data => (packet.data - packet.network) as u32 + data,
    };
    place.packet = packet;
    place.candidates = candidates;
    place.way = way;
    place.bank = bank;
    place.is_sent_here = false;
    place.icmp_codes = [0; 2];
    place.place_of_byte = 0;
    Some(())
}

/// Parks a frame of ARP or neighbour discovery as a packet of no known protocol between its ends.
#[inline(always)]
pub(super) fn park_neighbours(ends: &Ends, candidates: &RuleMask, way: Way, bank: u32) -> Option<()> {
    const RESERVED_PROTOCOL: u8 = 255;
    // SAFETY: as in `park`.
    let place = unsafe { &mut *PARKED.get_ptr_mut(0)? };
    // These rules only drop, and ask for no other property.
    place.packet.protocol = RESERVED_PROTOCOL;
    place.candidates = *candidates;
    place.source = ends.source;
    place.destination = ends.destination;
    place.way = way;
    place.bank = bank;
    Some(())
}

/// Adds what the action needs of the rule that decided.
#[inline(always)]
pub(super) fn park_entry(entry: Entry) {
    if let Some(place) = PARKED.get_ptr_mut(0) {
        // SAFETY: as in `park`.
        let place = unsafe { &mut *place };
        place.icmp_codes = entry.icmp_codes;
    }
}

#[inline(always)]
pub(super) fn park_place_of_byte(place_of_byte: u32) {
    if let Some(place) = PARKED.get_ptr_mut(0) {
        // SAFETY: as in `park`.
        unsafe { (*place).place_of_byte = place_of_byte }
    }
}

/// Returns the direction of the parked packet.
#[inline(always)]
pub(crate) fn parked_way() -> Way {
    PARKED.get(0).map_or(Way::Egress, |parked| parked.way)
}

// The addresses are written and read as words.
const _: () = assert!(
    align_of::<Parked>() == 8 && (offset_of!(Parked, source) | offset_of!(Parked, destination)) % 8 == 0
);

/// Writes an address of [`Parked`] by two stores. After one store for each byte, a later load of a word would wait.
#[inline(always)]
#[expect(clippy::cast_ptr_alignment, reason = "the assertion above shows that it is aligned")]
#[expect(clippy::cast_possible_truncation, reason = "each word is one half")]
fn write_in_words(place: &mut [u8; 16], address: [u8; 16]) {
    let (words, number) = (place.as_mut_ptr().cast::<u64>(), u128::from_le_bytes(address));
    // SAFETY: the address has 16 bytes, and is aligned to 8.
    unsafe {
        words.write_volatile(number as u64);
        words.add(1).write_volatile((number >> 64) as u64);
    }
}

impl Parked {
    #[inline(always)]
    fn take_addresses<F: Frame>(&mut self, frame: &F, packet: &Packet) -> Option<()> {
        write_in_words(&mut self.source, packet.source(frame)?);
        write_in_words(&mut self.destination, packet.destination(frame)?);
        Some(())
    }

    /// Returns the ruleset that applies to the packet.
    #[inline(always)]
    pub(super) fn ruleset(&self) -> Option<&'static Ruleset> {
        RULESETS.get(self.bank & 1)
    }

    /// Returns the node's address, and the peer's.
    #[inline(always)]
    pub(super) const fn ends(&self) -> (&[u8; 16], &[u8; 16]) {
        match self.way {
            Way::Ingress => (&self.destination, &self.source),
            Way::Egress => (&self.source, &self.destination),
        }
    }

    #[inline(always)]
    pub(super) const fn peer(&self) -> &[u8; 16] {
        self.ends().1
    }

    /// Returns the peer's address by two loads.
    #[inline(always)]
    #[expect(clippy::cast_ptr_alignment, reason = "the assertion above shows that it is aligned")]
    pub(super) const fn peer_in_words(&self) -> [u64; 2] {
        // SAFETY: the address has 16 bytes, and is aligned to 8.
        unsafe { self.peer().as_ptr().cast::<[u64; 2]>().read() }
    }

    /// Returns the node's port, and the peer's.
    #[inline(always)]
    pub(super) const fn ports(&self) -> (u16, u16) {
        match self.way {
            Way::Ingress => (self.packet.destination_port, self.packet.source_port),
            Way::Egress => (self.packet.source_port, self.packet.destination_port),
        }
    }

    /// Returns the hash of the sending end, and that of the receiving end.
    #[inline(always)]
    pub(super) const fn hashes_of_ends(&self) -> (u64, u64) {
        (
            hash_of_end(&self.source, self.packet.source_port),
            hash_of_end(&self.destination, self.packet.destination_port),
        )
    }

    /// Returns the properties that the conditions of narrowed rules need.
    #[inline(always)]
    pub(super) const fn sample(&self, now_ns: u64) -> Sample {
        Sample {
            segment_bytes: self.segment_bytes,
            bytes: self.bytes,
            tcp_flags: self.packet.tcp_flags,
            now_ns,
        }
    }
}
