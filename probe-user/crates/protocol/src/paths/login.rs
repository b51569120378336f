//! The login of an application, and what a pooler makes of it.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};

use super::{Endpoint, Fingerprint, HbaLogin};

/// What a connection string says, as the client's host reads it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClientRoute {
    pub hosts: Vec<Endpoint>,
    /// Whether `target_session_attrs` lets the client look for the primary among its hosts.
    pub looks_for_primary: bool,
    /// Whether the connection string names a user. If not, the inventory does not say how the applications log in.
    pub names_user: bool,
    /// The login at each of the hosts, or why netsplit cannot try it.
    pub logins: Result<Vec<HostLogin>, String>,
    /// Why the client does not use its password file.
    pub unused_passfile: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HostLogin {
    pub login: ClientLogin,
    /// An agent sends it only for `--login`.
    pub password: Option<Password>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClientLogin {
    pub user: String,
    pub database: String,
    /// libpq's further parameters, without those for files and passwords. `host` is only the name for TLS.
    pub settings: BTreeMap<String, String>,
    /// `None` if the client accepts every certificate.
    pub trust: Option<Trust>,
    /// The client's connection string, if it shows a certificate. Only its own host has the key.
    pub certificate_of: Option<Password>,
    /// pgbouncer makes no second attempt without TLS.
    pub is_of_pooler: bool,
}

/// What a client verifies a server's certificate with, in PEM.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Trust {
    pub authorities: String,
    /// `None` if it checks no revocations.
    pub revocations: Option<String>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Password(pub String);

/// A pgbouncer, as its configuration describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Pooler {
    pub port: u16,
    pub databases: Vec<PooledDatabase>,
    /// The entries of `[databases]` and the included files that netsplit cannot read, in words.
    pub unread: Vec<String>,
    pub tls: PoolerTls,
    /// It changes with the configuration, and with the files of users that this names.
    pub files: Fingerprint,
}

/// How a pgbouncer connects to its servers over TCP.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PoolerTls {
    #[default]
    Never,
    IfOffered,
    Required,
    /// It also verifies the server's certificate, which netsplit does not try.
    Verified,
    /// It shows a certificate, or its default depends on an unknown version. netsplit does not try its login.
    Untried,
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

    pub fn looks_for_primary(&self) -> bool {
        self.settings
            .get("target_session_attrs")
            .is_some_and(|wanted| ["read-write", "primary"].contains(&&**wanted))
    }

    pub fn sslmode(&self) -> &str {
        self.settings.get("sslmode").map_or("prefer", String::as_str)
    }

    pub fn requires_tls(&self) -> bool {
        !["disable", "allow", "prefer"].contains(&self.sslmode())
    }
}

impl Pooler {
    /// Returns `None` if there is no entry. `*` does not count beside a line that netsplit cannot read.
    pub fn database_for(&self, login: &ClientLogin) -> Option<&PooledDatabase> {
        let named = |name: &str| self.databases.iter().find(|database| database.name == name);
        named(&login.database).or_else(|| named("*").filter(|_| self.unread.is_empty()))
    }

    /// Returns its own login for a client at one of the entry's hosts. `None` if netsplit cannot try that one.
    pub fn login_for(&self, client: &ClientLogin, host: &Endpoint) -> Option<ClientLogin> {
        let entry = self.database_for(client)?;
        let sslmode = match self.tls {
            _ if host.is_socket() => "disable",
            PoolerTls::Never => "disable",
            PoolerTls::IfOffered => "prefer",
            PoolerTls::Required | PoolerTls::Verified => "require",
            PoolerTls::Untried => return None,
        };
        let settings = [("host", host.host.as_str()), ("sslmode", sslmode)];
        Some(ClientLogin {
            user: entry.user.as_ref().unwrap_or(&client.user).clone(),
            database: entry.database.as_ref().unwrap_or(&client.database).clone(),
            settings: settings.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            is_of_pooler: true,
            ..ClientLogin::default()
        })
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password")
    }
}
