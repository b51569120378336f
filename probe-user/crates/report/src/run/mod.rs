//! The document of one run, and its parts for a terminal.

mod asked;
mod clients;
mod cuts;
mod document;
mod events;
mod evidence;
mod expectations;
mod happened;
mod lines;
mod numbers;
mod partition;
mod terminal;
mod top;

pub(crate) use document::document;
pub(crate) use expectations::expectation;
pub use terminal::{before_summary, closing, details, first_screen, main_timeline, terminal};
