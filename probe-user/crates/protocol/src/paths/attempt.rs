//! One new connection that an agent makes, and its outcome.

use std::{net::IpAddr, path::PathBuf, time::Duration};

use serde::{Deserialize, Serialize};

use super::{ClientLogin, Endpoint, HbaLogin, LoginKey, Password};
use netsplit_spec::cluster::Server;

/// How long a server may take for an answer. A busy server can be silent for several seconds.
pub const PATIENCE: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Attempt {
    pub to: Endpoint,
    /// The only addresses that the agent may contact. `None` if the cluster's own configuration is all that is known of the server.
    pub allowed: Option<Vec<IpAddr>>,
    /// The address to connect from, if the program chooses one.
    pub source: Option<IpAddr>,
    /// The program that would connect. The socket gets its user, because firewalls and routes can depend on that.
    pub program: Option<Server>,
    pub handshake: Handshake,
    /// How long the agent waits first, so that a server does not get all connections at one moment.
    pub delay: Duration,
    /// How long the agent waits for the answer on a connection that has opened.
    pub patience: Duration,
    /// The key under which the agent notes the login if that fails.
    pub note: Option<LoginKey>,
    /// Whether a login without an answer counts as failed. `auth_delay` holds a refusal back, and a pooler lets a client wait while its
    /// own login fails.
    pub may_fail_slowly: bool,
}

/// What the agent sends. Only a whole login has a password.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Handshake {
    /// Only a SYN. The server gets no connection.
    Nothing,
    /// A `GET`. Every status is an answer.
    Http { path: String, credentials: Credentials },
    /// PostgreSQL's request for TLS, and TLS if the server has it.
    Postgres,
    /// The same with an application's settings for TLS. A pooler would log a login that ends before the password.
    ClientTls(ClientLogin),
    /// TLS, and then a login of Patroni, until the server asks for the password.
    Login(HbaLogin),
    /// The same with the login of an application, or of its pooler.
    ClientLogin(ClientLogin),
    /// An application's login to its end, and one query that only reads.
    WholeLogin { login: ClientLogin, password: Option<Password> },
    /// `ZooKeeper`'s command `srvr`.
    Zookeeper,
}

/// The certificates for TLS. The agent reads them on the machine that connects.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Credentials {
    Anonymous,
    PatroniToPatroni,
    PatroniToStore,
    EtcdPeer,
    /// A file with a certificate and its key.
    File(PathBuf),
}

/// The outcome at one address of an [`Attempt`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tried {
    pub address: Option<IpAddr>,
    /// The address that the connection came from, if there was one.
    pub source: Option<IpAddr>,
    pub outcome: Outcome,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Open,
    /// The server has asked a login of Patroni for its password, and netsplit has left.
    AsksPassword,
    Arrived(Arrival),
    /// No SYN got an answer.
    Silence,
    /// The answer to the SYN was a RST, or no server has the Unix socket.
    Reset,
    /// The answer was an ICMP error of a firewall.
    Rejected,
    NoRoute,
    /// The name has no address.
    Unresolved,
    /// The address is not among the allowed ones, so nothing was sent.
    NotAllowed,
    /// The connection opened, but the request got no answer in time.
    Stalled,
    /// Only a request of several full packets got no answer.
    LosesLargePackets,
    /// The other end closed the connection before its answer.
    Closed,
    /// The server or TLS refused the client, with these words.
    Denied(String),
    /// The server has refused the login with these words, and may have counted it as failed.
    LoginFailed(String),
    /// The client refuses the server's method of login, with these words.
    ForbiddenMethod(String),
    /// netsplit has left a login by GSSAPI. PostgreSQL counts that as failed, too.
    LeftLogin(String),
    /// The server has refused the session for another reason than the proof of the user, such as a missing database.
    NoSession(String),
    /// The attempt shows nothing, for this reason.
    Unknown(String),
}

/// What PostgreSQL says of the session of a whole login. Behind a pooler, that is the pooler's own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrival {
    /// The time at which that PostgreSQL has started.
    pub start_time: String,
    pub login: HbaLogin,
    pub is_at_socket: bool,
    pub has_tls: Option<bool>,
    /// Whether the session has `default_transaction_read_only`.
    pub is_read_only: bool,
    /// Whether the login has reported another role than the server has.
    pub has_old_role: bool,
}

impl Attempt {
    pub fn new(to: Endpoint, handshake: Handshake) -> Self {
        Self {
            to,
            allowed: None,
            source: None,
            program: None,
            handshake,
            delay: Duration::ZERO,
            patience: PATIENCE,
            note: None,
            may_fail_slowly: false,
        }
    }

    /// Returns the words for the note, if a server may have counted this outcome as a failed login.
    pub fn failed_login<'o>(&self, outcome: &'o Outcome) -> Option<&'o str> {
        match outcome {
            Outcome::LoginFailed(words) | Outcome::LeftLogin(words) => Some(words),
            Outcome::Stalled if self.may_fail_slowly => Some("no answer came in time"),
            _ => None,
        }
    }
}

impl From<Outcome> for Tried {
    fn from(outcome: Outcome) -> Self {
        Self { address: None, source: None, outcome }
    }
}
