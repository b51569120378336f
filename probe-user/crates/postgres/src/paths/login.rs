//! A login at PostgreSQL or a pooler: until the server asks for the password, or to its end.
//!
//! PostgreSQL applies `pg_hba.conf` before it asks for a password. It logs nothing if the client leaves then, as psql does before its prompt.

use std::time::Duration;

use tokio::time::sleep;
use tokio_postgres::{SimpleQueryMessage, SimpleQueryRow, error::Severity};

use super::{
    credentials::Programs,
    handshake::{denied, failure},
    server::START_TIME,
};
use crate::access::{
    ConnectError, Connected, Operator, PostgresLogin, SecondAttempt, Server, UnusableMethod, connect, greet,
    of_description,
};
use netsplit_base::errors::in_a_line;
use netsplit_protocol::paths::{Arrival, ClientLogin, HbaLogin, Outcome, Password};

const APPLICATION: &str = "netsplit-paths";

/// The spaces that make a login larger than a jumbo frame. PostgreSQL accepts 10,000 bytes.
const PADDING: usize = 9200;

/// The function of PostgreSQL that refuses a client by `pg_hba.conf`.
const BY_HBA: &str = "ClientAuthentication";

/// The classes of SQLSTATE for a role, a database and a privilege.
const NO_SESSION: [&str; 3] = ["28", "3D", "42"];

/// The query for an [`Arrival`]. Every user may run it, and it only reads.
const QUERY: &str = "SELECT START_TIME, session_user, current_database(), inet_client_addr() IS NULL,
    current_setting('default_transaction_read_only')::bool, pg_catalog.pg_is_in_recovery()";

/// A hardened server does not let every user run this one.
const HAS_TLS: &str = "SELECT ssl FROM pg_catalog.pg_stat_ssl WHERE pid = pg_backend_pid()";

/// pgbouncer's error, since 1.17 and before, if its last login has failed, even long ago. It then tries again, and so may be ready a moment
/// later.
const POOLER_WAS_FAILING: [&str; 2] = ["server login has been failing", "pgbouncer cannot connect to server"];
const POOLER_RECONNECTS: Duration = Duration::from_millis(500);

#[derive(Clone)]
pub(super) struct Login {
    inner: PostgresLogin,
    extent: Extent,
}

/// How far a login goes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// Until the server asks for the password, which the controller then holds against the role's.
    OfPatroni,
    /// Until the server asks for the password.
    OfClient,
    /// On to a query.
    Whole,
}

impl Login {
    fn new(mut login: PostgresLogin, extent: Extent) -> Self {
        login.connector.second_attempt = SecondAttempt::UnlessLoginFailed;
        Self { inner: login.named(APPLICATION), extent }
    }

    pub(super) fn of_patroni(login: &HbaLogin, host: &str, programs: &Programs<'_>) -> Result<Self, String> {
        let mut new = Self::new(programs.for_login(login, host)?, Extent::OfPatroni);
        new.inner.connector.is_replication = login.database.is_none();
        Ok(new)
    }

    pub(super) fn of_client(login: &ClientLogin, operator: &Operator) -> Result<Self, String> {
        let mut new = Self::new(of_description(login, operator)?, Extent::OfClient);
        if login.is_of_pooler {
            new.inner.connector.second_attempt = SecondAttempt::Never;
        }
        Ok(new)
    }

    pub(super) fn completed(mut self, password: Option<&Password>) -> Self {
        if let Some(Password(password)) = password {
            self.inner = self.inner.with_password(password);
        }
        Self { extent: Extent::Whole, ..self }
    }

    /// Returns the same login in several full packets, if it is one for replication.
    pub(super) fn in_large_packets(&self) -> Option<Self> {
        let mut large = self.inner.connector.is_replication.then(|| self.clone())?;
        large.inner = large.inner.with_options(&" ".repeat(PADDING));
        Some(large)
    }

    /// Makes only the handshake of TLS.
    pub(super) async fn try_tls(&self, server: Server) -> Outcome {
        greet(&self.inner, &server).await.map_or_else(of_connection, |()| Outcome::Open)
    }

    pub(super) async fn try_at(&self, server: Server) -> Outcome {
        match self.try_once(server.clone()).await {
            Outcome::LoginFailed(words)
                if POOLER_WAS_FAILING.iter().any(|first| words.starts_with(first)) =>
            {
                sleep(POOLER_RECONNECTS).await;
                self.try_once(server).await
            }
            outcome => outcome,
        }
    }

    async fn try_once(&self, server: Server) -> Outcome {
        let connected = match connect(&self.inner, server).await {
            Ok(connected) => connected,
            Err(error) => return self.refusal(error),
        };
        if self.extent == Extent::Whole {
            return ask(connected).await.unwrap_or_else(|error| self.refusal(error.into()));
        }
        // The connection says goodbye and ends when its client is dropped.
        drop(connected.client);
        let _ = connected.connection.await;
        Outcome::Open
    }

    fn refusal(&self, error: ConnectError) -> Outcome {
        if let Some(said) = error.as_db_error() {
            let words = said.message().to_owned();
            return match said.routine() {
                _ if error.is_failed_login() => Outcome::LoginFailed(words),
                Some(BY_HBA) => Outcome::Denied(format!("PostgreSQL says: {words}")),
                _ if NO_SESSION.iter().any(|class| said.code().code().starts_with(class)) => {
                    Outcome::NoSession(words)
                }
                None if self.extent == Extent::Whole && !error.is_busy() => Outcome::NoSession(words),
                // A server that starts, stops or is full refuses everyone.
                _ => Outcome::Unknown(format!("the server says: {words}")),
            };
        }
        match error {
            ConnectError::Method(UnusableMethod::NoPassword) if self.extent == Extent::OfPatroni => {
                Outcome::AsksPassword
            }
            ConnectError::Method(UnusableMethod::NoPassword) if self.extent == Extent::OfClient => {
                Outcome::Open
            }
            ConnectError::Method(UnusableMethod::Gssapi) => Outcome::LeftLogin(error.to_string()),
            ConnectError::Method(
                UnusableMethod::Forbidden(_)
                | UnusableMethod::NoChannelBinding
                | UnusableMethod::BindingWithoutTls,
            ) => Outcome::ForbiddenMethod(error.to_string()),
            other => of_connection(other),
        }
    }
}

/// Asks for TLS, and leaves without a login.
pub(super) async fn try_greeting(server: Server) -> Outcome {
    match greet(&PostgresLogin::default(), &server).await {
        // The server has answered, and netsplit lacks the certificates of the real client.
        Ok(()) | Err(ConnectError::Handshake(_)) => Outcome::Open,
        Err(error) => of_connection(error),
    }
}

fn of_connection(error: ConnectError) -> Outcome {
    match error {
        _ if error.may_be_own_limit() => {
            // rustls adds the bytes of each algorithm that it knows.
            let words = in_a_line(&error);
            let why = words.split(" {").next().unwrap_or_default();
            Outcome::Unknown(format!("netsplit cannot agree on TLS with the server: {why}"))
        }
        ConnectError::Socket(cause) | ConnectError::Request(cause) | ConnectError::Handshake(cause) => {
            failure(&cause)
        }
        ConnectError::NoTls => denied("the server has no TLS, which `sslmode` requires"),
        ConnectError::NotPostgres | ConnectError::TlsFiles(_) => Outcome::Denied(error.to_string()),
        ConnectError::Library(cause) if cause.is_closed() || has_io_error(&cause) => Outcome::Closed,
        _ => Outcome::Unknown(format!("netsplit cannot complete the login: {}", in_a_line(&error))),
    }
}

fn has_io_error(error: &tokio_postgres::Error) -> bool {
    std::error::Error::source(error).is_some_and(<dyn std::error::Error>::is::<std::io::Error>)
}

/// Asks which server has answered. A pooler may connect to PostgreSQL only for that query.
async fn ask(connected: Connected) -> Result<Outcome, tokio_postgres::Error> {
    let reported = connected.reported_role();
    let Connected { client, connection, .. } = connected;
    let answers = async move {
        let row = first_row(client.simple_query(&QUERY.replace("START_TIME", START_TIME)).await?);
        let of_tls = client.simple_query(HAS_TLS).await.ok().and_then(first_row);
        Ok::<_, tokio_postgres::Error>(row.map(|row| arrival(&row, of_tls.as_ref(), reported.is_standby)))
    };
    let unknown =
        |why: &str| Outcome::Unknown(format!("the login works, but netsplit's query does not: {why}"));
    match tokio::join!(answers, connection) {
        (Ok(arrival), _) => Ok(arrival.map_or_else(|| unknown("it returns no row"), Outcome::Arrived)),
        (Err(_), Err(error)) | (Err(error), Ok(())) => match error.as_db_error() {
            Some(said) if said.routine().is_some() && said.parsed_severity() == Some(Severity::Error) => {
                Ok(unknown(said.message()))
            }
            _ => Err(error),
        },
    }
}

fn first_row(messages: Vec<SimpleQueryMessage>) -> Option<SimpleQueryRow> {
    messages.into_iter().find_map(|message| match message {
        SimpleQueryMessage::Row(row) => Some(row),
        _ => None,
    })
}

fn arrival(
    row: &SimpleQueryRow,
    of_tls: Option<&SimpleQueryRow>,
    is_reported_standby: Option<bool>,
) -> Arrival {
    let text = |place: usize| row.try_get(place).ok().flatten().unwrap_or_default().to_owned();
    let is_true = |place: usize| text(place) == "t";
    Arrival {
        start_time: text(0),
        login: HbaLogin { user: text(1), database: Some(text(2)) },
        is_at_socket: is_true(3),
        has_tls: of_tls.and_then(|row| row.try_get(0).ok().flatten()).map(|value| value == "t"),
        is_read_only: is_true(4),
        has_old_role: is_reported_standby.is_some_and(|reported| reported != is_true(5)),
    }
}
