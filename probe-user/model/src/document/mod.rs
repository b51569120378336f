//! Reads TOML files that people write. Reports every problem of a file at once, each with its place in the text and a fix.
//!
//! [`read`] parses the text and passes its [`Table`] to a builder. The builder asks for fields, and each [`Value`] converts
//! itself or reports a [`Problem`]. A builder that gets a [`Reported`] knows that the file will be rejected, and may go on to
//! find more:
//!
//! ```
//! use netsplit_model::document::read;
//!
//! let pause = read("pause.toml", r#"wait = "90s""#, |file| {
//!     let wait = file.required("wait", r#"say how long, as in wait = "10s""#).and_then(|v| v.duration());
//!     file.finish();
//!     wait
//! });
//! assert_eq!(pause.unwrap().as_secs(), 90);
//! ```

mod name;
mod problem;
mod reader;
mod source;
mod table;
#[cfg(test)]
pub(crate) mod tests;
mod value;

pub use miette::SourceSpan as Span;
pub use name::{did_you_mean, list_of, nearest, not_a_file_name, not_a_name};
pub use problem::{Problem, Problems, Rejected, Reported, TextPosition};
pub use reader::{LoadError, deserialize, load, read};
pub use source::QuotedText;
pub use table::Table;
pub use value::Value;
