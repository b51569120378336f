//! The logins that `netsplit paths` tries. An application's login is read on its host, and tried from other machines, too.

use super::{
    Destination, Operator, OwnLogin, PostgresLogin, client_of, config_of, connector_of, parameters,
    settings_of, ssl::SslFiles,
};
use netsplit_protocol::paths::{ClientLogin, ClientRoute, Endpoint, HostLogin, Password};
use netsplit_spec::libpq::{CertificateMode, Host, Parameters, SessionKind, Settings, SslMode};

/// The parameters of a login that need no file, and are no secret.
const PORTABLE: [&str; 9] = [
    "channel_binding",
    "options",
    "require_auth",
    "ssl_max_protocol_version",
    "ssl_min_protocol_version",
    "sslmode",
    "sslnegotiation",
    "sslsni",
    "target_session_attrs",
];

/// Reads an application's connection string with libpq's defaults. `own` is the login for a string without a user. Returns an error only
/// if the hosts are unknown.
pub(in crate::access) fn described(
    text: &str,
    own: Option<&OwnLogin>,
    operator: &Operator,
) -> Result<ClientRoute, String> {
    let settings = settings_of(text, operator)?;
    let read = parameters(&settings)?;
    let client = match (&read.user, own) {
        (None, None) => Err("name its `user` and `dbname` in `connect`".to_owned()),
        (None, own) => client_of(&settings, own, operator),
        (Some(_), _) => client_of(&settings, None, operator),
    };
    Ok(ClientRoute {
        hosts: Endpoint::of_hosts(read.hosts()),
        looks_for_primary: matches!(read.wanted, SessionKind::ReadWrite | SessionKind::Primary),
        names_user: read.user.is_some(),
        unused_passfile: client.as_ref().ok().and_then(|(_, why)| why.clone()),
        logins: client.and_then(|(destination, _)| logins(text, &settings, &read, &destination, operator)),
    })
}

/// Returns the login for each host that is no Unix socket.
fn logins(
    text: &str,
    settings: &Settings,
    read: &Parameters,
    destination: &Destination,
    operator: &Operator,
) -> Result<Vec<HostLogin>, String> {
    if read.ssl.certificate_mode == CertificateMode::Require {
        return Err("it has `sslcertmode=require`, which `paths` does not evaluate".to_owned());
    }
    let mut files = SslFiles::default();
    if read.ssl.mode != Some(SslMode::Disable) {
        // The application can run as another user, who has other files.
        destination.login.connector.tls.as_ref().map_err(Clone::clone)?;
        files = SslFiles::find(read, SslFiles::are_at_home(read), operator)?;
    }
    let mut all = Vec::new();
    for (host, login) in destination.hosts_in_order().into_iter().filter(|(host, _)| !host.is_socket()) {
        let password = login.config.get_password().map(String::from_utf8_lossy);
        let login = ClientLogin {
            user: login.user().unwrap_or_default().to_owned(),
            database: login.database().unwrap_or_default().to_owned(),
            settings: portable_settings(settings, read, &host).into_iter().collect(),
            trust: files.trust.clone(),
            certificate_of: files.cert.is_some().then(|| Password(text.to_owned())),
            is_of_pooler: false,
        };
        all.push(HostLogin { login, password: password.map(|password| Password(password.into_owned())) });
    }
    Ok(all)
}

/// The host's name travels, too: a proxy connects to another one, and the client still looks for its own in the certificate.
fn portable_settings(settings: &Settings, read: &Parameters, host: &Host) -> Vec<(String, String)> {
    let mut all = vec![("host", host.name.as_str())];
    all.extend(settings.iter().filter(|(name, _)| PORTABLE.contains(name)));
    if read.ssl.trusts_system {
        all.push(("sslmode", "verify-full"));
    }
    all.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Makes a login usable that another agent may have described. It has no password.
pub(crate) fn of_description(login: &ClientLogin, operator: &Operator) -> Result<PostgresLogin, String> {
    let mut settings = Settings::default();
    settings.add("user", &login.user);
    settings.add("dbname", &login.database);
    for (name, value) in &login.settings {
        settings.add(name, value);
    }
    let read = parameters(&settings)?;
    let mut files = SslFiles::default();
    if let Some(Password(text)) = &login.certificate_of {
        let written = super::read(text, operator)?;
        files = SslFiles::find(&written, SslFiles::are_at_home(&written), operator)?;
    }
    files.trust.clone_from(&login.trust);
    Ok(PostgresLogin {
        config: config_of(&read, None),
        connector: connector_of(&read, files.load_as_libpq(&read))?,
    })
}

/// Returns the login of a program on this host that gives libpq these settings.
pub(crate) fn of_program(settings: &Settings, operator: &Operator) -> Result<PostgresLogin, String> {
    let read = parameters(settings)?;
    let tls = SslFiles::find(&read, true, operator).and_then(|files| files.load_as_libpq(&read));
    Ok(PostgresLogin { config: config_of(&read, None), connector: connector_of(&read, tls)? })
}
