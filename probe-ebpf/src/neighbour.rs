//! Decodes the frames by which neighbours find each other: ARP (RFC 826) and IPv6 neighbour discovery (RFC 4861).
//!
//! Most of them go to all stations. So their two ends are the addresses in their contents: who asks for whom, or who answers whom.
//! An announcement has the announced address at both ends.

use crate::{
    bytes::Bytes,
    decode::{ETHERTYPE_IPV4, ETHERTYPE_IPV6, link_payload, mapped, protocol::ICMPV6},
};

const ETHERTYPE_ARP: u16 = 0x0806;
const SOLICITATION: u8 = 135;
const ADVERTISEMENT: u8 = 136;

/// `fe80::`, the sender of a check whether a known neighbour is still there. Linux sends that check from its link-local address,
/// which says nothing about its other addresses.
pub const UNKNOWN_SENDER: [u8; 16] = [0xfe, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

/// The two ends of a frame. IPv4 addresses are mapped into IPv6.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ends {
    pub source: [u8; 16],
    pub destination: [u8; 16],
}

/// Returns the ends of a frame of ARP or neighbour discovery, and `None` for all other frames.
#[inline(always)]
pub fn ends(frame: &(impl Bytes + ?Sized)) -> Option<Ends> {
    match link_payload(frame).ok()?? {
        (ETHERTYPE_ARP, at) => of_arp(frame, at),
        (ETHERTYPE_IPV6, at) => of_discovery(frame, at),
        _ => None,
    }
}

#[inline(always)]
fn of_arp(frame: &(impl Bytes + ?Sized), at: usize) -> Option<Ends> {
    if frame.u16_at(at + 2)? != ETHERTYPE_IPV4 {
        return None;
    }
    Some(Ends { source: mapped(frame.read(at + 14)?), destination: mapped(frame.read(at + 24)?) })
}

#[inline(always)]
fn of_discovery(frame: &(impl Bytes + ?Sized), at: usize) -> Option<Ends> {
    let [next_header, _] = frame.read(at + 6)?;
    let [kind, _] = frame.read(at + 40)?;
    if next_header != ICMPV6 || !matches!(kind, 133..=137) {
        return None;
    }
    let mut ends = Ends { source: frame.read(at + 8)?, destination: frame.read(at + 24)? };
    let is_multicast = ends.destination[0] == 0xff;
    if kind == SOLICITATION {
        ends.destination = frame.read(at + 48)?;
        if !is_multicast && ends.source[0] == 0xfe && ends.source[1] == 0x80 {
            ends.source = UNKNOWN_SENDER;
        }
    } else if kind == ADVERTISEMENT {
        ends.source = frame.read(at + 48)?;
        if is_multicast {
            ends.destination = ends.source;
        }
    }
    Some(ends)
}
