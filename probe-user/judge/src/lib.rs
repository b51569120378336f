//! The part that judges a cluster from afar: scenarios with their expectations, suites, comparisons, and the evaluation of a
//! run's events.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! It joins the crates for records, scenarios and causes, and reaches hosts by messages to an agent. It writes no reports; its callers do.

pub mod against;
pub mod compare;
pub mod crew;
pub mod folder;
pub mod hunt;
pub mod journal;
pub mod map;
pub mod migration;
mod patroni;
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
pub mod verdict;

pub use netsplit_record as record;
pub use netsplit_scenario as scenario;

/// The account of a run: where the time of its outage went, who acknowledged its lost writes, and which setting would change that.
pub mod causes {
    pub use netsplit_causes::{Advice, Cause, Loss, Phase, PhaseState, Quote, Subject, Witness};
    pub use netsplit_causes::{HarmKind, LineKind, MadeFault, Reason, ReasonLine, name};
}
