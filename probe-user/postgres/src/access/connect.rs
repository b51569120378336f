//! Connection strings of applications, and connections to PostgreSQL as libpq makes them. `netsplit_model::libpq` reads a string, and
//! this module adds what only the client's host knows: service files, passwords and certificates.

#[cfg(test)]
#[cfg(feature = "psql-tests")]
mod against_psql;
mod channel;
mod described;
mod destination;
mod error;
mod login;
mod method;
mod operator;
mod route;
mod service;
mod socket;
mod ssl;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use tokio_postgres::{
    Config,
    config::{self, SslNegotiation},
};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::passfile;
pub(super) use described::described;
pub(crate) use described::{of_description, of_program};
pub(crate) use destination::{CONNECT, Destination};
pub(crate) use error::{ConnectError, UnusableMethod};
pub(crate) use login::{
    Connected, Connector, Reconnect, ReportedRole, SecondAttempt, connect, connector, greet,
};
use netsplit_model::libpq::{CertificateMode, ChannelBinding, Host, Parameters, Settings, SslMode};
use netsplit_tls::Tls;
pub(crate) use operator::Operator;
pub(crate) use route::route;
pub(crate) use socket::{Server, Stream, as_observer, plain_socket};
pub(crate) use ssl::SYSTEM_AUTHORITIES;
use ssl::SslFiles;

/// What a client of a run takes from netsplit's own login, if its connection string does not say it. Such a client also accepts a few
/// settings that libpq refuses. Without it, libpq's defaults and checks apply.
pub(super) struct Own<'a> {
    pub(super) login: &'a Config,
    /// The certificate of that login.
    pub(super) tls: Option<&'a Tls>,
    /// libpq asks for TLS first. A lab's servers have none, so that would only cost time.
    pub(super) is_lab: bool,
}

/// Reads the connection string of a run's client, and the service, the certificates and the password file that it names. If netsplit needs
/// the password file and does not use it, also returns why.
pub(super) fn client(
    text: &str,
    own: &Own<'_>,
    operator: &Operator,
) -> Result<(Destination, Option<String>), String> {
    let read = read(text, operator).map_err(|why| unusable(&why))?;
    let (to, no_password) = client_of(&read, Some(own), operator)?;
    // libpq would go on without TLS, but perhaps only netsplit cannot use the files.
    match &to.connector.tls {
        Err(why) if !to.hosts.iter().all(Host::is_socket) => {
            Err(format!("the certificates of the client cannot be used: {why}"))
        }
        _ => Ok((to, no_password)),
    }
}

fn unusable(why: &str) -> String {
    format!("the connection string of the client cannot be used: {why}")
}

fn client_of(
    read: &Parameters,
    own: Option<&Own<'_>>,
    operator: &Operator,
) -> Result<(Destination, Option<String>), String> {
    let (hosts, login) = (read.hosts(), login_of(read, own));
    // netsplit's own password comes before the usual password file, but not before one that the string names.
    let has_password = read.password.is_some() || login.get_password().is_some() && read.passfile.is_none();
    let found = if has_password {
        Ok(Vec::new())
    } else {
        passfile::passwords(&login, &hosts, read.passfile.clone(), operator)
    };
    let passwords = found.clone().unwrap_or_default();
    let own_password = login.get_password().map(String::from_utf8_lossy);
    for password in passwords.iter().flatten().map(String::as_str).chain(own_password.as_deref()) {
        netsplit_host::secrets::learn_password(password);
    }
    let is_plain = login.get_ssl_mode() == config::SslMode::Disable;
    let files = if is_plain { Ok(SslFiles::default()) } else { SslFiles::find(read, operator) };
    let destination = Destination {
        connector: connector_of(read, files, own).map_err(|why| unusable(&why))?,
        login,
        hosts,
        passwords,
        wanted: read.wanted,
        is_balanced: read.is_balanced,
        patience: read.connect_timeout,
        tries_all_hosts: false,
    };
    Ok((destination, found.err()))
}

/// Returns the parameters of a connection string and of its service.
fn read(text: &str, operator: &Operator) -> Result<Parameters, String> {
    parameters(&settings_of(text, operator)?)
}

fn parameters(settings: &Settings) -> Result<Parameters, String> {
    Parameters::of(settings).map_err(|mistake| mistake.to_string())
}

fn settings_of(text: &str, operator: &Operator) -> Result<Settings, String> {
    let mut settings = Settings::parse(text).map_err(|mistake| mistake.to_string())?;
    service::add_service(&mut settings, operator)?;
    Ok(settings)
}

/// Returns netsplit's own login, unless the connection string names another user.
fn of_same_user<'o>(read: &Parameters, own: Option<&'o Own<'o>>) -> Option<&'o Own<'o>> {
    own.filter(|own| read.user.is_none() || read.user.as_deref() == own.login.get_user())
}

/// Returns the settings that are the same for all hosts.
fn login_of(read: &Parameters, own: Option<&Own<'_>>) -> Config {
    let mut login = Config::new();
    login.application_name("netsplit");
    let usual_database = match own {
        Some(own) => own.login.get_dbname(),
        None => read.user.as_deref(),
    };
    login.dbname(read.dbname.as_deref().or(usual_database).unwrap_or("postgres"));
    let own_login = of_same_user(read, own).map(|own| own.login);
    if let Some(user) = read.user.as_deref().or(own_login.and_then(Config::get_user)) {
        login.user(user);
    }
    let password = read.password.as_deref().map(str::as_bytes);
    if let Some(password) = password.or(own_login.and_then(Config::get_password)) {
        login.password(password);
    }
    if let Some(options) = &read.options {
        login.options(options);
    }
    login.channel_binding(match read.channel_binding {
        ChannelBinding::Disable => config::ChannelBinding::Disable,
        ChannelBinding::Prefer => config::ChannelBinding::Prefer,
        ChannelBinding::Require => config::ChannelBinding::Require,
    });
    let needs_tls = read.channel_binding == ChannelBinding::Require
        || read.ssl.certificate_mode == CertificateMode::Require;
    login.ssl_mode(match (read.ssl.mode, own) {
        (Some(SslMode::Disable), _) => config::SslMode::Disable,
        // The connector verifies the certificate.
        (Some(SslMode::Require | SslMode::VerifyCa | SslMode::VerifyFull), _) => config::SslMode::Require,
        (_, Some(_)) if needs_tls => config::SslMode::Require,
        (None, Some(own)) if own.is_lab => config::SslMode::Disable,
        (None | Some(SslMode::Allow | SslMode::Prefer), _) => config::SslMode::Prefer,
    });
    if read.ssl.is_direct {
        login.ssl_negotiation(SslNegotiation::Direct);
    }
    login
}

fn connector_of(
    read: &Parameters,
    files: Result<SslFiles, String>,
    own: Option<&Own<'_>>,
) -> Result<Connector, String> {
    let tls = files.and_then(|files| tls_of(read, &files, own));
    let peer = read.peer.as_deref().filter(|_| read.hosts().iter().any(Host::is_socket));
    Ok(Connector {
        tls: tls.map(|tls| MakeRustlsConnect::new(tls.for_postgres(&read.ssl))),
        checks_name: read.ssl.mode == Some(SslMode::VerifyFull),
        is_plain_first: read.ssl.mode == Some(SslMode::Allow),
        tcp: read.tcp,
        peer: peer.map(operator::id_of_peer).transpose()?,
        forbidden_methods: Arc::from(&read.forbidden_methods[..]),
        ..connector()
    })
}

/// If libpq would use no file, a client with netsplit's own login has the certificate of that login.
fn tls_of(read: &Parameters, files: &SslFiles, own: Option<&Own<'_>>) -> Result<Tls, String> {
    if own.is_none() {
        files.check_key()?;
        return Ok(files.load(read)?.needing_roots());
    }
    let has_files = files.trust.is_some() || files.cert.is_some();
    match of_same_user(read, own).and_then(|own| own.tls) {
        Some(tls) if !has_files && read.ssl.certificate_mode != CertificateMode::Disable => Ok(tls.clone()),
        _ => files.load(read),
    }
}

/// Returns whether an application's connection string names the user.
pub(crate) fn names_user(text: &str) -> bool {
    read(text, Operator::of_this_process()).is_ok_and(|read| read.user.is_some())
}

/// Returns the address or name of the host in an application's connection string, if it has exactly one.
pub(crate) fn only_host(text: &str) -> Option<String> {
    let [host] = read(text, Operator::of_this_process()).ok()?.hosts().try_into().ok()?;
    (!Host::is_socket(&host)).then(|| host.address.map_or(host.name, |address| address.to_string()))
}
