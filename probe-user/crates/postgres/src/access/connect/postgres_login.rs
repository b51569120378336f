//! A login for PostgreSQL as one value.
//!
//! **Invariant: a password does not leave the conditions under which it may be sent.** Other modules cannot read it from a login.

use std::fmt;

use tokio_postgres::{Config, config::SslMode};

use super::{Connector, connector};
use netsplit_protocol::paths::Fingerprint;
use netsplit_spec::cluster::Node;

/// A user, a password, and what a server must prove before it gets the password. It has no host.
#[derive(Clone)]
pub(crate) struct PostgresLogin {
    pub(in crate::access) config: Config,
    pub(crate) connector: Connector,
}

/// The names that count under `verify-full`.
#[derive(Clone, Default)]
pub(super) struct Names {
    /// The name that replaces the server's own, at a server that the connection string does not name.
    pub(super) host: Option<String>,
    /// The other hosts of the connection string.
    pub(super) of_string: Vec<String>,
    /// The names of the nodes that may answer. Behind a proxy, that is each node.
    pub(super) of_nodes: Vec<String>,
}

/// Has no user and no password, and libpq's defaults.
impl Default for PostgresLogin {
    fn default() -> Self {
        Self { config: Config::new(), connector: connector() }
    }
}

impl fmt::Debug for PostgresLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PostgresLogin").field(&self.user()).finish()
    }
}

impl PostgresLogin {
    /// Returns a login without a password and without TLS.
    pub(crate) fn plain(user: &str, database: &str) -> Self {
        let mut login = Self::default();
        login.config.user(user).dbname(database).ssl_mode(SslMode::Disable);
        login
    }

    pub(crate) fn user(&self) -> Option<&str> {
        self.config.get_user()
    }

    pub(crate) fn database(&self) -> Option<&str> {
        self.config.get_dbname()
    }

    pub(crate) fn has_password(&self) -> bool {
        self.config.get_password().is_some()
    }

    pub(crate) fn password_fingerprint(&self) -> Fingerprint {
        Fingerprint::of_text(&String::from_utf8_lossy(self.config.get_password().unwrap_or_default()))
    }

    pub(crate) fn with_password(mut self, password: &str) -> Self {
        self.config.password(password);
        self
    }

    pub(crate) fn with_database(mut self, database: &str) -> Self {
        self.config.dbname(database);
        self
    }

    pub(crate) fn with_options(mut self, options: &str) -> Self {
        self.config.options(options);
        self
    }

    /// Sets the `application_name` of its sessions.
    pub(crate) fn named(mut self, application: &str) -> Self {
        self.config.application_name(application);
        self
    }

    /// Returns the login for a node's own PostgreSQL. The names of other nodes do not count there.
    pub(crate) fn at_node(mut self, node: &Node) -> Self {
        if let Some(names) = &mut self.connector.names {
            names.of_nodes = node.certified_names();
        }
        self
    }

    /// Returns the login for a node's Unix socket. A server that asks for no password there need not meet the password's conditions.
    pub(crate) fn at_socket_of_node(mut self) -> Self {
        self.connector.accepts_trust = true;
        self
    }
}
