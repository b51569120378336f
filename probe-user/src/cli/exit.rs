//! The exit codes. Scripts rely on them.

use std::fmt;

use miette::Diagnostic;

use netsplit_model::causes::{Failure, full_disk};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum ExitCode {
    /// As expected.
    Success = 0,
    /// An expectation failed.
    ExpectationFailed = 1,
    /// Bad usage or a bad file.
    Usage = 2,
    /// The host lacks a capability, a kernel feature, a dependency, or room on its disk.
    HostCannot = 3,
    /// The run is invalid: a cut never hit a packet that it had to hit, or leaked.
    RunInvalid = 4,
    /// The operator interrupted netsplit, and all cuts were reverted.
    Interrupted = 130,
}

impl ExitCode {
    /// Returns the exit code of an error: those of `HostCannot` and `Interrupted` for these types, the former also for a full disk,
    /// and [`Self::Usage`] for all others.
    pub fn of(report: &miette::Report) -> Self {
        if report.is::<Interrupted>() {
            Self::Interrupted
        } else if report.is::<HostCannot>() || full_disk(report.as_ref()).is_some() {
            Self::HostCannot
        } else {
            Self::Usage
        }
    }
}

impl From<ExitCode> for std::process::ExitCode {
    fn from(code: ExitCode) -> Self {
        Self::from(code as u8)
    }
}

/// An error because the operator interrupted netsplit before a run began: exit code 130.
#[derive(Debug, thiserror::Error, Diagnostic)]
#[error("interrupted before a run began")]
pub(super) struct Interrupted;

/// An error because this host cannot do what was asked: exit code 3.
#[derive(Debug, Diagnostic)]
pub(super) struct HostCannot {
    /// The failure; `source()` returns its causes.
    error: Failure,
    #[help]
    help: Option<String>,
}

impl HostCannot {
    pub(super) fn new(error: impl Into<Failure>, help: Option<String>) -> Self {
        Self { error: error.into(), help }
    }
}

impl fmt::Display for HostCannot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.error.fmt(f)
    }
}

impl std::error::Error for HostCannot {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.error.source()
    }
}
