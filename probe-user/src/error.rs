//! The error that blames a host, and not the request.

use std::fmt;

use miette::Diagnostic;

use netsplit_base::errors::Failure;

/// An error because this host cannot do what was asked: exit code 3.
#[derive(Debug, Diagnostic)]
pub(crate) struct HostCannot {
    /// The failure; `source()` returns its causes.
    error: Failure,
    #[help]
    help: Option<String>,
}

impl HostCannot {
    pub(crate) fn new(error: impl Into<Failure>, help: Option<String>) -> Self {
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
