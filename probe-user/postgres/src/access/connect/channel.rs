//! The connection to one server, with or without TLS. netsplit opens it and gives it to the library, which then logs in.

use std::{
    convert::Infallible,
    future::{Ready, ready},
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::BytesMut;
use postgres_protocol::message::frontend;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio_postgres::{
    config::{SslMode, SslNegotiation},
    tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream},
};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::{ConnectError, Connector, Server, socket::Stream};
use netsplit_model::libpq::AuthMethod;

type Socket = Box<dyn Stream>;

/// The type, the length and the code of a request for authentication.
const REQUEST: usize = 9;

pub(crate) struct Channel {
    transport: Transport,
    /// The first bytes from the server, which say how it wants the client to log in.
    request: Vec<u8>,
    forbidden_methods: Arc<[AuthMethod]>,
    /// Whether a shutdown only waits for the server to close the connection.
    pub(super) lets_server_close: bool,
}

enum Transport {
    Plain(Socket),
    Tls(Box<<MakeRustlsConnect as MakeTlsConnect<Socket>>::Stream>),
}

/// The server asks for a method that `require_auth` forbids.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the server's method of login is `{}`, which `require_auth` forbids", .0.name())]
pub(crate) struct ForbiddenMethod(AuthMethod);

impl Channel {
    /// Connects, and starts TLS if `mode` asks for it. PostgreSQL has no TLS on Unix sockets.
    pub(super) async fn open(
        server: &Server,
        connector: &Connector,
        mode: SslMode,
        negotiation: SslNegotiation,
    ) -> Result<Self, ConnectError> {
        let mut socket = server.open(connector).await?;
        let transport = match server {
            Server::Tcp { name, .. } if mode != SslMode::Disable => {
                if negotiation == SslNegotiation::Direct
                    || has_tls(&mut socket).await.map_err(ConnectError::Request)?
                {
                    let Ok(tls) =
                        MakeTlsConnect::<Socket>::make_tls_connect(&mut connector.tls.clone(), name);
                    Transport::Tls(Box::new(tls.connect(socket).await.map_err(ConnectError::Handshake)?))
                } else if mode == SslMode::Prefer {
                    Transport::Plain(socket)
                } else {
                    return Err(ConnectError::NoTls);
                }
            }
            _ => Transport::Plain(socket),
        };
        Ok(Self {
            transport,
            request: Vec::new(),
            forbidden_methods: Arc::clone(&connector.forbidden_methods),
            lets_server_close: false,
        })
    }

    pub(super) fn has_tls(&self) -> bool {
        matches!(self.transport, Transport::Tls(_))
    }

    fn stream(&mut self) -> Pin<&mut dyn Stream> {
        match &mut self.transport {
            Transport::Plain(socket) => Pin::new(socket),
            Transport::Tls(stream) => Pin::new(&mut **stream),
        }
    }

    /// Fails as soon as the server asks for a forbidden method, so the library sends no password. The library accepts only one request.
    fn check(&mut self, received: &[u8]) -> Result<(), ForbiddenMethod> {
        self.request.extend(received.iter().take(REQUEST - self.request.len()));
        let method = match self.request[..] {
            [b'R', .., 0, 0, 0, code] if self.request.len() == REQUEST => match code {
                0 => AuthMethod::None,
                3 => AuthMethod::Password,
                5 => AuthMethod::Md5,
                10 => AuthMethod::Scram,
                _ => return Ok(()),
            },
            _ => return Ok(()),
        };
        if self.forbidden_methods.contains(&method) { Err(ForbiddenMethod(method)) } else { Ok(()) }
    }
}

/// Asks the server for TLS. Reads only the one byte of its answer, because all that follows must pass the handshake.
async fn has_tls(socket: &mut Socket) -> io::Result<bool> {
    let mut request = BytesMut::new();
    frontend::ssl_request(&mut request);
    socket.write_all(&request).await?;
    Ok(socket.read_u8().await? == b'S')
}

impl AsyncRead for Channel {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(self.stream().poll_read(context, buffer))?;
        let checked = self.check(&buffer.filled()[before..]);
        Poll::Ready(checked.inspect_err(|_| buffer.set_filled(before)).map_err(io::Error::other))
    }
}

impl AsyncWrite for Channel {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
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
