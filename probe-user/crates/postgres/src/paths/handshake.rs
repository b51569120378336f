//! Completes a request on a new connection, so that the server has nothing to complain about.

use std::{
    io,
    sync::{Arc, Mutex},
    time::Duration,
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UnixStream},
};

use super::{
    credentials::Programs,
    login::{Login, try_greeting},
};
use crate::{
    access::{Operator, Server, Stream},
    observe::{denial::Denial, reach::response},
    tls::Tls,
};
use netsplit_host::block_on;
use netsplit_node::observe::timeout;
use netsplit_protocol::paths::{Attempt, ClientLogin, Credentials, Endpoint, Handshake, Outcome};

/// The most bytes that are read of an answer.
const LONGEST_ANSWER: u64 = 1 << 20;

/// What is sent to a server.
pub(super) enum Dialogue {
    Nothing,
    /// PostgreSQL's request for TLS.
    Greeting,
    /// `name` is the host that the client has asked for. A proxy connects to another one.
    Login {
        login: Box<Login>,
        name: String,
    },
    /// Only the TLS of such a login.
    ClientTls {
        login: Box<Login>,
        name: String,
    },
    Http {
        path: String,
        tls: Option<Tls>,
    },
    Zookeeper {
        tls: Option<Tls>,
    },
}

/// A new connection.
pub(super) enum Socket {
    Tcp(std::net::TcpStream),
    Unix(std::os::unix::net::UnixStream),
}

/// Opens another connection to the same server, for the second attempt that `sslmode` allows.
pub(super) type Reopen = Box<dyn Fn() -> io::Result<Socket> + Send + Sync>;

impl Dialogue {
    pub(super) fn of_attempt(
        attempt: &Attempt,
        programs: &Programs<'_>,
        operator: &Operator,
    ) -> Result<Self, Outcome> {
        let host = &attempt.to.host;
        let tls = |credentials, name| {
            let load = || programs.for_http(credentials).map_err(Outcome::Unknown)?.tls(name);
            attempt.to.has_tls.then(load).transpose()
        };
        let of_client = |login| Login::of_client(login, operator).map_err(Outcome::Unknown);
        let name_of = |login: &ClientLogin| login.settings.get("host").unwrap_or(host).clone();
        let (login, name) = match &attempt.handshake {
            Handshake::Nothing => return Ok(Self::Nothing),
            Handshake::Postgres => return Ok(Self::Greeting),
            Handshake::Http { path, credentials } => {
                return Ok(Self::Http { path: path.clone(), tls: tls(credentials, Some(host))? });
            }
            Handshake::Zookeeper => {
                return Ok(Self::Zookeeper { tls: tls(&Credentials::PatroniToStore, None)? });
            }
            Handshake::Login(login) => {
                (Login::of_patroni(login, host, programs).map_err(Outcome::Unknown)?, host.clone())
            }
            Handshake::ClientTls(login) => {
                return Ok(Self::ClientTls { login: Box::new(of_client(login)?), name: name_of(login) });
            }
            Handshake::ClientLogin(login) => (of_client(login)?, name_of(login)),
            Handshake::WholeLogin { login, password } => {
                (of_client(login)?.completed(password.as_ref()), name_of(login))
            }
        };
        Ok(Self::Login { login: Box::new(login), name })
    }

    /// Returns the same in several full packets, if it is a login for replication.
    pub(super) fn in_large_packets(&self) -> Option<Self> {
        let Self::Login { login, name } = self else { return None };
        Some(Self::Login { login: Box::new(login.in_large_packets()?), name: name.clone() })
    }

    pub(super) fn hold(&self, socket: Socket, reopen: Reopen, attempt: &Attempt) -> Outcome {
        match block_on(async { timeout(attempt.patience, self.exchange(socket, reopen, &attempt.to)).await })
        {
            Ok(Ok(Ok(outcome))) => outcome,
            Ok(Ok(Err(error))) => failure(&error),
            Ok(Err(_)) => Outcome::Stalled,
            Err(own) => Outcome::Unknown(own.to_string()),
        }
    }

    async fn exchange(&self, socket: Socket, reopen: Reopen, to: &Endpoint) -> io::Result<Outcome> {
        let (outcome, mut stream) = match self {
            Self::Nothing => return Ok(Outcome::Open),
            Self::Greeting => return Ok(try_greeting(socket.into_server(reopen, &to.host)).await),
            Self::Login { login, name } => return Ok(login.try_at(socket.into_server(reopen, name)).await),
            Self::ClientTls { login, name } => {
                return Ok(login.try_tls(socket.into_server(reopen, name)).await);
            }
            Self::Http { path, tls } => {
                let mut stream = socket.with_tls(tls.as_ref(), to).await?;
                (get(&mut stream, to, path).await?, stream)
            }
            Self::Zookeeper { tls } => {
                let mut stream = socket.with_tls(tls.as_ref(), to).await?;
                stream.write_all(b"srvr").await?;
                stream.read_u8().await?;
                (Outcome::Open, stream)
            }
        };
        // A socket that closes with unread data sends a RST, which servers log.
        let _ = stream.shutdown().await;
        let _ =
            timeout(Duration::from_millis(300), tokio::io::copy(&mut stream, &mut tokio::io::sink())).await;
        Ok(outcome)
    }
}

impl Socket {
    fn into_stream(self) -> io::Result<Box<dyn Stream>> {
        Ok(match self {
            Self::Tcp(stream) => Box::new(TcpStream::from_std(stream)?),
            Self::Unix(stream) => Box::new(UnixStream::from_std(stream)?),
        })
    }

    async fn with_tls(self, tls: Option<&Tls>, to: &Endpoint) -> io::Result<Box<dyn Stream>> {
        match (self, tls) {
            (Self::Tcp(stream), Some(tls)) => {
                Ok(Box::new(tls.connect_to(&to.host, TcpStream::from_std(stream)?).await?))
            }
            (plain, _) => plain.into_stream(),
        }
    }

    /// Returns a server whose first connection is this one.
    fn into_server(self, reopen: Reopen, name: &str) -> Server {
        let name = matches!(self, Self::Tcp(_)).then(|| name.to_owned());
        let first = Mutex::new(Some(self));
        let open = move || match first.lock().ok().and_then(|mut first| first.take()) {
            Some(socket) => socket.into_stream(),
            None => reopen()?.into_stream(),
        };
        Server::Opened { name, open: Arc::new(open) }
    }
}

pub(super) fn denied(why: &str) -> Outcome {
    Outcome::Denied(why.to_owned())
}

pub(super) fn failure(error: &io::Error) -> Outcome {
    use io::ErrorKind::{ConnectionRefused, HostUnreachable, InvalidData, InvalidInput, NetworkUnreachable};
    match (Denial::of(error), error.kind()) {
        (Some(Denial::OwnCertificate), _) => {
            denied(&format!("the server ends the handshake of TLS ({error})"))
        }
        (Some(_), _) => denied(&format!("the client refuses the server's certificate ({error})")),
        (None, InvalidData | InvalidInput) => {
            Outcome::Unknown(format!("netsplit cannot agree on TLS with the server ({error})"))
        }
        (None, ConnectionRefused | HostUnreachable | NetworkUnreachable) => Outcome::Rejected,
        (None, _) => Outcome::Closed,
    }
}

/// Does not wait for the end of the connection: on its port for peers, etcd can close it seconds after the answer.
async fn get(stream: &mut Box<dyn Stream>, to: &Endpoint, path: &str) -> io::Result<Outcome> {
    let request = format!("GET {path} HTTP/1.0\r\nHost: {to}\r\nUser-Agent: netsplit-paths\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    stream.flush().await?;
    let mut answer = vec![0; "HTTP/".len()];
    stream.read_exact(&mut answer).await?;
    if answer != b"HTTP/" {
        return Ok(denied("the server does not answer in HTTP"));
    }
    let mut rest = stream.take(LONGEST_ANSWER);
    while response(&answer).is_none() && rest.read_buf(&mut answer).await.is_ok_and(|bytes| bytes > 0) {}
    Ok(Outcome::Open)
}
