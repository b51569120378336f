//! Shows the effect of a plan before it is applied: which node reaches which, and which rule would decide a packet. Pure.
//!
//! Which node reaches which ([`Reachability`]) is computed from the compiled tables. Which rule decides a packet ([`Decision`]) is the
//! answer of the programs themselves, which an agent loads and runs on it.

mod checkpoint;
mod decision;
mod links;
mod matrix;
#[cfg(test)]
mod tests;

pub use checkpoint::{Checkpoint, NoCheckpoint, Party, checkpoints, over_loopback, parties};
pub use decision::{Decision, Outcome};
pub use links::{close_paths, links, parties_of};
pub use matrix::{
    Cell, Class, Compiled, Effect, MatchedRule, Matrix, ReachTable, Reachability, reach, reach_after_cuts,
    reach_tables,
};
