//! The login of an application, and what a pooler makes of it.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Endpoint, HbaLogin};

/// What a connection string says, as the client's host reads it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClientRoute {
    pub hosts: Vec<Endpoint>,
    /// Whether `target_session_attrs` lets the client look for the primary among its hosts.
    pub looks_for_primary: bool,
    /// The login, or why netsplit cannot try it.
    pub login: Result<ClientLogin, String>,
    /// An agent reads it only for `--login`.
    pub password: Option<Password>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClientLogin {
    pub user: String,
    pub database: String,
    pub tls: ClientTls,
}

/// What `sslmode` asks for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ClientTls {
    Never,
    IfOffered,
    Required,
    Verified {
        /// The certificates of the authorities, in PEM.
        authorities: String,
        /// The hosts of the connection string, if a server's certificate must have the name of its host.
        names: Vec<String>,
    },
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Password(pub String);

/// A pgbouncer, as its configuration describes it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Pooler {
    pub port: u16,
    pub databases: Vec<PooledDatabase>,
    /// How it connects to its servers. `None` if it shows a certificate there.
    pub tls: Option<ClientTls>,
}

/// An entry of pgbouncer's `[databases]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PooledDatabase {
    /// The name that clients use. `*` stands for each name without an entry.
    pub name: String,
    /// pgbouncer takes them in turn. A host can be the folder of a Unix socket.
    pub hosts: Vec<Endpoint>,
    /// The server's database and user, if they are not those of the client.
    pub database: Option<String>,
    pub user: Option<String>,
}

impl ClientLogin {
    pub fn in_hba(&self) -> HbaLogin {
        HbaLogin { user: self.user.clone(), database: Some(self.database.clone()) }
    }
}

impl Pooler {
    pub fn database_for(&self, login: &ClientLogin) -> Option<&PooledDatabase> {
        let named = |name: &str| self.databases.iter().find(|database| database.name == name);
        named(&login.database).or_else(|| named("*"))
    }

    /// Returns its own login for a client. `None` if netsplit cannot try that one.
    pub fn login_for(&self, client: &ClientLogin) -> Option<ClientLogin> {
        let entry = self.database_for(client)?;
        Some(ClientLogin {
            user: entry.user.as_ref().unwrap_or(&client.user).clone(),
            database: entry.database.as_ref().unwrap_or(&client.database).clone(),
            tls: self.tls.clone()?,
        })
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password")
    }
}
