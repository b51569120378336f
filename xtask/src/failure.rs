//! The reasons why a command fails, and their exit codes. The codes are the same as netsplit's.

use std::{fmt::Display, io, process::ExitCode};

use netsplit_setup::SetupError;

use crate::command::AS_ROOT;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// Something failed: exit code 1.
    #[error("xtask: {0}")]
    Failed(String),
    /// This machine lacks something: exit code 3.
    #[error("xtask: {0}")]
    HostCannot(String),
    /// A program failed. xtask ends with the same exit code.
    #[error("xtask: {message}")]
    Ended { message: String, code: u8 },
    /// Ctrl-C or SIGTERM: exit code 130.
    #[error("xtask: interrupted")]
    Interrupted,
}

impl From<SetupError> for Failure {
    fn from(error: SetupError) -> Self {
        match error {
            SetupError::NotRoot { todo } => {
                Self::HostCannot(format!("set-up needs root: run it {AS_ROOT}\n{todo}"))
            }
            SetupError::NoApt { .. } | SetupError::NotBookworm => Self::HostCannot(error.to_string()),
            SetupError::Io { what, source } => Self::io(what)(source),
            SetupError::Ended { code, .. } => Self::Ended { message: error.to_string(), code },
            SetupError::Interrupted => Self::Interrupted,
        }
    }
}

impl Failure {
    /// Returns a function that adds `what` to an I/O error.
    pub(crate) fn io(what: impl Display) -> impl FnOnce(io::Error) -> Self {
        move |error| Self::Failed(format!("{what}: {error}"))
    }

    /// Returns the first real failure of several threads. The others were interrupted because of that
    /// failure.
    pub(crate) fn first(outcomes: impl IntoIterator<Item = Result<(), Self>>) -> Result<(), Self> {
        let failures = outcomes.into_iter().filter_map(Result::err);
        let (interrupted, failed): (Vec<_>, Vec<_>) =
            failures.partition(|why| matches!(why, Self::Interrupted));
        failed.into_iter().chain(interrupted).next().map_or(Ok(()), Err)
    }

    /// Returns the exit code for the shell.
    pub(crate) fn code(&self) -> ExitCode {
        ExitCode::from(match self {
            Self::Failed(_) => 1,
            Self::HostCannot(_) => 3,
            Self::Ended { code, .. } => *code,
            Self::Interrupted => 130,
        })
    }
}
