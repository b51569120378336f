//! Turns a text into a table.

use std::{marker::PhantomData, ops::RangeInclusive};

use serde::de::DeserializeOwned;
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

use super::{
    Problems, Rejected, Reported, Span, Table, Value, excerpt::Excerpt, source::line_of, syntax, typed,
};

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
        .and_then(|root| builder(Table::new("the file", "", root.get_ref(), (0, 0).into(), &problems)));
    problems.conclude(name, text, built)
}

/// Reads a TOML text into a type with serde, also for files that machines write. Reports all syntax errors, but only the first of
/// the other problems. `check` reports what the type alone cannot refuse.
pub(crate) fn deserialize<T: DeserializeOwned>(
    name: &str,
    text: &str,
    check: impl FnOnce(&T, &Problems),
) -> Result<T, Rejected> {
    let problems = Problems::default();
    let built = parse(text, &problems)
        .and_then(|root| {
            let root = Spanned::new(0..0, DeValue::Table(root.into_inner()));
            typed::read(PhantomData::<T>, Value::new("", "", &root, &problems))
        })
        .inspect(|built| check(built, &problems));
    problems.conclude(name, text, built)
}

fn parse<'t>(text: &'t str, problems: &Problems) -> Result<Spanned<DeTable<'t>>, Reported> {
    let (root, errors) = DeTable::parse_recoverable(text);
    if errors.is_empty() {
        return Ok(root);
    }
    let excerpt = Excerpt::of_toml(text);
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
    let reported = first_of_line
        .take(MOST_ERRORS)
        .map(|error| problems.report(syntax::problem(&excerpt, span(error), error.message())))
        .last();
    reported.map_or(Ok(root), Err)
}

fn span(error: &toml::de::Error) -> Span {
    error.span().unwrap_or_default().into()
}
