//! Chooses what to change about an application that stayed down.

use super::{
    connections::Stuck,
    defects::{AppDefect, Symptom},
    outage::{AppOutage, Reason},
};
use netsplit_history::STEADY;
use netsplit_protocol::events::SocketState;
use netsplit_spec::application::says_read_only;

/// A change to the application, to its file, or to the proxy.
#[derive(Clone, Copy)]
pub(super) enum Remedy {
    /// Raise `timeout` in the application's file.
    LongerProbeTimeout,
    /// Let HAProxy close the sessions of a server that it marks down.
    ShutdownSessions,
    CatchTheError,
    AddKeepalive,
    ShorterKeepalive,
    /// Close a connection that still goes to the wrong node.
    CloseAfterErrorOrTimeout,
    /// Close a connection after the read-only error that the probes got.
    CloseAfterThisError,
    TcpUserTimeout,
    RequestTimeout,
    ConnectTimeout,
    ReplaceClosedConnections,
    ReplaceInEachSlot,
    /// netsplit knows only that the cluster is not the side to change.
    ChangeTheApplication,
}

impl AppOutage<'_> {
    pub(super) fn remedy(&self) -> Option<Remedy> {
        match &self.reason {
            Reason::ProcessEnded => Some(Remedy::CatchTheError),
            Reason::Slow { .. } => Some(Remedy::LongerProbeTimeout),
            Reason::Connections(stuck) if stuck.server.is_wrong() || self.is_beside_app => {
                Some(stuck.remedy())
            }
            Reason::Connections(_) | Reason::Timeouts | Reason::Unseen => self.remedy_by_probes(),
        }
    }

    /// Returns `None` unless netsplit saw that the cluster took writes.
    fn remedy_by_probes(&self) -> Option<Remedy> {
        let alone_for = self.alone_for?;
        let most_probes_succeeded = 2 * self.failed_probes < self.probes;
        Some(match self.error {
            Some(error) if says_read_only(error) => Remedy::CloseAfterThisError,
            Some(_) if alone_for >= 2 * STEADY && most_probes_succeeded => Remedy::ReplaceInEachSlot,
            _ => Remedy::ChangeTheApplication,
        })
    }
}

impl Stuck<'_> {
    fn remedy(&self) -> Remedy {
        match self.state {
            SocketState::Open | SocketState::Unanswered if self.is_through_proxy => Remedy::ShutdownSessions,
            SocketState::Open if self.is_server_silent && self.lack_keepalive => Remedy::AddKeepalive,
            SocketState::Open if self.is_server_silent => Remedy::ShorterKeepalive,
            SocketState::Open => Remedy::CloseAfterErrorOrTimeout,
            SocketState::Retransmitting => Remedy::TcpUserTimeout,
            SocketState::Unanswered => Remedy::RequestTimeout,
            SocketState::Connecting => Remedy::ConnectTimeout,
            SocketState::ClosedByPeer => Remedy::ReplaceClosedConnections,
        }
    }
}

impl AppDefect<'_> {
    pub(super) fn remedy(&self) -> Remedy {
        match &self.symptom {
            Symptom::Hangs(stuck) if stuck.state == SocketState::Unanswered => Remedy::RequestTimeout,
            Symptom::Hangs(_) => Remedy::TcpUserTimeout,
            Symptom::PoolFails { .. } | Symptom::Relapses { .. } => Remedy::ReplaceInEachSlot,
            Symptom::ProcessFailed => Remedy::CatchTheError,
        }
    }
}
