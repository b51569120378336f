//! Sends a packet to the process that holds it (the holder), and sends it on when it returns.
//!
//! The kernel can delay packets only in qdiscs. The one for this (netem) may be missing, and the interface
//! may already have another one. So `netsplit apply` leaves a holder running. A TAP device carries the
//! packets to it and back unchanged, including combined segments and checksums that are not computed yet.

use core::ptr;

use aya_ebpf::helpers::generated::{
    bpf_redirect_neigh, bpf_skb_change_type, bpf_skb_vlan_pop, bpf_skb_vlan_push,
};
use probe_ebpf::{
    abi::{DelayRouteKey, LOOPBACK_IFINDEX, LinkKey, Return, Way},
    decode::{ETHERNET, ETHERTYPE_IPV4, ETHERTYPE_VLAN, VLAN_IDENTIFIER},
    ticket::Ticket,
};

use super::super::{
    frame::{ADDRESSES, Frame},
    maps::{LANES, LINKS, ORIGINS},
    socket_buffer::{SocketBuffer, send},
};

/// A bit of the VLAN tag's priority, which carries [`Ticket::is_sent_here`] to the holder and back.
const IS_SENT_HERE: u32 = 1 << 13;

/// `PACKET_HOST` of `linux/if_packet.h`.
const FOR_THIS_HOST: u32 = 0;

/// Sends a packet to the holder of its ticket's rule, with a VLAN tag that says where the program found it.
#[inline(always)]
pub(crate) fn hand_out(frame: &SocketBuffer) -> Option<i32> {
    let ticket = frame.ticket()?;
    let key = DelayRouteKey { counter: ticket.counter(), ifindex: frame.ifindex(), way: ticket.way() as u32 };
    // SAFETY: an entry does not change, and the kernel frees it only after all programs that read it have
    // ended.
    let route = unsafe { LANES.get(&key) }?;
    let (device, tag) = (route.device, route.tag | (u32::from(ticket.is_sent_here()) * IS_SENT_HERE));
    if frame.is_bare() {
        // A redirect to a bare interface removes all that comes before the IP header: here a tunnel's outer headers, and on the
        // way back the Ethernet header.
        if frame.ip_offset() != 0 {
            frame.give(ticket.to_be_held(true));
            return (!ticket.is_to_be_held()).then(|| send(key.ifindex, ticket.way()));
        }
        frame.grow_front(ETHERNET as u32)?;
        frame.store(ADDRESSES, &frame.ethertype().to_be_bytes())?;
    }
    // SAFETY: the context comes from the kernel. No packet pointer is used after this.
    let pushed = unsafe { bpf_skb_vlan_push(frame.raw(), ETHERTYPE_VLAN.to_be(), tag as u16) };
    (pushed == 0).then(|| send(device, Way::Egress))
}

/// Sends a returned packet to the hook where the program found it. There it meets the later cuts.
#[inline(always)]
pub(crate) fn hand_in(frame: &SocketBuffer) -> Option<i32> {
    let tag = frame.vlan_tag()?;
    let key = Return { device: frame.ifindex(), tag: tag & u32::from(VLAN_IDENTIFIER) };
    // SAFETY: as in `hand_out`.
    let origin = *unsafe { ORIGINS.get(&key) }?;
    let way = Way::from_number(origin.way);
    // SAFETY: as in `hand_out`.
    if unsafe { bpf_skb_vlan_pop(frame.raw()) } != 0 {
        return None;
    }
    // The holder's device has taken the frame for that of another host.
    // SAFETY: as in `hand_out`.
    unsafe { bpf_skb_change_type(frame.raw(), FOR_THIS_HOST) };
    frame.give(Ticket::new(origin.counter, way, tag & IS_SENT_HERE != 0));
    // Without a route, IPv4 takes a packet from the node's own address for a forged one, and some tunnels do not know where to send it.
    let needs_route = if origin.ifindex == LOOPBACK_IFINDEX {
        frame.ethertype() == ETHERTYPE_IPV4
    } else {
        way == Way::Egress && LINKS.get_ptr(&LinkKey::routed(origin.ifindex)).is_some()
    };
    if needs_route {
        // SAFETY: the helper reads no pointer if the length is 0.
        return Some(unsafe { bpf_redirect_neigh(origin.ifindex, ptr::null_mut(), 0, 0) } as i32);
    }
    Some(send(origin.ifindex, way))
}
