//! Connects to one server and logs in, with the second attempt that `sslmode` allows.
//!
//! **Invariant: each login goes through [`connect`].** It sends a password only where libpq would.

use std::{
    fmt,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, Ordering},
    },
};

use tokio_postgres::{
    CancelToken, Client, Config, Connection,
    config::{ChannelBinding, SslMode, SslNegotiation},
    error::SqlState,
};

use super::{
    ConnectError, Names, PostgresLogin, Server, Tls, UnusableMethod,
    channel::{AsItIs, Channel},
    method::Request,
};
use netsplit_spec::libpq::{self, AuthMethod, Ssl, Tcp};

/// What a connection needs beside the login: certificates, the options of its socket, and what the server must prove.
#[derive(Clone)]
pub(crate) struct Connector {
    /// An error says why the client cannot use its files. That matters only at a server with TLS.
    pub(super) tls: Result<Tls, String>,
    pub(super) ssl: Arc<Ssl>,
    /// The names that the server's certificate may have instead of its host's. `None` if names are not compared.
    pub(super) names: Option<Names>,
    /// Whether a server that asks for no password need not meet `require_auth` and `channel_binding`.
    pub(super) accepts_trust: bool,
    pub(crate) second_attempt: SecondAttempt,
    pub(crate) is_replication: bool,
    /// A flag that each login sets when the server asks for a password, and gets it.
    pub(crate) has_sent_password: Option<Arc<AtomicBool>>,
    pub(super) tcp: Tcp,
    pub(in crate::access) is_of_observer: bool,
    /// The id of the user as whom a server behind a Unix socket must run.
    pub(super) peer: Option<u32>,
    pub(super) forbidden_methods: Arc<[AuthMethod]>,
}

/// When a client with `sslmode=prefer` or `allow` tries again with the other kind of connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SecondAttempt {
    /// As libpq does: if the handshake fails, or the server refuses the client before the login is complete.
    AfterRefusal,
    /// The same, unless the server has counted a failed login.
    UnlessLoginFailed,
    /// As pgbouncer does.
    Never,
}

impl Connector {
    pub(in crate::access) fn has_certificate(&self) -> bool {
        self.tls.as_ref().is_ok_and(Tls::has_certificate)
    }

    /// Returns whether `SslMode::Prefer` stands for `allow`.
    fn is_plain_first(&self) -> bool {
        self.ssl.mode == Some(libpq::SslMode::Allow)
    }
}

/// Returns the connector with libpq's defaults. It accepts every certificate.
pub(super) fn connector() -> Connector {
    static TLS: LazyLock<Tls> = LazyLock::new(Tls::default);
    Connector {
        tls: Ok(TLS.clone()),
        ssl: Arc::default(),
        names: None,
        accepts_trust: false,
        second_attempt: SecondAttempt::AfterRefusal,
        is_replication: false,
        has_sent_password: None,
        tcp: Tcp::default(),
        is_of_observer: false,
        peer: None,
        forbidden_methods: Arc::default(),
    }
}

/// A session that has logged in.
pub(crate) struct Connected {
    pub(crate) client: Client,
    /// The caller must poll it.
    pub(crate) connection: Connection<Channel, Channel>,
    pub(crate) reconnect: Reconnect,
}

/// The role that a server has reported at the login. PostgreSQL 13 reports none, and a pooler can repeat an old one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReportedRole {
    pub(crate) is_standby: Option<bool>,
    /// Whether it is a standby, or has `default_transaction_read_only`.
    pub(crate) is_read_only: Option<bool>,
}

impl Connected {
    pub(crate) fn reported_role(&self) -> ReportedRole {
        let is_on = |name| self.connection.parameter(name).map(|value| value == "on");
        let is_standby = is_on("in_hot_standby");
        let both = is_standby.zip(is_on("default_transaction_read_only"));
        ReportedRole { is_standby, is_read_only: both.map(|(standby, by_default)| standby || by_default) }
    }
}

/// The way to the server of a session: the same address, with the same encryption.
#[derive(Clone)]
pub(crate) struct Reconnect {
    server: Server,
    connector: Connector,
    mode: SslMode,
    negotiation: SslNegotiation,
}

impl fmt::Debug for Reconnect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Reconnect").field(&self.server.name()).finish()
    }
}

/// A failed attempt to log in.
struct Failure {
    error: ConnectError,
    /// Whether libpq would try the other kind of connection next.
    is_refusal: bool,
}

impl Reconnect {
    async fn open(&self) -> Result<Channel, ConnectError> {
        Channel::open(&self.server, &self.connector, self.mode, self.negotiation).await
    }

    /// Asks the server to cancel the statement of the session that has this token.
    pub(crate) async fn cancel(&self, token: &CancelToken) -> Result<(), ConnectError> {
        let mut channel = self.open().await?;
        // libpq waits, too. pgbouncer 1.18 crashes if the client closes first.
        channel.lets_server_close = true;
        Ok(token.cancel_query_raw(channel, AsItIs).await?)
    }

    /// Logs in once. Afterwards, `mode` says whether a connection that came about had TLS.
    async fn log_in(&mut self, login: &Config) -> Result<Connected, Failure> {
        let mut channel = self.open().await.map_err(|error| Failure {
            is_refusal: matches!(error, ConnectError::Handshake(_) | ConnectError::TlsFiles(_)),
            error,
        })?;
        self.mode = if channel.has_tls() { SslMode::Require } else { SslMode::Disable };
        let ends = |error| Failure { error, is_refusal: false };
        let request = Request::read(channel.start(self.parameters(login)).await.map_err(ends)?);
        let is_trusted = self.connector.accepts_trust
            && request.is_some_and(|request| request.method == Ok(AuthMethod::None));
        if let Some(request) = request
            && !is_trusted
            && let Err(why) = request.check(login, &self.connector.forbidden_methods, channel.has_tls())
        {
            let _ = channel.leave().await;
            return Err(ends(why.into()));
        }
        let needs_password = request.is_some_and(|request| request.method != Ok(AuthMethod::None));
        if let Some(flag) = &self.connector.has_sent_password {
            flag.fetch_or(needs_password, Ordering::Relaxed);
        }
        let mut login = login.clone();
        login.ssl_mode(SslMode::Require).ssl_negotiation(SslNegotiation::Direct);
        if is_trusted {
            login.channel_binding(ChannelBinding::Disable);
        }
        match login.connect_raw(channel, AsItIs).await {
            Ok((client, connection)) => Ok(Connected { client, connection, reconnect: self.clone() }),
            Err(error) => {
                let error = ConnectError::from(error);
                let is_refusal = match request {
                    None => error.code().is_some_and(|code| *code != SqlState::CANNOT_CONNECT_NOW),
                    Some(_) => needs_password && error.is_failed_login(),
                };
                Err(Failure { error, is_refusal })
            }
        }
    }

    /// Returns the parameters of the startup message.
    fn parameters<'l>(&self, login: &'l Config) -> Vec<(&'l str, &'l str)> {
        let all = [
            ("user", Some(login.get_user().unwrap_or("postgres"))),
            ("database", login.get_dbname()),
            ("replication", self.connector.is_replication.then_some("true")),
            ("options", login.get_options()),
            ("application_name", login.get_application_name()),
            ("client_encoding", Some("UTF8")),
        ];
        all.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
    }

    /// Returns the other kind of connection, if the client tries it after this failure.
    fn second_mode(&self, login: &Config, failure: &Failure) -> Option<SslMode> {
        let is_allowed = match self.connector.second_attempt {
            SecondAttempt::AfterRefusal => true,
            SecondAttempt::UnlessLoginFailed => !failure.error.is_failed_login(),
            SecondAttempt::Never => false,
        };
        let has_choice = login.get_ssl_mode() == SslMode::Prefer && self.server.name().is_some();
        if !(is_allowed && has_choice && failure.is_refusal) {
            return None;
        }
        match self.mode {
            _ if self.connector.is_plain_first() => Some(SslMode::Require),
            // The server has no TLS.
            SslMode::Disable => None,
            _ => Some(SslMode::Disable),
        }
    }
}

/// Connects and logs in. The caller must limit the time. `sslmode=prefer` begins with TLS, and `allow` without it.
pub(crate) async fn connect(login: &PostgresLogin, server: Server) -> Result<Connected, ConnectError> {
    let PostgresLogin { config: login, connector } = login;
    let mode = match login.get_ssl_mode() {
        SslMode::Prefer if connector.is_plain_first() => SslMode::Disable,
        mode => mode,
    };
    let mut way =
        Reconnect { server, connector: connector.clone(), mode, negotiation: login.get_ssl_negotiation() };
    // A handshake by TLS needs much memory, and only while it lasts.
    let first = match Box::pin(way.log_in(login)).await {
        Ok(connected) => return Ok(connected),
        Err(failure) => failure,
    };
    let Some(mode) = way.second_mode(login, &first) else { return Err(first.error) };
    way.mode = mode;
    // libpq may have succeeded with TLS. So only SCRAM, which does not give the password away, may go without.
    if first.error.may_be_own_limit() {
        way.connector.forbidden_methods =
            [&connector.forbidden_methods[..], &[AuthMethod::Password, AuthMethod::Md5]].concat().into();
    }
    Box::pin(way.log_in(login)).await.map_err(|second| more_telling(first.error, second.error))
}

/// If the server admits no connection of the second kind, the first error says what is wrong.
fn more_telling(first: ConnectError, second: ConnectError) -> ConnectError {
    let has_no_line =
        second.code() == Some(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION) && !second.is_failed_login();
    let is_too_weak =
        first.may_be_own_limit() && matches!(second, ConnectError::Method(UnusableMethod::Forbidden(_)));
    if has_no_line || is_too_weak || matches!(second, ConnectError::NoTls) { first } else { second }
}

/// Makes the handshake of TLS that a login would begin with, and leaves.
pub(crate) async fn greet(login: &PostgresLogin, server: &Server) -> Result<(), ConnectError> {
    let PostgresLogin { config: login, connector } = login;
    Channel::open(server, connector, login.get_ssl_mode(), login.get_ssl_negotiation()).await?.leave().await
}
