//! Cuts: netsplit enforces a plan in the kernel of one host, proves that packets are hit, and reverts it.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! | Module | Does |
//! |---|---|
//! | [`cut`] | applies, reads and reverts cuts, and guards SSH sessions and protected addresses |
//! | [`backend`] | enforces them, by the programs of `probe-ebpf` or by nft |
//! | [`probe`], [`HitCount`] | proves them, by probes and by the rules' counters |
//! | [`explain`], [`examine`] | asks the kernel what it does with one packet, and which ways of cutting it has |
//!
//! It knows no system under test, and has no database driver, no HTTP client and no TLS.

pub mod backend;
pub mod cut;
pub mod examine;
pub mod explain;
mod hits;
mod others;
pub mod probe;

pub use hits::HitCount;
pub use others::OtherCuts;
