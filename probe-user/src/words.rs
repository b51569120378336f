//! Puts values into messages.

use std::fmt;

/// Lists values in a line.
pub(crate) fn listed(values: impl IntoIterator<Item = impl fmt::Display>, separator: &str) -> String {
    values.into_iter().map(|value| value.to_string()).collect::<Vec<_>>().join(separator)
}
