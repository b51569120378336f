//! The part of the datapath that is plain Rust: it decodes packets, finds the rule that decides, and builds
//! answers. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! This code accesses no maps and no hooks. The eBPF programs in `program/` connect it to them, and host
//! tests call it directly. [`abi`] has the types that user space and the kernel share.
#![cfg_attr(not(any(test, feature = "frames")), no_std)]
#![allow(
    clippy::inline_always,
    reason = "a BPF call costs registers and loses what the verifier knows of bounds"
)]

pub mod abi;
pub mod bytes;
pub mod corrupt;
pub mod decode;
#[cfg(any(test, feature = "frames"))]
pub mod frames;
pub mod narrow;
pub mod neighbour;
pub mod reply;
pub mod ticket;
pub mod traffic;
pub mod verdict;
