//! Errors of actions.

use crate::host::{NamespaceError, ProcessError, ProgramError};
use netsplit_model::{
    agent::{RefusalReason, Refused},
    causes::Failure,
};

/// Why an action failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ActError {
    /// The network namespace could not be entered.
    #[error(transparent)]
    Namespace(#[from] NamespaceError),
    /// A server's process could not be found or signalled.
    #[error(transparent)]
    Process(#[from] ProcessError),
    /// A program did not succeed.
    #[error(transparent)]
    Program(#[from] ProgramError),
    /// The service manager failed.
    #[error(transparent)]
    Services(#[from] Failure),
    /// No node has that name. Nothing was done.
    #[error("{0}")]
    NoNode(String),
    /// The action is not possible on this node.
    #[error("{0}")]
    Impossible(String),
    /// The action was stopped because it took too long.
    #[error("{what} within {seconds:.0} s")]
    TimedOut {
        /// What did not happen, such as `Patroni on pg1 did not end`.
        what: String,
        /// The timeout.
        seconds: f64,
    },
    /// The run was interrupted.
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
