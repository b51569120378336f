//! The `netsplit` command: reads the command line, calls the other crates, and prints the results.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! The libraries are in `crates`. ARCHITECTURE.md has the map.

// All output goes through `cli::output`.
#![warn(clippy::print_stderr)]

mod agents;
pub mod cli;
mod client;
mod discover;
mod error;
mod health;
mod paths;
mod pool;
mod twin;
mod words;
