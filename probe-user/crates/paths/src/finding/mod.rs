//! Why a path is not open.

mod words;

use std::net::IpAddr;

use crate::result::{Cause, PathState};
use netsplit_protocol::paths::HbaLogin;
use netsplit_spec::cluster::{Server, ServerTrait};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    Dropped,
    /// No answer came from a machine that netsplit has not seen alive.
    Silent,
    /// The connection has opened, and its server is silent.
    Stalled,
    /// No answer came from a port at which connections pile up.
    Congested,
    Rejected,
    /// A RST came, although the server listens.
    ResetOnTheWay,
    /// A RST came from a machine whose sockets are unknown.
    Reset,
    Closed,
    NotListening {
        stopped: Vec<Server>,
    },
    ListensElsewhere(Vec<IpAddr>),
    NoRoute,
    Unresolved(String),
    OtherMachine {
        host: String,
        address: IpAddr,
        machine: String,
    },
    NoServer {
        entry: u16,
    },
    NotListed,
    Denied(String),
    /// The file refuses a login that the running server still admits.
    DeniedAfterReload(HbaLogin, Option<IpAddr>),
    LoginFailed(String),
    /// The login has failed, and libpq would try another method next.
    NoSecondLogin(String),
    /// The login has failed in an earlier call. `file` has its note.
    NotRepeated {
        words: String,
        file: String,
    },
    /// The file gives the login a method by which it would count as failed.
    MethodNotTried(String),
    NoSession(String),
    ForbiddenMethod(String),
    /// A pooler reports another role than this node has.
    OldRole(String),
    LoginStalled,
    ReadOnlySession,
    ArrivesAtStandby(String),
    ArrivesOutside,
    ArrivalUnknown,
    /// netsplit cannot try the client's login, for this reason.
    NoLogin(String),
    /// A whole login was left out, because it could fail as an earlier one has.
    PasswordUnproven,
    OwnLoginRefused(String),
    /// The folder has no socket of the running PostgreSQL.
    NoSocket(String),
    NotInPooler(String),
    PoolerTakesTurns(String),
    PoolerHasOtherDatabase(String),
    NoSessionAttributes,
    ClosedByProxy,
    ProxyLeadsNowhere,
    StandbyGetsWriters(String),
    NotInAllowlist(IpAddr),
    NoClientCertificate,
    Server {
        backend: String,
        server_trait: ServerTrait,
    },
    NoCheckPort {
        backend: String,
    },
    BrokenCheck(String),
    LargePacketsLost,
    ListensElsewhereSoon(String),
    DeniedByTls(String),
    DeniedLocally(HbaLogin, Option<IpAddr>),
    InvalidHba(String),
    NoRight(HbaLogin),
    /// Patroni's password for this role does not fit the role's verifier.
    WrongPassword(String),
    /// Patroni's configuration has the role's password, but Patroni still uses an earlier one.
    PasswordNotReloaded(String),
    PasswordExpired(String),
    /// Patroni's configuration has no password for this role. libpq can still find one.
    PasswordElsewhere(String),
    PasswordNotCompared(String),
    /// The role may not accept the password, but a line that may apply lets another service check it.
    PasswordMethodUnknown(String),
    OtherRestLogin,
    NoLineForClients(IpAddr),
    /// The program that would connect does not run.
    ClientDown(Server),
    NotAmongPeers,
    SourceUnknown(IpAddr),
    NoPassword {
        user: String,
        method: String,
    },
    PoolerLeadsAway(String),
    PoolerUnread,
    PoolerLineUnread(String),
    ProxySilent,
    NoOwnSession(String),
    NotEntered(String),
    NotTried(String),
    NotInInventory,
    PatroniUnread(String),
    ProxyUnread,
    HbaUnread,
    StoreWithoutTransport,
    StoreUnnamed,
    MembersUnknown,
    ForeignAddress(String),
    /// A RST came from a port that may be closed in the node's present role.
    RoleUnknown,
    OnlyUdp,
    /// `links` reports these links as down. `has_other` says whether another one to the same peer is up.
    LinkDown {
        labels: Vec<String>,
        has_other: bool,
    },
    LinksFailed(String),
    LinkUnreported,
    /// A firewall admits clients only at the address that moves.
    OnlyAtEntry,
}

impl Finding {
    pub(crate) fn state(&self) -> PathState {
        self.class().map_or(PathState::Unknown, |(state, _)| state)
    }

    pub(crate) fn cause(&self) -> Option<Cause> {
        self.class().map(|(_, cause)| cause)
    }

    /// Returns whether libpq tries no further host of its list after this.
    pub(crate) fn ends_search(&self) -> bool {
        matches!(
            self,
            Self::Denied(_)
                | Self::DeniedByTls(_)
                | Self::LoginFailed(_)
                | Self::NoSession(_)
                | Self::ForbiddenMethod(_)
                | Self::Closed
                | Self::OldRole(_)
        )
    }

    fn class(&self) -> Option<(PathState, Cause)> {
        Some(match self {
            Self::Dropped | Self::LargePacketsLost => (PathState::TimedOut, Cause::Network),
            Self::Silent | Self::LinkDown { .. } => (PathState::TimedOut, Cause::Unknown),
            Self::Rejected | Self::ResetOnTheWay => (PathState::Refused, Cause::Network),
            Self::Reset | Self::Closed | Self::ClosedByProxy => (PathState::Refused, Cause::Unknown),
            Self::NotListening { .. } | Self::ClientDown(_) => (PathState::Refused, Cause::ServerDown),
            Self::ListensElsewhere(_) | Self::ListensElsewhereSoon(_) | Self::NoSocket(_) => {
                (PathState::Refused, Cause::Configuration)
            }
            Self::NoRoute => (PathState::Unreachable, Cause::Network),
            Self::Unresolved(_)
            | Self::OtherMachine { .. }
            | Self::NoServer { .. }
            | Self::NotListed
            | Self::PoolerLeadsAway(_)
            | Self::PoolerTakesTurns(_)
            | Self::PoolerHasOtherDatabase(_)
            | Self::NoSessionAttributes
            | Self::ProxyLeadsNowhere
            | Self::StandbyGetsWriters(_)
            | Self::ArrivesAtStandby(_)
            | Self::ArrivesOutside
            | Self::OldRole(_)
            | Self::NotAmongPeers => (PathState::Unreachable, Cause::Configuration),
            Self::Denied(_)
            | Self::DeniedAfterReload(..)
            | Self::LoginFailed(_)
            | Self::NoSession(_)
            | Self::ForbiddenMethod(_)
            | Self::ReadOnlySession
            | Self::OwnLoginRefused(_)
            | Self::NotInPooler(_)
            | Self::NotInAllowlist(_)
            | Self::NoClientCertificate
            | Self::Server { .. }
            | Self::NoCheckPort { .. }
            | Self::BrokenCheck(_)
            | Self::DeniedByTls(_)
            | Self::DeniedLocally(..)
            | Self::InvalidHba(_)
            | Self::NoRight(_)
            | Self::NoPassword { .. }
            | Self::NoLineForClients(_)
            | Self::WrongPassword(_)
            | Self::PasswordNotReloaded(_)
            | Self::PasswordExpired(_)
            | Self::OtherRestLogin => (PathState::Denied, Cause::Configuration),
            Self::NotEntered(_)
            | Self::NotTried(_)
            | Self::NotInInventory
            | Self::PatroniUnread(_)
            | Self::ProxyUnread
            | Self::HbaUnread
            | Self::StoreWithoutTransport
            | Self::StoreUnnamed
            | Self::MembersUnknown
            | Self::ForeignAddress(_)
            | Self::RoleUnknown
            | Self::OnlyUdp
            | Self::LinksFailed(_)
            | Self::LinkUnreported
            | Self::PoolerUnread
            | Self::PoolerLineUnread(_)
            | Self::NoSecondLogin(_)
            | Self::NotRepeated { .. }
            | Self::MethodNotTried(_)
            | Self::SourceUnknown(_)
            | Self::ProxySilent
            | Self::NoOwnSession(_)
            | Self::NoLogin(_)
            | Self::PasswordUnproven
            | Self::PasswordElsewhere(_)
            | Self::PasswordNotCompared(_)
            | Self::PasswordMethodUnknown(_)
            | Self::Stalled
            | Self::LoginStalled
            | Self::Congested
            | Self::ArrivalUnknown
            | Self::OnlyAtEntry => return None,
        })
    }
}
