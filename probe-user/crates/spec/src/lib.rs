//! From files to a plan: inventories, policies, the kernel's tables for them, and the probes that prove a cut. Nothing in this crate touches a
//! host, and it knows no event.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.

pub mod accept;
pub mod application;
pub mod clients;
pub mod cluster;
pub mod document;
pub mod endpoint;
pub mod haproxy_stats;
pub mod libpq;
pub mod packet;
pub mod policy;
pub mod proof;
pub mod schema;
pub mod secrets;
pub mod system;
pub mod tables;
