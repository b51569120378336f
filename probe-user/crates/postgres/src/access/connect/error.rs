//! Why a server gave no session.

use std::io;

use rustls::{AlertDescription, CertificateError};
use tokio_postgres::error::{DbError, SqlState};

use netsplit_spec::libpq::AuthMethod;

/// The function of PostgreSQL that reports a failed login, by any method. Extensions that lock accounts count these.
const AUTH_FAILED: &str = "auth_failed";

/// Parts of the errors with which pgbouncer refuses a client for another reason than the proof of a user. Most of its errors have one code.
/// It also passes on those of PostgreSQL.
const POOLER_REFUSES: [&str; 12] = [
    "SSL required",
    "does not allow connections",
    "does not exist",
    "is disabled",
    "login rejected",
    "no authentication method is found",
    "no pg_hba.conf entry",
    "no such database",
    "permission denied for database",
    "pg_hba.conf rejects",
    "unsupported options",
    "unsupported startup parameter",
];

/// The same for a pooler, or its server, that starts, stops or is full.
const POOLER_IS_BUSY: [&str; 6] = [
    "client connections exceeded",
    "no more connections allowed",
    "remaining connection slots",
    "shutting down",
    "the database system is",
    "too many c",
];

#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectError {
    #[error("error connecting to server")]
    Socket(#[source] io::Error),
    #[error("the server runs as the user with the id {0}, which `requirepeer` forbids")]
    OtherPeer(u32),
    #[error("error communicating with the server")]
    Request(#[source] io::Error),
    #[error("the server does not answer as PostgreSQL does")]
    NotPostgres,
    #[error("the server does not support TLS")]
    NoTls,
    #[error("{0}")]
    TlsFiles(String),
    #[error("error performing TLS handshake")]
    Handshake(#[source] io::Error),
    /// The server's words about an earlier attempt.
    #[error("{0}")]
    RefusedBefore(String),
    #[error(transparent)]
    Method(#[from] UnusableMethod),
    #[error(transparent)]
    Library(#[from] tokio_postgres::Error),
}

/// Why a client does not log in by the method that the server asks for. It has sent no password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum UnusableMethod {
    #[error("the server's method of login is `{}`, which `require_auth` forbids", .0.name())]
    Forbidden(AuthMethod),
    #[error("the server's method of login has no channel binding, which `channel_binding` requires")]
    NoChannelBinding,
    #[error("the server offers channel binding without TLS, so something on the way has removed that")]
    BindingWithoutTls,
    #[error("the server asks for a password, and the client has none for it")]
    NoPassword,
    #[error("the server's method of login is `gss` or `sspi`, which netsplit does not support")]
    Gssapi,
    #[error("the server's method of login is `oauth`, which netsplit does not support")]
    OAuth,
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

    /// Returns whether a handshake may have failed only because netsplit knows fewer algorithms and formats than libpq.
    pub(crate) fn may_be_own_limit(&self) -> bool {
        use AlertDescription::{HandshakeFailure, InsufficientSecurity, ProtocolVersion};
        let Self::Handshake(error) = self else { return false };
        match error.get_ref().and_then(|cause| cause.downcast_ref()) {
            None => false,
            Some(rustls::Error::AlertReceived(alert)) => {
                matches!(alert, HandshakeFailure | InsufficientSecurity | ProtocolVersion)
            }
            Some(rustls::Error::InvalidCertificate(why)) => matches!(
                why,
                CertificateError::BadEncoding
                    | CertificateError::BadSignature
                    | CertificateError::Other(_)
                    | CertificateError::UnhandledCriticalExtension
                    | CertificateError::UnsupportedSignatureAlgorithmContext { .. }
                    | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. }
            ),
            Some(_) => true,
        }
    }

    /// Returns whether a server may have counted a failed login. PostgreSQL also counts a client that leaves a login by GSSAPI.
    pub(crate) fn is_failed_login(&self) -> bool {
        if let Self::Method(UnusableMethod::Gssapi) = self {
            return true;
        }
        let Some(said) = self.as_db_error() else { return false };
        match said.routine() {
            Some(routine) => routine == AUTH_FAILED,
            // Only a pooler names no function.
            None => !self.is_busy() && !POOLER_REFUSES.iter().any(|words| said.message().contains(words)),
        }
    }

    /// Returns whether a server or a pooler refuses every client for the moment.
    pub(crate) fn is_busy(&self) -> bool {
        let Some(said) = self.as_db_error() else { return false };
        [SqlState::CANNOT_CONNECT_NOW, SqlState::TOO_MANY_CONNECTIONS].contains(said.code())
            || said.routine().is_none() && POOLER_IS_BUSY.iter().any(|words| said.message().contains(words))
    }
}
