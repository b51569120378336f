//! The state that narrowed rules keep between packets. It is stored in maps.

use core::intrinsics::{AtomicOrdering, atomic_xadd};

use probe_ebpf::narrow::{FlowLength, Pace, Sieve};
use probe_ebpf::{
    abi::{FlowKey, MAX_RULES, RuleState},
    narrow::{Memory, hits, hits_uncounted},
};

use super::{
    maps::{FLOWS, SENDER, STATES},
    parked::{PARKED, Parked, park_place_of_byte},
};

/// Returns 1 if the narrowed rule of this rank hits the parked packet, and 0 if not.
///
/// The function is global and takes no pointers. So the verifier checks it only once, not in each turn of the
/// loop that calls it (Linux 5.6, "BPF global functions").
#[unsafe(no_mangle)]
#[inline(never)]
#[expect(clippy::cast_possible_truncation, reason = "`usize` has 64 bits in eBPF")]
extern "C" fn netsplit_hits(rank: u64, now_ns: u64) -> u64 {
    u64::from(hits_parked::<true>(rank as usize, now_ns).unwrap_or(false))
}

/// Does the same for a rule that counts no packets.
#[unsafe(no_mangle)]
#[inline(never)]
#[expect(clippy::cast_possible_truncation, reason = "`usize` has 64 bits in eBPF")]
extern "C" fn netsplit_hits_uncounted(rank: u64, now_ns: u64) -> u64 {
    u64::from(hits_parked::<false>(rank as usize, now_ns).unwrap_or(false))
}

/// `COUNTS` says whether the program has the conditions that count packets.
#[inline(always)]
pub(super) fn narrowed_rule_hits<const COUNTS: bool>(rank: usize, now_ns: u64) -> bool {
    let rank = rank as u64;
    0 != if COUNTS { netsplit_hits(rank, now_ns) } else { netsplit_hits_uncounted(rank, now_ns) }
}

#[inline(always)]
fn hits_parked<const COUNTS: bool>(rank: usize, now_ns: u64) -> Option<bool> {
    let parked = PARKED.get(0)?;
    let ruleset = parked.ruleset()?;
    let rank = rank & (MAX_RULES - 1);
    let (sieve, counter) = (&ruleset.sieves[rank], ruleset.entries[rank].counter);
    if sieve.owner.kind != 0 && !sieve.owner.hits(SENDER.get(0)?) {
        return Some(false);
    }
    if sieve.share.of_2_32 != 0 {
        let (source, destination) = parked.hashes_of_ends();
        if !parked.packet.has_ports() || !sieve.share.hits(source, destination) {
            return Some(false);
        }
    }
    let memory = Remembered { parked, counter, sieve };
    let sample = parked.sample(now_ns);
    Some(if COUNTS { hits(sieve, &sample, &memory) } else { hits_uncounted(sieve, &sample, &memory) })
}

struct Remembered<'a> {
    parked: &'a Parked,
    counter: u32,
    sieve: &'a Sieve,
}

impl Remembered<'_> {
    #[inline(always)]
    fn state(&self) -> Option<*mut RuleState> {
        STATES.get_ptr_mut(self.counter)
    }

    /// Adds the packet to its flow.
    #[inline(always)]
    fn count(&self, bytes: u32) -> FlowLength {
        let (own, peer) = self.parked.ends();
        let (own_port, peer_port) = self.parked.ports();
        let key = FlowKey {
            since_ns: self.sieve.since_ns,
            own: *own,
            peer: *peer,
            counter: self.counter,
            own_port,
            peer_port,
            protocol: u32::from(self.parked.packet.protocol),
            reserved: 0,
        };
        if let Some(known) = FLOWS.get_ptr_mut(&key) {
            // SAFETY: the entry's memory stays valid while the program runs.
            return unsafe {
                FlowLength {
                    packets: add(&raw mut (*known).packets, 1) + 1,
                    bytes: add(&raw mut (*known).bytes, u64::from(bytes)) + u64::from(bytes),
                }
            };
        }
        let first = FlowLength { packets: 1, bytes: u64::from(bytes) };
        // If the map is full, the kernel removes other flows. If it refuses the entry anyway, the flow starts
        // again at 0.
        let _ = FLOWS.insert(&key, &first, 0);
        first
    }
}

impl Memory for Remembered<'_> {
    #[inline(always)]
    #[expect(clippy::cast_possible_truncation, reason = "the place is at most `bytes`")]
    fn advance(&self, bytes: u32) -> FlowLength {
        let (flow, byte) = (self.count(bytes), self.sieve.position.byte);
        let before = flow.bytes - u64::from(bytes);
        if self.sieve.shortens != 0 && before < byte && byte <= flow.bytes {
            park_place_of_byte((byte - before) as u32);
        }
        flow
    }

    #[inline(always)]
    fn throws(&self) -> u64 {
        // SAFETY: the elements of an array never move.
        self.state().map_or(0, |state| unsafe { add(&raw mut (*state).throws, 1) })
    }

    #[inline(always)]
    fn keeps_pace(&self, pace: &Pace, bytes: u32, now_ns: u64) -> bool {
        let Some(state) = self.state() else { return true };
        // SAFETY: as in `throws`. A 64-bit number is read and written by one instruction.
        let due_ns = unsafe { (*state).due_ns };
        let Some(next_ns) = pace.next_due_ns(due_ns, bytes, now_ns) else { return false };
        // If two processors do this at the same time, only one of the packets uses up the rate. A lock would
        // cost more.
        // SAFETY: as above.
        unsafe { (*state).due_ns = next_ns }
        true
    }
}

/// Adds to a number that other processors may change at the same time, and returns the old value.
/// `core::sync::atomic` cannot do that for this target, although the kernel can (`BPF_FETCH`, Linux 5.12).
///
/// # Safety
///
/// `number` must point into an element of a map.
#[inline(always)]
unsafe fn add(number: *mut u64, what: u64) -> u64 {
    // The addition must be ordered. For a relaxed one, LLVM 22 emits an instruction that returns nothing, and
    // takes the addend for the old value.
    // SAFETY: the caller guarantees that the pointer is valid. Elements of maps are aligned to 8 bytes.
    unsafe { atomic_xadd::<u64, u64, { AtomicOrdering::SeqCst }>(number, what) }
}
