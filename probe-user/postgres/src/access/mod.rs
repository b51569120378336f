//! How this host reaches the cluster's servers: certificates and logins. They come from the inventory, from the configuration of this
//! host's Patroni, or from libpq's password file, and never leave the host.

mod connect;
#[cfg(test)]
pub(crate) mod fake_server;
mod haproxy;
mod observer_http;
mod owner;
mod passfile;

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use tokio_postgres::{
    Config,
    config::{ChannelBinding, SslMode},
};

pub(crate) use connect::{
    CONNECT, ConnectError, Connected, Connector, Destination, Operator, Reconnect, ReportedRole,
    SYSTEM_AUTHORITIES, SecondAttempt, Server, Stream, UnusableMethod, as_observer, connect, connector,
    greet, names_user, of_description, of_program, only_host, plain_socket, route,
};
pub(crate) use haproxy::{HaproxyFiles, haproxy_files};
use netsplit_host::{ConfigError, PatroniConfig};
use netsplit_tls::{Tls, TlsError};
pub(crate) use observer_http::ObserverHttp;
pub(crate) use owner::{Owner, as_owner, connect_to_socket};

use crate::system::has_patroni;
use netsplit_host::{is_here, is_own, lookup_host, socket_address_now};
use netsplit_model::{
    causes::in_a_line,
    cluster::{Certificates, Inventory, Login, Node},
    endpoint::HttpEndpoint,
    paths::ClientRoute,
};

/// The section of Patroni's configuration with its own login for PostgreSQL.
const SUPERUSER: &str = "postgresql.authentication.superuser";

/// The `application_name` of the sessions that observers keep.
pub(crate) const OBSERVER: &str = "netsplit-observer";

/// The certificates and logins with which this host reaches the cluster's servers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Access {
    /// For Patroni's REST API; `None` if it is served by HTTP.
    rest: Option<Tls>,
    /// For requests to Patroni that change something.
    pub(crate) rest_login: Option<Login>,
    /// For etcd; `None` if it is served by HTTP.
    etcd: Option<Tls>,
    pub(crate) etcd_login: Option<Login>,
    /// The token of the last login to etcd, or `None` before the first. All requests share it.
    pub(crate) etcd_token: Arc<Mutex<Option<String>>>,
    /// For every PostgreSQL, without a host.
    postgres: Config,
    /// The certificates of that login, if Patroni's configuration names some.
    postgres_tls: Option<Tls>,
    /// The connection string of the applications, if only their login works over the network.
    of_applications: Option<String>,
    /// The connection string that netsplit has made itself, because the inventory has none.
    own_route: Option<String>,
    is_lab: bool,
    /// Whether `pg_hba.conf` is known to admit the clients by their hosts' names. A refusal is then a failed look-up, and no wrong login.
    pub(crate) is_admitted_by_name: bool,
    /// What is missing, in words.
    pub(crate) troubles: Vec<String>,
}

impl Access {
    /// Reads what the inventory does not say from the configuration of this host's Patroni.
    pub(crate) fn of(cluster: &Inventory) -> Self {
        if !cluster.profile().has("[postgres]") {
            return Self::default();
        }
        let with_tls = cluster.etcd_urls().iter().any(|url| HttpEndpoint::parse(url).is_https());
        let needed = cluster.postgres.is_none() || with_tls || cluster.patroni.https;
        // A host that has only etcd or `HAProxy` needs no login.
        let nodes = cluster.nodes.iter().map(|node| &node.transport);
        let is_watched_from = nodes.chain([cluster.observed_from()]).any(is_here);
        let is_written_from = is_here(cluster.written_from());
        let mut troubles = Vec::new();
        let config = match config_here(cluster) {
            Some(Ok(config)) => config,
            Some(Err(error)) if needed => {
                troubles.push(in_a_line(&error));
                PatroniConfig::default()
            }
            _ => PatroniConfig::default(),
        };
        let mut tls = |used: bool, files: Certificates, password: Option<String>| -> Option<Tls> {
            let made = used.then(|| Tls::with(&files, password.as_deref(), Vec::new()))?;
            // Without its certificate, netsplit can still reach servers that do not ask for a certificate.
            Some(made.unwrap_or_else(|error: TlsError| {
                troubles.push(in_a_line(&error));
                Tls::default()
            }))
        };
        let named_or = |own| cluster.tls.clone().unwrap_or(own);
        let rest = tls(cluster.patroni.https, named_or(rest_certificates(&config)), rest_password(&config));
        // Patroni has no password for etcd's key, but [tls] may name the key of the REST API.
        let etcd = tls(with_tls, named_or(etcd_certificates(&config)), rest_password(&config));
        let files = superuser_certificates(&config);
        let is_used = cluster.postgres.is_none() && files != Certificates::default();
        let postgres_tls = tls(is_used, files, config.text(&format!("{SUPERUSER}.sslpassword")));
        let postgres = postgres(cluster, &config);
        let needs_login = is_watched_from || !names_user(&cluster.written_to());
        if postgres.get_user().is_none() && needs_login {
            let help = if is_watched_from {
                "add [postgres] with `user`, `password` and `database` to the inventory"
            } else {
                "name a `user` in `connect` of [client]"
            };
            troubles.push(format!("no login for PostgreSQL is known on this host: {help}"));
        }
        // Operators give the superuser no password. It logs in at the Unix socket, as the system's user of the same name.
        let is_only_local =
            !cluster.pods().is_empty() && postgres.get_password().is_none() && postgres_tls.is_none();
        Self {
            of_applications: Some(cluster.written_to())
                .filter(|connect| is_only_local && names_user(connect)),
            rest,
            rest_login: login(&config, "ctl.authentication")
                .or_else(|| login(&config, "restapi.authentication")),
            etcd,
            etcd_login: cluster.etcd.login.clone().or_else(|| etcd_login(&config)),
            etcd_token: Arc::default(),
            postgres,
            postgres_tls,
            own_route: cluster.client.is_none().then(|| cluster.written_to()),
            is_lab: cluster.lab.is_some(),
            is_admitted_by_name: cluster.dns_of_lab().is_some(),
            troubles: if is_watched_from || is_written_from { troubles } else { Vec::new() },
        }
    }

    /// Returns a node's REST API.
    pub(crate) fn rest(&self, node: &Node) -> RestApi {
        let address = SocketAddr::new(node.rest_address.unwrap_or(node.address), node.rest_port);
        RestApi { address, tls: self.rest.clone() }
    }

    /// Returns the settings of an HTTP client that reaches Patroni.
    pub(crate) fn rest_client(&self) -> reqwest::ClientBuilder {
        http(self.rest.as_ref())
    }

    /// Returns an HTTP client that reaches etcd.
    pub(crate) fn etcd_client(&self) -> reqwest::Result<ObserverHttp> {
        ObserverHttp::new(self.etcd.as_ref())
    }

    /// Returns the login for PostgreSQL, without a host.
    pub(crate) fn postgres(&self) -> Config {
        self.postgres.clone()
    }

    /// Returns the login that works over the network, without a host, and its connector.
    pub(crate) fn over_network(&self) -> (Config, Connector) {
        match self.of_applications.as_deref().map(|connect| self.client(connect)) {
            Some(Ok((applications, _))) => (applications.login_elsewhere(), applications.connector),
            _ => (self.postgres(), self.postgres_tls.as_ref().map_or_else(connector, Connector::new)),
        }
    }

    /// Returns the same for an observer.
    pub(crate) fn of_observer(&self) -> (Config, Connector) {
        let (mut login, mut connector) = self.over_network();
        login.application_name(OBSERVER);
        connector.is_of_observer = true;
        (login, connector)
    }

    /// Reads an application's connection string. If it names no user, the client has netsplit's own login, and its certificate.
    pub(crate) fn client(&self, text: &str) -> Result<(Destination, Option<String>), String> {
        let tls = self.postgres_tls.as_ref().filter(|tls| tls.has_certificate());
        let own = connect::Own { login: &self.postgres, tls, is_lab: self.is_lab };
        let (mut to, no_password) = connect::client(text, &own, Operator::of_this_process())?;
        to.tries_all_hosts = self.own_route.as_deref() == Some(text);
        Ok((to, no_password))
    }

    /// Reads the same for `netsplit paths`.
    pub(crate) fn described_client(&self, text: &str, cluster: &Inventory) -> Result<ClientRoute, String> {
        let own = connect::Own { login: &self.postgres, tls: None, is_lab: self.is_lab };
        // Only in a lab is netsplit's own login that of the applications, and only until the inventory names another.
        let is_of_applications = self.is_lab && !names_user(&cluster.written_to());
        connect::described(text, is_of_applications.then_some(&own), Operator::of_this_process())
    }
}

/// Patroni's REST API on one node.
#[derive(Clone, Debug)]
pub(crate) struct RestApi {
    /// Its address in the inventory.
    pub(crate) address: SocketAddr,
    /// `None` for HTTP.
    pub(crate) tls: Option<Tls>,
}

impl RestApi {
    pub(crate) fn url(&self, path: &str) -> String {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        format!("{scheme}://{}{path}", socket_address_now(self.address))
    }
}

/// Resolves a name for the place of the thread that sends the request.
struct Resolver;

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move { Ok(Box::new(lookup_host(name.as_str(), 0).await?.into_iter()) as Addrs) })
    }
}

/// With a proxy from the environment, requests would go to the proxy, not to the cluster.
pub(crate) fn http(tls: Option<&Tls>) -> reqwest::ClientBuilder {
    let builder = reqwest::Client::builder().no_proxy().dns_resolver(Arc::new(Resolver));
    match tls {
        Some(tls) => builder.use_preconfigured_tls(tls.config()),
        None => builder,
    }
}

/// Returns the settings of the HTTP client that probes an application. It accepts every certificate.
pub fn probe_client() -> reqwest::ClientBuilder {
    http(Some(&Tls::default()))
}

/// Reads the configuration of a Patroni on this machine, preferably of the one on this host itself. If the first node's container is
/// stopped, the next node has the same logins. The inventory of a lab has all of them.
fn config_here(cluster: &Inventory) -> Option<Result<PatroniConfig, ConfigError>> {
    let has_patroni = has_patroni(cluster) || cluster.is_pair();
    let is_used = |node: &&Node| cluster.lab.is_none() && has_patroni && is_here(&node.transport);
    let mut here: Vec<&Node> = cluster.nodes.iter().filter(is_used).collect();
    here.sort_by_key(|node| !is_own(&node.transport));
    let mut configs = here.into_iter().map(PatroniConfig::of);
    let first = configs.next()?;
    Some(first.or_else(|error| configs.find_map(Result::ok).ok_or(error)))
}

/// Returns the files that Patroni's own requests to other members use.
pub(crate) fn rest_certificates(config: &PatroniConfig) -> Certificates {
    let verified = !config.flag("ctl.insecure");
    let cacert = || config.file("ctl.cacert").or_else(|| config.file("restapi.cafile"));
    // A server that asks for certificates accepts those of the members.
    let (cert, key) = match config.file("ctl.certfile") {
        Some(cert) => (Some(cert), config.file("ctl.keyfile")),
        None if config.text("restapi.verify_client").is_some_and(|word| word != "none") => {
            (config.file("restapi.certfile"), config.file("restapi.keyfile"))
        }
        None => (None, None),
    };
    Certificates { cacert: if verified { cacert() } else { None }, cert, key }
}

/// Returns the password of the key among these files.
pub(crate) fn rest_password(config: &PatroniConfig) -> Option<String> {
    let section = if config.text("ctl.certfile").is_some() { "ctl" } else { "restapi" };
    config.text(&format!("{section}.keyfile_password"))
}

/// Returns the files of Patroni's own login. As in libpq, a missing certificate is no mistake.
fn superuser_certificates(config: &PatroniConfig) -> Certificates {
    let file = |name| config.file(&format!("{SUPERUSER}.{name}")).filter(|file| file.exists());
    let mode = config.text(&format!("{SUPERUSER}.sslmode"));
    let verifies = matches!(mode.as_deref(), Some("require" | "verify-ca" | "verify-full"));
    Certificates {
        cacert: file("sslrootcert").filter(|_| verifies),
        cert: file("sslcert"),
        key: file("sslkey"),
    }
}

fn etcd_certificates(config: &PatroniConfig) -> Certificates {
    Certificates {
        cacert: config.file("etcd3.cacert"),
        cert: config.file("etcd3.cert"),
        key: config.file("etcd3.key"),
    }
}

/// Returns Patroni's login for etcd. If it names etcd by a URL, only the login in this URL counts.
fn etcd_login(config: &PatroniConfig) -> Option<Login> {
    let Some(url) = config.text("etcd3.proxy").or_else(|| config.text("etcd3.url")) else {
        return login(config, "etcd3");
    };
    let endpoint = HttpEndpoint::parse_configured(&url);
    // Without a scheme, it is no URL.
    endpoint.scheme?;
    let (user, password) = endpoint.user_and_password()?;
    Some(Login { user: user.to_owned(), password: password.to_owned() })
}

pub(crate) fn login(config: &PatroniConfig, section: &str) -> Option<Login> {
    let part = |part| config.text(&format!("{section}.{part}"));
    Some(Login { user: part("username")?, password: part("password")? })
}

fn postgres(cluster: &Inventory, config: &PatroniConfig) -> Config {
    let mut to = Config::new();
    // As libpq does. A lab's servers have no TLS, so asking for it would only cost time.
    let usual = if cluster.lab.is_some() { SslMode::Disable } else { SslMode::Prefer };
    to.application_name("netsplit").ssl_mode(usual);
    if let Some(named) = &cluster.postgres {
        to.user(&named.user).password(&named.password).dbname(&named.database);
        return to;
    }
    let part = |part| config.text(&format!("{SUPERUSER}.{part}"));
    to.dbname("postgres");
    if config.has("postgresql") || !has_patroni(cluster) {
        to.user(part("username").unwrap_or_else(|| "postgres".to_owned()));
    }
    if let Some(password) = part("password") {
        to.password(password);
    }
    to.ssl_mode(match part("sslmode").as_deref() {
        None | Some("allow" | "prefer") => usual,
        Some("disable") => SslMode::Disable,
        Some(_) => SslMode::Require,
    });
    if part("channel_binding").as_deref() == Some("require") {
        to.channel_binding(ChannelBinding::Require);
    }
    to
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_model::cluster::{Client, Observer, Target, Timings};

    #[test]
    fn logins_come_from_the_inventory_or_else_from_patroni() {
        let mut cluster = Inventory::parse(netsplit_fakes::host::INVENTORY, "x.toml").expect("an inventory");
        let patroni = PatroniConfig::parsed(
            "postgresql: {authentication: {superuser: {username: admin, password: x, sslmode: verify-ca}}}",
            &[],
        );
        let named = postgres(&cluster, &patroni);
        assert_eq!((named.get_user(), named.get_ssl_mode()), (Some("postgres"), SslMode::Disable));
        cluster.lab = None;
        assert_eq!(postgres(&cluster, &patroni).get_ssl_mode(), SslMode::Prefer, "as libpq, without a lab");
        cluster.postgres = None;
        let own = postgres(&cluster, &patroni);
        assert_eq!((own.get_user(), own.get_password()), (Some("admin"), Some(&b"x"[..])));
        assert_eq!((own.get_dbname(), own.get_ssl_mode()), (Some("postgres"), SslMode::Require));
        assert_eq!(postgres(&cluster, &PatroniConfig::default()).get_user(), None);
        for (superuser, expected) in [
            ("username: admin", SslMode::Prefer),
            ("sslmode: allow", SslMode::Prefer),
            ("sslmode: disable", SslMode::Disable),
            ("sslmode: require", SslMode::Require),
        ] {
            let text = format!("postgresql: {{authentication: {{superuser: {{{superuser}}}}}}}");
            let seen = postgres(&cluster, &PatroniConfig::parsed(&text, &[])).get_ssl_mode();
            assert_eq!(seen, expected, "{superuser}");
        }
    }

    #[test]
    fn a_host_with_only_the_client_needs_only_the_login_of_the_client() {
        let elsewhere = |name: &str| format!("ssh:{name}").parse().expect("a target");
        for (connect, observer, is_missing) in [
            ("host=10.0.0.9 user=app password=x", elsewhere("db1"), false),
            ("postgres://app:x@10.0.0.9/shop", elsewhere("db1"), false),
            ("host=10.0.0.9", elsewhere("db1"), true),
            ("host=10.0.0.9 user=app", Target::Local, true),
        ] {
            let node = Node::new("db1", elsewhere("db1"), [10, 0, 0, 1].into());
            let cluster = Inventory {
                observer: Some(Observer { transport: observer }),
                client: Some(Client { connect: connect.to_owned(), from: Some(Target::Local) }),
                ..Inventory::new("main", Timings::DEFAULT, vec![node])
            };
            let troubles = Access::of(&cluster).troubles;
            assert_eq!(!troubles.is_empty(), is_missing, "{connect}: {troubles:?}");
        }
    }

    #[test]
    fn a_stopped_container_hides_no_login() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("patroni.yml");
        std::fs::write(&file, "postgresql: {authentication: {superuser: {username: admin}}}")
            .expect("a file");
        let node = |name: &str, place: &str, last| {
            Node::new(name, place.parse().expect("a target"), [10, 0, 0, last].into())
        };
        let stopped = node("pg1", "container:netsplit-there-is-none-of-this-name", 1);
        let next = node("pg2", "netns:netsplit-there-is-none-of-this-name", 2);
        let next = Node { patroni_config: Some(file), ..next };
        for (nodes, user, troubles) in
            [(vec![stopped.clone(), next], Some("admin"), 0), (vec![stopped], None, 2)]
        {
            let access = Access::of(&Inventory::new("main", Timings::DEFAULT, nodes));
            assert_eq!((access.postgres.get_user(), access.troubles.len()), (user, troubles), "{access:?}");
        }
    }

    #[test]
    fn patroni_s_passwords_open_its_keys() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let samples = concat!(env!("CARGO_MANIFEST_DIR"), "/../tls/src/samples");
        let (cert, key) = (format!("'{samples}/v1.crt'"), format!("'{samples}/pkcs8-aes.key'"));
        let node =
            Node::new("pg1", "netns:netsplit-there-is-none".parse().expect("a target"), [10, 0, 0, 1].into());
        let node = Node { patroni_config: Some(file.path().to_owned()), ..node };
        let mut cluster = Inventory::new("main", Timings::DEFAULT, vec![node]);
        cluster.patroni.https = true;
        for (section, password, troubles) in
            [("ctl", "secret", 0), ("restapi", "secret", 0), ("ctl", "guess", 2)]
        {
            let text = format!(
                "{section}: {{verify_client: required, certfile: {cert}, keyfile: {key}, keyfile_password: {password}}}\n\
                 postgresql: {{authentication: {{superuser: {{sslcert: {cert}, sslkey: {key}, sslpassword: {password}}}}}}}"
            );
            std::fs::write(&file, text).expect("a file");
            let access = Access::of(&cluster);
            let shown = [&access.rest, &access.postgres_tls]
                .map(|tls| tls.as_ref().is_some_and(Tls::has_certificate));
            assert_eq!(
                (access.troubles.len(), shown),
                (troubles, [troubles == 0; 2]),
                "{:?}",
                access.troubles
            );
        }
    }

    #[test]
    fn members_show_their_own_certificates_if_the_servers_ask_for_some() {
        let files = |text: &str| {
            let Certificates { cacert, cert, key } = rest_certificates(&PatroniConfig::parsed(text, &[]));
            [cacert, cert, key].map(|file| file.map_or_default(|file| file.display().to_string()))
        };
        let server = "certfile: s.crt, keyfile: s.key, cafile: ca";
        assert_eq!(files(&format!("restapi: {{{server}}}")), ["ca", "", ""]);
        assert_eq!(
            files(&format!("restapi: {{{server}, verify_client: required}}")),
            ["ca", "s.crt", "s.key"]
        );
        let own = "ctl: {insecure: on, certfile: c.pem}";
        assert_eq!(files(&format!("restapi: {{{server}}}\n{own}")), ["", "c.pem", ""]);
    }
}
