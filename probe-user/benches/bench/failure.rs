//! Why the bench could not go on.

use std::{error::Error, fmt::Display};

use netsplit_base::errors::in_a_line;

/// What failed, and why.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Failure(String);

impl Failure {
    pub(crate) fn new(what: impl Display) -> Self {
        Self(what.to_string())
    }
}

/// Adds to an error what the bench was doing when it occurred.
pub(crate) trait Explain<T> {
    /// Turns an error into a [`Failure`] of `what`.
    fn explain(self, what: impl Display) -> Result<T, Failure>;
}

impl<T, E: Error + 'static> Explain<T> for Result<T, E> {
    fn explain(self, what: impl Display) -> Result<T, Failure> {
        self.map_err(|cause| Failure(format!("{what}: {}", in_a_line(&cause))))
    }
}
