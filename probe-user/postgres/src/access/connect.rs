//! Connection strings of applications, and connections to PostgreSQL as libpq makes them. `netsplit_model::libpq` reads a string, and
//! this module adds what only the client's host knows: service files, passwords and certificates.

mod channel;
mod described;
mod destination;
mod login;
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
pub(crate) use destination::{CONNECT, Destination};
pub(crate) use login::{ConnectError, Connected, Connector, Reconnect, connect, connector};
use netsplit_model::libpq::{CertificateMode, ChannelBinding, Host, Parameters, Settings, SslMode};
use netsplit_tls::Tls;
pub(super) use operator::Operator;
pub(crate) use route::route;
pub(crate) use socket::{Server, Stream, as_observer, plain_socket};
pub(crate) use ssl::SYSTEM_AUTHORITIES;

/// What a client takes from netsplit's own login, if its connection string does not say it.
pub(super) struct Own<'a> {
    pub(super) login: &'a Config,
    /// The certificate of that login.
    pub(super) tls: Option<&'a Tls>,
    /// libpq asks for TLS first. A lab's servers have none, so that would only cost time.
    pub(super) is_lab: bool,
}

/// Reads an application's connection string, and the service, the certificates and the password file that it names. If netsplit needs the
/// password file and does not use it, also returns why.
pub(super) fn client(text: &str, own: &Own<'_>) -> Result<(Destination, Option<String>), String> {
    let operator = Operator::of_this_process();
    let refused = |why| format!("the connection string of the client cannot be used: {why}");
    let read = read(text).map_err(refused)?;
    let (hosts, mut login) = (read.hosts(), login_of(&read, own));
    let found = match login.get_password() {
        None => passfile::passwords(&login, &hosts, read.passfile.clone(), operator),
        Some(_) => Ok(Vec::new()),
    };
    let passwords = found.clone().unwrap_or_default();
    let own_password = login.get_password().map(String::from_utf8_lossy);
    for password in passwords.iter().flatten().map(String::as_str).chain(own_password.as_deref()) {
        netsplit_host::secrets::learn_password(password);
    }
    // A cluster's nodes have the same passwords. This one is for hosts that the file lacks, such as the leader after a run.
    if let Some(password) = passwords.iter().flatten().next() {
        login.password(password);
    }
    let is_plain = login.get_ssl_mode() == config::SslMode::Disable || hosts.iter().all(Host::is_socket);
    let own_tls = own.tls.filter(|_| login.get_user() == own.login.get_user());
    let tls = if is_plain { Ok(Tls::default()) } else { ssl::tls(&read.ssl, &hosts, own_tls, operator) };
    let tls = tls.map_err(|why| format!("the certificates of the client cannot be used: {why}"))?;
    let peer = read.peer.as_deref().filter(|_| hosts.iter().any(Host::is_socket));
    let connector = Connector {
        tls: MakeRustlsConnect::new(tls.for_postgres(&read.ssl)),
        is_plain_first: read.ssl.mode == Some(SslMode::Allow),
        tcp: read.tcp,
        is_of_observer: false,
        peer: peer.map(operator::id_of_peer).transpose().map_err(refused)?,
        forbidden_methods: Arc::from(read.forbidden_methods),
    };
    let (wanted, is_balanced, patience) = (read.wanted, read.is_balanced, read.connect_timeout);
    Ok((Destination { login, connector, hosts, passwords, wanted, is_balanced, patience }, found.err()))
}

/// Returns the parameters of a connection string and of its service.
fn read(text: &str) -> Result<Parameters, String> {
    Parameters::of(&settings_of(text)?).map_err(|mistake| mistake.to_string())
}

fn settings_of(text: &str) -> Result<Settings, String> {
    let mut settings = Settings::parse(text).map_err(|mistake| mistake.to_string())?;
    service::add_service(&mut settings, Operator::of_this_process())?;
    Ok(settings)
}

/// Returns the settings that are the same for all hosts.
fn login_of(read: &Parameters, own: &Own<'_>) -> Config {
    let mut login = Config::new();
    login.application_name("netsplit");
    login.dbname(read.dbname.as_deref().or(own.login.get_dbname()).unwrap_or("postgres"));
    if let Some(user) = read.user.as_deref().or(own.login.get_user()) {
        login.user(user);
    }
    let own_password = own.login.get_password().filter(|_| login.get_user() == own.login.get_user());
    if let Some(password) = read.password.as_deref().map(str::as_bytes).or(own_password) {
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
    login.ssl_mode(match read.ssl.mode {
        Some(SslMode::Disable) => config::SslMode::Disable,
        // The connector verifies the certificate.
        Some(SslMode::Require | SslMode::VerifyCa | SslMode::VerifyFull) => config::SslMode::Require,
        _ if needs_tls => config::SslMode::Require,
        None if own.is_lab => config::SslMode::Disable,
        None | Some(SslMode::Allow | SslMode::Prefer) => config::SslMode::Prefer,
    });
    if read.ssl.is_direct {
        login.ssl_negotiation(SslNegotiation::Direct);
    }
    login
}

/// Returns whether an application's connection string names the user.
pub(crate) fn names_user(text: &str) -> bool {
    read(text).is_ok_and(|read| read.user.is_some())
}

/// Returns the address or name of the host in an application's connection string, if it has exactly one.
pub(crate) fn only_host(text: &str) -> Option<String> {
    let [host] = read(text).ok()?.hosts().try_into().ok()?;
    (!Host::is_socket(&host)).then(|| host.address.map_or(host.name, |address| address.to_string()))
}
