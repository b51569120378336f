//! Gray failures in a rule: the conditions that let it hit only some packets, and how long it holds packets back. This crate knows no cluster
//! and no peers. Other crates reach it through `netsplit_model::policy`.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.

mod amount;
mod delay;
pub mod narrow;
mod span;

pub use delay::{Delay, Throttle};
