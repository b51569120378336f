//! The hosts that a client tries, and how it logs in to them.

use std::{io, net::SocketAddr, time::Duration};

use tokio_postgres::{Config, config};

use super::{Connector, Server};
use netsplit_host::{address_now, lookup_host, with_addresses_now};
use netsplit_model::{
    clients::Patience,
    libpq::{Host, SessionKind},
};

/// How long an application waits for one host, if its connection string does not say it.
pub(crate) const CONNECT: Duration = Duration::from_secs(2);

/// A connection string that is ready for use on this host.
#[derive(Clone)]
pub(crate) struct Destination {
    /// The login. Its hosts, timeouts and `target_session_attrs` are not used.
    pub(crate) login: Config,
    pub(crate) connector: Connector,
    pub(super) hosts: Vec<Host>,
    /// What the password file has for each of the hosts.
    pub(super) passwords: Vec<Option<String>>,
    pub(crate) wanted: SessionKind,
    pub(super) is_balanced: bool,
    /// How long each address may take, the login included. The default is [`CONNECT`].
    pub(crate) patience: Option<Patience>,
    /// Whether it goes on to the next host after an error at which libpq gives up. netsplit's own lists do that.
    pub(crate) tries_all_hosts: bool,
}

impl Destination {
    /// Returns the way to any server at the hosts of `config`, which each have a port.
    pub(crate) fn of(config: &Config, connector: &Connector) -> Self {
        let hosts = config.get_hosts().iter().zip(config.get_ports()).map(|(host, &port)| {
            let name = match host {
                config::Host::Tcp(name) => name.clone(),
                config::Host::Unix(folder) => folder.display().to_string(),
            };
            Host { name, address: None, port }
        });
        Self {
            login: config.clone(),
            connector: connector.clone(),
            hosts: hosts.collect(),
            passwords: Vec::new(),
            wanted: SessionKind::Any,
            is_balanced: false,
            patience: config.get_connect_timeout().map(|limit| Patience(Some(*limit))),
            tries_all_hosts: true,
        }
    }

    /// Returns the way with the same login to any server at this address.
    pub(crate) fn at(self, address: SocketAddr) -> Self {
        let host = Host { name: address.ip().to_string(), address: None, port: address.port() };
        let login = self.login_elsewhere();
        Self { login, hosts: vec![host], passwords: Vec::new(), wanted: SessionKind::Any, ..self }
    }

    /// Returns the login for a server of the inventory that the string does not name, such as the leader after a run. A cluster's nodes
    /// have the same passwords.
    pub(crate) fn login_elsewhere(&self) -> Config {
        let mut login = self.login.clone();
        if let Some(password) = self.passwords.iter().flatten().next() {
            login.password(password);
        }
        login
    }

    /// Returns the hosts in the order for one connection.
    pub(crate) fn each_host(&self) -> Vec<(Host, Config)> {
        self.ordered(self.hosts_in_order())
    }

    /// Returns the hosts in the order of the string, each with its login, and with today's addresses of pods.
    pub(super) fn hosts_in_order(&self) -> Vec<(Host, Config)> {
        let with_login = |(place, host): (usize, &Host)| {
            let mut login = self.login.clone();
            if let Some(Some(password)) = self.passwords.get(place) {
                login.password(password);
            }
            let (name, address) = (with_addresses_now(&host.name), host.address.map(address_now));
            (Host { name, address, port: host.port }, login)
        };
        self.hosts.iter().enumerate().map(with_login).collect()
    }

    /// Returns the servers of one host, in the order for one connection. A name can have several addresses.
    pub(crate) async fn servers_of(&self, host: &Host) -> io::Result<Vec<Server>> {
        if host.is_socket() {
            return Ok(vec![Server::Unix(format!("{}/.s.PGSQL.{}", host.name, host.port))]);
        }
        let addresses = match host.address {
            Some(address) => vec![(address, host.port).into()],
            None => lookup_host(&host.name, host.port).await?,
        };
        let servers = addresses.into_iter().map(|address| Server::Tcp { name: host.name.clone(), address });
        Ok(self.ordered(servers.collect()))
    }

    fn ordered<T>(&self, mut all: Vec<T>) -> Vec<T> {
        if self.is_balanced {
            fastrand::shuffle(&mut all);
        }
        all
    }
}
