//! Sends a packet to the process that holds it (the holder), and sends it on when it returns.
//!
//! The kernel can delay packets only in qdiscs. The one for this (netem) may be missing, and the interface
//! may already have another one. So `netsplit apply` leaves a holder running. A TAP device carries the
//! packets to it and back unchanged, including combined segments and checksums that are not computed yet.

use aya_ebpf::helpers::generated::{bpf_skb_vlan_pop, bpf_skb_vlan_push};
use probe_ebpf::{
    abi::{DelayRouteKey, REPLY_MARK, Return, Way},
    decode::{ETHERTYPE_VLAN, VLAN_IDENTIFIER},
};

use super::super::{
    frame::{SocketBuffer, send},
    maps::{LANES, ORIGINS},
    parked::PARKED,
};

/// Sends the parked packet to its holder, with a VLAN tag that says where the program found it.
#[inline(always)]
pub(crate) fn hand_out(frame: &SocketBuffer) -> Option<i32> {
    let parked = PARKED.get(0)?;
    let key = DelayRouteKey { counter: parked.counter, ifindex: frame.ifindex(), way: parked.way as u32 };
    // SAFETY: an entry does not change, and the kernel frees it only after all programs that read it have
    // ended.
    let route = unsafe { LANES.get(&key) }?;
    let (device, tag) = (route.device, route.tag);
    // SAFETY: the context comes from the kernel. No packet pointer is used after this.
    let pushed = unsafe { bpf_skb_vlan_push(frame.raw(), ETHERTYPE_VLAN.to_be(), tag as u16) };
    (pushed == 0).then(|| send(device, Way::Egress))
}

/// Sends a returned packet on from where the program found it. No rule applies to it again.
#[inline(always)]
pub(crate) fn hand_in(frame: &SocketBuffer) -> Option<i32> {
    let key = Return { device: frame.ifindex(), tag: frame.vlan_tag()? & u32::from(VLAN_IDENTIFIER) };
    // SAFETY: as in `hand_out`.
    let origin = unsafe { ORIGINS.get(&key) }?;
    let (ifindex, way) =
        (origin.ifindex, if origin.way == Way::Ingress as u32 { Way::Ingress } else { Way::Egress });
    // SAFETY: as in `hand_out`.
    if unsafe { bpf_skb_vlan_pop(frame.raw()) } != 0 {
        return None;
    }
    frame.set_mark(REPLY_MARK);
    Some(send(ifindex, way))
}
