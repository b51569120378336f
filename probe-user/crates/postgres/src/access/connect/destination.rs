//! The hosts that a client tries, and how it logs in to them.

use std::{io, net::SocketAddr, time::Duration};

use super::{PostgresLogin, Server};
use netsplit_host::{address_now, lookup_host, with_addresses_now};
use netsplit_spec::{
    cluster::Node,
    document::Patience,
    libpq::{Host, SessionKind, Settings},
};

/// How long an application waits for one host, if its connection string does not say it.
pub(crate) const CONNECT: Duration = Duration::from_secs(2);

/// A connection string that is ready for use on this host.
#[derive(Clone)]
pub(crate) struct Destination {
    pub(crate) login: PostgresLogin,
    /// The settings of the string and of its service, with those that came with a borrowed password.
    pub(super) settings: Settings,
    pub(super) hosts: Vec<Host>,
    /// What the password file has for each of the hosts.
    pub(super) passwords: Vec<Option<String>>,
    /// The names of the inventory's nodes.
    pub(super) node_names: Vec<String>,
    pub(crate) wanted: SessionKind,
    pub(super) is_balanced: bool,
    /// How long each address may take, the login included. The default is [`CONNECT`].
    pub(crate) patience: Option<Patience>,
    /// Whether it goes on to the next host after an error at which libpq gives up. netsplit's own lists do that.
    pub(crate) tries_all_hosts: bool,
}

impl Destination {
    /// Returns the way to a node's own PostgreSQL, whatever its role is.
    pub(crate) fn of_node(login: PostgresLogin, node: &Node) -> Self {
        Self {
            login: login.at_node(node),
            settings: Settings::default(),
            hosts: vec![Host { name: node.address.to_string(), address: None, port: node.postgres_port }],
            passwords: Vec::new(),
            node_names: Vec::new(),
            wanted: SessionKind::Any,
            is_balanced: false,
            patience: None,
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
    /// have the same passwords. Under `verify-full`, the certificate must be for a host of the string, or for a node's name.
    pub(crate) fn login_elsewhere(&self) -> PostgresLogin {
        let mut login = self.login.clone();
        if let Some(password) = self.passwords.iter().flatten().next() {
            login = login.with_password(password);
        }
        if let Some(names) = &mut login.connector.names {
            let hosts = self.hosts.iter().filter(|host| !host.is_socket());
            let hosts: Vec<_> = hosts.map(|host| host.name.clone()).collect();
            names.host = hosts.first().cloned();
            names.of_string.extend(hosts);
            names.of_nodes.extend_from_slice(&self.node_names);
        }
        login
    }

    /// Returns the hosts in the order for one connection.
    pub(crate) fn each_host(&self) -> Vec<(Host, PostgresLogin)> {
        self.ordered(self.hosts_in_order())
    }

    /// Returns the hosts in the order of the string, each with its login, and with today's addresses of pods.
    pub(super) fn hosts_in_order(&self) -> Vec<(Host, PostgresLogin)> {
        let with_login = |(place, host): (usize, &Host)| {
            let mut login = self.login.clone();
            if let Some(Some(password)) = self.passwords.get(place) {
                login = login.with_password(password);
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
