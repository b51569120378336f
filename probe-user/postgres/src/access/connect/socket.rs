//! Opens the socket to one server. The library would set its options only after the connection stands, and in other units than libpq.

use std::{io, net::SocketAddr};

use rustix::net::sockopt;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpSocket, TcpStream, UnixStream},
};

use super::{ConnectError, Connector};
use netsplit_model::libpq::Tcp;

/// A stream of bytes to a server.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// One place where a server listens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Server {
    /// `name` is the host's name for TLS.
    Tcp { name: String, address: SocketAddr },
    /// The path of a socket, or `@` and the name of an abstract one.
    Unix(String),
}

impl From<SocketAddr> for Server {
    fn from(address: SocketAddr) -> Self {
        Self::Tcp { name: address.ip().to_string(), address }
    }
}

impl Server {
    pub(super) async fn open(&self, connector: &Connector) -> Result<Box<dyn Stream>, ConnectError> {
        let path = match self {
            Self::Tcp { address, .. } => {
                return Ok(Box::new(by_tcp(*address, connector.tcp).await.map_err(ConnectError::Socket)?));
            }
            Self::Unix(path) => {
                path.strip_prefix('@').map_or_else(|| path.clone(), |name| format!("\0{name}"))
            }
        };
        let stream = UnixStream::connect(path).await.map_err(ConnectError::Socket)?;
        if let Some(wanted) = connector.peer {
            let seen = stream.peer_cred().map_err(ConnectError::Socket)?.uid();
            if seen != wanted {
                return Err(ConnectError::OtherPeer(seen));
            }
        }
        Ok(Box::new(stream))
    }
}

/// Sets the options before the first packet, as libpq does. So `tcp_user_timeout` also limits the wait for a silent host.
pub(super) async fn by_tcp(address: SocketAddr, options: Tcp) -> io::Result<TcpStream> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_nodelay(true)?;
    if !options.is_without_keepalives {
        socket.set_keepalive(true)?;
        options.idle.map_or(Ok(()), |idle| sockopt::set_tcp_keepidle(&socket, idle))?;
        options.interval.map_or(Ok(()), |interval| sockopt::set_tcp_keepintvl(&socket, interval))?;
        options.count.map_or(Ok(()), |count| sockopt::set_tcp_keepcnt(&socket, count))?;
        options.user_timeout_ms.map_or(Ok(()), |limit| sockopt::set_tcp_user_timeout(&socket, limit))?;
    }
    socket.connect(address).await
}
