//! Tests the documentation without privileges: every policy in the manual is checked, every link leads somewhere, and every kind of
//! fault has an example. The test binaries `kernel` and `cluster` run the console blocks that need more.

#![allow(clippy::unwrap_used, reason = "a test ends where its surroundings fail it")]

#[path = "../harness/documentation/mod.rs"]
mod documentation;

mod architecture;
mod blocks;
mod faults;
mod links;
mod plain;
mod size;
