//! The part of the datapath that uses maps and the contexts of hooks. All programs run the same steps for a
//! packet.

pub(crate) mod act;
mod clock;
mod connections;
pub(crate) mod enforce;
mod exempt;
mod fragments;
pub(crate) mod frame;
mod maps;
mod memory;
pub(crate) mod parked;
pub(crate) mod socket_buffer;
mod traffic;
