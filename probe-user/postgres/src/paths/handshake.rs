//! Completes a request on a new connection, so that the server has nothing to complain about.

use std::{io, time::Duration};

use bytes::BytesMut;
use postgres_protocol::message::frontend;
use rustls::pki_types::ServerName;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UnixStream},
};

use super::{
    credentials::{LoginTls, Programs},
    login,
};
use crate::{
    access::Stream,
    observe::{denial::Denial, reach::response},
};
use netsplit_host::block_on;
use netsplit_model::{
    causes::in_a_line,
    cluster::Certificates,
    paths::{Attempt, ClientTls, Credentials, Endpoint, Handshake, Outcome},
};
use netsplit_observe::timeout;
use netsplit_tls::Tls;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// The most bytes that are read of an answer.
pub(super) const LONGEST_ANSWER: u32 = 1 << 20;

/// What is sent on one connection.
pub(super) struct Dialogue {
    pub(super) handshake: Handshake,
    pub(super) tls: Option<Tls>,
    /// Whether a PostgreSQL without TLS is of no use.
    pub(super) needs_tls: bool,
}

/// A new connection.
pub(super) enum Socket {
    Tcp(std::net::TcpStream),
    Unix(std::os::unix::net::UnixStream),
}

pub(super) struct Answer {
    pub(super) outcome: Outcome,
    pub(super) had_tls: bool,
}

impl Dialogue {
    /// Returns the ways in which the program would try, in their order.
    pub(super) fn all_of(attempt: &Attempt, programs: &Programs<'_>) -> Result<Vec<Self>, Outcome> {
        let with = |tls| Self { handshake: attempt.handshake.clone(), tls, needs_tls: false };
        let only_with = |tls| Self { needs_tls: true, ..with(Some(tls)) };
        let host = Some(attempt.to.host.as_str());
        Ok(match &attempt.handshake {
            Handshake::Login(login) => {
                let LoginTls { sslmode, files } = programs.for_login(login).map_err(Outcome::Unknown)?;
                match sslmode.as_str() {
                    "verify-ca" | "verify-full" if !files.has_authority() => {
                        return Err(denied(&format!(
                            "`sslmode={sslmode}` needs the file of `sslrootcert`, which is missing"
                        )));
                    }
                    "disable" => vec![with(None)],
                    "require" | "verify-ca" => vec![only_with(files.for_libpq(None)?)],
                    "verify-full" => vec![only_with(files.for_libpq(host)?)],
                    // If it cannot use its files, libpq goes on without TLS.
                    _ => match files.for_libpq(None) {
                        Err(Outcome::Denied(_)) => vec![with(None)],
                        tls => vec![with(Some(tls?)), with(None)],
                    },
                }
            }
            Handshake::ClientLogin(login) | Handshake::WholeLogin { login, .. } => match &login.tls {
                ClientTls::Never => vec![with(None)],
                ClientTls::IfOffered => vec![with(Some(Tls::default())), with(None)],
                ClientTls::Required => vec![only_with(Tls::default())],
                ClientTls::Verified { authorities, names } => {
                    let names = names.iter().flat_map(|name| ServerName::try_from(name.clone())).collect();
                    let tls = Tls::with(&Certificates::default(), None, names)
                        .and_then(|tls| tls.trusting(authorities));
                    vec![only_with(tls.map_err(|error| Outcome::Unknown(in_a_line(&error)))?)]
                }
            },
            Handshake::Postgres => vec![with(Some(Tls::default()))],
            Handshake::Http { credentials, .. } if attempt.to.has_tls => {
                vec![with(Some(programs.for_http(credentials).map_err(Outcome::Unknown)?.tls(host)?))]
            }
            Handshake::Zookeeper if attempt.to.has_tls => {
                vec![with(Some(
                    programs.for_http(&Credentials::PatroniToStore).map_err(Outcome::Unknown)?.tls(None)?,
                ))]
            }
            _ => vec![with(None)],
        })
    }

    /// With `is_large`, a login fills several packets.
    pub(super) fn hold(&self, socket: Socket, to: &Endpoint, is_large: bool) -> Answer {
        let mut had_tls = false;
        let ended = block_on(async {
            timeout(ANSWER_TIMEOUT, self.exchange(socket, to, is_large, &mut had_tls)).await
        });
        let outcome = match ended {
            Ok(Ok(Ok(outcome))) => outcome,
            // The server has answered, and netsplit lacks the certificates of the real client.
            Ok(Ok(Err(_))) if had_tls && self.handshake == Handshake::Postgres => Outcome::Open,
            Ok(Ok(Err(error))) => failure(&error),
            Ok(Err(_)) => Outcome::Stalled,
            Err(own) => Outcome::Unknown(own.to_string()),
        };
        Answer { outcome, had_tls }
    }

    async fn exchange(
        &self,
        socket: Socket,
        to: &Endpoint,
        is_large: bool,
        had_tls: &mut bool,
    ) -> io::Result<Outcome> {
        let mut plain = match socket {
            Socket::Tcp(stream) => TcpStream::from_std(stream)?,
            // PostgreSQL has no TLS there.
            Socket::Unix(stream) => {
                return self.request(Box::new(UnixStream::from_std(stream)?), to, is_large).await;
            }
        };
        let mut tls = self.tls.as_ref();
        if tls.is_some() && !matches!(self.handshake, Handshake::Http { .. } | Handshake::Zookeeper) {
            let mut request = BytesMut::new();
            frontend::ssl_request(&mut request);
            plain.write_all(&request).await?;
            match plain.read_u8().await? {
                b'S' => {}
                b'N' if self.needs_tls => {
                    return Ok(denied("the server has no TLS, which `sslmode` requires"));
                }
                b'N' => tls = None,
                _ => return Ok(denied("the server does not answer as PostgreSQL does")),
            }
        }
        *had_tls = tls.is_some();
        let stream: Box<dyn Stream> = match tls {
            Some(tls) => Box::new(tls.connect_to(self.name_of_client().unwrap_or(&to.host), plain).await?),
            None => Box::new(plain),
        };
        self.request(stream, to, is_large).await
    }

    /// Returns the name that the client looks for in the certificate. A proxy connects to another one.
    fn name_of_client(&self) -> Option<&String> {
        let (Handshake::ClientLogin(login) | Handshake::WholeLogin { login, .. }) = &self.handshake else {
            return None;
        };
        let ClientTls::Verified { names, .. } = &login.tls else { return None };
        names.first()
    }

    async fn request(
        &self,
        mut stream: Box<dyn Stream>,
        to: &Endpoint,
        is_large: bool,
    ) -> io::Result<Outcome> {
        let outcome = match &self.handshake {
            Handshake::Nothing => return Ok(Outcome::Open),
            Handshake::Postgres => Outcome::Open,
            Handshake::Login(login) => login::begin(&mut stream, login, is_large).await?,
            Handshake::ClientLogin(login) => login::begin(&mut stream, &login.in_hba(), is_large).await?,
            Handshake::WholeLogin { login, password } => {
                return Ok(login::complete(stream, login, password.as_ref()).await);
            }
            Handshake::Zookeeper => {
                stream.write_all(b"srvr").await?;
                stream.read_u8().await.map(|_| Outcome::Open)?
            }
            Handshake::Http { path, .. } => get(&mut stream, to, path).await?,
        };
        // A socket that closes with unread data sends a RST, which servers log.
        let _ = stream.shutdown().await;
        let _ =
            timeout(Duration::from_millis(300), tokio::io::copy(&mut stream, &mut tokio::io::sink())).await;
        Ok(outcome)
    }
}

pub(super) fn denied(why: &str) -> Outcome {
    Outcome::Denied(why.to_owned())
}

fn failure(error: &io::Error) -> Outcome {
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
    let mut rest = stream.take(LONGEST_ANSWER.into());
    while response(&answer).is_none() && rest.read_buf(&mut answer).await.is_ok_and(|bytes| bytes > 0) {}
    Ok(Outcome::Open)
}
