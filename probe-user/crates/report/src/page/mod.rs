//! The common parts of every HTML report. Each report is one file and needs no other, nor a script: the script only adds zoom,
//! pan and details to pictures that are already there.
//!
//! | Part | What it is |
//! |---|---|
//! | [`page`], [`Section`] | the document: title, header, contents, sections, style and script |
//! | [`chart`], [`Chart`], [`Panel`] | the picture of the lanes of one run, or of several runs aligned at their zero |
//! | [`table`] | a table that scrolls by itself on a narrow screen |

mod chart;
mod plot;
mod shell;
#[cfg(test)]
mod tests;

pub(crate) use chart::{Chart, Panel, Pin, chart, shortened, small_chart};
pub(crate) use plot::round_step;
pub(crate) use shell::code;
pub use shell::{Section, page, table};
