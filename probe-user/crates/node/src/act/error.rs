//! Errors of actions.

use netsplit_base::errors::Failure;
use netsplit_host::{NamespaceError, ProcessError, ProgramError};
use netsplit_protocol::agent::{RefusalReason, Refused};

/// Why an action failed.
#[derive(Debug, thiserror::Error)]
pub enum ActError {
    #[error(transparent)]
    Namespace(#[from] NamespaceError),
    #[error(transparent)]
    Process(#[from] ProcessError),
    #[error(transparent)]
    Program(#[from] ProgramError),
    #[error(transparent)]
    Services(#[from] Failure),
    /// No node has that name. Nothing was done.
    #[error("{0}")]
    NoNode(String),
    #[error("{0}")]
    Impossible(String),
    #[error("{what} within {seconds:.0} s")]
    TimedOut {
        /// What did not happen, such as `Patroni on pg1 did not end`.
        what: String,
        seconds: f64,
    },
    #[error("the run was interrupted")]
    Interrupted,
}

impl From<ActError> for Refused {
    fn from(error: ActError) -> Self {
        let reason = match error {
            ActError::Interrupted | ActError::Program(ProgramError::Interrupted) => {
                RefusalReason::Interrupted
            }
            ActError::NoNode(_) => RefusalReason::NoSuchNode,
            _ => RefusalReason::Host,
        };
        Self::because(reason, &error)
    }
}
