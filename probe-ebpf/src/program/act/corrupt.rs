//! Changes one bit of a packet's data.

use aya_ebpf::helpers::generated::{bpf_get_prandom_u32, bpf_l4_csum_replace};
use probe_ebpf::{
    bytes::Bytes,
    corrupt::{flipped, place},
    decode::protocol,
};

use super::super::{frame::Frame, parked::PARKED, socket_buffer::SocketBuffer};

/// `BPF_F_MARK_MANGLED_0` of `linux/bpf.h`. A UDP checksum of 0 means "none", and stays 0.
const MARK_MANGLED_0: u64 = 1 << 5;
/// The size of the changed value, in the low bits of the helper's flags.
const TWO_BYTES: u64 = 2;

/// Changes one bit of the data, and corrects the checksum of TCP or UDP, so that the receiver accepts the
/// packet. With a wrong checksum, the receiver would discard the packet, as if the action were `drop`.
#[inline(always)]
pub(crate) fn corrupt(frame: &SocketBuffer) -> Option<()> {
    let parked = PARKED.get(0)?;
    let packet = &parked.packet;
    // SAFETY: the helper takes no arguments.
    let random = unsafe { bpf_get_prandom_u32() };
    let at = place(packet, frame.length(), random)?;
    // TCP's data may be in separate pages, which the program cannot read directly.
    let mut before = [0; 2];
    frame.load(at, &mut before, 2)?;
    let after = flipped(before, random);
    let checksum = packet.transport + if packet.protocol == protocol::TCP { 16 } else { 6 };
    let flags = if packet.protocol == protocol::TCP { TWO_BYTES } else { TWO_BYTES | MARK_MANGLED_0 };
    // SAFETY: the helper checks the offset. The program does not use its packet pointers again without
    // computing them again.
    let replaced = unsafe {
        bpf_l4_csum_replace(
            frame.raw(),
            checksum as u32,
            u64::from(u16::from_ne_bytes(before)),
            u64::from(u16::from_ne_bytes(after)),
            flags,
        )
    };
    if replaced != 0 {
        return None;
    }
    frame.store(at, &after)
}
