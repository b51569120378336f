//! Connects to one server and logs in, with the second attempt that `sslmode` allows.

use std::{
    fmt, io,
    sync::{Arc, LazyLock},
};

use tokio_postgres::{
    CancelToken, Client, Config, Connection,
    config::{SslMode, SslNegotiation},
    error::{DbError, SqlState},
};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::{
    Server, Tls,
    channel::{AsItIs, Channel, ForbiddenMethod},
};
use netsplit_model::{
    causes::chain,
    libpq::{AuthMethod, Tcp},
};

/// What a connection needs beside the login: certificates, the options of its socket, and what the server must prove.
#[derive(Clone)]
pub(crate) struct Connector {
    pub(super) tls: MakeRustlsConnect,
    /// Whether `SslMode::Prefer` stands for `allow`.
    pub(super) is_plain_first: bool,
    pub(super) tcp: Tcp,
    pub(in crate::access) is_of_observer: bool,
    /// The id of the user as whom a server behind a Unix socket must run.
    pub(super) peer: Option<u32>,
    pub(super) forbidden_methods: Arc<[AuthMethod]>,
}

impl Connector {
    /// Returns the connector with these certificates, and libpq's defaults.
    pub(in crate::access) fn new(tls: &Tls) -> Self {
        let tls = MakeRustlsConnect::new(tls.config());
        Self {
            is_of_observer: false,
            tls,
            is_plain_first: false,
            tcp: Tcp::default(),
            peer: None,
            forbidden_methods: Arc::default(),
        }
    }
}

/// Returns the connector that accepts every certificate, as libpq does with `sslmode=require`.
pub(crate) fn connector() -> Connector {
    static CONNECTOR: LazyLock<Connector> = LazyLock::new(|| Connector::new(&Tls::default()));
    CONNECTOR.clone()
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectError {
    #[error("error connecting to server")]
    Socket(#[source] io::Error),
    #[error("the server runs as the user with the id {0}, which `requirepeer` forbids")]
    OtherPeer(u32),
    #[error("error communicating with the server")]
    Request(#[source] io::Error),
    #[error("the server does not support TLS")]
    NoTls,
    #[error("error performing TLS handshake")]
    Handshake(#[source] io::Error),
    #[error(transparent)]
    Method(ForbiddenMethod),
    #[error(transparent)]
    Library(tokio_postgres::Error),
}

impl From<tokio_postgres::Error> for ConnectError {
    fn from(error: tokio_postgres::Error) -> Self {
        let cause = chain(&error).find_map(|cause| cause.downcast_ref::<io::Error>()?.get_ref());
        let forbidden = cause.and_then(|cause| cause.downcast_ref().copied());
        forbidden.map_or(Self::Library(error), Self::Method)
    }
}

impl ConnectError {
    /// Returns the error that the server has sent, if it has.
    pub(crate) fn as_db_error(&self) -> Option<&DbError> {
        match self {
            Self::Library(error) => error.as_db_error(),
            _ => None,
        }
    }

    pub(crate) fn code(&self) -> Option<&SqlState> {
        self.as_db_error().map(DbError::code)
    }

    /// Returns whether `pg_hba.conf` has no line that admits the client.
    fn is_of_hba(&self) -> bool {
        self.code() == Some(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION)
    }
}

/// A session that has logged in.
pub(crate) struct Connected {
    pub(crate) client: Client,
    /// The caller must poll it.
    pub(crate) connection: Connection<Channel, Channel>,
    pub(crate) reconnect: Reconnect,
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
        self.server.fmt(f)
    }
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
    async fn log_in(&mut self, login: &Config) -> Result<Connected, ConnectError> {
        let channel = self.open().await?;
        self.mode = if channel.has_tls() { SslMode::Require } else { SslMode::Disable };
        let mut login = login.clone();
        login.ssl_mode(SslMode::Require).ssl_negotiation(SslNegotiation::Direct);
        let (client, connection) = login.connect_raw(channel, AsItIs).await?;
        Ok(Connected { client, connection, reconnect: self.clone() })
    }
}

/// Connects and logs in. The caller must limit the time.
///
/// With `sslmode=prefer`, it tries again without TLS if the handshake fails or `pg_hba.conf` refuses the client. With `allow`, it begins
/// without TLS, and tries again with it if a server that accepts sessions refuses this one.
pub(crate) async fn connect(
    login: &Config,
    connector: &Connector,
    server: Server,
) -> Result<Connected, ConnectError> {
    let may_change = login.get_ssl_mode() == SslMode::Prefer && matches!(server, Server::Tcp { .. });
    let mode = if may_change && connector.is_plain_first { SslMode::Disable } else { login.get_ssl_mode() };
    let mut way =
        Reconnect { server, connector: connector.clone(), mode, negotiation: login.get_ssl_negotiation() };
    // A handshake by TLS needs much memory, and only while it lasts.
    let first = match Box::pin(way.log_in(login)).await {
        Err(error) if may_change => error,
        other => return other,
    };
    way.mode = if connector.is_plain_first
        && first.code().is_some_and(|it| *it != SqlState::CANNOT_CONNECT_NOW)
    {
        SslMode::Require
    } else if matches!(first, ConnectError::Handshake(_)) || way.mode == SslMode::Require && first.is_of_hba()
    {
        SslMode::Disable
    } else {
        return Err(first);
    };
    match Box::pin(way.log_in(login)).await {
        // The server wants the first kind of connection, so the first error says what is wrong.
        Err(second) if second.is_of_hba() || matches!(second, ConnectError::NoTls) => Err(first),
        other => other,
    }
}
