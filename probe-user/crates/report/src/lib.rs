//! Reports of a run for terminals, people and programs, and the screen of `netsplit watch`.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! Each format is a pure function of a [`RunResult`](netsplit_check::verdict::RunResult). This crate accesses no host.
//!
//! Each result builds one `document`, and three writers print it for the terminal, as Markdown and as a page.
//!
//! | Modules | Hold |
//! |---|---|
//! | `document`, `page` | the blocks of a document and their writers; the frame of a page, and its charts |
//! | `verdict`, `figures`, `summary`, `grounds`, `timeline`, `lanes` | what netsplit says and draws of a run |
//! | `system`, `kubernetes`, `applications`, `recording` | what only some clusters or runs have |
//! | `run`, `suite`, `compare`, `hunt`, `map`, `against`, `paths` | the document of each kind of result |
//! | `junit`, `exposition`, `prometheus`, `trace_events`, `status` | the formats for programs |
//! | `screen` | the live view |

pub mod against;
mod applications;
pub mod compare;
mod directory;
mod document;
mod environment;
mod exposition;
mod figures;
mod grounds;
pub mod hunt;
mod junit;
#[cfg(test)]
mod junit_rules;
mod kubernetes;
mod lane_input;
mod lanes;
pub mod map;
mod number_row;
mod numbers;
// For the pages that the command itself makes.
pub mod page;
mod paint;
mod pair;
pub mod paths;
pub mod prometheus;
mod recording;
mod run;
mod run_files;
pub mod screen;
pub mod status;
pub mod suite;
mod summary;
mod system;
pub mod table;
#[cfg(test)]
mod tests;
mod text;
mod timeline;
mod tone;
mod trace;
mod trace_events;
mod traffic;
pub mod tune;
mod verdict;
mod written;

pub use directory::ReportError;
pub use exposition::exposition;
pub use paint::Paint;
pub use run::{before_summary, first_screen};
pub use run::{closing, details, main_timeline, terminal};
pub use run_files::keep_first_result;
pub use run_files::write;
pub use timeline::{Line, is_main, line_of, signed};
pub use tone::Tone;
pub use trace_events::trace_events;
pub use traffic::TrafficTable;
pub(crate) use verdict::WarnedRuns;
pub use verdict::{warnings_beside, warnings_in_words};
pub use written::{is_writable, write_files};
