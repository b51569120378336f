//! Notices PostgreSQL's warning that a commit has stopped waiting for a synchronous standby. The statement still succeeds.

use std::{
    future::poll_fn,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use tokio::io::{AsyncRead, AsyncWrite};
use tokio_postgres::{AsyncMessage, Connection, error::Severity};

/// The function of PostgreSQL that warns. The warning has no code of its own, and its message is in the server's language.
const WAITS: &str = "SyncRepWaitForLSN";

/// Whether a session has got that warning.
#[derive(Clone, Debug, Default)]
pub(super) struct CancelledWaits(Arc<AtomicBool>);

impl CancelledWaits {
    pub(super) fn any(&self) -> bool {
        self.0.load(Relaxed)
    }

    /// Drives a connection until it ends. A warning is noted before the caller gets the result that follows it.
    pub(super) async fn drive<S, T>(self, mut connection: Connection<S, T>)
    where
        S: AsyncRead + AsyncWrite + Unpin,
        T: AsyncRead + AsyncWrite + Unpin,
    {
        while let Some(Ok(message)) = poll_fn(|context| connection.poll_message(context)).await {
            if let AsyncMessage::Notice(said) = message
                && said.parsed_severity() == Some(Severity::Warning)
                && said.routine() == Some(WAITS)
            {
                self.0.store(true, Relaxed);
            }
        }
    }
}
