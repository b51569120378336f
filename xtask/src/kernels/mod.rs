//! `cargo xtask kernels`: tests the eBPF programs and real cuts on the other kernels that netsplit supports.
//!
//! Each kernel boots under emulation, with an initramfs that contains the tests and the programs that they
//! call.

mod binaries;
mod console;
mod guest;
mod image;
mod initramfs;
mod run;

#[cfg(all(test, feature = "nextest-tests"))]
pub(crate) use binaries::TESTS;
pub(crate) use run::{Args, run};
