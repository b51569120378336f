//! A login at PostgreSQL or a pooler: until the server asks for the password, or to its end.
//!
//! PostgreSQL applies `pg_hba.conf` before it asks for a password. It logs nothing if the client leaves then, as psql does before its prompt.

use tokio_postgres::{Config, SimpleQueryMessage, SimpleQueryRow};

use super::{
    credentials::Programs,
    handshake::{denied, failure},
    server::START_TIME,
};
use crate::access::{
    ConnectError, Connected, Connector, Operator, SecondAttempt, Server, UnusableMethod, connect, greet,
    of_description,
};
use netsplit_model::{
    causes::in_a_line,
    paths::{Arrival, ClientLogin, HbaLogin, Outcome, Password},
};

const APPLICATION: &str = "netsplit-paths";

/// The spaces that make a login larger than a jumbo frame. PostgreSQL accepts 10,000 bytes.
const PADDING: usize = 9200;

/// The function of PostgreSQL that refuses a client by `pg_hba.conf`.
const BY_HBA: &str = "ClientAuthentication";

/// The classes of SQLSTATE for a role, a database and a privilege.
const NO_SESSION: [&str; 3] = ["28", "3D", "42"];

/// The query for an [`Arrival`]. Every user may run it, and it only reads.
const QUERY: &str = "SELECT START_TIME, session_user, current_database(), inet_client_addr() IS NULL,
    (SELECT ssl FROM pg_catalog.pg_stat_ssl WHERE pid = pg_backend_pid()),
    current_setting('default_transaction_read_only')::bool, pg_catalog.pg_is_in_recovery()";

#[derive(Clone)]
pub(super) struct Login {
    config: Config,
    connector: Connector,
    /// Whether it goes on to a query.
    is_whole: bool,
}

impl Login {
    fn new((mut config, mut connector): (Config, Connector)) -> Self {
        config.application_name(APPLICATION);
        connector.second_attempt = SecondAttempt::UnlessLoginFailed;
        Self { config, connector, is_whole: false }
    }

    pub(super) fn of_patroni(login: &HbaLogin, host: &str, programs: &Programs<'_>) -> Result<Self, String> {
        let mut new = Self::new(programs.for_login(login, host)?);
        new.connector.is_replication = login.database.is_none();
        Ok(new)
    }

    pub(super) fn of_client(login: &ClientLogin, operator: &Operator) -> Result<Self, String> {
        let mut new = Self::new(of_description(login, operator)?);
        if login.is_of_pooler {
            new.connector.second_attempt = SecondAttempt::Never;
        }
        Ok(new)
    }

    pub(super) fn completed(mut self, password: Option<&Password>) -> Self {
        if let Some(Password(password)) = password {
            self.config.password(password);
        }
        Self { is_whole: true, ..self }
    }

    /// Returns the same login in several full packets, if it is one for replication.
    pub(super) fn in_large_packets(&self) -> Option<Self> {
        let mut large = self.connector.is_replication.then(|| self.clone())?;
        large.config.options(" ".repeat(PADDING));
        Some(large)
    }

    pub(super) async fn try_at(&self, server: Server) -> Outcome {
        let connected = match connect(&self.config, &self.connector, server).await {
            Ok(connected) => connected,
            Err(error) => return self.refusal(error),
        };
        if self.is_whole {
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
                None if self.is_whole => Outcome::NoSession(words),
                // A server that starts, stops or is full refuses everyone.
                _ => Outcome::Unknown(format!("the server says: {words}")),
            };
        }
        match error {
            ConnectError::Method(UnusableMethod::NoPassword) if !self.is_whole => Outcome::Open,
            ConnectError::Method(UnusableMethod::Unsupported(_)) => Outcome::LeftLogin(error.to_string()),
            ConnectError::Method(UnusableMethod::Forbidden(_) | UnusableMethod::NoChannelBinding) => {
                Outcome::Denied(error.to_string())
            }
            other => of_connection(other),
        }
    }
}

/// Asks for TLS, and leaves without a login.
pub(super) async fn try_greeting(server: Server) -> Outcome {
    match greet(&server).await {
        // The server has answered, and netsplit lacks the certificates of the real client.
        Ok(()) | Err(ConnectError::Handshake(_)) => Outcome::Open,
        Err(error) => of_connection(error),
    }
}

fn of_connection(error: ConnectError) -> Outcome {
    match error {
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
    let answer = async move { client.simple_query(&QUERY.replace("START_TIME", START_TIME)).await };
    let messages = match tokio::join!(answer, connection) {
        (Ok(messages), _) => messages,
        (Err(_), Err(error)) | (Err(error), Ok(())) => return Err(error),
    };
    for message in messages {
        if let SimpleQueryMessage::Row(row) = message {
            return Ok(Outcome::Arrived(arrival(&row, reported.is_standby)));
        }
    }
    Ok(Outcome::Unknown("the login works, but a query returns no row".to_owned()))
}

fn arrival(row: &SimpleQueryRow, is_reported_standby: Option<bool>) -> Arrival {
    let text = |place: usize| row.try_get(place).ok().flatten().unwrap_or_default().to_owned();
    let is_true = |place: usize| text(place) == "t";
    Arrival {
        start_time: text(0),
        login: HbaLogin { user: text(1), database: Some(text(2)) },
        is_at_socket: is_true(3),
        has_tls: is_true(4),
        is_read_only: is_true(5),
        has_old_role: is_reported_standby.is_some_and(|reported| reported != is_true(6)),
    }
}
