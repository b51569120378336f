//! Turns a refused packet into the answer to it.
//!
//! The functions that build an answer are never inlined, because a BPF stack has only 512 bytes.

use core::{hint::black_box, ptr};

use aya_ebpf::{helpers::generated::bpf_csum_diff, macros::map, maps::PerCpuArray};
use probe_ebpf::{
    abi::{DatapathEvent, Way},
    decode::{Family, Packet},
    reply::{
        Checksum, ICMPV4_LENGTH, ICMPV6_LENGTH, RESET_V4_LENGTH, RESET_V6_LENGTH, icmp_due, quoted_length,
        reset, reset_due, reset_v4, reset_v6, unreachable_v4, unreachable_v6,
    },
};

use super::super::{
    enforce::observe,
    frame::{ADDRESSES, Frame},
    parked::{PARKED, Parked},
};

/// Turns the parked packet into a RST for its sender.
#[inline(always)]
pub(crate) fn reset_sender<F: Frame>(frame: &F, loopback: bool) -> Option<Way> {
    answer(frame, loopback, reset_due, put_reset)
}

/// Turns the parked packet into an ICMP destination unreachable for its sender.
#[inline(always)]
pub(crate) fn reject_sender<F: Frame>(frame: &F, loopback: bool) -> Option<Way> {
    answer(frame, loopback, icmp_due, put_unreachable)
}

/// Builds the answer in place, and returns the direction of the refused packet. Returns `None` if no answer
/// is allowed or none can be built. The frame may then be damaged.
#[inline(always)]
fn answer<F: Frame>(
    frame: &F,
    loopback: bool,
    is_due: impl Fn(&Packet, &[u8; 16], &[u8; 16], bool, bool) -> bool,
    put: impl Fn(&F, &Parked) -> Option<()>,
) -> Option<Way> {
    let answered = try_answer(frame, loopback, is_due, put);
    if answered.is_none() {
        observe(DatapathEvent::Unanswered);
    }
    answered
}

#[inline(always)]
fn try_answer<F: Frame>(
    frame: &F,
    loopback: bool,
    is_due: impl Fn(&Packet, &[u8; 16], &[u8; 16], bool, bool) -> bool,
    put: impl Fn(&F, &Parked) -> Option<()>,
) -> Option<Way> {
    let parked = PARKED.get(0)?;
    let addresses = frame.read::<ADDRESSES>(0)?;
    let is_bare = frame.is_bare();
    let to_many = !is_bare && addresses[0] & 1 != 0;
    if !is_due(&parked.packet, &parked.source, &parked.destination, to_many, loopback) {
        return None;
    }
    put(frame, parked)?;
    let [d0, d1, d2, d3, d4, d5, s0, s1, s2, s3, s4, s5] = addresses;
    if !is_bare {
        frame.store(0, &[s0, s1, s2, s3, s4, s5, d0, d1, d2, d3, d4, d5])?;
    }
    Some(parked.way)
}

#[inline(never)]
fn put_reset<F: Frame>(frame: &F, parked: &Parked) -> Option<()> {
    let Parked { packet, source, destination, .. } = parked;
    let network = packet.network;
    let reset = reset(frame, packet)?;
    // The old TCP header must stay inside the frame, even if IP options come before it. Otherwise, the kernel
    // refuses to shorten an `skb` whose checksum is not computed yet. The rest of it follows the answer as
    // link-layer padding.
    let kept = packet.transport + 20;
    match packet.family {
        Family::V4 => {
            frame.resize(kept.max(network + RESET_V4_LENGTH))?;
            frame.store(network, &reset_v4(last_four(destination), last_four(source), &reset))
        }
        Family::V6 => {
            frame.resize(kept.max(network + RESET_V6_LENGTH))?;
            frame.store(network, &reset_v6(destination, source, &reset))
        }
    }
}

#[inline(never)]
fn put_unreachable<F: Frame>(frame: &F, parked: &Parked) -> Option<()> {
    let Parked { packet, source, destination, icmp_codes, .. } = parked;
    let network = packet.network;
    let quoted = quoted_length(packet, frame.length().checked_sub(network)?);
    let sum = sum(frame, network, quoted)?;
    let length = quoted as u16;
    frame.resize(network + quoted)?;
    match packet.family {
        Family::V4 => {
            frame.make_room::<{ ICMPV4_LENGTH as u32 }>(network)?;
            frame.store(
                network,
                &unreachable_v4(last_four(destination), last_four(source), icmp_codes[0], sum, length),
            )
        }
        Family::V6 => {
            frame.make_room::<{ ICMPV6_LENGTH as u32 }>(network)?;
            frame.store(network, &unreachable_v6(destination, source, icmp_codes[1], sum, length))
        }
    }
}

/// A copy of the bytes that an answer quotes, for their checksum.
#[map]
static QUOTE: PerCpuArray<[u8; QUOTE_BYTES]> = PerCpuArray::with_max_entries(1, 0);

const QUOTE_BYTES: usize = 2048;

/// The maximum number of bytes that `bpf_csum_diff` adds in one call.
const CHUNK: usize = 512;

/// Returns the sum of `length` bytes from `at` on. If the number is odd, a zero byte is added.
///
/// The kernel's own function computes it from a copy, because the verifier would need seconds for a loop over
/// packet bytes.
#[inline(always)]
fn sum<F: Frame>(frame: &F, at: usize, length: usize) -> Option<Checksum> {
    const { assert!(CHUNK * 3 >= 1280 - ICMPV6_LENGTH && QUOTE_BYTES >= CHUNK * 3) };
    let length = length & (QUOTE_BYTES - 1);
    if length == 0 || length > CHUNK * 3 {
        return None;
    }
    let quote = QUOTE.get_ptr_mut(0)?;
    // SAFETY: each processor has its own element, and no other program uses it while this one runs.
    let quote = unsafe { &mut *quote };
    // The kernel adds words of four bytes, so the rest of the last word must be zero.
    let last_word = length & !3;
    quote[last_word..last_word + 4].fill(0);
    frame.load(at, quote, length)?;
    let words = (length + 3) & !3;
    let (mut sum, mut chunk) = (0, 0);
    while chunk < 3 {
        let bytes = quote[chunk * CHUNK..].as_mut_ptr();
        // Without `black_box`, the compiler would omit the mask, from which the verifier derives a bound.
        let rest = black_box(words.saturating_sub(chunk * CHUNK).min(CHUNK)) & (2 * CHUNK - 1);
        // SAFETY: each chunk is inside the element. If the size is 0, the helper reads nothing.
        sum = unsafe { bpf_csum_diff(ptr::null_mut(), 0, bytes.cast(), rest as u32, sum) } as u32;
        chunk += 1;
    }
    Some(Checksum::of_kernel(sum))
}

#[inline(always)]
const fn last_four(address: &[u8; 16]) -> [u8; 4] {
    [address[12], address[13], address[14], address[15]]
}
