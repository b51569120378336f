//! Stand-ins that the tests of several crates share. This crate is not shipped.

#![allow(clippy::unwrap_used, reason = "a test ends where its surroundings fail it")]

mod cluster;
pub mod datapath;
mod diagnostic;
pub mod host;
pub mod observers;
pub mod terminal;

pub use cluster::haproxy_config;
pub use diagnostic::drawn;
