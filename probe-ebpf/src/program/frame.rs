//! A common interface to frames at the XDP and TC hooks, and the frames of XDP.

use core::{hint::black_box, ptr};

use aya_ebpf::{
    EbpfContext,
    bindings::xdp_md,
    helpers::generated::{
        bpf_xdp_adjust_head, bpf_xdp_adjust_tail, bpf_xdp_get_buff_len, bpf_xdp_load_bytes,
        bpf_xdp_store_bytes,
    },
    programs::XdpContext,
};
use probe_ebpf::{
    abi::Way,
    bytes::Bytes,
    decode::{ETHERNET, decode},
    ticket::Ticket,
};

use super::{enforce::look, exempt::exempt, maps::XDP_ACTIONS};

/// The length of the two link-layer addresses.
pub(super) const ADDRESSES: usize = 12;

/// The mask for all offsets, from which the verifier derives a bound. It changes no offset, because the
/// decoder reaches smaller ones only: two tags, an IPv6 header, and eight extension headers of at most 2,048
/// bytes. A comparison would not work, because the compiler merges it with others into a signed one.
const REACH: usize = (1 << 15) - 1;

/// A frame that can be turned into the answer to its packet.
pub(crate) trait Frame: Bytes {
    /// The type that aya-log needs.
    type Context: EbpfContext;

    fn context(&self) -> &Self::Context;

    /// Ends this program, and continues with the one at this index: the number of an action, or [`NARROWED`].
    /// Returns only if there is no such program.
    ///
    /// [`NARROWED`]: probe_ebpf::abi::NARROWED
    fn hand_over(&self, place: u32);

    /// Returns the number of data bytes in each segment, if the frame contains several. Otherwise returns 0.
    fn segment_data(&self) -> u32;

    /// Decodes the packet, and parks it if a rule may concern it. Returns a [`Look`](super::enforce::Look) as
    /// a number.
    fn look<const THOROUGH: bool>(&self, way: Way) -> u64;

    /// Calls [`exempt`] for the parked packet.
    fn exempt(&self, ticket: Option<Ticket>);

    /// Gives the packet a ticket. XDP has no rules that let packets through.
    #[inline(always)]
    fn give(&self, _ticket: Ticket) {}

    /// Returns whether the packet has arrived on no interface.
    #[inline(always)]
    fn is_sent_here(&self) -> bool {
        false
    }

    /// Returns whether the frame is for another link-layer address than the interface's. XDP does not know that.
    #[inline(always)]
    fn is_for_other_host(&self) -> bool {
        false
    }

    /// Returns whether the interface's packets have no Ethernet header. XDP does not run on such interfaces.
    #[inline(always)]
    fn is_bare(&self) -> bool {
        false
    }

    /// Notes the packet's socket for the rules that ask for it. XDP has no such rules.
    #[inline(always)]
    fn note_sender(&self) {}

    /// Makes all headers directly readable. Returns `false` if they already are, or if that is not possible.
    fn pull_headers(&self) -> bool;

    /// Overwrites the bytes at `at`.
    fn store<const N: usize>(&self, at: usize, bytes: &[u8; N]) -> Option<()>;

    /// Copies `length` bytes, at least one, from `at` to the beginning of `to`.
    fn load<const N: usize>(&self, at: usize, to: &mut [u8; N], length: usize) -> Option<()>;

    /// Shortens or extends the frame at its end.
    fn resize(&self, length: usize) -> Option<()>;

    /// Adds `N` bytes before the IP header, which is at `network`. The link-layer addresses may be lost.
    fn make_room<const N: u32>(&self, network: usize) -> Option<()>;
}

/// Returns the `N` bytes at `at`, if they are between the two packet pointers.
#[inline(always)]
pub(super) fn direct<const N: usize>(data: usize, data_end: usize, at: usize) -> Option<[u8; N]> {
    const { assert!(N >= 2) };
    let from = data + (at & REACH);
    if from + N > data_end {
        return None;
    }
    // SAFETY: the comparison above proves to the verifier that all N bytes are before the end.
    Some(unsafe { ptr::read_unaligned(from as *const [u8; N]) })
}

#[inline(always)]
pub(super) const fn done(result: i64) -> Option<()> {
    if result == 0 { Some(()) } else { None }
}

/// Moves the VLAN tags and the type of the frame, which are between the link-layer addresses and the IP
/// header. `by` is the number of bytes that were added at the front.
#[inline(always)]
pub(super) fn move_link_header<F: Frame>(frame: &F, by: usize, network: usize) -> Option<()> {
    let from = by + ADDRESSES;
    match network - ETHERNET {
        0 => frame.store(ADDRESSES, &frame.read::<2>(from)?),
        4 => frame.store(ADDRESSES, &frame.read::<6>(from)?),
        _ => frame.store(ADDRESSES, &frame.read::<10>(from)?),
    }
}

// The verifier checks a global function only once, not at each call (Linux 5.6, "BPF global functions"). Each kind of context
// needs its own.

#[unsafe(no_mangle)]
#[inline(never)]
extern "C" fn netsplit_exempt_xdp(ctx: *mut xdp_md) -> u64 {
    let ctx = XdpContext::new(ctx);
    let ifindex = ctx.ingress_ifindex() as u32;
    u64::from(exempt(&XdpFrame::new(ctx), ifindex, None).is_some())
}

/// Returns the length in a form that proves to the verifier that it is between 1 and N.
#[inline(always)]
pub(super) fn bounded<const N: usize>(length: usize) -> Option<u32> {
    const { assert!(N.is_power_of_two()) };
    // The 1 is added after `black_box`. Before about Linux 6.8, the verifier learns nothing from a comparison
    // with 0.
    let but_one = black_box(length.checked_sub(1)?) & (N - 1);
    Some(but_one as u32 + 1)
}

/// A frame at the XDP hook.
pub(crate) struct XdpFrame {
    ctx: XdpContext,
}

impl XdpFrame {
    pub(crate) fn new(ctx: XdpContext) -> Self {
        Self { ctx }
    }
}

impl Bytes for XdpFrame {
    #[inline(always)]
    fn length(&self) -> usize {
        // The program accepts only frames in one piece, so this is the whole frame.
        self.ctx.data_end() - self.ctx.data()
    }

    #[inline(always)]
    fn read<const N: usize>(&self, at: usize) -> Option<[u8; N]> {
        direct(self.ctx.data(), self.ctx.data_end(), at)
    }
}

impl Frame for XdpFrame {
    type Context = XdpContext;

    fn context(&self) -> &XdpContext {
        &self.ctx
    }

    #[inline(always)]
    fn hand_over(&self, place: u32) {
        // SAFETY: the array contains only XDP programs.
        let _ = unsafe { XDP_ACTIONS.tail_call(&self.ctx, place) };
    }

    #[inline(always)]
    fn segment_data(&self) -> u32 {
        0
    }

    #[inline(always)]
    fn look<const THOROUGH: bool>(&self, _: Way) -> u64 {
        // Without `black_box`, the compiler would carry the decoder's values past the parked packet, and the verifier each path.
        black_box(look::<_, true>(self, Way::Ingress, decode))
    }

    #[inline(always)]
    fn exempt(&self, _: Option<Ticket>) {
        black_box(netsplit_exempt_xdp(self.ctx.ctx));
    }

    #[inline(always)]
    fn pull_headers(&self) -> bool {
        // The program can read all of a frame in one piece.
        false
    }

    #[inline(always)]
    fn store<const N: usize>(&self, at: usize, bytes: &[u8; N]) -> Option<()> {
        // SAFETY: the helper checks the offset, and reads N bytes from an array of N bytes.
        done(unsafe {
            bpf_xdp_store_bytes(self.ctx.ctx, at as u32, bytes.as_ptr().cast_mut().cast(), N as u32)
        })
    }

    #[inline(always)]
    fn load<const N: usize>(&self, at: usize, to: &mut [u8; N], length: usize) -> Option<()> {
        let length = bounded::<N>(length)?;
        // SAFETY: the helper checks the offset, and writes at most N bytes.
        done(unsafe { bpf_xdp_load_bytes(self.ctx.ctx, at as u32, to.as_mut_ptr().cast(), length) })
    }

    #[inline(always)]
    fn resize(&self, length: usize) -> Option<()> {
        // The helper returns the length. If the program subtracted the packet pointers, the compiler would
        // use 32 bits for that, which the verifier refuses.
        // SAFETY: the context comes from the kernel.
        let now = unsafe { bpf_xdp_get_buff_len(self.ctx.ctx) };
        let delta = length as i32 - now as i32;
        // SAFETY: packet pointers are computed again after this.
        done(unsafe { bpf_xdp_adjust_tail(self.ctx.ctx, delta) })
    }

    #[inline(always)]
    fn make_room<const N: u32>(&self, network: usize) -> Option<()> {
        // SAFETY: packet pointers are computed again after this.
        done(unsafe { bpf_xdp_adjust_head(self.ctx.ctx, -(N as i32)) })?;
        move_link_header(self, N as usize, network)
    }
}
