//! Properties that must hold for any input. Each module covers one subject, and its `check` panics if a property does not hold.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! `cargo test` runs every check over the committed corpus; `cargo xtask fuzz` lets libFuzzer look for more.

#![allow(clippy::unwrap_used, reason = "a check that fails ends what runs it")]

pub mod chains;
pub mod decoder;
pub mod keys;
pub mod policy;
pub mod replies;
pub mod resolver;
pub mod tables;
mod written;

/// A check of one input.
pub type Check = fn(&[u8]);

/// Every subject by its name, which is also the name of its folder in the corpus.
pub const SUBJECTS: [(&str, Check); 7] = [
    ("decoder", decoder::check),
    ("replies", replies::check),
    ("policy", policy::check),
    ("resolver", resolver::check),
    ("tables", tables::check),
    ("chains", chains::check),
    ("keys", keys::check),
];
