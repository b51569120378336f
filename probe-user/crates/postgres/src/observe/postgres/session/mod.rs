//! A session with PostgreSQL that the caller can end at any time.

mod hosts;

use std::{path::Path, sync::Arc, time::Duration};

use tokio::{net::UnixStream, task::JoinHandle};
use tokio_postgres::{
    CancelToken, Error, SimpleQueryMessage, SimpleQueryRow,
    error::{Severity, SqlState},
};

use super::{
    cancelled_waits::CancelledWaits,
    own_errors::is_own,
    refused_logins::{Place, unless_refused},
};
use crate::{
    access::{
        ConnectError, Connected, Destination, Owner, PostgresLogin, Reconnect, ReportedRole, Server, Stream,
        connect, connect_to_socket,
    },
    observe::denial::Denial,
};
use netsplit_base::errors::in_a_line;
use netsplit_node::observe::timeout;
use netsplit_spec::cluster::Node;

/// How long the end of a session may take.
const FAREWELL: Duration = Duration::from_secs(1);

/// A session with PostgreSQL or pgbouncer. Dropping it closes the socket at once, even while a statement runs.
#[derive(Debug)]
pub(crate) struct PostgresSession {
    client: tokio_postgres::Client,
    connection: Driver,
    cancelled_waits: CancelledWaits,
    reconnect: Box<Reconnect>,
    /// The role that the server has reported at the login.
    pub(crate) reported: ReportedRole,
}

/// The task that drives a connection. Dropping it ends the task.
#[derive(Debug)]
struct Driver(JoinHandle<()>);

/// Why a statement has no result. Shows whether it may have been executed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StatementError {
    /// The server answered with an error: the statement was rolled back.
    Refused(SqlState, String),
    /// The session ended before an answer: the statement may have been executed.
    Lost(String),
}

impl StatementError {
    pub(crate) fn late() -> Self {
        Self::Lost("no answer in time".to_owned())
    }
}

impl From<StatementError> for String {
    fn from(error: StatementError) -> Self {
        match error {
            StatementError::Refused(_, words) | StatementError::Lost(words) => words,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum OpenError {
    /// No server answers in time, or the server is starting up or shutting down. Other clients cannot open a session either.
    Down(String),
    /// The look-up of the host gave no address. Other clients on this machine get none either.
    NoAddress(String),
    /// The server runs and refuses this session, for example because it has too many.
    Refused(String),
    /// The server does not accept netsplit's login, for example because of a wrong password.
    NoLogin(String),
    /// One host does not accept netsplit's login, and another one failed in another way. That one may be the next primary.
    NoLoginYet(String),
    /// netsplit could not try, for example because it has no file descriptor left. That says nothing about the server.
    Own(String),
}

impl OpenError {
    pub(crate) fn late() -> Self {
        Self::Down("no session in time".to_owned())
    }
}

impl From<ConnectError> for OpenError {
    fn from(error: ConnectError) -> Self {
        let words = error.as_db_error().map_or_else(|| in_a_line(&error), |said| said.message().to_owned());
        let is_forbidden = matches!(
            error,
            ConnectError::Method(_)
                | ConnectError::OtherPeer(_)
                | ConnectError::TlsFiles(_)
                | ConnectError::RefusedBefore(_)
        );
        match error.code() {
            Some(code) if NO_LOGIN.contains(code) => Self::NoLogin(words),
            Some(code) if !NOT_NOW.contains(code) => Self::Refused(words),
            None if is_forbidden || error.to_string() == SCRAM_FAILS => Self::NoLogin(words),
            None if is_own(&error) => Self::Own(words),
            None if Denial::of(&error) == Some(Denial::ServersCertificate) => {
                Self::Down(format!("{words}; {UNVERIFIED}"))
            }
            _ => Self::Down(words),
        }
    }
}

impl From<OpenError> for String {
    fn from(error: OpenError) -> Self {
        match error {
            OpenError::Down(words)
            | OpenError::NoAddress(words)
            | OpenError::Refused(words)
            | OpenError::NoLogin(words)
            | OpenError::NoLoginYet(words)
            | OpenError::Own(words) => words,
        }
    }
}

/// The fix for a certificate that a login does not accept.
const UNVERIFIED: &str = "correct the server's certificate or the login's `sslrootcert`, or add the certificate's name to `host_names` \
    of its node";

/// The errors of a server that accepts no sessions at the moment.
const NOT_NOW: [SqlState; 3] =
    [SqlState::CANNOT_CONNECT_NOW, SqlState::ADMIN_SHUTDOWN, SqlState::CRASH_SHUTDOWN];

/// The errors of a server that does not accept the login.
const NO_LOGIN: [SqlState; 3] = [
    SqlState::INVALID_AUTHORIZATION_SPECIFICATION,
    SqlState::INVALID_PASSWORD,
    SqlState::INSUFFICIENT_PRIVILEGE,
];

/// The library's message if it cannot complete SCRAM, for example without a channel binding. It marks this error in no other way.
const SCRAM_FAILS: &str = "authentication error";

impl PostgresSession {
    /// Connects to a node's own PostgreSQL over the network, and logs in.
    pub(crate) async fn open_at(login: &PostgresLogin, node: &Node) -> Result<Self, OpenError> {
        Self::open_to(&Destination::of_node(login.clone(), node)).await
    }

    /// Connects to a server's Unix socket and logs in.
    pub(crate) async fn open_inside(
        login: &PostgresLogin,
        socket: &Path,
        limit: Duration,
    ) -> Result<Self, OpenError> {
        let login = login.clone().at_socket_of_node();
        let attempt = unless_refused(
            Place::Socket(socket.display().to_string()),
            &login,
            connect(&login, as_its_owner(socket)),
        );
        let connected = timeout(limit, attempt).await;
        match connected.map_err(|_| OpenError::late())? {
            Ok(connected) => Ok(Self::new(connected)),
            Err(ConnectError::Socket(error)) => Err(OpenError::of_socket(&error)),
            Err(error) => Err(error.into()),
        }
    }

    pub(crate) fn new(connected: Connected) -> Self {
        let reported = connected.reported_role();
        let Connected { client, connection, reconnect } = connected;
        // The caller that waits for a statement gets the connection's errors.
        let cancelled_waits = CancelledWaits::default();
        let connection = Driver(tokio::spawn(cancelled_waits.clone().drive(connection)));
        Self { client, connection, cancelled_waits, reconnect: Box::new(reconnect), reported }
    }

    /// Returns whether the server has warned that a commit in this session stopped waiting for a standby.
    pub(crate) fn has_cancelled_wait(&self) -> bool {
        self.cancelled_waits.any()
    }

    /// Tells the server that the session ends, and closes the socket after that. The caller does not wait for it.
    pub(crate) fn close(self) {
        let Self { client, mut connection, .. } = self;
        drop(client);
        tokio::spawn(async move {
            let _ = timeout(FAREWELL, &mut connection.0).await;
            drop(connection);
        });
    }

    pub(crate) fn cancel_token(&self) -> CancelToken {
        self.client.cancel_token()
    }

    /// Returns the way for a cancel request. The token does not know its server.
    pub(crate) fn reconnect(&self) -> Reconnect {
        (*self.reconnect).clone()
    }

    /// Returns whether the server would accept a write in this session.
    pub(crate) async fn is_writable(&self) -> Result<bool, StatementError> {
        let rows = self.run("SHOW transaction_read_only").await?;
        Ok(rows.first().and_then(|row| row.get(0)) == Some("off"))
    }

    /// Returns whether the other side is known to have ended the session.
    pub(crate) fn is_over(&self) -> bool {
        self.client.is_closed()
    }

    /// Runs one statement outside a transaction block and returns its rows, all columns as text.
    ///
    /// Uses the simple protocol: one round trip, no prepared statement, and the answer comes after the commit.
    pub(crate) async fn run(&self, sql: &str) -> Result<Vec<SimpleQueryRow>, StatementError> {
        let messages = self.client.simple_query(sql).await.map_err(|error| {
            let words = words_of(&error);
            match error.as_db_error().filter(|said| ends_the_statement_only(said.parsed_severity())) {
                Some(said) => StatementError::Refused(said.code().clone(), words),
                None => StatementError::Lost(words),
            }
        })?;
        let rows = messages.into_iter().filter_map(|message| match message {
            SimpleQueryMessage::Row(row) => Some(row),
            _ => None,
        });
        Ok(rows.collect())
    }

    /// Returns the values in the first column of a query's answer.
    pub(crate) async fn first_column(
        &self,
        limit: Duration,
        sql: &str,
    ) -> Result<Vec<String>, StatementError> {
        Ok(self
            .run_within(limit, sql)
            .await?
            .iter()
            .filter_map(|row| row.get(0))
            .map(str::to_owned)
            .collect())
    }

    /// Like [`Self::run`], but waits at most `limit` for the answer.
    pub(crate) async fn run_within(
        &self,
        limit: Duration,
        sql: &str,
    ) -> Result<Vec<SimpleQueryRow>, StatementError> {
        timeout(limit, self.run(sql)).await.map_err(|_| StatementError::late())?
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Connects as the user that the server runs as, whom `peer` authentication lets in.
pub(crate) fn as_its_owner(socket: &Path) -> Server {
    let socket = socket.to_owned();
    let open = move || {
        let stream = connect_to_socket(&socket, Some(Owner::of_file(&socket)?))?;
        Ok(Box::new(UnixStream::from_std(stream)?) as Box<dyn Stream>)
    };
    Server::Opened { name: None, open: Arc::new(open) }
}

/// Returns whether the error only rolled the statement back. FATAL and PANIC end the session, perhaps after the commit.
fn ends_the_statement_only(severity: Option<Severity>) -> bool {
    severity == Some(Severity::Error)
}

fn words_of(error: &Error) -> String {
    error.as_db_error().map_or_else(|| in_a_line(error), |said| said.message().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes::{self, LOGGED_IN};

    #[tokio::test]
    async fn a_silent_host_takes_no_time_from_the_next() {
        let (silent, works) = (fakes::hangs(), fakes::says(LOGGED_IN));
        let opened = fakes::session(&[&silent, &works], "connect_timeout=1").await;
        assert!(opened.is_ok(), "{opened:?}");
    }

    #[tokio::test]
    async fn a_server_whose_tls_fails_is_reached_without_it() {
        for (mode, reached) in [("prefer", true), ("require", false)] {
            let server = fakes::says_in_turn(&[b"S", LOGGED_IN]);
            let opened = fakes::session(&[&server], &format!("sslmode={mode}")).await;
            assert_eq!(opened.is_ok(), reached, "{mode}: {opened:?}");
        }
    }

    #[tokio::test]
    async fn a_refused_login_differs_from_other_failures() {
        const WRONG_PASSWORD: &[u8] = b"E\0\0\0\x17SFATAL\0C28P01\0Mno\0\0";
        for (first, last, expected) in [
            // `HAProxy` closes the connection if it has no primary.
            (&b""[..], &b""[..], OpenError::Down as fn(String) -> OpenError),
            (b"", b"E\0\0\0\x17SFATAL\0C57P03\0Mno\0\0", OpenError::Down),
            (b"", b"E\0\0\0\x17SFATAL\0C53300\0Mno\0\0", OpenError::Refused),
            (b"", WRONG_PASSWORD, OpenError::NoLoginYet),
            (WRONG_PASSWORD, b"", OpenError::NoLoginYet),
            // The server asks for a password.
            (WRONG_PASSWORD, b"R\0\0\0\x08\0\0\0\x03", OpenError::NoLogin),
        ] {
            let error = fakes::session(&[&fakes::says(first), &fakes::says(last)], "").await.unwrap_err();
            assert_eq!(error, expected(error.clone().into()), "{first:?} {last:?}");
        }
    }

    #[test]
    fn only_the_severity_error_proves_that_a_statement_failed() {
        for (severity, expected) in [
            (Some(Severity::Error), true),
            (Some(Severity::Fatal), false),
            (Some(Severity::Panic), false),
            (None, false),
        ] {
            assert_eq!(ends_the_statement_only(severity), expected, "{severity:?}");
        }
    }
}
