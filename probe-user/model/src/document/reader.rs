//! Turns a text into a table.

use std::{
    fs, io,
    ops::RangeInclusive,
    path::{Path, PathBuf},
};

use miette::Diagnostic;
use serde::de::DeserializeOwned;
use toml::{Spanned, de::DeTable};

use super::{Problem, Problems, Rejected, Reported, Span, Table, did_you_mean, source::line_of};

/// The most syntax errors to report. A text with more was not meant to be TOML.
const MOST_ERRORS: usize = 10;

/// Reads a TOML text, and builds a value from it.
///
/// `name` is the text's name in error messages, usually its path. If the text is not valid TOML, the errors are reported, one for
/// each line, and `builder` is not called. The builder's problems are reported in the order of the text.
pub fn read<T>(
    name: &str,
    text: &str,
    builder: impl for<'d> FnOnce(Table<'d>) -> Result<T, Reported>,
) -> Result<T, Rejected> {
    let problems = Problems::default();
    let built = parse(text, &problems)
        .and_then(|root| builder(Table::new("the file", root.get_ref(), (0, 0).into(), &problems)));
    problems.conclude(name, text, built)
}

/// Reads a TOML text into a type with serde, also for files that machines write. Reports all syntax errors, but only the first of
/// the other problems. `check` reports what the type alone cannot refuse.
pub fn deserialize<T: DeserializeOwned>(
    name: &str,
    text: &str,
    check: impl FnOnce(&T, &Problems),
) -> Result<T, Rejected> {
    let problems = Problems::default();
    let built = parse(text, &problems)
        .and_then(|_| toml::from_str(text).map_err(|error| problems.report(typed(&error))))
        .inspect(|built| check(built, &problems));
    problems.conclude(name, text, built)
}

fn parse<'t>(text: &'t str, problems: &Problems) -> Result<Spanned<DeTable<'t>>, Reported> {
    let (root, errors) = DeTable::parse_recoverable(text);
    // Later errors in a line are mostly consequences of the first one.
    let mut line = None::<RangeInclusive<usize>>;
    let first_of_line = errors.iter().filter(|error| {
        let at = span(error).offset();
        if line.as_ref().is_some_and(|line| line.contains(&at)) {
            return false;
        }
        let found = line_of(text, at);
        line = Some(found.start..=found.end);
        true
    });
    let reported = first_of_line.take(MOST_ERRORS).map(|error| problems.report(syntax(error))).last();
    reported.map_or(Ok(root), Err)
}

fn syntax(error: &toml::de::Error) -> Problem {
    Problem::new("this is not TOML")
        .at(span(error), error.message())
        .help("put texts in quotes, lists in brackets, and each field on its own line")
}

/// Turns serde's message, as in "unknown field x, expected one of a, b", into a problem with a fix.
fn typed(error: &toml::de::Error) -> Problem {
    let (message, expected) = match error.message().split_once(", expected ") {
        Some((message, expected)) => (message, Some(expected)),
        None => (error.message(), None),
    };
    let written = quoted(message).next().unwrap_or_default();
    let help = match expected {
        Some(expected) => did_you_mean(written, quoted(expected))
            .unwrap_or_else(|| format!("what is expected here: {}", expected.trim_start_matches("one of "))),
        None if message.starts_with("missing field") => format!("add `{written}` here"),
        None => "correct it as the message says".to_owned(),
    };
    Problem::new(message).at(span(error), "this will not do").help(help)
}

/// Returns the words in backticks.
fn quoted(sentence: &str) -> impl Iterator<Item = &str> {
    sentence.split('`').skip(1).step_by(2)
}

fn span(error: &toml::de::Error) -> Span {
    error.span().unwrap_or_default().into()
}

#[derive(Debug, thiserror::Error, Diagnostic)]
pub enum LoadError {
    #[error("{} cannot be read", path.display())]
    Unreadable {
        path: PathBuf,
        /// What the kernel said, or that the text is not UTF-8.
        source: io::Error,
    },
    #[error(transparent)]
    #[diagnostic(transparent)]
    Rejected(#[from] Rejected),
}

pub fn load(path: &Path) -> Result<String, LoadError> {
    fs::read_to_string(path).map_err(|source| LoadError::Unreadable { path: path.to_owned(), source })
}
