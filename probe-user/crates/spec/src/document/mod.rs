//! Reads TOML files that people write. Reports every problem of a file at once, each with its place in the text and a fix.
//!
//! [`read`] parses the text and passes its [`Table`] to a builder. The builder asks for fields, and each [`Value`] converts
//! itself or reports a [`Problem`]. A builder that gets a [`Reported`] knows that the file will be rejected, and may go on to
//! find more.
//!
//! A [`Value`] accepts every spelling that has only one meaning, so no builder has to: a keyword in upper case, a number in quotes, a
//! single value for a list, and a list of one for a single value.
//!
//! ```
//! use netsplit_spec::document::read;
//!
//! let pause = read("pause.toml", r#"wait = "90s""#, |file| {
//!     let wait = file.required("wait", r#"say how long, as in wait = "10s""#).and_then(|v| v.duration());
//!     file.finish();
//!     wait
//! });
//! assert_eq!(pause.unwrap().as_secs(), 90);
//! ```

mod characters;
mod excerpt;
mod file;
mod kind;
mod name;
mod patience;
mod problem;
mod reader;
mod source;
mod syntax;
mod table;
#[cfg(test)]
pub(crate) mod tests;
mod time;
mod typed;
mod value;

pub(crate) use excerpt::MASK;
pub use file::{LARGEST_FILE, LoadError, load, text_of, text_of_file, toml_stem};
pub use kind::FileKind;
pub use miette::SourceSpan as Span;
pub use name::counted;
pub use name::{did_you_mean, in_a_row, list_of, nearest, not_a_file_name, not_a_name};
pub use patience::Patience;
pub use problem::{Problem, Problems, Rejected, Reported, TextPosition};
pub(crate) use reader::deserialize;
pub use reader::read;
pub use source::QuotedText;
#[cfg(feature = "clap")]
pub(crate) use syntax::with_quotes;
pub use table::Table;
pub(crate) use time::any_time_span;
pub use time::{LONGEST_SPAN, NoSpan, time_span};
pub(crate) use typed::Scalar;
pub use value::{MOST_TABLES, SYNONYMS, Value};
