//! The `netsplit` command: reads the command line, calls the other crates, and prints the results.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! Data flows one way: parse → resolve → plan → compile → apply → observe → judge → report. `netsplit-model` has the data and the
//! pure rules, `netsplit-agent` does the work on a host, `netsplit-lab` makes test clusters, `netsplit-judge` judges from afar,
//! and `netsplit-report` writes the reports. ARCHITECTURE.md has the map.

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
mod tune;
mod twin;
mod words;
