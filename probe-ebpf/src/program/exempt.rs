//! Takes those rules from a parked packet that its way through the host exempts it from.

use core::mem::zeroed;

use aya_ebpf::{
    EbpfContext,
    bindings::{BPF_FIB_LKUP_RET_FWD_DISABLED, BPF_FIB_LKUP_RET_NOT_FWDED, bpf_fib_lookup as Route},
    helpers::generated::bpf_fib_lookup,
};
use probe_ebpf::{
    abi::{InterfaceKey, LOOPBACK_IFINDEX, LinkKey, RuleMask, Way},
    decode::Family,
    ticket::Ticket,
};

use super::{
    fragments::follow_first,
    frame::Frame,
    maps::{INTERFACES, LINKS},
    parked::{PARKED, Parked},
};

const AF_INET: u8 = 2;
const AF_INET6: u8 = 10;

/// Removes the rules of the cuts that the packet has passed, those that spare it as forwarded, and those that meet it on an upper interface.
#[inline(always)]
pub(super) fn exempt<F: Frame>(frame: &F, ifindex: u32, ticket: Option<Ticket>) -> Option<()> {
    // SAFETY: each processor has its own element, and no other program uses it while this one runs.
    let parked = unsafe { &mut *PARKED.get_ptr_mut(0)? };
    let ruleset = parked.ruleset()?;
    parked.is_sent_here = ticket.map_or_else(|| frame.is_sent_here(), Ticket::is_sent_here);
    follow_first(frame, parked, ruleset);
    if let Some(ticket) = ticket {
        parked.candidates = parked.candidates.without(&ruleset.passed[ticket.counter() as usize]);
    }
    if !parked.candidates.and(&ruleset.spare_forwarded).is_empty() && is_forwarded(frame, parked, ifindex) {
        parked.candidates = parked.candidates.without(&ruleset.spare_forwarded);
    }
    parked.candidates = parked.candidates.without(rules_of_upper(frame, parked, ifindex)?);
    Some(())
}

#[inline(always)]
fn is_forwarded<F: Frame>(frame: &F, parked: &Parked, ifindex: u32) -> bool {
    !parked.is_sent_here
        && ifindex != LOOPBACK_IFINDEX
        && (parked.way == Way::Egress || frame.is_for_other_host() || is_routed_on(frame, parked, ifindex))
}

/// Asks the routing table, so that an address that the node gets during the cut counts as its own.
#[inline(always)]
fn is_routed_on<F: Frame>(frame: &F, parked: &Parked, ifindex: u32) -> bool {
    let words = |address: &[u8; 16]| {
        let word =
            |at: usize| u32::from_ne_bytes([address[at], address[at + 1], address[at + 2], address[at + 3]]);
        [word(0), word(4), word(8), word(12)]
    };
    // SAFETY: the type consists of integers.
    let mut route: Route = unsafe { zeroed() };
    route.ifindex = ifindex;
    match parked.packet.family {
        // The helper would find the default route for multicast and broadcast.
        Family::V4 if parked.destination[12] >= 224 => return false,
        Family::V4 => {
            route.family = AF_INET;
            route.__bindgen_anon_3.ipv4_src = words(&parked.source)[3];
            route.__bindgen_anon_4.ipv4_dst = words(&parked.destination)[3];
        }
        Family::V6 => {
            route.family = AF_INET6;
            route.__bindgen_anon_3.ipv6_src = words(&parked.source);
            route.__bindgen_anon_4.ipv6_dst = words(&parked.destination);
        }
    }
    // SAFETY: the context comes from the kernel, and the helper gets the size of the route.
    let found =
        unsafe { bpf_fib_lookup(frame.context().as_ptr(), &raw mut route, size_of::<Route>() as i32, 0) };
    found >= 0 && !matches!(found as u32, BPF_FIB_LKUP_RET_NOT_FWDED | BPF_FIB_LKUP_RET_FWD_DISABLED)
}

/// Returns the rules that are bound to the macvlan or ipvlan whose frame this is.
#[inline(always)]
fn rules_of_upper<F: Frame>(frame: &F, parked: &Parked, ifindex: u32) -> Option<&'static RuleMask> {
    let mac = frame.read::<6>(if parked.way == Way::Ingress { 0 } else { 6 })?;
    // SAFETY: the kernel frees an entry only after all programs that read it have ended.
    unsafe {
        let upper = match LINKS.get(&LinkKey::of_mac(ifindex, mac)) {
            Some(upper) => *upper,
            None => *LINKS.get(&LinkKey::of_ip(ifindex, *parked.ends().0))?,
        };
        INTERFACES.get(&InterfaceKey { bank: parked.bank, ifindex: upper })
    }
}
