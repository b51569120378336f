//! Opens the socket to one server. The library would set its options only after the connection stands, and in other units than libpq.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::{
        Arc, LazyLock,
        atomic::{AtomicU32, Ordering},
    },
};

use rustix::net::sockopt;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpSocket, TcpStream, UnixStream},
};

use super::{ConnectError, Connector};
use netsplit_spec::{libpq::Tcp, policy::PlannedRule};

/// A stream of bytes to a server.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// One place where a server listens.
#[derive(Clone)]
pub(crate) enum Server {
    /// `name` is the host's name for TLS.
    Tcp { name: String, address: SocketAddr },
    /// The path of a socket, or `@` and the name of an abstract one.
    Unix(String),
    /// The caller opens each socket, for example as another user. `name` is `None` for a Unix socket.
    Opened { name: Option<String>, open: Arc<dyn Fn() -> io::Result<Box<dyn Stream>> + Send + Sync> },
}

impl From<SocketAddr> for Server {
    fn from(address: SocketAddr) -> Self {
        Self::Tcp { name: address.ip().to_string(), address }
    }
}

impl Server {
    /// Returns the host's name for TLS. A Unix socket has none.
    pub(super) fn name(&self) -> Option<&str> {
        match self {
            Self::Tcp { name, .. } => Some(name),
            Self::Unix(_) => None,
            Self::Opened { name, .. } => name.as_deref(),
        }
    }

    pub(super) async fn open(&self, connector: &Connector) -> Result<Box<dyn Stream>, ConnectError> {
        let path = match self {
            Self::Tcp { address, .. } => {
                return Ok(Box::new(
                    by_tcp(*address, connector.tcp, connector.is_of_observer)
                        .await
                        .map_err(ConnectError::Socket)?,
                ));
            }
            Self::Opened { open, .. } => return open().map_err(ConnectError::Socket),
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
pub(super) async fn by_tcp(address: SocketAddr, options: Tcp, is_of_observer: bool) -> io::Result<TcpStream> {
    if is_of_observer {
        as_observer(address, || socket_for(address, options)).await
    } else {
        socket_for(address, options)?.connect(address).await
    }
}

/// Connects from one of the observers' ports, by which a cut tells its packets from real traffic.
pub(crate) async fn as_observer(
    address: SocketAddr,
    socket: impl Fn() -> io::Result<TcpSocket>,
) -> io::Result<TcpStream> {
    const TRIES: usize = 16;
    static NEXT: LazyLock<AtomicU32> = LazyLock::new(|| AtomicU32::new(std::process::id().wrapping_mul(997)));
    let own: IpAddr =
        if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    for _ in 0..TRIES {
        let [.., high, low] = NEXT.fetch_add(1, Ordering::Relaxed).to_be_bytes();
        let (socket, port) = (socket()?, u16::from_be_bytes([high, low]) | PlannedRule::FIRST_OBSERVER_PORT);
        socket.set_reuseaddr(true)?;
        if socket.bind((own, port).into()).is_ok() {
            match socket.connect(address).await {
                // An earlier connection between the same ports is not over yet.
                Err(error) if error.kind() == io::ErrorKind::AddrNotAvailable => {}
                other => return other,
            }
        }
    }
    socket()?.connect(address).await
}

pub(crate) fn plain_socket(address: SocketAddr) -> io::Result<TcpSocket> {
    if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }
}

fn socket_for(address: SocketAddr, options: Tcp) -> io::Result<TcpSocket> {
    let socket = plain_socket(address)?;
    socket.set_nodelay(true)?;
    if !options.is_without_keepalives {
        socket.set_keepalive(true)?;
        options.idle.map_or(Ok(()), |idle| sockopt::set_tcp_keepidle(&socket, idle))?;
        options.interval.map_or(Ok(()), |interval| sockopt::set_tcp_keepintvl(&socket, interval))?;
        options.count.map_or(Ok(()), |count| sockopt::set_tcp_keepcnt(&socket, count))?;
        options.user_timeout_ms.map_or(Ok(()), |limit| sockopt::set_tcp_user_timeout(&socket, limit))?;
    }
    Ok(socket)
}
