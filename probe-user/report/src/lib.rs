//! Reports of a run for terminals, people and programs, and the screen of `netsplit watch`.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! Each format is a pure function of a [`RunResult`](netsplit_judge::verdict::RunResult). This crate builds on `netsplit-model`
//! and the judge's crates, and accesses no host.

#[doc(hidden)]
pub mod against;
mod applications;
mod causes;
mod clients;
pub mod compare;
mod directory;
mod exposition;
mod figures;
mod grounds;
mod html;
pub mod hunt;
mod junit;
#[cfg(test)]
mod junit_rules;
mod kubernetes;
mod lanes;
#[doc(hidden)]
pub mod map;
mod markdown;
mod numbers;
// For the pages that the command itself makes.
#[doc(hidden)]
pub mod page;
mod paint;
mod patroni;
mod postgres;
pub mod prometheus;
pub mod screen;
pub mod status;
pub mod suite;
mod summary;
mod system;
pub mod table;
mod terminal;
#[cfg(test)]
mod tests;
mod text;
mod timeline;
mod trace;
mod trace_events;
mod verdict;

pub use directory::{ReportError, write, write_files};
pub use exposition::exposition;
pub use paint::Paint;
pub use terminal::{closing, details, main_timeline, terminal};
pub use timeline::{Line, Tone, is_main, line, line_on, signed};
pub use trace_events::trace_events;
