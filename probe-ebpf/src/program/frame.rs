//! A common interface to frames at the XDP and TC hooks.

use core::{hint::black_box, ptr};

use aya_ebpf::{
    EbpfContext,
    bindings::{__sk_buff, BPF_F_INGRESS, xdp_md},
    helpers::generated::{
        bpf_get_socket_uid, bpf_redirect, bpf_skb_ancestor_cgroup_id, bpf_skb_change_head,
        bpf_skb_change_tail, bpf_skb_load_bytes, bpf_skb_pull_data, bpf_skb_store_bytes, bpf_xdp_adjust_head,
        bpf_xdp_adjust_tail, bpf_xdp_get_buff_len, bpf_xdp_load_bytes, bpf_xdp_store_bytes,
    },
    programs::{TcContext, XdpContext},
};
use probe_ebpf::{abi::Way, bytes::Bytes};

use super::{
    enforce::look,
    maps::{SENDER, TC_ACTIONS, XDP_ACTIONS},
};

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
    fn look(&self, way: Way) -> u64;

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

    /// Adds `N` bytes before the frame.
    fn grow_front<const N: u32>(&self) -> Option<()>;
}

/// Returns the `N` bytes at `at`, if they are between the two packet pointers.
#[inline(always)]
fn direct<const N: usize>(data: usize, data_end: usize, at: usize) -> Option<[u8; N]> {
    const { assert!(N >= 2) };
    let from = data + (at & REACH);
    if from + N > data_end {
        return None;
    }
    // SAFETY: the comparison above proves to the verifier that all N bytes are before the end.
    Some(unsafe { ptr::read_unaligned(from as *const [u8; N]) })
}

#[inline(always)]
const fn done(result: i64) -> Option<()> {
    if result == 0 { Some(()) } else { None }
}

// The two functions that first check a packet are global, because the verifier checks a global function only
// once, not at each call (Linux 5.6, "BPF global functions"). Each kind of context needs its own.

#[unsafe(no_mangle)]
#[inline(never)]
extern "C" fn netsplit_look_xdp(ctx: *mut xdp_md) -> u64 {
    look(&XdpFrame::new(XdpContext::new(ctx)), Way::Ingress)
}

#[unsafe(no_mangle)]
#[inline(never)]
extern "C" fn netsplit_look_tc(ctx: *mut __sk_buff, way: u64) -> u64 {
    let way = if way == Way::Egress as u64 { Way::Egress } else { Way::Ingress };
    look(&SocketBuffer::new(TcContext::new(ctx)), way)
}

/// Returns the length in a form that proves to the verifier that it is between 1 and N.
#[inline(always)]
fn bounded<const N: usize>(length: usize) -> Option<u32> {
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
    fn look(&self, _: Way) -> u64 {
        netsplit_look_xdp(self.ctx.ctx)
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
    fn grow_front<const N: u32>(&self) -> Option<()> {
        // SAFETY: packet pointers are computed again after this.
        done(unsafe { bpf_xdp_adjust_head(self.ctx.ctx, -(N as i32)) })
    }
}

/// A frame at a TC hook.
pub(crate) struct SocketBuffer {
    ctx: TcContext,
}

impl SocketBuffer {
    pub(crate) fn new(ctx: TcContext) -> Self {
        Self { ctx }
    }

    #[inline(always)]
    pub(super) fn raw(&self) -> *mut __sk_buff {
        self.ctx.skb.skb
    }

    #[inline(always)]
    pub(crate) fn mark(&self) -> u32 {
        // SAFETY: the context comes from the kernel, and is valid while the program runs.
        unsafe { (*self.ctx.skb.skb).mark }
    }

    #[inline(always)]
    pub(crate) fn set_mark(&self, mark: u32) {
        self.ctx.skb.set_mark(mark);
    }

    /// Returns the VLAN tag that the kernel stores beside the packet, if there is one.
    #[inline(always)]
    pub(crate) fn vlan_tag(&self) -> Option<u32> {
        // SAFETY: as in `mark`.
        let (present, tag) = unsafe { ((*self.ctx.skb.skb).vlan_present, (*self.ctx.skb.skb).vlan_tci) };
        (present != 0).then_some(tag)
    }

    /// Returns the index of the interface where the packet arrives or leaves.
    #[inline(always)]
    pub(crate) fn ifindex(&self) -> u32 {
        // SAFETY: as in `mark`.
        unsafe { (*self.ctx.skb.skb).ifindex }
    }
}

impl Bytes for SocketBuffer {
    #[inline(always)]
    fn length(&self) -> usize {
        self.ctx.len() as usize
    }

    #[inline(always)]
    fn read<const N: usize>(&self, at: usize) -> Option<[u8; N]> {
        direct(self.ctx.data(), self.ctx.data_end(), at)
    }
}

impl Frame for SocketBuffer {
    type Context = TcContext;

    fn context(&self) -> &TcContext {
        &self.ctx
    }

    #[inline(always)]
    fn hand_over(&self, place: u32) {
        // SAFETY: the array contains only TC programs.
        let _ = unsafe { TC_ACTIONS.tail_call(&self.ctx, place) };
    }

    #[inline(always)]
    fn look(&self, way: Way) -> u64 {
        netsplit_look_tc(self.ctx.skb.skb, way as u64)
    }

    #[inline(always)]
    fn note_sender(&self) {
        netsplit_sender(self.ctx.skb.skb);
    }

    #[inline(always)]
    fn pull_headers(&self) -> bool {
        /// More than all headers of an ordinary packet take.
        const HEADERS: usize = 2048;
        let length = self.length();
        let linear = self.ctx.data_end() - self.ctx.data();
        let wanted = if length < HEADERS { length } else { HEADERS };
        // SAFETY: packet pointers are computed again after this.
        linear < wanted && unsafe { bpf_skb_pull_data(self.ctx.skb.skb, wanted as u32) } == 0
    }

    #[inline(always)]
    fn segment_data(&self) -> u32 {
        // SAFETY: as in `mark`.
        unsafe { (*self.ctx.skb.skb).gso_size }
    }

    #[inline(always)]
    fn store<const N: usize>(&self, at: usize, bytes: &[u8; N]) -> Option<()> {
        // SAFETY: the helper checks the offset, and reads N bytes from an array of N bytes.
        done(unsafe { bpf_skb_store_bytes(self.ctx.skb.skb, at as u32, bytes.as_ptr().cast(), N as u32, 0) })
    }

    #[inline(always)]
    fn load<const N: usize>(&self, at: usize, to: &mut [u8; N], length: usize) -> Option<()> {
        let length = bounded::<N>(length)?;
        // SAFETY: the helper checks the offset, and writes at most N bytes.
        done(unsafe {
            bpf_skb_load_bytes(self.ctx.skb.skb.cast(), at as u32, to.as_mut_ptr().cast(), length)
        })
    }

    #[inline(always)]
    fn resize(&self, length: usize) -> Option<()> {
        // SAFETY: packet pointers are computed again after this.
        done(unsafe { bpf_skb_change_tail(self.ctx.skb.skb, length as u32, 0) })
    }

    #[inline(always)]
    fn grow_front<const N: u32>(&self) -> Option<()> {
        // SAFETY: packet pointers are computed again after this.
        done(unsafe { bpf_skb_change_head(self.ctx.skb.skb, N, 0) })
    }
}

/// Writes a packet's socket into [`SENDER`]. The function is global, so that the verifier checks it only once.
#[unsafe(no_mangle)]
#[inline(never)]
extern "C" fn netsplit_sender(skb: *mut __sk_buff) -> u64 {
    let Some(sender) = SENDER.get_ptr_mut(0) else { return 0 };
    // SAFETY: each processor has its own element, and the context comes from the kernel.
    unsafe {
        let has_socket = !(*skb).__bindgen_anon_2.sk.is_null();
        (*sender).user = if has_socket { u64::from(bpf_get_socket_uid(skb)) } else { u64::MAX };
        for (level, cgroup) in (1..).zip(&mut (*sender).cgroups) {
            *cgroup = bpf_skb_ancestor_cgroup_id(skb, level);
        }
    }
    1
}

/// Redirects a packet to an interface. With `Egress`, the packet leaves there. With `Ingress`, the network
/// stack receives it as if it had arrived there. The program must return the result.
#[inline(always)]
pub(crate) fn send(ifindex: u32, way: Way) -> i32 {
    let flags = match way {
        Way::Ingress => u64::from(BPF_F_INGRESS),
        Way::Egress => 0,
    };
    // SAFETY: the helper takes no pointers.
    #[expect(clippy::cast_possible_truncation, reason = "the helper answers with a TC action")]
    unsafe {
        bpf_redirect(ifindex, flags) as i32
    }
}
