//! Finds the connections of an application that cannot carry a write.

use std::{collections::BTreeSet, net::SocketAddr, time::Duration};

use crate::causes::Run;
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    AppPeer, AppSocket, AppSockets, Event, NodeRole, PortState, ServerState, SocketEnd, SocketState,
};

/// A connection can be this much older than the first look that has it.
const LOOK: Duration = Duration::from_millis(1500);

/// The connections that have the same trouble with the same server.
pub(super) struct Stuck<'r> {
    /// The event that shows them.
    pub(super) event: &'r Event,
    pub(super) count: usize,
    /// The number of all connections to the cluster.
    pub(super) of: usize,
    pub(super) state: SocketState,
    pub(super) server: Server,
    pub(super) is_through_proxy: bool,
    /// When the kernel gives up the last of them, in seconds from the run's zero.
    pub(super) given_up_at_s: Option<f64>,
    /// Whether they have no timer.
    pub(super) lack_keepalive: bool,
    /// Whether their node did not accept netsplit's connections either.
    pub(super) is_server_silent: bool,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Server {
    OldPrimary(String),
    /// Another node that does not lead.
    Standby(String),
    /// The leader, a peer, or a node whose role is unknown.
    Node(String),
    Address(SocketAddr),
}

impl Server {
    pub(super) fn is_wrong(&self) -> bool {
        matches!(self, Self::OldPrimary(_) | Self::Standby(_))
    }
}

/// A socket of the application, and the server at which it ends.
struct Connection<'r> {
    socket: &'r AppSocket,
    server: Server,
}

impl<'r> Stuck<'r> {
    /// Returns the worst of an application's connections at a moment.
    pub(super) fn find(run: &Run<'r>, name: &str, at: BootInstant) -> Option<Self> {
        let (event, all) = connections_at(run, name, at)?;
        let worst = all
            .iter()
            .filter(|connection| connection.is_stuck(run, &all))
            .min_by_key(|connection| rank(connection.socket.state))?;
        let alike: Vec<_> = all.iter().filter(|connection| connection.is_like(worst)).collect();
        let longest_timer = alike.iter().filter_map(|connection| connection.timer()).max();
        Some(Self {
            event,
            count: alike.len(),
            of: all.len(),
            state: worst.socket.state,
            server: worst.server.clone(),
            is_through_proxy: worst.socket.peer == AppPeer::Proxy,
            given_up_at_s: longest_timer.map(|timer| run.zero.seconds(event.boot_ns + timer)),
            lack_keepalive: alike.iter().all(|connection| connection.socket.gives_up == SocketEnd::Never),
            is_server_silent: is_silent(run, &worst.socket.peer, at),
        })
    }
}

/// Returns the last look at an application's sockets up to a moment, with its connections.
fn connections_at<'r>(
    run: &Run<'r>,
    name: &str,
    at: BootInstant,
) -> Option<(&'r Event, Vec<Connection<'r>>)> {
    let looks: Vec<_> = run
        .all::<AppSockets>()
        .filter(|(event, look)| look.application == name && event.boot_ns <= at)
        .collect();
    let &(event, look) = looks.last()?;
    let connections =
        look.sockets.iter().map(|socket| Connection { socket, server: server_of(run, socket, &looks, at) });
    Some((event, connections.collect()))
}

impl Connection<'_> {
    /// Returns whether it keeps the application from writing. `all` are the application's connections.
    fn is_stuck(&self, run: &Run<'_>, all: &[Self]) -> bool {
        if !is_established(self.socket) {
            return true;
        }
        // An application can read from standbys, and a driver can watch all nodes.
        let has_drivers_for_all_nodes = run.environment.kind().profile().is_probed_by_writes;
        if matches!(self.server, Server::OldPrimary(_)) && !has_drivers_for_all_nodes {
            return true;
        }
        let port = self.socket.server.port();
        let has_another =
            all.iter().any(|other| other.socket.server.port() == port && !other.server.is_wrong());
        self.server.is_wrong() && !has_another
    }

    fn is_like(&self, other: &Self) -> bool {
        self.socket.state == other.socket.state && self.server == other.server
    }

    /// Returns the time after which the kernel gives it up.
    fn timer(&self) -> Option<Duration> {
        match self.socket.gives_up {
            SocketEnd::After(seconds) => Some(Duration::from_secs(seconds)),
            SocketEnd::Never | SocketEnd::Unknown => None,
        }
    }
}

/// Returns 0 for the worst state.
fn rank(state: SocketState) -> u8 {
    match state {
        SocketState::Retransmitting => 0,
        SocketState::Connecting => 1,
        SocketState::Unanswered => 2,
        SocketState::Open => 3,
        SocketState::ClosedByPeer => 4,
    }
}

/// Returns whether the peer is a node that did not accept netsplit's own connections.
fn is_silent(run: &Run<'_>, peer: &AppPeer, at: BootInstant) -> bool {
    let AppPeer::Node(node) = peer else { return false };
    run.last::<PortState>(node, at).is_some_and(|(_, port)| *port != PortState::Accepts)
}

fn is_established(socket: &AppSocket) -> bool {
    matches!(socket.state, SocketState::Open | SocketState::Unanswered)
}

fn server_of(run: &Run<'_>, socket: &AppSocket, looks: &[(&Event, &AppSockets)], at: BootInstant) -> Server {
    let node = match &socket.peer {
        AppPeer::Node(node) => Some(node.clone()),
        // Any other state is that of the way to the proxy.
        AppPeer::Proxy if is_established(socket) => behind_proxy(run, socket, looks),
        AppPeer::Proxy | AppPeer::Route => None,
    };
    let Some(node) = node else { return Server::Address(socket.server) };
    let (before, now) = (run.view(run.zero.at), run.view(at));
    let may_take_writes = now.holder().is_none_or(|leader| leader == node)
        || before.roles.of(&node) == Some(&NodeRole::Peer)
        || run.environment.groups().len() > 1;
    if may_take_writes {
        Server::Node(node)
    } else if before.holder() == Some(&node) {
        Server::OldPrimary(node)
    } else {
        Server::Standby(node)
    }
}

/// Returns the node to which the proxy has passed a connection, if it had only one for writes when the connection began.
fn behind_proxy(run: &Run<'_>, socket: &AppSocket, looks: &[(&Event, &AppSockets)]) -> Option<String> {
    let has_it = |look: &AppSockets| look.sockets.iter().any(|other| other.port == socket.port);
    let (first, _) = looks.iter().rev().take_while(|(_, look)| has_it(look)).last()?;
    let mut up = BTreeSet::new();
    for (event, state) in run.all::<ServerState>().filter(|(_, state)| state.proxy == "primary") {
        // The proxy's observer can be late, too.
        if state.is_up() && event.boot_ns <= first.boot_ns + LOOK / 3 {
            up.insert(&event.node);
        } else if event.boot_ns < first.boot_ns - LOOK {
            up.remove(&event.node);
        }
    }
    if up.len() == 1 { up.pop_first()?.clone() } else { None }
}
