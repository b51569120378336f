//! Probes the edges of a cut, from the peer's side.
//!
//! | Sent | Possible results | Detected by |
//! |---|---|---|
//! | only a SYN | silence, a RST, ICMP, a SYN-ACK | the socket's error; ICMP by its error queue (`IP_RECVERR`, `ip(7)`) |
//! | a whole handshake and a FIN | the same, on an open connection | the same, and `TCP_INFO` for the acknowledged FIN |
//! | an empty datagram | silence, ICMP, an answer | the same as for a SYN |
//!
//! **Invariant: probes do not disturb the cluster.** Each edge gets one probe when a cut begins, and few afterwards.
//! They are sent at the same time. Each ends within `socket::ANSWER_TIMEOUT`, before the kernel would repeat a SYN. They send no
//! data. If the cut drops them, the service never receives them. A SYN that passes gives it no connection either.

mod prover;
mod round;
mod socket;

pub use prover::Prover;
pub use round::{ProbeHosts, ThisMachine, lacks_link, probe_edges};
pub use socket::{open_connection, try_port};
