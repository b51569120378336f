//! Connection strings of applications, and connections to PostgreSQL as libpq makes them. `netsplit_spec::libpq` reads a string, and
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
mod own;
mod postgres_login;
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

use super::passfile;
use crate::tls::Tls;
pub(super) use described::described;
pub(crate) use described::{of_description, of_program};
pub(crate) use destination::{CONNECT, Destination};
pub(crate) use error::{ConnectError, UnusableMethod};
pub(crate) use login::{Connected, Reconnect, ReportedRole, SecondAttempt, connect, greet};
use login::{Connector, connector};
use netsplit_spec::libpq::{CertificateMode, ChannelBinding, Host, Parameters, Settings, SslMode};
pub(crate) use operator::Operator;
pub(super) use own::OwnLogin;
use postgres_login::Names;
pub(crate) use postgres_login::PostgresLogin;
pub(crate) use route::route;
pub(super) use route::variable_of;
pub(crate) use socket::{Server, Stream, as_observer, plain_socket};
pub(crate) use ssl::SYSTEM_AUTHORITIES;
use ssl::SslFiles;

/// Reads the connection string of a run's client, and the service, the certificates and the password file that it names. If netsplit needs
/// the password file and does not use it, also returns why.
pub(super) fn client(
    text: &str,
    own: &OwnLogin,
    operator: &Operator,
) -> Result<(Destination, Option<String>), String> {
    let settings = settings_of(text, operator).map_err(|why| unusable(&why))?;
    let (to, no_password) = client_of(&settings, Some(own), operator)?;
    // libpq would go on without TLS, but perhaps only netsplit cannot use the files.
    match &to.login.connector.tls {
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
    settings: &Settings,
    own: Option<&OwnLogin>,
    operator: &Operator,
) -> Result<(Destination, Option<String>), String> {
    let written = parameters(settings).map_err(|why| unusable(&why))?;
    let hosts = written.hosts();
    let same_user = own.filter(|own| own.is_user_of(&written));
    let mut lender = same_user.filter(|own| own.has_password() && written.password.is_none());
    // netsplit's own password comes before the usual password file, but not before one that the string names.
    let found = if written.password.is_some() || lender.is_some() && written.passfile.is_none() {
        Ok(Vec::new())
    } else {
        passfile::passwords(&config_of(&written, own), &hosts, written.passfile.clone(), operator)
    };
    let passwords = found.clone().unwrap_or_default();
    if !passwords.is_empty() && passwords.iter().all(Option::is_some) {
        lender = None;
    }
    let settings = match lender {
        Some(own) => own.lend_password(settings).map_err(|why| unusable(&why))?,
        None => settings.clone(),
    };
    let read = parameters(&settings).map_err(|why| unusable(&why))?;
    for password in passwords.iter().flatten().chain(&read.password) {
        netsplit_host::secrets::learn_password(password);
    }

    let config = config_of(&read, own);
    let mut tls = Ok(Tls::default());
    if config.get_ssl_mode() != config::SslMode::Disable {
        let files = SslFiles::find(&read, SslFiles::are_at_home(&written), operator);
        tls = files.and_then(|files| match own {
            None => files.load_as_libpq(&read),
            Some(_) => tls_in_a_run(&read, &files, same_user),
        });
    }
    if lender.is_some_and(OwnLogin::has_authority) {
        tls = tls.map(Tls::needing_roots);
    }
    let mut connector = connector_of(&read, tls).map_err(|why| unusable(&why))?;
    // A string that asks for `verify-full` itself means its own hosts.
    if let Some(own) =
        lender.filter(|_| written.ssl.mode != Some(SslMode::VerifyFull) && connector.names.is_some())
    {
        connector.names = Some(own.login.connector.names.clone().unwrap_or_default());
    }
    let destination = Destination {
        login: PostgresLogin { config, connector },
        settings,
        hosts,
        passwords,
        node_names: own.map_or_default(|own| own.node_names.clone()),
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

/// Returns the settings that are the same for all hosts.
fn config_of(read: &Parameters, own: Option<&OwnLogin>) -> Config {
    let mut login = Config::new();
    login.application_name("netsplit");
    let usual_database = match own {
        Some(own) => own.login.database(),
        None => read.user.as_deref(),
    };
    login.dbname(read.dbname.as_deref().or(usual_database).unwrap_or("postgres"));
    if let Some(user) = read.user.as_deref().or(own.and_then(|own| own.login.user())) {
        login.user(user);
    }
    if let Some(password) = &read.password {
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

fn connector_of(read: &Parameters, tls: Result<Tls, String>) -> Result<Connector, String> {
    let peer = read.peer.as_deref().filter(|_| read.hosts().iter().any(Host::is_socket));
    Ok(Connector {
        tls,
        ssl: Arc::new(read.ssl.clone()),
        names: (read.ssl.mode == Some(SslMode::VerifyFull)).then(Names::default),
        tcp: read.tcp,
        peer: peer.map(operator::id_of_peer).transpose()?,
        forbidden_methods: Arc::from(&read.forbidden_methods[..]),
        ..connector()
    })
}

/// If libpq would show no certificate, a client with netsplit's own user shows that of netsplit's own login.
fn tls_in_a_run(read: &Parameters, files: &SslFiles, same_user: Option<&OwnLogin>) -> Result<Tls, String> {
    let own =
        same_user.and_then(|own| own.login.connector.tls.as_ref().ok()).filter(|tls| tls.has_certificate());
    match own {
        Some(own) if files.cert.is_none() && read.ssl.certificate_mode != CertificateMode::Disable => {
            Ok(files.load(CertificateMode::Allow)?.showing_certificate_of(own))
        }
        _ => files.load(read.ssl.certificate_mode),
    }
}

/// Returns the user that an application's connection string names. If this host lacks its service, only the string itself counts.
pub(crate) fn user_in(text: &str) -> Option<String> {
    let settings =
        settings_of(text, Operator::of_this_process()).ok().or_else(|| Settings::parse(text).ok())?;
    settings.get("user").map(str::to_owned)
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
