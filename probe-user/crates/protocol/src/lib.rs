//! The events of a run, and the messages between a controller and its agents. Nothing in this crate touches a host.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.

pub mod agent;
pub mod cut;
pub mod events;
pub mod explain;
pub mod paths;
pub mod takeover;
pub mod traffic;
pub mod wire;
