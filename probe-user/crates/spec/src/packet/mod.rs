//! A packet in words, such as `tcp 10.0.0.2:40000 > 10.0.0.1:5432 syn`. netsplit reads and prints packets everywhere in this
//! form. Pure.
//!
//! ```text
//! PROTOCOL SOURCE > DESTINATION [FLAGS | ICMP TYPE] [len BYTES] [frag first|later] [vlan ID] [lo | dev NAME] [in|out]
//! ```
//!
//! The parts after the addresses may come in any order, and flags with commas or blanks between them. IPv6 addresses with a port are in
//! brackets. `len` counts the bytes behind the transport header, as tcpdump's `length` does.

mod frame;
mod model;
mod parse;
mod print;
#[cfg(test)]
mod tests;

pub use model::{Packet, PacketPayload};
pub use parse::parse;
