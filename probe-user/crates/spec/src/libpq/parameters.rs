//! What a connection string asks for, and the rules between its parameters.

use std::{net::IpAddr, path::PathBuf, time::Duration};

use super::{Settings, table};
use crate::document::Patience;

/// The port of a host for which the string names none.
pub(super) const PORT: u16 = 5432;

/// The folder of the Unix socket in the packages of Debian and Red Hat. An empty entry in a list of hosts stands for it.
const SOCKETS: &str = "/var/run/postgresql";

/// Why netsplit refuses a connection string.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{why}; {fix}")]
pub struct Mistake {
    pub why: String,
    pub fix: String,
}

impl Mistake {
    pub(super) fn new(why: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { why: why.into(), fix: fix.into() }
    }
}

/// The parameters that netsplit honours. It has no `Debug`, because it holds passwords.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Parameters {
    pub(super) names: Vec<String>,
    pub(super) addresses: Vec<Option<IpAddr>>,
    pub(super) ports: Vec<u16>,
    /// Whether each connection tries the hosts, and the addresses of each, in a random order.
    pub is_balanced: bool,
    pub wanted: SessionKind,
    /// How long each address may take, the login included.
    pub connect_timeout: Option<Patience>,
    pub tcp: Tcp,
    pub user: Option<String>,
    pub password: Option<String>,
    pub passfile: Option<PathBuf>,
    pub dbname: Option<String>,
    pub options: Option<String>,
    pub ssl: Ssl,
    pub channel_binding: ChannelBinding,
    /// The methods by which the client refuses to log in.
    pub forbidden_methods: Vec<AuthMethod>,
    /// The user as whom a server behind a Unix socket must run.
    pub peer: Option<String>,
}

/// One entry of the lists `host`, `hostaddr` and `port`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    /// A name, an address, or the folder of a Unix socket. Certificates and the password file are compared with it.
    pub name: String,
    /// Where to connect, instead of looking the name up.
    pub address: Option<IpAddr>,
    pub port: u16,
}

impl Host {
    /// Returns whether the host is a Unix socket. `@` begins the name of an abstract one.
    pub fn is_socket(&self) -> bool {
        self.address.is_none() && self.name.starts_with(['/', '@'])
    }
}

/// The values of `target_session_attrs`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SessionKind {
    #[default]
    Any,
    ReadWrite,
    /// A standby, or a primary whose transactions are read-only by default.
    ReadOnly,
    /// A server that is not in recovery, even if its transactions are read-only by default.
    Primary,
    Standby,
    /// A standby, or any server if no host is one.
    PreferStandby,
}

/// The options of a TCP socket. `None` leaves the kernel's default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tcp {
    /// Whether the string has `keepalives=0`. libpq then sets none of the other options, not even `user_timeout`.
    pub is_without_keepalives: bool,
    pub idle: Option<Duration>,
    pub interval: Option<Duration>,
    pub count: Option<u32>,
    pub user_timeout_ms: Option<u32>,
}

/// The parameters for TLS.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Ssl {
    pub mode: Option<SslMode>,
    /// Whether the handshake begins at once, without PostgreSQL's request for it.
    pub is_direct: bool,
    pub is_without_sni: bool,
    pub oldest: Option<TlsVersion>,
    pub newest: Option<TlsVersion>,
    pub root: Option<PathBuf>,
    /// Whether the authorities are those of the host, instead of `root`.
    pub trusts_system: bool,
    pub crl: Option<PathBuf>,
    pub crl_folder: Option<PathBuf>,
    pub certificate_mode: CertificateMode,
    pub cert: Option<PathBuf>,
    pub key: Option<PathBuf>,
    pub password: Option<String>,
}

/// The values of `sslmode`, from the weakest to the strictest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SslMode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsVersion {
    V1_0,
    V1_1,
    V1_2,
    V1_3,
}

/// The values of `sslcertmode`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CertificateMode {
    Disable,
    #[default]
    Allow,
    Require,
}

/// The values of `channel_binding`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ChannelBinding {
    Disable,
    #[default]
    Prefer,
    Require,
}

/// The methods of `require_auth` by which netsplit can log in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthMethod {
    /// The server asks for nothing, as with `trust`, `peer` and `cert`.
    None,
    Password,
    Md5,
    Scram,
}

impl AuthMethod {
    pub const ALL: [Self; 4] = [Self::None, Self::Password, Self::Md5, Self::Scram];

    /// Returns the method's name in `require_auth`.
    pub fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Password => "password",
            Self::Md5 => "md5",
            Self::Scram => "scram-sha-256",
        }
    }
}

/// Checks a client's connection string, as far as that is possible without the files of its host.
pub(crate) fn check_client(text: &str, writes: bool) -> Result<(), Mistake> {
    let settings = Settings::parse(text)?;
    // A service adds settings. `PGSERVICE` names one for a string without a host.
    let is_whole = settings.get("service").is_none() && settings.has_host();
    let read = if is_whole { Parameters::of(&settings)? } else { table::read(&settings)? };
    if writes && matches!(read.wanted, SessionKind::ReadOnly | SessionKind::Standby) {
        let why = "the client writes, but `target_session_attrs` accepts only servers that take no writes";
        let fix = "write `target_session_attrs=read-write`; a client of [[clients]] with `does = \"read\"` can use standbys";
        return Err(Mistake::new(why, fix));
    }
    Ok(())
}

impl Parameters {
    /// Reads settings to which those of their service have been added.
    pub fn of(settings: &Settings) -> Result<Self, Mistake> {
        let mut read = table::read(settings)?;
        if read.ssl.trusts_system {
            read.ssl.mode.get_or_insert(SslMode::VerifyFull);
        }
        read.check_hosts()?;
        read.check_tls()?;
        Ok(read)
    }

    /// Returns the hosts in the order of the string.
    pub fn hosts(&self) -> Vec<Host> {
        let host = |place: usize| {
            let address = self.addresses.get(place).copied().flatten();
            let name = self.names.get(place).filter(|name| !name.is_empty()).cloned();
            let name = name.or_else(|| Some(address?.to_string())).unwrap_or_else(|| SOCKETS.to_owned());
            Host { name, address, port: *self.ports.get(place).or(self.ports.first()).unwrap_or(&PORT) }
        };
        (0..self.names.len().max(self.addresses.len())).map(host).collect()
    }

    fn check_hosts(&self) -> Result<(), Mistake> {
        let (names, addresses, ports) = (self.names.len(), self.addresses.len(), self.ports.len());
        let hosts = names.max(addresses);
        let (why, fix) = if hosts == 0 {
            ("it names no host".to_owned(), "add `host`; netsplit does not read `PGHOST`")
        } else if ![0, hosts].contains(&names.min(addresses)) {
            (
                format!("`host` has {names} entries, and `hostaddr` has {addresses}"),
                "give both the same number",
            )
        } else if ![0, 1, hosts].contains(&ports) {
            (
                format!("`port` has {ports} entries, and `host` has {hosts}"),
                "give one port for all hosts, or one for each",
            )
        } else {
            return Ok(());
        };
        Err(Mistake::new(why, fix))
    }

    fn check_tls(&self) -> Result<(), Mistake> {
        let (ssl, mode) = (&self.ssl, self.ssl.mode.unwrap_or(SslMode::Prefer));
        let lacks_name = |(place, address): (usize, &Option<IpAddr>)| {
            address.is_some() && self.names.get(place).is_none_or(String::is_empty)
        };
        let (why, fix) = if ssl.is_direct && mode < SslMode::Require {
            (
                "`sslnegotiation=direct` cannot fall back to a connection without TLS",
                "write `sslmode=require`, or a stricter mode",
            )
        } else if ssl.trusts_system && mode != SslMode::VerifyFull {
            (
                "`sslrootcert=system` needs the strictest `sslmode`",
                "write `sslmode=verify-full`, or name a file in `sslrootcert`",
            )
        } else if mode == SslMode::VerifyFull && self.addresses.iter().enumerate().any(lacks_name) {
            (
                "`sslmode=verify-full` needs `host`, the name in the server's certificate",
                "add `host`, or write `sslmode=verify-ca`",
            )
        } else if ssl.newest.is_some_and(|newest| Some(newest) < ssl.oldest) {
            ("`ssl_min_protocol_version` is above `ssl_max_protocol_version`", "remove one of them")
        } else if mode == SslMode::Disable && self.channel_binding == ChannelBinding::Require {
            ("`channel_binding=require` needs TLS", "remove `sslmode=disable`")
        } else if mode == SslMode::Disable && ssl.certificate_mode == CertificateMode::Require {
            ("`sslcertmode=require` needs TLS", "remove `sslmode=disable`")
        } else {
            return Ok(());
        };
        Err(Mistake::new(why, fix))
    }
}
