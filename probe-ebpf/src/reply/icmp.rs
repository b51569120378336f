//! Builds ICMP destination unreachable messages: type 3 (RFC 792), and `ICMPv6` type 1 (RFC 4443 3.1).
//!
//! The answer quotes the refused packet from its IP header on. The whole answer has at most 576 bytes for
//! IPv4 (RFC 1812 4.3.2.3), and at most 1280 bytes, the minimum MTU, for IPv6 (RFC 4443 2.4 (c)). The quoted
//! bytes stay where they are in the frame. The functions here return only the headers before them, and need
//! their sum for the checksum.

use super::{Checksum, ip};
use crate::decode::{Family, Packet, protocol};

/// The length of an IPv4 header and an ICMP header.
pub const ICMPV4_LENGTH: usize = 28;
/// The length of an IPv6 header and an `ICMPv6` header.
pub const ICMPV6_LENGTH: usize = 48;

const LARGEST_V4: usize = 576;
const LARGEST_V6: usize = 1280;

/// Returns how many bytes of the refused packet the answer quotes, from the IP header on. `available` is the
/// number of these bytes that the frame contains.
#[inline(always)]
pub fn quoted_length(packet: &Packet, available: usize) -> usize {
    let largest = match packet.family {
        Family::V4 => LARGEST_V4 - ICMPV4_LENGTH,
        Family::V6 => LARGEST_V6 - ICMPV6_LENGTH,
    };
    available.min(packet.end.saturating_sub(packet.network)).min(largest)
}

/// Returns the headers before the quoted bytes: an IPv4 header from `source` to `destination`, and the ICMP
/// header. `quote` is the sum of the quoted bytes, and `length` is their number. If the number is odd, the
/// sum includes a zero byte at the end.
#[inline(always)]
pub fn unreachable_v4(
    source: [u8; 4],
    destination: [u8; 4],
    code: u8,
    quote: Checksum,
    length: u16,
) -> [u8; ICMPV4_LENGTH] {
    // ICMP errors have precedence 6, "internetwork control" (RFC 1812 4.3.2.5).
    const SERVICE: u8 = 0xc0;
    let type_and_code = u16::from_be_bytes([3, code]);
    let mut out = [0; ICMPV4_LENGTH];
    let total = 28 + length;
    out[..20].copy_from_slice(&ip::ipv4_header(source, destination, protocol::ICMP, SERVICE, total));
    out[20..22].copy_from_slice(&type_and_code.to_be_bytes());
    out[22..24].copy_from_slice(&quote.word(type_and_code).finish());
    out
}

/// Returns the headers before the quoted bytes: an IPv6 header from `source` to `destination`, and the
/// `ICMPv6` header. Its checksum covers the pseudo-header (RFC 8200 8.1). `quote` and `length` are the same
/// as for [`unreachable_v4`].
#[inline(always)]
pub fn unreachable_v6(
    source: &[u8; 16],
    destination: &[u8; 16],
    code: u8,
    quote: Checksum,
    length: u16,
) -> [u8; ICMPV6_LENGTH] {
    let type_and_code = u16::from_be_bytes([1, code]);
    let mut out = [0; ICMPV6_LENGTH];
    let payload = 8 + length;
    out[..40].copy_from_slice(&ip::ipv6_header(source, destination, protocol::ICMPV6, payload));
    out[40..42].copy_from_slice(&type_and_code.to_be_bytes());
    let sum = quote
        .bytes(source)
        .bytes(destination)
        .word(payload)
        .word(protocol::ICMPV6.into())
        .word(type_and_code);
    out[42..44].copy_from_slice(&sum.finish());
    out
}
