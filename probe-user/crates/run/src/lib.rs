//! One run, and many: suites, comparisons, hunts, maps and tunings. It reaches hosts by messages to an agent, and writes no reports.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.

pub mod against;
pub mod compare;
pub mod crew;
pub mod folder;
pub mod hunt;
pub mod journal;
#[cfg(any(test, feature = "made-up"))]
pub mod made_up;
pub mod map;
pub mod migration;
mod patroni;
pub mod policy_run;
#[cfg(test)]
mod purity;
pub mod rebuild;
pub mod recorder;
pub mod runner;
pub mod suite;
mod system;
#[cfg(test)]
mod tests_of_verbs;
mod trial_scenario;
pub mod tune;
