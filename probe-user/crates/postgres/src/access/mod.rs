//! How this host reaches the cluster's servers: certificates and logins. They come from the inventory, from the configuration of this
//! host's Patroni, or from libpq's password file, and never leave the host.

mod connect;
#[cfg(test)]
pub(crate) mod fake_server;
mod haproxy;
mod http;
mod observer_http;
mod owner;
mod passfile;
mod patroni;
mod python;
#[cfg(test)]
mod tests;

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use reqwest::{Method, RequestBuilder};

use crate::tls::Tls;
use connect::OwnLogin;
pub(crate) use connect::{
    CONNECT, ConnectError, Connected, Destination, Operator, PostgresLogin, Reconnect, ReportedRole,
    SYSTEM_AUTHORITIES, SecondAttempt, Server, Stream, UnusableMethod, as_observer, connect, greet,
    names_user, of_description, of_program, only_host, plain_socket, route, user_in,
};
pub(crate) use haproxy::{HaproxyFiles, haproxy_files};
use http::HttpAccess;
pub use http::probe_client;
pub(crate) use http::{UNVERIFIED, http, login, rest_certificates, rest_password};
use netsplit_host::{ConfigError, PatroniConfig};
pub(crate) use observer_http::ObserverHttp;
pub(crate) use owner::{Owner, as_owner, connect_to_socket};
pub(crate) use passfile::password_of_user;
pub(crate) use patroni::Patroni;

use crate::system::has_patroni;
use netsplit_base::errors::in_a_line;
use netsplit_host::{is_here, is_own, socket_address_now};
use netsplit_protocol::paths::ClientRoute;
use netsplit_spec::{
    cluster::{Inventory, Node},
    endpoint::HttpEndpoint,
};

/// The `application_name` of the sessions that observers keep.
pub(crate) const OBSERVER: &str = "netsplit-observer";

/// The certificates and logins with which this host reaches the cluster's servers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Access {
    rest: HttpAccess,
    etcd: HttpAccess,
    /// The token of the last login to etcd, or `None` before the first. All requests share it.
    pub(crate) etcd_token: Arc<Mutex<Option<String>>>,
    /// For every PostgreSQL.
    own: OwnLogin,
    /// The connection string of the applications, if only their login works over the network.
    of_applications: Option<String>,
    /// The connection string that netsplit has made itself, because the inventory has none.
    own_route: Option<String>,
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
        let mut troubles = Vec::new();
        let patroni = match patroni_here(cluster) {
            Some(Ok(patroni)) => patroni,
            Some(Err(error)) if needed => {
                troubles.push(in_a_line(&error));
                Patroni::configured(PatroniConfig::default())
            }
            _ => Patroni::configured(PatroniConfig::default()),
        };
        Self::beside(&patroni, cluster, troubles)
    }

    fn beside(patroni: &Patroni, cluster: &Inventory, mut troubles: Vec<String>) -> Self {
        // A host that has only etcd or `HAProxy` needs no login.
        let nodes = cluster.nodes.iter().map(|node| &node.transport);
        let is_watched_from = nodes.chain([cluster.observed_from()]).any(is_here);
        let is_written_from = is_here(cluster.written_from());
        let rest = HttpAccess::to_rest(cluster, patroni, &mut troubles);
        let etcd = HttpAccess::to_etcd(cluster, patroni, &mut troubles);
        let own = OwnLogin::of(cluster, patroni);
        troubles.extend(own.refusal.clone());
        let needs_login = is_watched_from || !names_user(&cluster.written_to());
        if own.login.user().is_none() && needs_login {
            let help = if is_watched_from {
                "add [postgres] with `user`, `password` and `database` to the inventory"
            } else {
                "name a `user` in `connect` of [client]"
            };
            troubles.push(format!("no login for PostgreSQL is known on this host: {help}"));
        }
        // Operators give the superuser no password. It logs in at the Unix socket, as the system's user of the same name.
        let is_only_local =
            !cluster.pods().is_empty() && !own.login.has_password() && !own.login.connector.has_certificate();
        Self {
            of_applications: Some(cluster.written_to())
                .filter(|connect| is_only_local && names_user(connect)),
            rest,
            etcd,
            etcd_token: Arc::default(),
            own,
            own_route: cluster.client.is_none().then(|| cluster.written_to()),
            is_admitted_by_name: cluster.dns_of_lab().is_some(),
            troubles: if is_watched_from || is_written_from { troubles } else { Vec::new() },
        }
    }

    /// Returns a node's REST API, for requests without a secret.
    pub(crate) fn rest(&self, node: &Node) -> RestApi {
        let address = SocketAddr::new(node.rest_address.unwrap_or(node.address), node.rest_port);
        RestApi { address, tls: self.rest.tls.clone() }
    }

    /// Returns the settings of an HTTP client for these requests.
    pub(crate) fn rest_client(&self) -> reqwest::ClientBuilder {
        http(self.rest.tls.as_ref())
    }

    /// Begins a request to a node's REST API that has the login, and can have a secret in its body. `connecting` limits the wait for the
    /// connection. Fails if netsplit cannot verify the server.
    pub(crate) fn rest_request(
        &self,
        node: &Node,
        method: Method,
        path: &str,
        connecting: Duration,
    ) -> Result<RequestBuilder, String> {
        let tls = self.rest.tls_for_secrets(&node.certified_names()).transpose()?;
        if tls.is_none() {
            self.rest.allow_plain()?;
        }
        let client =
            http(tls.as_ref()).connect_timeout(connecting).build().map_err(|error| in_a_line(&error))?;
        let request = client.request(method, self.rest(node).url(path));
        Ok(match &self.rest.login {
            Some(login) => request.basic_auth(&login.user, Some(&login.password)),
            None => request,
        })
    }

    /// Returns an HTTP client that reaches etcd, and has the login for it.
    pub(crate) fn etcd_client(&self) -> reqwest::Result<ObserverHttp> {
        ObserverHttp::new(&self.etcd)
    }

    /// Returns netsplit's own login for PostgreSQL.
    pub(crate) fn postgres(&self) -> PostgresLogin {
        self.own.login.clone()
    }

    /// Returns the login that works over the network.
    pub(crate) fn over_network(&self) -> PostgresLogin {
        match self.of_applications.as_deref().map(|connect| self.client(connect)) {
            Some(Ok((applications, _))) => applications.login_elsewhere(),
            _ => self.postgres(),
        }
    }

    /// Returns the same for an observer.
    pub(crate) fn of_observer(&self) -> PostgresLogin {
        let mut login = self.over_network().named(OBSERVER);
        login.connector.is_of_observer = true;
        login
    }

    /// Reads an application's connection string. If it names no user, the client has netsplit's own login, and its certificate.
    pub(crate) fn client(&self, text: &str) -> Result<(Destination, Option<String>), String> {
        let (mut to, no_password) = connect::client(text, &self.own, Operator::of_this_process())?;
        to.tries_all_hosts = self.own_route.as_deref() == Some(text);
        Ok((to, no_password))
    }

    /// Reads the same for `netsplit paths`.
    pub(crate) fn described_client(&self, text: &str, cluster: &Inventory) -> Result<ClientRoute, String> {
        // Only in a lab is netsplit's own login that of the applications, and only until the inventory names another.
        let is_of_applications = self.own.is_lab && !names_user(&cluster.written_to());
        connect::described(text, is_of_applications.then_some(&self.own), Operator::of_this_process())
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

/// Returns a Patroni on this machine, preferably the one on this host itself. If the first node's container is stopped, the next node has
/// the same logins. The inventory of a lab has all of them.
fn patroni_here(cluster: &Inventory) -> Option<Result<Patroni, ConfigError>> {
    let has_patroni = has_patroni(cluster) || cluster.is_pair();
    let is_used = |node: &&Node| cluster.lab.is_none() && has_patroni && is_here(&node.transport);
    let mut here: Vec<&Node> = cluster.nodes.iter().filter(is_used).collect();
    here.sort_by_key(|node| !is_own(&node.transport));
    let mut all = here.into_iter().map(Patroni::of);
    let first = all.next()?;
    Some(first.or_else(|error| all.find_map(Result::ok).ok_or(error)))
}
