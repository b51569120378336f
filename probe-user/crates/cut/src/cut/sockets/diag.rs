//! Lists and closes the kernel's TCP sockets with `sock_diag(7)`.

use std::{
    io::{self, ErrorKind},
    net::SocketAddr,
};

use libc::NETLINK_SOCK_DIAG;
use netlink_packet_core::{
    NLM_F_ACK, NLM_F_DUMP, NLM_F_REQUEST, NetlinkMessage, NetlinkPayload, NetlinkSerializable,
};
use netlink_packet_sock_diag::{
    AF_INET, AF_INET6, IPPROTO_TCP, SockDiagDestroy, SockDiagMessage, TCP_CLOSE_WAIT, TCP_ESTABLISHED,
    TCP_SYN_RECV,
    inet::{ExtensionFlags, InetRequest, InetResponse, SocketId, StateFlags},
};
use netlink_sys::{Socket, SocketAddr as NetlinkAddress};

use super::route::RouteQuery;
use crate::backend::InterfaceError;

/// Why sockets could not be closed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SocketError {
    #[error(
        "this kernel cannot close the sockets of other processes: it needs CONFIG_INET_DIAG, \
         CONFIG_INET_TCP_DIAG and CONFIG_INET_DIAG_DESTROY"
    )]
    Lacking,
    #[error("the kernel's socket diagnostics failed (sock_diag(7))")]
    Diag(#[from] io::Error),
    #[error("the answer of the kernel's socket diagnostics cannot be read")]
    Nonsense(#[from] netlink_packet_core::DecodeError),
    #[error("the routes of the open sockets could not be read")]
    Route(#[from] InterfaceError),
}

/// A TCP socket of a connection.
#[derive(Clone, Debug)]
pub(super) struct TcpSocket {
    family: u8,
    state: u8,
    id: SocketId,
}

impl TcpSocket {
    /// Returns the socket of a response, if there is something to close.
    ///
    /// A socket that its application has already closed is left to the kernel: no process holds it, and before Linux
    /// 6.12 such a socket stayed forever if it was destroyed in `FIN_WAIT1`.
    fn of(response: &InetResponse) -> Option<Self> {
        let InetResponse { header, .. } = response;
        // A connection that is not accepted yet has no inode, but an application will get it.
        let to_be_held = matches!(header.state, TCP_ESTABLISHED | TCP_SYN_RECV | TCP_CLOSE_WAIT);
        (to_be_held || header.inode != 0).then(|| Self {
            family: header.family,
            state: header.state,
            id: header.socket_id.clone(),
        })
    }

    /// Returns the node's end. An IPv4-mapped IPv6 address (RFC 4291 2.5.5.2) is returned as IPv4, because its packets
    /// are IPv4.
    pub(super) fn local(&self) -> SocketAddr {
        SocketAddr::new(self.id.source_address.to_canonical(), self.id.source_port)
    }

    /// Returns the peer's end.
    pub(super) fn peer(&self) -> SocketAddr {
        SocketAddr::new(self.id.destination_address.to_canonical(), self.id.destination_port)
    }

    /// Returns the addresses and the interface for which to look up the route.
    pub(super) fn route_query(&self) -> RouteQuery {
        RouteQuery { from: self.local().ip(), to: self.peer().ip(), bound_to: self.id.interface_id }
    }

    /// Returns whether the handshake is complete.
    pub(super) fn is_connected(&self) -> bool {
        self.state != TCP_SYN_RECV
    }
}

/// Returns the states of a connection. Listening sockets and connection attempts are not among them, because the cut
/// itself stops those; a socket in `TIME_WAIT` has ended.
fn connections() -> StateFlags {
    StateFlags::ESTABLISHED
        | StateFlags::SYN_RECV
        | StateFlags::FIN_WAIT1
        | StateFlags::FIN_WAIT2
        | StateFlags::CLOSE_WAIT
        | StateFlags::LAST_ACK
        | StateFlags::CLOSING
}

/// A netlink socket for the TCP sockets of one network namespace.
pub(super) struct Diag(Socket);

impl Diag {
    /// Opens it for the calling thread's network namespace.
    pub(super) fn open() -> Result<Self, SocketError> {
        let socket = Socket::new(NETLINK_SOCK_DIAG)?;
        socket.bind_auto()?;
        socket.connect(&NetlinkAddress::new(0, 0))?;
        Ok(Self(socket))
    }

    /// Returns the sockets of all connections, IPv4 and IPv6.
    pub(super) fn tcp_sockets(&self) -> Result<Vec<TcpSocket>, SocketError> {
        let mut sockets = Vec::new();
        for (family, any) in [(AF_INET, SocketId::new_v4()), (AF_INET6, SocketId::new_v6())] {
            let request = SockDiagMessage::InetRequest(request(family, connections(), any));
            match self.ask(request, NLM_F_DUMP) {
                // The kernel was built without IPv6.
                Err(SocketError::Diag(error)) if family == AF_INET6 && is_missing(&error) => {}
                found => sockets.extend(found?),
            }
        }
        Ok(sockets)
    }

    /// Closes a socket, if it still exists. The cookie ensures that it is the listed socket, not a listener with the
    /// same port.
    pub(super) fn close(&self, socket: &TcpSocket) -> Result<(), SocketError> {
        let request = request(socket.family, StateFlags::all(), socket.id.clone());
        let request = SockDiagDestroy::new(SockDiagMessage::InetRequest(request));
        closed(self.ask(request, NLM_F_ACK).map(drop))
    }

    /// Sends a request, and returns the sockets in the answers that can be closed.
    fn ask<M: NetlinkSerializable>(&self, request: M, flags: u16) -> Result<Vec<TcpSocket>, SocketError>
    where
        NetlinkPayload<M>: From<M>,
    {
        let mut message = NetlinkMessage::from(request);
        message.header.flags = NLM_F_REQUEST | flags;
        message.finalize();
        let mut bytes = vec![0; message.buffer_len()];
        message.serialize(&mut bytes);
        self.0.send(&bytes, 0)?;
        let mut sockets = Vec::new();
        loop {
            let (bytes, _) = self.0.recv_from_full()?;
            let mut rest = bytes.as_slice();
            while !rest.is_empty() {
                let message = NetlinkMessage::<SockDiagMessage>::deserialize(rest)?;
                rest = rest.get((message.header.length as usize).next_multiple_of(4)..).unwrap_or_default();
                match message.payload {
                    NetlinkPayload::InnerMessage(SockDiagMessage::InetResponse(response)) => {
                        sockets.extend(TcpSocket::of(&response));
                    }
                    NetlinkPayload::Done(done) if done.code == 0 => return Ok(sockets),
                    NetlinkPayload::Done(done) => {
                        return Err(io::Error::from_raw_os_error(done.code.saturating_neg()).into());
                    }
                    NetlinkPayload::Error(error) if error.code.is_none() => return Ok(sockets),
                    NetlinkPayload::Error(error) => return Err(error.to_io().into()),
                    _ => {}
                }
            }
        }
    }
}

fn request(family: u8, states: StateFlags, socket_id: SocketId) -> InetRequest {
    InetRequest { family, protocol: IPPROTO_TCP, extensions: ExtensionFlags::empty(), states, socket_id }
}

/// Returns whether the kernel has no diagnostics for such sockets.
fn is_missing(error: &io::Error) -> bool {
    error.kind() == ErrorKind::NotFound
}

/// Returns whether a socket is closed, judged by the kernel's answer to the request.
pub(super) fn closed(answer: Result<(), SocketError>) -> Result<(), SocketError> {
    match answer {
        Err(SocketError::Diag(error)) => match error.raw_os_error() {
            // The socket had already ended, and another one may have its place.
            Some(libc::ENOENT | libc::ESTALE) => Ok(()),
            Some(libc::EOPNOTSUPP) => Err(SocketError::Lacking),
            _ => Err(error.into()),
        },
        other => other,
    }
}

/// Checks whether sockets can be closed here, by closing one that does not exist.
pub(super) fn check() -> Result<(), SocketError> {
    let diag = Diag::open()?;
    // A kernel without diagnostics for TCP answers "not found" for every socket.
    let nothing = SockDiagMessage::InetRequest(request(AF_INET, StateFlags::empty(), SocketId::new_v4()));
    match diag.ask(nothing, NLM_F_DUMP).map(drop) {
        Err(SocketError::Diag(error)) if is_missing(&error) => return Err(SocketError::Lacking),
        other => other?,
    }
    let none = TcpSocket { family: AF_INET, state: TCP_ESTABLISHED, id: SocketId::new_v4() };
    diag.close(&none)
}
