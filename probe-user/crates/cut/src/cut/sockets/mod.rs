//! Closes open connections when a cut comes into force: `close_sockets = true`.
//!
//! A cut drops packets, but a connection without packets stays half-open until a timeout. If a rule says so, netsplit
//! also closes the sockets whose packets match it. It does so right after the rule came into force, so that no new
//! connection is opened in between. It uses `SOCK_DESTROY` of `sock_diag(7)`, whichever backend enforces the rule. The
//! kernel (`tcp_abort`, through `net/ipv4/inet_diag.c`) gives the process that holds the socket `ECONNABORTED`, and
//! sends the peer a RST. The RST is a packet like any other: if outgoing packets are cut, too, the peer never receives
//! it.
//!
//! `connection` decides whether a rule applies to a socket, and is pure; `diag` lists and closes sockets; `route` looks
//! up the interfaces of their packets.

mod connection;
mod diag;
mod route;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, net::SocketAddr};

use crate::backend::CutError;
use connection::{Closers, Connection};
pub(crate) use diag::SocketError;
use diag::{Diag, TcpSocket};
use netsplit_host::within;
use netsplit_spec::policy::{NodePlan, PlannedRule};

/// The maximum number of passes over all sockets. A connection that was still being opened during one pass appears in
/// the next.
const LOOKS: usize = 4;

/// Returns the first rule that closes sockets.
fn closer(node: &NodePlan) -> Option<&PlannedRule> {
    node.rules.iter().find(|rule| rule.close_sockets)
}

/// Refuses a plan whose sockets this kernel cannot close. Changes nothing.
pub(super) fn check(node: &NodePlan) -> Result<(), CutError> {
    let Some(rule) = closer(node) else { return Ok(()) };
    within(&node.target, diag::check)?.map_err(|source| CutError::CannotClose {
        rule: rule.origin + 1,
        target: node.target.clone(),
        source: Box::new(source),
    })
}

/// Returns the node's end and the peer's end of each TCP connection in the calling thread's network namespace.
pub(super) fn ends_of_connections() -> Result<Vec<(SocketAddr, SocketAddr)>, SocketError> {
    Ok(Diag::open()?.tcp_sockets()?.iter().map(|socket| (socket.local(), socket.peer())).collect())
}

/// Closes the sockets that match the nodes' rules, and returns how many, by node name. Nodes without a rule that closes
/// sockets are left out.
pub(super) fn close(nodes: &[NodePlan]) -> Result<BTreeMap<String, u64>, CutError> {
    let mut closed = BTreeMap::new();
    for node in nodes.iter().filter(|node| closer(node).is_some()) {
        let many = within(&node.target, || close_here(node))??;
        closed.insert(node.node.clone(), many);
    }
    Ok(closed)
}

/// Does the same in the calling thread's network namespace.
fn close_here(node: &NodePlan) -> Result<u64, CutError> {
    let failed =
        |source: SocketError| CutError::Sockets { target: node.target.clone(), source: Box::new(source) };
    let mut closers = Closers::new(node);
    let diag = Diag::open().map_err(failed)?;
    let mut closed = 0;
    for _ in 0..LOOKS {
        let mut sockets = Vec::new();
        for socket in diag.tcp_sockets().map_err(failed)? {
            // Checked first, because looking up routes costs more.
            if closers.may_concern(socket.local(), socket.peer())? {
                sockets.push(socket);
            }
        }
        let mut more = 0;
        for (socket, connection) in connections(sockets).map_err(failed)? {
            if closers.concern(&connection)? {
                // If both ends are on this machine, the RST of one may already have ended the other.
                diag.close(&socket).map_err(failed)?;
                more += u64::from(socket.is_connected());
            }
        }
        if more == 0 {
            break;
        }
        closed += more;
    }
    Ok(closed)
}

/// Returns the sockets with the facts that rules need.
fn connections(sockets: Vec<TcpSocket>) -> Result<Vec<(TcpSocket, Connection)>, SocketError> {
    let queries: Vec<_> = sockets.iter().map(TcpSocket::route_query).collect();
    let interfaces = route::interfaces(&queries)?;
    let connections = sockets.into_iter().zip(queries).map(|(socket, query)| {
        let interface = interfaces.get(&query).cloned().flatten();
        let connection = Connection { local: socket.local(), peer: socket.peer(), interface };
        (socket, connection)
    });
    Ok(connections.collect())
}
