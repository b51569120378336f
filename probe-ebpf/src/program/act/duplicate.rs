//! Sends a copy of a packet.

use aya_ebpf::{bindings::BPF_F_INGRESS, helpers::generated::bpf_clone_redirect};
use probe_ebpf::abi::{LOOPBACK_IFINDEX, Way};

use super::super::socket_buffer::SocketBuffer;

/// Sends a copy of a packet to the same hook. The copy has the packet's ticket, so it meets only the later cuts. They may run
/// within this call, and replace the parked packet.
#[inline(always)]
pub(crate) fn duplicate(frame: &SocketBuffer) -> Option<()> {
    // On `lo`, a packet keeps its route only if it leaves.
    let arrives = frame.ticket()?.way() == Way::Ingress && frame.ifindex() != LOOPBACK_IFINDEX;
    let redirect_flags = if arrives { u64::from(BPF_F_INGRESS) } else { 0 };
    // SAFETY: the context comes from the kernel. No packet pointer is used after this.
    unsafe { bpf_clone_redirect(frame.raw(), frame.ifindex(), redirect_flags) };
    Some(())
}
