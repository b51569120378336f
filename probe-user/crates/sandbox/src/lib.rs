//! A sandbox: a private network in which each node is a program with its children.
//!
//! This is an inner part of netsplit. To use a sandbox from your own tests, begin with the crate `netsplit-kit`.
//!
//! The sandbox's process does all the work. Its clients send a line of JSON for each request, and get a line back.

mod client;
mod messages;
#[cfg(feature = "server")]
mod server;

pub use client::{SandboxClient, inventory_file};
pub use messages::{Applied, Declared, Described, HitsRead, SandboxRequest};
#[cfg(feature = "server")]
pub use server::{SandboxServer, node_target};
