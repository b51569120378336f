//! A map: which connections a cluster needs, what happens when each one fails, and which partial partitions it survives.
//!
//! [`survey()`] watches the cluster, and finds its [`Layout`] and its flows. `cuts` lists all cuts of each [`Tier`], one for each
//! symmetry. A run tries a cut, and [`MapOutcome`] says what came of it. The next run and the [`MapResult`] are functions of the journal.

mod aim;
mod cuts;
mod direction;
mod driver;
mod failover;
mod finding;
mod flows;
mod harm;
mod journal;
mod layout;
mod limits;
mod outcome;
mod pace;
mod reasons;
mod result;
mod runner;
mod runs;
mod scenario;
mod search;
mod sets;
mod survey;
#[cfg(test)]
pub(crate) mod tests;
mod winners;

pub use cuts::{Shape, Tier};
pub use failover::{LeaderLoss, Takeover, lost_writes};
pub use finding::MapFinding;
pub use flows::{End, Flow, SeenFlow};
pub use harm::CutHarm;
pub use journal::{JOURNAL, MapJournalEntry, MapSettings, MapTrial, Survey, read_journal};
pub use layout::{Layout, Machine, MachineRole};
pub use outcome::MapOutcome;
pub use result::{CutResult, MapResult, NextFailover, TierResult};
pub use runner::{MapError, MapListener, MapNotice, MapPool, check, list, run};
pub use scenario::{LeaderIs, action_name};
pub use sets::Link;
pub use survey::{Surveyed, connections_now, layout_now, survey};
