//! How netsplit reaches Patroni's REST API, etcd and an application by HTTP, and which servers get a password.
//!
//! **Invariant: a request that can hold a secret goes only to a server that Patroni's own client would accept.** A request without one is
//! verified only by an authority that is named, and no name is compared. So clusters with self-signed certificates can be watched.

use std::{fs, path::PathBuf, sync::Arc};

use reqwest::{
    ClientBuilder,
    dns::{Addrs, Name, Resolve, Resolving},
};

use super::{Operator, Patroni, patroni::host_in};
use crate::{
    discover::endpoints::urls_in,
    tls::{Tls, TlsPaths},
};
use netsplit_base::errors::in_a_line;
use netsplit_host::{PatroniConfig, lookup_host};
use netsplit_node::observe::{ObserveError, http_client};
use netsplit_spec::{
    application::ProbeBy,
    cluster::{Certificates, Inventory, Login, Node},
    endpoint::HttpEndpoint,
};

/// The fix for a server whose certificate netsplit does not accept.
pub(crate) const UNVERIFIED: &str = "name the server's authority as `cacert` in [tls], and add its name to `host_names` of a node or \
    write it in its URL; `insecure = true` in [tls] accepts every certificate";

/// The way to one kind of server, with the login for it.
#[derive(Clone, Debug, Default)]
pub(crate) struct HttpAccess {
    /// For requests without a secret. `None` if the servers speak plain HTTP.
    pub(super) tls: Option<Tls>,
    /// For requests that can hold a secret, or why netsplit sends none. `None` if the servers speak plain HTTP.
    verifying: Option<Result<Tls, String>>,
    /// The hosts of which a certificate must have one, unless it has the server's own name. `None` if names are not compared.
    hosts: Option<Vec<String>>,
    /// Whether Patroni sends the login only by HTTPS.
    needs_tls: bool,
    pub(super) login: Option<Login>,
}

/// What Patroni's own client uses and verifies.
struct Client {
    files: TlsPaths,
    key_password: Option<String>,
    verifies_authority: bool,
    compares_names: bool,
    /// The hosts in Patroni's configuration.
    hosts: Vec<String>,
}

impl HttpAccess {
    /// Returns the way to Patroni's REST API. Adds the files that cannot be used to `troubles`.
    pub(super) fn to_rest(cluster: &Inventory, patroni: &Patroni, troubles: &mut Vec<String>) -> Self {
        let config = &patroni.config;
        let mut access = Self::default();
        if cluster.patroni.https {
            let client = Client {
                files: rest_certificates(config),
                key_password: rest_password(config),
                verifies_authority: patroni.verifies_rest_authority(),
                compares_names: !config.flag("ctl.insecure"),
                hosts: patroni.published_host("restapi").into_iter().collect(),
            };
            access = Self::by_tls(client, cluster.tls.as_ref(), patroni, troubles);
        }
        access.login =
            login(config, "ctl.authentication").or_else(|| login(config, "restapi.authentication"));
        access.needs_tls = access.login.is_some() && config.text("restapi.certfile").is_some();
        access
    }

    /// Returns the same for etcd.
    pub(super) fn to_etcd(cluster: &Inventory, patroni: &Patroni, troubles: &mut Vec<String>) -> Self {
        let config = &patroni.config;
        let is_https = |url: &String| HttpEndpoint::parse(url).is_https();
        let configured = urls_in(config, "etcd3");
        let mut access = Self::default();
        if cluster.etcd_urls().iter().any(is_https) {
            let file = |name| config.file(&format!("etcd3.{name}"));
            // The inventory has the addresses of the hosts that Patroni names.
            let machines = cluster.nodes.iter().chain(&cluster.etcd.on);
            let names = machines.flat_map(Node::certified_names).chain(cluster.etcd.host_names.clone());
            let client = Client {
                files: TlsPaths { cacert: file("cacert"), cert: file("cert"), key: file("key") },
                // Patroni has no password for etcd's key, but [tls] may name the key of the REST API.
                key_password: rest_password(config),
                verifies_authority: true,
                compares_names: true,
                hosts: configured.iter().map(|url| host_in(url)).chain(names).collect(),
            };
            access = Self::by_tls(client, cluster.tls.as_ref(), patroni, troubles);
        }
        access.login.clone_from(&cluster.etcd.login);
        if access.login.is_none() {
            access.login = etcd_login(config);
            let has_tls =
                configured.iter().any(is_https) || config.text("etcd3.protocol").as_deref() == Some("https");
            access.needs_tls = access.login.is_some() && has_tls;
        }
        access
    }

    fn by_tls(
        mut client: Client,
        named: Option<&Certificates>,
        patroni: &Patroni,
        troubles: &mut Vec<String>,
    ) -> Self {
        if let Some(named) = named {
            client.apply(named);
        }
        let TlsPaths { cacert, cert, key } = client.files;
        // Without its certificate, netsplit can still reach servers that do not ask for one.
        let own = Tls::new(&TlsPaths { cacert: None, cert, key }, client.key_password.as_deref());
        let own = own.unwrap_or_else(|error| {
            troubles.push(in_a_line(&error));
            Tls::default()
        });
        if !client.verifies_authority {
            return Self { tls: Some(own.clone()), verifying: Some(Ok(own)), ..Self::default() };
        }
        let is_named = cacert.is_some();
        let verifying = trusting(cacert.or_else(|| patroni.system_authorities()));
        let verifying = verifying.map(|tls| tls.showing_certificate_of(&own));
        let tls = match &verifying {
            Ok(tls) if is_named => tls.clone(),
            Err(why) if is_named => {
                troubles.push(why.clone());
                own
            }
            _ => own,
        };
        // A host without Patroni has no urllib3 to follow.
        let reads_common_name = !patroni.config.has("postgresql") || patroni.reads_common_name();
        let verifying = verifying.map(|tls| if reads_common_name { tls } else { tls.ignoring_common_name() });
        let hosts = client.compares_names.then_some(client.hosts);
        Self { tls: Some(tls), verifying: Some(verifying), hosts, ..Self::default() }
    }

    /// Returns the settings for requests by HTTPS that can hold a secret. `names` are further names of the server.
    pub(super) fn tls_for_secrets(&self, names: &[String]) -> Option<Result<Tls, String>> {
        Some(match (self.verifying.clone()?, &self.hosts) {
            (Ok(tls), Some(hosts)) => Ok(tls.comparing_names(&[hosts, names].concat())),
            (Ok(tls), None) => Ok(tls),
            (Err(why), _) => Err(format!(
                "netsplit cannot verify the server, so it does not log in: {why}; name the server's authority as `cacert` in [tls]"
            )),
        })
    }

    /// Fails if the login must not go by plain HTTP.
    pub(super) fn allow_plain(&self) -> Result<(), String> {
        if self.needs_tls {
            return Err("Patroni sends its password to this server only by HTTPS, and the inventory says HTTP; run `netsplit \
                        discover` again, or correct `https` in [patroni] and `endpoints` in [etcd]"
                .to_owned());
        }
        Ok(())
    }
}

impl Client {
    /// Replaces what the inventory's `[tls]` names.
    fn apply(&mut self, named: &Certificates) {
        if named.cert.is_some() {
            self.files.cert.clone_from(&named.cert);
            self.files.key.clone_from(&named.key);
        }
        if named.cacert.is_some() {
            self.files.cacert.clone_from(&named.cacert);
            self.verifies_authority = true;
        }
        if named.insecure {
            self.verifies_authority = false;
        }
    }
}

fn trusting(authorities: Option<PathBuf>) -> Result<Tls, String> {
    let cacert = authorities.ok_or("no authority is named, and the system has none")?;
    Tls::new(&TlsPaths { cacert: Some(cacert), ..TlsPaths::default() }, None)
        .map_err(|error| in_a_line(&error))
}

/// Resolves a name for the place of the thread that sends the request.
struct Resolver;

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move { Ok(Box::new(lookup_host(name.as_str(), 0).await?.into_iter()) as Addrs) })
    }
}

/// Returns the settings of every HTTP client.
pub(crate) fn http(tls: Option<&Tls>) -> ClientBuilder {
    let builder = http_client().dns_resolver(Arc::new(Resolver));
    match tls {
        Some(tls) => builder.tls_backend_preconfigured(tls.config()),
        None => builder,
    }
}

/// Returns the settings of the HTTP client that probes an application. Any part of a URL can be a secret, so the client verifies the
/// server's authority and name. It also trusts `cacert` of `[tls]`.
pub fn probe_client(cluster: &Inventory, probe: Option<&ProbeBy>) -> Result<ClientBuilder, ObserveError> {
    let named = cluster.tls.clone().unwrap_or_default();
    let is_https = matches!(probe, Some(ProbeBy::Url(url)) if HttpEndpoint::parse(url).is_https());
    if !is_https || named.insecure {
        return Ok(http(Some(&Tls::default())));
    }
    let tls = tls_of_probe(&named, Operator::of_this_process()).ok_or_else(|| {
        ObserveError::Client(
            "netsplit cannot verify the server of the probe, because it finds no authority on the probe's host; name one as \
             `cacert` in [tls], or in the variable SSL_CERT_FILE"
                .to_owned(),
        )
    })?;
    Ok(http(Some(&tls)))
}

/// The probe's host may lack the file of `[tls]`.
fn tls_of_probe(named: &Certificates, operator: &Operator) -> Option<Tls> {
    let files = operator.system_authorities().into_iter().chain(named.cacert.clone());
    let authorities: Vec<_> = files.flat_map(fs::read_to_string).collect();
    Some(Tls::default().trusting(&authorities.join("\n")).ok()?.comparing_names(&[]))
}

/// Returns the files that Patroni's own requests to other members use.
pub(crate) fn rest_certificates(config: &PatroniConfig) -> TlsPaths {
    // A server that asks for certificates accepts those of the members.
    let (cert, key) = match config.file("ctl.certfile") {
        Some(cert) => (Some(cert), config.file("ctl.keyfile")),
        None if config.text("restapi.verify_client").is_some_and(|word| word != "none") => {
            (config.file("restapi.certfile"), config.file("restapi.keyfile"))
        }
        None => (None, None),
    };
    TlsPaths { cacert: config.file("ctl.cacert").or_else(|| config.file("restapi.cafile")), cert, key }
}

/// Returns the password of the key among these files.
pub(crate) fn rest_password(config: &PatroniConfig) -> Option<String> {
    let section = if config.text("ctl.certfile").is_some() { "ctl" } else { "restapi" };
    config.text(&format!("{section}.keyfile_password"))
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
