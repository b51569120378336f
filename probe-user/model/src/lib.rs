//! All of netsplit's data and pure rules under one name. This crate adds what a controller asks an agent, and who reaches whom under a plan.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! Nothing in it touches a host. Every other crate may use it.

pub mod agent;
pub mod explain;
#[doc(hidden)]
pub mod paths;
#[doc(hidden)]
pub mod takeover;
pub mod wire;

pub use netsplit_core::{
    accept, at_once, clients, clock, cluster, consequence, cut, events, libpq, lock, policy, proof, secrets,
    system, tables,
};
#[doc(hidden)]
pub use netsplit_core::{application, traffic};
pub use netsplit_text::{causes, document, packet, private, schema, shell, visible};
#[doc(hidden)]
pub use netsplit_text::{endpoint, haproxy_stats};
