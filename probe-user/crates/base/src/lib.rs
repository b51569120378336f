//! What each crate needs, and what knows no cluster: clocks, threads, private files, errors in words, and text for a shell or a terminal.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.

pub mod clock;
pub mod consequence;
pub mod errors;
pub mod private;
pub mod programs;
pub mod shell;
pub mod threads;
pub mod visible;
