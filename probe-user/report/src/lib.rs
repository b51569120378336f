//! Reports of a run for terminals, people and programs, and the screen of `netsplit watch`.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! Each format is a pure function of a [`RunResult`](netsplit_judge::verdict::RunResult). This crate builds on `netsplit-model`
//! and the judge's crates, and accesses no host.
//!
//! A module uses only those that stand before it in this list:
//!
//! 1. Tools: `tone`, `paint`, `table`, `text`, `directory`, `prometheus`, `number_row`, `lane_input`.
//! 2. What only some clusters have: `kubernetes`, `system`.
//! 3. What happened, and its picture: `timeline`, `trace`, `numbers`, `lanes`, `page`.
//! 4. What every format says: `applications`, `grounds`, `verdict`, `figures`, `recording`, `summary`, `causes`, `clients`.
//! 5. The formats of one run: `terminal`, `html`, `markdown`, `junit`, `exposition`, `trace_events`, `run`.
//! 6. Many runs, and the present: `suite`, `compare`, `hunt`, `map`, `against`, `status`, `screen`.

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
mod lane_input;
mod lanes;
#[doc(hidden)]
pub mod map;
mod markdown;
mod number_row;
mod numbers;
// For the pages that the command itself makes.
#[doc(hidden)]
pub mod page;
mod paint;
#[doc(hidden)]
pub mod paths;
pub mod prometheus;
mod recording;
mod run;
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
mod tone;
mod trace;
mod trace_events;
mod traffic;
mod verdict;

pub use directory::{ReportError, write_files};
pub use exposition::exposition;
pub use paint::Paint;
pub use run::write;
#[doc(hidden)]
pub use terminal::{before_summary, folded_closing};
pub use terminal::{closing, details, main_timeline, terminal};
pub use timeline::{Line, is_main, line, line_on, signed};
pub use tone::Tone;
pub use trace_events::trace_events;
#[doc(hidden)]
pub use {
    traffic::TrafficTable,
    verdict::{WarnedRuns, warnings_in_words},
};
