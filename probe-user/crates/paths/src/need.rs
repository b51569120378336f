//! One reason why a machine connects to a port. A path can have several.

use std::{fmt, net::IpAddr};

use crate::finding::Finding;
use netsplit_protocol::paths::{Attempt, ClientLogin, Endpoint, Handshake, HbaLogin};
use netsplit_spec::{clients::Does, cluster::Server, system::Word};

#[derive(Clone, Debug)]
pub struct Need {
    pub from: String,
    pub to: String,
    pub port: u16,
    pub purpose: Purpose,
    /// `None` if netsplit cannot try the connection, or need not.
    pub attempt: Option<Attempt>,
    /// What is known without a connection.
    pub(crate) finding: Option<Finding>,
    pub(crate) carries: Carries,
    /// The login that the connection is for, even if netsplit leaves that out.
    pub(crate) login: Option<HbaLogin>,
    /// Whether a server needs it whose site is one cluster of a pair.
    pub(crate) is_of_a_site: bool,
}

/// Whose logins a connection carries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Carries {
    Nothing,
    /// The application with this place among the clients of its machine, on its way to this host of its connection string.
    Application {
        client: usize,
        host: usize,
    },
    /// Those that come to this port of the machine's `HAProxy`.
    ClientsOfProxy {
        entry: u16,
    },
    /// Those that come to this port of its pgbouncer, and get this entry of `[databases]`.
    ClientsOfPooler {
        entry: u16,
        database: String,
    },
    /// A whole login of one application.
    Login(Does),
    /// None, but the connection stands in for that of the applications on this machine.
    InsteadOf(String),
}

/// The purposes of connections, the most important first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Purpose {
    /// A connection string names the server, and no other node.
    Entry,
    /// pgbouncer's configuration names the server.
    Pooler,
    /// A proxy passes writers on to the primary.
    ProxyWrites,
    ProxyChecksPrimary,
    /// A connection string lists the node before the primary, and libpq gives up at it.
    ListedBeforePrimary,
    /// A connection string lists the node among others.
    ListedNode,
    /// A virtual address can move to the machine.
    VirtualAddress(IpAddr),
    /// A name, a Service or a pooler leads to the node once it is the primary.
    FollowedPrimary,
    StorePeer,
    /// The member listens on this port only while it leads the store.
    StoreLeader,
    StoreClient,
    /// Patroni connects to the PostgreSQL of its own node.
    OwnPostgres,
    /// PostgreSQL has to start again after a demotion.
    Restart,
    Replication,
    /// A standby streams from the node that its tag `replicatefrom` names.
    Cascade,
    /// Such a standby streams from the primary when that node is gone.
    CascadeFallback,
    StandbySource,
    /// A member of the store without a vote connects to another one, or the other way round.
    StoreLearner,
    /// Patroni asks another member for its state, before a takeover or a switchover.
    LeaderRace,
    Failsafe,
    Rewind,
    /// A standby copies the permanent logical slots of the primary.
    LogicalSlots,
    /// Before a rewind, Patroni asks its own PostgreSQL for the timeline.
    OwnTimeline,
    /// A proxy passes clients on to a node that need not be the primary.
    ProxyOthers,
    ProxyChecksOthers,
    Reads,
    SystemPort(Word),
    /// `links` of `[system]` reports on the port, which may have a name.
    SystemLink(Option<Word>),
    /// `[system]` does not say which of its ports clients use.
    SystemClient(Word),
}

impl Need {
    pub(crate) fn new(
        from: &str,
        to: &str,
        endpoint: Endpoint,
        purpose: Purpose,
        handshake: Handshake,
    ) -> Self {
        let port = endpoint.port;
        Self {
            from: from.to_owned(),
            to: to.to_owned(),
            port,
            purpose,
            attempt: Some(Attempt::new(endpoint, handshake)),
            finding: None,
            carries: Carries::Nothing,
            login: None,
            is_of_a_site: false,
        }
    }

    pub(crate) fn untried(from: &str, to: &str, port: u16, purpose: Purpose, finding: Finding) -> Self {
        Self {
            from: from.to_owned(),
            to: to.to_owned(),
            port,
            purpose,
            attempt: None,
            finding: Some(finding),
            carries: Carries::Nothing,
            login: None,
            is_of_a_site: false,
        }
    }

    /// Returns a need of the same path that has only this finding.
    pub(crate) fn not_tried(&self, finding: Finding) -> Self {
        Self::untried(&self.from, &self.to, self.port, self.purpose, finding)
    }

    /// Returns the login of an application or a pooler that the attempt sends.
    pub(crate) fn client_login(&self) -> Option<&ClientLogin> {
        match &self.attempt.as_ref()?.handshake {
            Handshake::ClientLogin(login) | Handshake::WholeLogin { login, .. } => Some(login),
            _ => None,
        }
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.finding.as_ref().is_some_and(|finding| finding.state().is_closed())
    }

    pub(crate) fn is_server_down(&self) -> bool {
        matches!(self.finding, Some(Finding::NotListening { .. }))
    }

    /// Returns the machine whose connection it is, or stands in for.
    pub(crate) fn client(&self) -> &str {
        match &self.carries {
            Carries::InsteadOf(machine) => machine,
            _ => &self.from,
        }
    }

    /// Returns the machine of the application whose connection it is, and its place among the clients there.
    pub(crate) fn application(&self) -> Option<(&str, usize)> {
        let Carries::Application { client, .. } = self.carries else { return None };
        Some((&self.from, client))
    }

    pub(crate) fn sending(self, handshake: Handshake) -> Self {
        Self { attempt: self.attempt.map(|attempt| Attempt { handshake, ..attempt }), ..self }
    }

    pub(crate) fn opened_by(self, program: Server, source: Option<IpAddr>) -> Self {
        Self {
            attempt: self.attempt.map(|attempt| Attempt { program: Some(program), source, ..attempt }),
            ..self
        }
    }
}

impl Purpose {
    pub(crate) fn is_replication(self) -> bool {
        matches!(self, Self::Replication | Self::Cascade | Self::CascadeFallback)
    }

    pub(crate) fn is_of_writers(self) -> bool {
        matches!(
            self,
            Self::Entry
                | Self::Pooler
                | Self::ProxyWrites
                | Self::ProxyChecksPrimary
                | Self::ListedBeforePrimary
                | Self::ListedNode
                | Self::VirtualAddress(_)
                | Self::FollowedPrimary
        )
    }
}

impl fmt::Display for Purpose {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Entry
            | Self::Pooler
            | Self::ListedBeforePrimary
            | Self::ListedNode
            | Self::VirtualAddress(_)
            | Self::FollowedPrimary
            | Self::ProxyWrites
            | Self::ProxyOthers => "clients",
            Self::Reads => "clients that read",
            Self::ProxyChecksPrimary | Self::ProxyChecksOthers => "health checks",
            Self::StorePeer | Self::StoreLeader => "the quorum of the DCS",
            Self::StoreLearner => "a learner of the DCS",
            Self::StoreClient => "Patroni's requests to the DCS",
            Self::Replication | Self::CascadeFallback | Self::StandbySource => "replication",
            Self::OwnPostgres => "Patroni's own session",
            Self::Cascade => "cascading replication",
            Self::LeaderRace => "leader race, switchover",
            Self::Failsafe => "failsafe_mode",
            Self::LogicalSlots => "logical slots",
            Self::Restart => "a restart",
            Self::Rewind | Self::OwnTimeline => "pg_rewind",
            Self::SystemPort(name) | Self::SystemLink(Some(name)) | Self::SystemClient(name) => name.as_str(),
            Self::SystemLink(None) => "a link between the nodes",
        })
    }
}
