//! The connection to one server, with or without TLS. netsplit opens it and begins the login. The library then completes the login.

use std::{
    convert::Infallible,
    future::{Ready, ready},
    io,
    net::{IpAddr, Ipv4Addr},
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use bytes::BytesMut;
use postgres_protocol::message::frontend;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio_postgres::{
    config::{SslMode, SslNegotiation},
    tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream},
};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::{ConnectError, Connector, Server, socket::Stream};
use netsplit_node::observe::timeout;

type Socket = Box<dyn Stream>;

/// The bytes of a message's type and length.
const HEADER: usize = 5;

/// The longest first answer that libpq accepts.
const LONGEST_ANSWER: usize = 30_000;

/// How long a client that leaves waits for the server to close the connection.
const FAREWELL: Duration = Duration::from_millis(300);

pub(crate) struct Channel {
    transport: Transport,
    /// The server's first answer, until the library has read it.
    unread: BytesMut,
    /// Whether the library has yet to write its startup message. netsplit has sent its own instead.
    drops_next_write: bool,
    /// Whether a shutdown only waits for the server to close the connection.
    pub(super) lets_server_close: bool,
}

enum Transport {
    Plain(Socket),
    Tls(Box<<MakeRustlsConnect as MakeTlsConnect<Socket>>::Stream>),
}

impl Channel {
    /// Connects, and starts TLS if `mode` asks for it. PostgreSQL has no TLS on Unix sockets.
    pub(super) async fn open(
        server: &Server,
        connector: &Connector,
        mode: SslMode,
        negotiation: SslNegotiation,
    ) -> Result<Self, ConnectError> {
        let mut socket = server.open(connector).await?;
        let transport = match server.name() {
            Some(name) if mode != SslMode::Disable => {
                if let (SslMode::Require, Err(why)) = (mode, &connector.tls) {
                    return Err(ConnectError::TlsFiles(why.clone()));
                }
                if negotiation == SslNegotiation::Direct || has_tls(&mut socket).await? {
                    begin_tls(socket, name, connector).await?
                } else if mode == SslMode::Prefer {
                    Transport::Plain(socket)
                } else {
                    return Err(ConnectError::NoTls);
                }
            }
            _ => Transport::Plain(socket),
        };
        Ok(Self { transport, unread: BytesMut::new(), drops_next_write: false, lets_server_close: false })
    }

    pub(super) fn has_tls(&self) -> bool {
        matches!(self.transport, Transport::Tls(_))
    }

    /// Sends the startup message, and returns the server's first message. That is incomplete if the server has closed the connection.
    ///
    /// The library cannot ask for replication, and would answer each request for a password. So netsplit makes this exchange itself.
    pub(super) async fn start(&mut self, parameters: Vec<(&str, &str)>) -> Result<&[u8], ConnectError> {
        let mut message = BytesMut::new();
        frontend::startup_message(parameters, &mut message).map_err(ConnectError::Request)?;
        self.write_all(&message).await.map_err(ConnectError::Request)?;
        self.flush().await.map_err(ConnectError::Request)?;
        let mut answer = BytesMut::with_capacity(512);
        while answer.len() < length_of_first(&answer)? {
            if self.read_buf(&mut answer).await.map_err(ConnectError::Request)? == 0 {
                break;
            }
        }
        let length = length_of_first(&answer)?.min(answer.len());
        (self.unread, self.drops_next_write) = (answer, true);
        Ok(&self.unread[..length])
    }

    /// Ends the connection so that the server logs nothing. A socket that closes with unread data would send a RST.
    ///
    /// With TLS 1.3, only now can an alert say that the server refuses the client's certificate.
    pub(super) async fn leave(mut self) -> Result<(), ConnectError> {
        let _ = self.shutdown().await;
        match timeout(FAREWELL, tokio::io::copy(&mut self, &mut tokio::io::sink())).await {
            Ok(Err(alert)) if alert.kind() == io::ErrorKind::InvalidData => {
                Err(ConnectError::Handshake(alert))
            }
            _ => Ok(()),
        }
    }

    fn stream(&mut self) -> Pin<&mut dyn Stream> {
        match &mut self.transport {
            Transport::Plain(socket) => Pin::new(socket),
            Transport::Tls(stream) => Pin::new(&mut **stream),
        }
    }
}

/// Returns the length of the first message, or that of its header while the header is incomplete.
fn length_of_first(answer: &[u8]) -> Result<usize, ConnectError> {
    let Some([kind, length @ ..]) = answer.first_chunk::<HEADER>() else { return Ok(HEADER) };
    let length = u32::from_be_bytes(*length) as usize;
    if b"RE".contains(kind) && (4..LONGEST_ANSWER).contains(&length) {
        Ok(1 + length)
    } else {
        Err(ConnectError::NotPostgres)
    }
}

/// Asks the server for TLS. Reads only the one byte of its answer, because all that follows must pass the handshake.
async fn has_tls(socket: &mut Socket) -> Result<bool, ConnectError> {
    let mut request = BytesMut::new();
    frontend::ssl_request(&mut request);
    socket.write_all(&request).await.map_err(ConnectError::Request)?;
    match socket.read_u8().await.map_err(ConnectError::Request)? {
        b'S' => Ok(true),
        b'N' => Ok(false),
        b'E' => Err(ConnectError::Request(io::Error::other("it answers the request for TLS with an error"))),
        _ => Err(ConnectError::NotPostgres),
    }
}

async fn begin_tls(socket: Socket, name: &str, connector: &Connector) -> Result<Transport, ConnectError> {
    let mut tls = connector.tls.clone().map_err(ConnectError::TlsFiles)?;
    let no_name = IpAddr::from(Ipv4Addr::UNSPECIFIED).to_string();
    let name = match &connector.names {
        Some(names) => {
            tls = tls.comparing_names(&[&names.of_string[..], &names.of_nodes].concat());
            names.host.as_deref().unwrap_or(name)
        }
        // Beside `hostaddr`, libpq takes any text for a host. The library needs a valid name, or an address.
        None if ServerName::try_from(name).is_err() => &no_name,
        None => name,
    };
    let mut tls = MakeRustlsConnect::new(tls.for_postgres(&connector.ssl));
    let Ok(tls) = MakeTlsConnect::<Socket>::make_tls_connect(&mut tls, name);
    Ok(Transport::Tls(Box::new(tls.connect(socket).await.map_err(ConnectError::Handshake)?)))
}

impl AsyncRead for Channel {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.unread.is_empty() {
            return self.stream().poll_read(context, buffer);
        }
        let length = self.unread.len().min(buffer.remaining());
        buffer.put_slice(&self.unread.split_to(length));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Channel {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.drops_next_write {
            self.drops_next_write = false;
            return Poll::Ready(Ok(bytes.len()));
        }
        self.stream().poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream().poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.lets_server_close {
            // With TLS, a close without a last message is an error.
            return self.stream().poll_read(context, &mut ReadBuf::new(&mut [0])).map(|_| Ok(()));
        }
        self.stream().poll_shutdown(context)
    }
}

impl TlsStream for Channel {
    fn channel_binding(&self) -> ChannelBinding {
        match &self.transport {
            Transport::Plain(_) => ChannelBinding::none(),
            Transport::Tls(stream) => stream.channel_binding(),
        }
    }
}

/// A handshake that leaves a channel as it is. With direct TLS, the library sends nothing before it, and asks the result for its binding.
pub(super) struct AsItIs;

impl<S: TlsStream + Unpin> TlsConnect<S> for AsItIs {
    type Stream = S;
    type Error = Infallible;
    type Future = Ready<Result<S, Infallible>>;

    fn connect(self, channel: S) -> Self::Future {
        ready(Ok(channel))
    }
}
