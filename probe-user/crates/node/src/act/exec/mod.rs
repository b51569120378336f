//! The step `exec`: an operator's script on a machine, and the script that undoes it.

mod due;
mod orphans;
mod script;
mod step;
#[cfg(test)]
mod tests;

pub(crate) use due::{DueScripts, Listener, run_before};
pub(crate) use orphans::Orphans;
pub use orphans::{forget_scripts, scripts_left};
pub use step::undo_script;
pub(crate) use step::{rehearse, run};
