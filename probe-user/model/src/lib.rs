//! netsplit's data and pure rules: the cluster's nodes, the policies that cut them from each other, what a policy means for each
//! packet, and the events of a run.
//!
//! Nothing in this crate touches a host. Every other crate may use it; it uses only `probe-ebpf`, for the kernel's types.

pub mod accept;
pub mod agent;
pub mod causes;
pub mod clients;
pub mod clock;
pub mod cluster;
pub mod cut;
pub mod document;
pub mod events;
pub mod explain;
pub mod libpq;
pub mod packet;
pub mod policy;
pub mod proof;
pub mod schema;
pub mod secrets;
pub mod system;
pub mod tables;
mod threads;
pub mod visible;
pub mod wire;

pub use threads::{at_once, lock};
