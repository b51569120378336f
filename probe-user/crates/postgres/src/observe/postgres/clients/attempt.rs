//! How an attempt to write has ended, and whether that is the cluster's doing or the client's own.

use tokio_postgres::error::SqlState;

use super::Unproven;
use crate::observe::postgres::session::{OpenError, StatementError};
use netsplit_node::observe::ENDED_FIRST;
use netsplit_protocol::events::WriteOutcome;

/// What a client does when an answer takes too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Late {
    Close,
    /// Closes the session, and cancels the statement. A commit that waits for a standby does not notice the end of its session, so such
    /// commits would use up the server's connections.
    CloseAndCancel,
    /// Cancels the statement. If the commit only waited for a standby, PostgreSQL reports success with a warning, and so do drivers.
    Cancel,
    /// Cancels the statement, and does not rely on a success after that.
    CancelAndDoubt,
}

/// Why a client has no session that it can use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum NoSession {
    /// An application would have none either.
    Cluster(String),
    /// The look-up of its host gave no address.
    NoAddress(String),
    /// The reason is the client's login, its machine, or its proof of the cluster's identity. No cut causes that.
    Own(String),
}

impl From<OpenError> for NoSession {
    fn from(error: OpenError) -> Self {
        match error {
            OpenError::Down(why) | OpenError::Refused(why) => Self::Cluster(why),
            OpenError::NoAddress(why) => Self::NoAddress(why),
            // The host that refuses the login may be the primary.
            OpenError::NoLogin(why) | OpenError::NoLoginYet(why) | OpenError::Own(why) => Self::Own(why),
        }
    }
}

impl From<Unproven> for NoSession {
    fn from(why: Unproven) -> Self {
        if matches!(why, Unproven::Lost(_)) { Self::Cluster(why.into()) } else { Self::Own(why.into()) }
    }
}

impl From<StatementError> for NoSession {
    fn from(error: StatementError) -> Self {
        Self::Cluster(error.into())
    }
}

/// The result of one attempt to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Attempt {
    /// There was no session with a writable server, so the statement was not sent.
    NotSent(NoSession),
    /// The statement was sent. The result is the address of the node that executed it, or an error.
    Sent(Result<String, StatementError>),
    /// The server at this address reported success after the client had cancelled the statement.
    Cancelled(String),
    /// The server at this address reported success, and warned that the commit had stopped waiting for a standby. The client had not
    /// cancelled this statement.
    Unconfirmed(String),
    /// The client was stopped meanwhile.
    Unfinished,
}

impl Attempt {
    pub(super) fn outcome(&self, late: Late) -> WriteOutcome {
        match self {
            Self::Sent(Ok(_)) => WriteOutcome::Acknowledged,
            Self::Cancelled(_) if late == Late::Cancel => WriteOutcome::Acknowledged,
            Self::NotSent(_) | Self::Sent(Err(StatementError::Refused(..))) => WriteOutcome::Failed,
            Self::Sent(Err(StatementError::Lost(_)))
            | Self::Cancelled(_)
            | Self::Unconfirmed(_)
            | Self::Unfinished => WriteOutcome::Unknown,
        }
    }

    /// Returns the address of the server that has executed the statement.
    pub(super) fn address(&self) -> Option<&str> {
        match self {
            Self::Sent(Ok(address)) | Self::Cancelled(address) | Self::Unconfirmed(address) => Some(address),
            Self::NotSent(_) | Self::Sent(Err(_)) | Self::Unfinished => None,
        }
    }

    /// Returns why the write is not acknowledged.
    pub(super) fn error(&self, late: Late) -> Option<String> {
        let words = match self {
            Self::Sent(Ok(_)) => return None,
            Self::Cancelled(_) if late == Late::Cancel => return None,
            Self::Cancelled(_) => "the client cancelled the commit, so a standby may lack the row",
            Self::Unconfirmed(_) => {
                "the commit's wait for a standby was cancelled, so a standby may lack the row"
            }
            Self::Unfinished => ENDED_FIRST,
            Self::Sent(Err(StatementError::Refused(_, why) | StatementError::Lost(why)))
            | Self::NotSent(NoSession::Cluster(why) | NoSession::NoAddress(why) | NoSession::Own(why)) => why,
        };
        Some(words.to_owned())
    }

    /// Returns whether the server lacks the clients' table. PostgreSQL has the same code if the schema is missing, too.
    pub(super) fn lacks_table(&self) -> bool {
        matches!(self, Self::Sent(Err(StatementError::Refused(code, _))) if *code == SqlState::UNDEFINED_TABLE)
    }

    /// Returns the error if it says nothing about the cluster.
    pub(super) fn own_trouble(&self) -> Option<&str> {
        match self {
            Self::NotSent(NoSession::Own(why)) => Some(why),
            // Class 42 has the missing table, and the missing privilege.
            Self::Sent(Err(StatementError::Refused(code, why))) if code.code().starts_with("42") => Some(why),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_attempt_to_write_has_an_outcome() {
        let words = || "words".to_owned();
        let refused = StatementError::Refused(SqlState::READ_ONLY_SQL_TRANSACTION, words());
        for (attempt, late, outcome) in [
            (Attempt::NotSent(NoSession::Cluster(words())), Late::Close, WriteOutcome::Failed),
            (Attempt::Sent(Ok("10.88.0.11".to_owned())), Late::Close, WriteOutcome::Acknowledged),
            (Attempt::Sent(Err(refused)), Late::Close, WriteOutcome::Failed),
            (Attempt::Sent(Err(StatementError::Lost(words()))), Late::Close, WriteOutcome::Unknown),
            (Attempt::Cancelled(words()), Late::Cancel, WriteOutcome::Acknowledged),
            (Attempt::Cancelled(words()), Late::CancelAndDoubt, WriteOutcome::Unknown),
            (Attempt::Unconfirmed(words()), Late::Cancel, WriteOutcome::Unknown),
        ] {
            assert_eq!(attempt.outcome(late), outcome, "{attempt:?}");
            assert_eq!(attempt.error(late).is_none(), outcome == WriteOutcome::Acknowledged, "{attempt:?}");
        }
    }
}
