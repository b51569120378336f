//! The part that judges a cluster from afar: scenarios with their expectations, suites, comparisons, and the evaluation of a
//! run's events.
//!
//! It uses `netsplit-model` alone, and reaches hosts by messages to an agent. It writes no reports; its callers do.

pub mod causes;
pub mod compare;
pub mod crew;
// Shared with the agent's tests by path, because a crate does not export its test code.
#[cfg(test)]
#[path = "../../host/src/fakes.rs"]
#[allow(dead_code, reason = "each crate uses its own part")]
mod fakes;
pub mod hunt;
pub mod journal;
pub mod record;
pub mod recorder;
pub mod runner;
pub mod scenario;
pub mod suite;
pub mod verdict;
