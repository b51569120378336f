//! Connection strings of applications, and connections to PostgreSQL as libpq makes them.

mod operator;
mod service;
mod settings;
mod ssl;

use std::{io, sync::LazyLock, time::Duration};

use tokio::net::lookup_host;
use tokio_postgres::{
    Client, Config, Connection, Error, Socket,
    config::{Host, SslMode},
    error::SqlState,
    tls::MakeTlsConnect,
};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::{Tls, passfile};
use crate::host::{address_now, with_addresses_now};
pub(super) use operator::Operator;
use settings::Settings;

/// How long an application waits for one host, if its connection string does not say it.
pub(crate) const CONNECT: Duration = Duration::from_secs(2);

/// Settings of libpq that are not passed to the library. They change nothing for netsplit, or [`client`] reads them.
///
/// Some of them let an application refuse a server that is not its own, such as `require_auth`, `requirepeer` and `sslcrl`. The client of
/// a run does not need that: a cut does not replace the server.
const IGNORED: [&str; 25] = [
    "channel_binding",
    "client_encoding",
    "fallback_application_name",
    "gssdelegation",
    "gssencmode",
    "gsslib",
    "krbsrvname",
    "load_balance_hosts",
    "max_protocol_version",
    "min_protocol_version",
    "passfile",
    "require_auth",
    "requirepeer",
    "service",
    "ssl_max_protocol_version",
    "ssl_min_protocol_version",
    "sslcert",
    "sslcertmode",
    "sslcompression",
    "sslcrl",
    "sslcrldir",
    "sslkey",
    "sslpassword",
    "sslrootcert",
    "sslsni",
];

/// Reads an application's connection string, and the service, the certificates and the password file that it names. Settings that they lack
/// come from `own`, netsplit's login, and from `own_tls`. If netsplit needs the password file and does not use it, also returns why.
pub(crate) fn client(
    text: &str,
    own: &Config,
    own_tls: Option<&Tls>,
) -> Result<(Config, MakeRustlsConnect, Option<String>), String> {
    let operator = Operator::of_this_process();
    let (settings, mut config) =
        read(text).map_err(|why| format!("the connection string of [client] cannot be read: {why}"))?;
    let (hosts, addresses) = (config.get_hosts().len(), config.get_hostaddrs().len());
    let servers = hosts.max(addresses);
    if ![0, servers].contains(&hosts.min(addresses)) || ![0, 1, servers].contains(&config.get_ports().len()) {
        let fix = "give one port for all hosts, or one for each; the same number of `hostaddr` as of `host`";
        return Err(format!("the hosts and ports in the connection string of [client] do not match: {fix}"));
    }
    if let Some(user) = own.get_user().filter(|_| config.get_user().is_none()) {
        config.user(user);
    }
    let own_password = own.get_password().filter(|_| config.get_user() == own.get_user());
    if let Some(password) = own_password.filter(|_| config.get_password().is_none()) {
        config.password(password);
    }
    if config.get_dbname().is_none() {
        config.dbname(own.get_dbname().unwrap_or("postgres"));
    }
    let found = match config.get_password() {
        None => passfile::password(&config, settings.file("passfile"), operator),
        Some(_) => Ok(None),
    };
    if let Ok(Some(password)) = &found {
        config.password(password);
    }
    crate::secrets::learn_password(&String::from_utf8_lossy(config.get_password().unwrap_or_default()));
    if config.get_connect_timeout().is_none() {
        config.connect_timeout(CONNECT);
    }
    // libpq tries TLS first. If netsplit's own login uses no TLS, that attempt would only cost time.
    if settings.get("sslmode").is_none() && own.get_ssl_mode() == SslMode::Disable {
        config.ssl_mode(SslMode::Disable);
    }
    config.application_name("netsplit");
    let is_plain = config.get_ssl_mode() == SslMode::Disable
        || (addresses == 0 && config.get_hosts().iter().all(|host| matches!(host, Host::Unix(_))));
    let tls = if is_plain { Ok(None) } else { ssl::tls(&settings, operator) };
    let tls = tls.map_err(|why| format!("the certificates of [client] cannot be used: {why}"))?;
    let tls = tls.or_else(|| own_tls.filter(|_| config.get_user() == own.get_user()).cloned());
    Ok((config, tls.map_or_else(connector, |tls| MakeRustlsConnect::new(tls.config())), found.err()))
}

/// Returns the settings of a connection string and of its service, and those of them that the library uses.
fn read(text: &str) -> Result<(Settings, Config), String> {
    let mut settings = Settings::parse(text)?;
    service::add_service(&mut settings, Operator::of_this_process())?;
    if settings.get("sslrootcert") == Some("system") {
        settings.add("sslmode", "verify-full");
    }
    let config = understood(&settings).parse().map_err(|error: Error| {
        std::error::Error::source(&error).map_or_else(|| error.to_string(), ToString::to_string)
    })?;
    Ok((settings, config))
}

/// Returns whether an application's connection string names the user.
pub(crate) fn names_user(text: &str) -> bool {
    read(text).is_ok_and(|(_, config)| config.get_user().is_some())
}

/// Returns whether an application's connection string limits the time for a connection.
pub(crate) fn names_timeout(text: &str) -> bool {
    read(text).is_ok_and(|(_, config)| config.get_connect_timeout().is_some())
}

/// Returns the address or name of the host in an application's connection string, if it has exactly one.
pub(crate) fn only_host(text: &str) -> Option<String> {
    let (_, config) = read(text).ok()?;
    match (config.get_hostaddrs(), config.get_hosts()) {
        ([address], _) => Some(address.to_string()),
        ([], [Host::Tcp(name)]) => Some(name.clone()),
        _ => None,
    }
}

/// Returns the connector to PostgreSQL. It uses TLS if the settings ask for it. It accepts every certificate, as libpq does with
/// `sslmode=require`.
pub(crate) fn connector() -> MakeRustlsConnect {
    static CONNECTOR: LazyLock<MakeRustlsConnect> =
        LazyLock::new(|| MakeRustlsConnect::new(Tls::default().config()));
    CONNECTOR.clone()
}

/// A client, and the connection that must be polled for it.
type Connected = (Client, Connection<Socket, <MakeRustlsConnect as MakeTlsConnect<Socket>>::Stream>);

/// Connects and logs in. With `SslMode::Prefer`, it tries again without TLS if the handshake fails or `pg_hba.conf` refuses the client, as
/// libpq does. By itself, the library continues without TLS only if the server does not support TLS.
pub(crate) async fn connect(config: &Config, tls: MakeRustlsConnect) -> Result<Connected, Error> {
    let refused = |error: &Error| error.code() == Some(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION);
    // A handshake by TLS needs much memory, and only while it lasts.
    let first = match Box::pin(config.connect(tls.clone())).await {
        Err(error)
            if config.get_ssl_mode() == SslMode::Prefer
                && (refused(&error) || error.to_string() == FAILED_HANDSHAKE) =>
        {
            error
        }
        other => return other,
    };
    let mut plain = config.clone();
    plain.ssl_mode(SslMode::Disable);
    match Box::pin(plain.connect(tls)).await {
        // The server wants TLS, so the first error says what is wrong.
        Err(second) if refused(&second) => Err(first),
        other => other,
    }
}

/// The library's message for a failed TLS handshake. The library marks this error in no other way.
const FAILED_HANDSHAKE: &str = "error performing TLS handshake";

/// Returns the settings for each host alone, in their order, and with today's addresses of pods. The caller must limit the time, because the library's own limit covers only
/// the TCP connection, not the login.
pub(crate) fn each_host(config: &Config) -> Vec<Config> {
    let (hosts, addresses, ports) = (config.get_hosts(), config.get_hostaddrs(), config.get_ports());
    let alone = |place: usize| {
        let mut one = without_hosts(config);
        let address = addresses.get(place).copied().map(address_now);
        match hosts.get(place) {
            Some(Host::Tcp(name)) => one.host(with_addresses_now(name)),
            // PostgreSQL has no TLS on Unix sockets.
            Some(Host::Unix(folder)) => one.host_path(folder).ssl_mode(SslMode::Disable),
            // TLS needs a name.
            None => one.host(address.as_ref().map(ToString::to_string).unwrap_or_default()),
        };
        if let Some(address) = address {
            one.hostaddr(address);
        }
        if let Some(port) = ports.get(place).or(ports.first()) {
            one.port(*port);
        }
        one
    };
    (0..hosts.len().max(addresses.len())).map(alone).collect()
}

/// Returns the same settings without hosts. The library can add hosts, but cannot remove them.
pub(crate) fn without_hosts(from: &Config) -> Config {
    let mut to = Config::new();
    to.ssl_mode(from.get_ssl_mode())
        .ssl_negotiation(from.get_ssl_negotiation())
        .target_session_attrs(from.get_target_session_attrs());
    if let Some(user) = from.get_user() {
        to.user(user);
    }
    if let Some(password) = from.get_password() {
        to.password(password);
    }
    if let Some(database) = from.get_dbname() {
        to.dbname(database);
    }
    if let Some(options) = from.get_options() {
        to.options(options);
    }
    if let Some(name) = from.get_application_name() {
        to.application_name(name);
    }
    to.keepalives(from.get_keepalives()).keepalives_idle(from.get_keepalives_idle());
    if let Some(interval) = from.get_keepalives_interval() {
        to.keepalives_interval(interval);
    }
    if let Some(retries) = from.get_keepalives_retries() {
        to.keepalives_retries(retries);
    }
    if let Some(limit) = from.get_tcp_user_timeout() {
        to.tcp_user_timeout(*limit);
    }
    to
}

/// Returns the settings for each address of this one host. A name can have several.
pub(crate) async fn each_address(host: &Config) -> io::Result<Vec<Config>> {
    let (Some(Host::Tcp(name)), []) = (host.get_hosts().first(), host.get_hostaddrs()) else {
        return Ok(vec![host.clone()]);
    };
    let found = lookup_host((name.as_str(), 0_u16)).await?;
    Ok(found.map(|address| host.clone().hostaddr(address.ip()).clone()).collect())
}

/// Translates settings that the library does not know, and leaves out those that it does not need.
fn understood(settings: &Settings) -> String {
    let kept = settings.iter().filter(|(name, _)| !IGNORED.contains(name)).map(|(name, value)| {
        let value = match (name, value) {
            ("target_session_attrs", "primary") => "read-write",
            ("target_session_attrs", "standby" | "prefer-standby") => "any",
            // The connector verifies the certificate.
            ("sslmode", "verify-ca" | "verify-full") => "require",
            ("sslmode", "allow") => "prefer",
            _ => value,
        };
        let name = if name == "keepalives_count" { "keepalives_retries" } else { name };
        format!("{name}='{}'", value.replace('\\', r"\\").replace('\'', r"\'"))
    });
    kept.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use tokio_postgres::config::SslMode;

    use super::*;

    /// Replaces `SAMPLES` by the folder of the tests' certificates.
    fn with_samples(text: &str) -> String {
        text.replace("SAMPLES", concat!(env!("CARGO_MANIFEST_DIR"), "/src/access/tls/samples"))
    }

    #[test]
    fn connection_strings_of_applications() {
        let mut own = Config::new();
        own.user("netsplit").password("secret").dbname("postgres").ssl_mode(SslMode::Disable);
        for (text, hosts, user, database, tls) in [
            (
                "host=10.0.0.1,10.0.0.2 port=5432 target_session_attrs=primary",
                2,
                "netsplit",
                "postgres",
                SslMode::Disable,
            ),
            (
                "host=vip port=6432 dbname=shop user=app sslmode=verify-full sslrootcert='SAMPLES/root.crt'",
                1,
                "app",
                "shop",
                SslMode::Require,
            ),
            (
                "postgresql://app:x@a:1,b:2,c:3/shop?target_session_attrs=read-write&gssencmode=disable",
                3,
                "app",
                "shop",
                SslMode::Disable,
            ),
            ("postgres://vip", 1, "netsplit", "postgres", SslMode::Disable),
            (
                "host = vip user = 'app' sslmode = verify-full sslrootcert = 'SAMPLES/root.crt' dbname=shop",
                1,
                "app",
                "shop",
                SslMode::Require,
            ),
            (
                "host=vip keepalives_count=3 require_auth=scram-sha-256 requirepeer=postgres gsslib=gssapi gssdelegation=0 \
                 sslmode='allow' sslsni=0 sslcertmode=disable sslcrldir=/x",
                1,
                "netsplit",
                "postgres",
                SslMode::Prefer,
            ),
            (
                "postgres://a/shop?ssl_min_protocol_version=TLSv1.2&ssl_max_protocol_version=TLSv1.3&sslmode=verify-ca&\
                 sslrootcert=SAMPLES/root.crt&sslcert=SAMPLES/v1.crt&sslkey=SAMPLES/pkcs8-aes.key&sslpassword=s%65cret",
                1,
                "netsplit",
                "shop",
                SslMode::Require,
            ),
        ] {
            let (config, ..) = client(&with_samples(text), &own, None).expect(text);
            let read =
                (config.get_hosts().len(), config.get_user(), config.get_dbname(), config.get_ssl_mode());
            assert_eq!(read, (hosts, Some(user), Some(database), tls), "{text}");
            assert_eq!(config.get_connect_timeout(), Some(&CONNECT));
        }
        for (text, why) in [
            ("host=a nonsense=1", "nonsense"),
            ("host=a sslmode=verify-ca sslrootcert=/none.crt", "/none.crt does not exist"),
            ("hostaddr=10.0.0.1 sslmode=verify-full sslrootcert='SAMPLES/root.crt'", "needs `host`"),
            (
                "host=a sslmode=require sslcert='SAMPLES/v1.crt' sslkey='SAMPLES/pkcs8-aes.key' sslpassword=guess",
                "pkcs8-aes.key cannot be read: the password of the key is wrong",
            ),
            ("host=a,b port=1,2,3", "one port for all hosts"),
            ("host=a sslmode=require sslcert=/dev/null sslkey='/none.key'", "/none.key cannot be read"),
            (
                "postgres://a/shop?sslmode=require&sslcert=%2Fdev%2Fnull&sslkey=%2Fnone%20at%20all.pem",
                "/none at all.pem cannot be read",
            ),
        ] {
            let rejected = client(&with_samples(text), &own, None).err().expect(text);
            assert!(rejected.contains("[client]") && rejected.contains(why), "{rejected}");
        }
        own.ssl_mode(SslMode::Require);
        let (config, ..) = client("host=pooler", &own, None).expect("a good string");
        assert_eq!(config.get_ssl_mode(), SslMode::Prefer, "as libpq");
    }

    #[test]
    fn each_host_is_tried_alone_with_all_settings() {
        let login = "user=app password=x dbname=shop options=-cstatement_timeout=1s application_name=shop";
        let rest = format!("{login} sslmode=require target_session_attrs=read-write tcp_user_timeout=3");
        for (hosts, each) in [
            ("host=a,b port=5432", &["host=a port=5432", "host=b port=5432"][..]),
            ("host=a,b port=1,2", &["host=a port=1", "host=b port=2"]),
            (
                "host=a,b hostaddr=10.0.0.1,10.0.0.2",
                &["host=a hostaddr=10.0.0.1", "host=b hostaddr=10.0.0.2"],
            ),
            ("hostaddr=10.0.0.1", &["host=10.0.0.1 hostaddr=10.0.0.1"]),
        ] {
            let read =
                |hosts: &str| format!("{hosts} {rest}").parse::<Config>().expect("a connection string");
            let each: Vec<_> = each.iter().map(|host| read(host)).collect();
            assert_eq!(each_host(&read(hosts)), each, "{hosts}");
        }
    }
}
