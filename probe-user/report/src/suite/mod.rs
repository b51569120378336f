//! The reports of a suite: the table of the written procedure, with the measurements.
//!
//! As for a single run, everything can be rebuilt from records: those of the runs, and the suite's journal.

mod directory;
mod exposition;
mod html;
mod junit;
mod markdown;
mod table;
mod terminal;
#[cfg(test)]
mod tests;

pub use directory::{rebuild, write};
pub use exposition::exposition;
pub use table::tone;
pub use terminal::terminal;
