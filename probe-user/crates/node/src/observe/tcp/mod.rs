//! The TCP sockets of another program, and when the kernel gives them up. Applications in a run and `netsplit client` share this.

pub mod give_up;
pub mod sockets;
