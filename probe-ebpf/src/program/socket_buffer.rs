//! Frames at the TC hooks.

use core::hint::black_box;

use aya_ebpf::{
    bindings::{__sk_buff, BPF_F_INGRESS, bpf_adj_room_mode::BPF_ADJ_ROOM_MAC},
    helpers::generated::{
        bpf_get_socket_uid, bpf_redirect, bpf_skb_adjust_room, bpf_skb_ancestor_cgroup_id,
        bpf_skb_change_head, bpf_skb_change_tail, bpf_skb_load_bytes, bpf_skb_load_bytes_relative,
        bpf_skb_pull_data, bpf_skb_store_bytes,
    },
    programs::TcContext,
};
use probe_ebpf::{
    abi::{ANSWER_PRIORITY, LinkKey, Way},
    bytes::Bytes,
    decode::{ETHERNET, ETHERTYPE_IPV4, decode, decode_ip},
    ticket::{ANSWER, Ticket},
};

use super::{
    enforce::{Look, look, look_for_neighbours},
    exempt::exempt,
    frame::{Frame, bounded, direct, done, move_link_header},
    maps::{LINKS, SENDER, TC_ACTIONS},
};

/// `PACKET_OTHERHOST` of `linux/if_packet.h`.
const FOR_OTHER_HOST: u32 = 3;

/// `BPF_HDR_START_NET` of `linux/bpf.h`.
const FROM_IP_HEADER: u32 = 1;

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
    fn tc_index(&self) -> u32 {
        // SAFETY: the context comes from the kernel, and is valid while the program runs.
        unsafe { (*self.raw()).tc_index }
    }

    #[inline(always)]
    fn set_tc_index(&self, tc_index: u32) {
        // SAFETY: as in `tc_index`. The verifier needs a constant offset, so the compiler must not merge this store with another.
        unsafe { (&raw mut (*self.raw()).tc_index).write_volatile(tc_index) }
    }

    #[inline(always)]
    pub(crate) fn ticket(&self) -> Option<Ticket> {
        Ticket::read(self.tc_index())
    }

    #[inline(always)]
    pub(crate) fn remove_ticket(&self) {
        self.set_tc_index(0);
    }

    /// Marks the packet as an answer that goes this way.
    #[inline(always)]
    pub(crate) fn mark_answer(&self, way: Way) {
        // SAFETY: as in `set_tc_index`.
        unsafe { (&raw mut (*self.raw()).priority).write_volatile(ANSWER_PRIORITY) }
        self.set_tc_index(if way == Way::Ingress { ANSWER } else { 0 });
    }

    /// Returns whether the packet is an answer of netsplit. Gives it its priority back, if a redirect or forwarding has cleared it.
    #[inline(always)]
    pub(crate) fn is_answer(&self, way: Way) -> bool {
        if self.tc_index() == ANSWER {
            self.mark_answer(way);
        }
        // SAFETY: as in `tc_index`.
        unsafe { (*self.raw()).priority == ANSWER_PRIORITY }
    }

    /// Returns the type of the packet, as an Ethernet header would have it.
    #[inline(always)]
    pub(super) fn ethertype(&self) -> u16 {
        // SAFETY: as in `tc_index`.
        u16::from_be(unsafe { (*self.raw()).protocol } as u16)
    }

    /// Returns the offset of the IP header on a bare interface. Some tunnels leave their outer headers before an arrival.
    #[inline(always)]
    pub(super) fn ip_offset(&self) -> usize {
        black_box(netsplit_ip_offset(self.raw())) as usize & 0xff
    }

    /// Adds bytes before the frame.
    #[inline(always)]
    pub(super) fn grow_front(&self, bytes: u32) -> Option<()> {
        // SAFETY: packet pointers are computed again after this.
        done(unsafe { bpf_skb_change_head(self.raw(), bytes, 0) })
    }

    /// Returns the VLAN tag that the kernel stores beside the packet, if there is one.
    #[inline(always)]
    pub(crate) fn vlan_tag(&self) -> Option<u32> {
        // SAFETY: as in `tc_index`.
        let (present, tag) = unsafe { ((*self.ctx.skb.skb).vlan_present, (*self.ctx.skb.skb).vlan_tci) };
        (present != 0).then_some(tag)
    }

    /// Returns the index of the interface where the packet arrives or leaves.
    #[inline(always)]
    pub(crate) fn ifindex(&self) -> u32 {
        // SAFETY: as in `tc_index`.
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

/// A frame that a helper reads, so that also the bytes behind the linear part of its `skb` are there.
struct WholeFrame(SocketBuffer);

impl Bytes for WholeFrame {
    #[inline(always)]
    fn length(&self) -> usize {
        self.0.length()
    }

    #[inline(always)]
    fn read<const N: usize>(&self, at: usize) -> Option<[u8; N]> {
        let mut bytes = [0; N];
        // SAFETY: the helper checks the offset, and writes N bytes.
        done(unsafe {
            bpf_skb_load_bytes(self.0.raw().cast(), at as u32, bytes.as_mut_ptr().cast(), N as u32)
        })?;
        Some(bytes)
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
    fn look<const THOROUGH: bool>(&self, way: Way) -> u64 {
        if !THOROUGH {
            return netsplit_look_tc(self.raw(), way as u64);
        }
        let seen = netsplit_look_thorough(self.raw(), way as u64);
        if seen == Look::Passes as u64 { netsplit_look_neighbours(self.raw(), way as u64) } else { seen }
    }

    #[inline(always)]
    fn exempt(&self, ticket: Option<Ticket>) {
        black_box(netsplit_exempt_tc(self.raw(), ticket.map_or(0, Ticket::tc_index).into()));
    }

    #[inline(always)]
    fn give(&self, ticket: Ticket) {
        self.set_tc_index(ticket.tc_index());
    }

    #[inline(always)]
    fn is_sent_here(&self) -> bool {
        // SAFETY: as in `tc_index`.
        unsafe { (*self.raw()).ingress_ifindex == 0 }
    }

    #[inline(always)]
    fn is_for_other_host(&self) -> bool {
        // SAFETY: as in `tc_index`.
        unsafe { (*self.raw()).pkt_type == FOR_OTHER_HOST }
    }

    #[inline(always)]
    fn is_bare(&self) -> bool {
        LINKS.get_ptr(&LinkKey::bare(self.ifindex())).is_some()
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
        // SAFETY: as in `tc_index`.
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
    fn make_room<const N: u32>(&self, network: usize) -> Option<()> {
        if network == ETHERNET || self.is_bare() {
            // This also tells the kernel where the IP header now is. Tunnels and ipvlan look there.
            // SAFETY: packet pointers are computed again after this.
            return done(unsafe { bpf_skb_adjust_room(self.raw(), N as i32, BPF_ADJ_ROOM_MAC, 0) });
        }
        // That helper refuses a frame with a VLAN tag in it.
        self.grow_front(N)?;
        move_link_header(self, N as usize, network)
    }
}

// These functions are global, so that the verifier checks each only once.

#[unsafe(no_mangle)]
#[inline(never)]
extern "C" fn netsplit_look_tc(skb: *mut __sk_buff, way: u64) -> u64 {
    look::<_, false>(&SocketBuffer::new(TcContext::new(skb)), Way::from_number(way as u32), decode)
}

#[unsafe(no_mangle)]
#[inline(never)]
extern "C" fn netsplit_look_thorough(skb: *mut __sk_buff, way: u64) -> u64 {
    look::<_, true>(&SocketBuffer::new(TcContext::new(skb)), Way::from_number(way as u32), |frame| {
        if frame.is_bare() { decode_ip(frame, frame.ethertype(), frame.ip_offset()) } else { decode(frame) }
    })
}

#[unsafe(no_mangle)]
#[inline(never)]
extern "C" fn netsplit_look_neighbours(skb: *mut __sk_buff, way: u64) -> u64 {
    let frame = WholeFrame(SocketBuffer::new(TcContext::new(skb)));
    match look_for_neighbours(&frame, Way::from_number(way as u32)) {
        Some(seen) if !frame.0.is_bare() => seen as u64,
        _ => Look::Passes as u64,
    }
}

#[unsafe(no_mangle)]
#[inline(never)]
extern "C" fn netsplit_exempt_tc(skb: *mut __sk_buff, tc_index: u64) -> u64 {
    let frame = SocketBuffer::new(TcContext::new(skb));
    u64::from(exempt(&frame, frame.ifindex(), Ticket::read(tc_index as u32)).is_some())
}

/// The kernel reads the IP header for a program, but does not say where it is. The packet's length tells that.
#[unsafe(no_mangle)]
#[inline(never)]
extern "C" fn netsplit_ip_offset(skb: *mut __sk_buff) -> u64 {
    const IPV6_HEADER: u64 = 40;
    let frame = SocketBuffer::new(TcContext::new(skb));
    let mut header = [0_u8; 8];
    // SAFETY: the context comes from the kernel, and the helper writes eight bytes.
    let failed =
        unsafe { bpf_skb_load_bytes_relative(skb.cast(), 0, header.as_mut_ptr().cast(), 8, FROM_IP_HEADER) };
    if failed != 0 || frame.read::<8>(0).map(u64::from_ne_bytes) == Some(u64::from_ne_bytes(header)) {
        return 0;
    }
    let number = |at: usize| u64::from(u16::from_be_bytes([header[at], header[at + 1]]));
    let length = if frame.ethertype() == ETHERTYPE_IPV4 { number(2) } else { IPV6_HEADER + number(4) };
    (frame.length() as u64).saturating_sub(length)
}

/// Writes a packet's socket into [`SENDER`].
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
