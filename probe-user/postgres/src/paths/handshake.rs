//! Completes a request on a new connection, so that the server has nothing to complain about.

use std::{io, time::Duration};

use bytes::BytesMut;
use postgres_protocol::message::frontend;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

use super::credentials::{LoginTls, Programs};
use crate::{
    access::Stream,
    observe::{denial::Denial, reach::response},
};
use netsplit_host::block_on;
use netsplit_model::paths::{Attempt, Credentials, Endpoint, Handshake, HbaLogin, Outcome};
use netsplit_observe::timeout;
use netsplit_tls::Tls;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// The most bytes that are read of an answer.
const LONGEST_ANSWER: u32 = 1 << 20;

/// The spaces that make a login larger than a jumbo frame. PostgreSQL accepts 10,000 bytes.
const PADDING: usize = 9200;

/// What is sent on one connection.
pub(super) struct Dialogue {
    pub(super) handshake: Handshake,
    pub(super) tls: Option<Tls>,
    /// Whether a PostgreSQL without TLS is of no use.
    pub(super) needs_tls: bool,
}

pub(super) struct Answer {
    pub(super) outcome: Outcome,
    pub(super) had_tls: bool,
}

impl Dialogue {
    /// Returns the ways in which the program would try, in their order.
    pub(super) fn all_of(attempt: &Attempt, programs: &Programs<'_>) -> Result<Vec<Self>, Outcome> {
        let with = |tls| Self { handshake: attempt.handshake.clone(), tls, needs_tls: false };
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
                    "require" | "verify-ca" => vec![Self { needs_tls: true, ..with(Some(files.tls(None)?)) }],
                    "verify-full" => vec![Self { needs_tls: true, ..with(Some(files.tls(host)?)) }],
                    _ => vec![with(Some(files.tls(None)?)), with(None)],
                }
            }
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
    pub(super) fn hold(&self, stream: std::net::TcpStream, to: &Endpoint, is_large: bool) -> Answer {
        let mut had_tls = false;
        let ended = block_on(async {
            timeout(ANSWER_TIMEOUT, self.exchange(stream, to, is_large, &mut had_tls)).await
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
        stream: std::net::TcpStream,
        to: &Endpoint,
        is_large: bool,
        had_tls: &mut bool,
    ) -> io::Result<Outcome> {
        let mut plain = TcpStream::from_std(stream)?;
        let mut tls = self.tls.as_ref();
        if tls.is_some() && matches!(self.handshake, Handshake::Postgres | Handshake::Login(_)) {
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
        let mut stream: Box<dyn Stream> = match tls {
            Some(tls) => Box::new(tls.connect_to(&to.host, plain).await?),
            None => Box::new(plain),
        };
        let outcome = match &self.handshake {
            Handshake::Nothing => return Ok(Outcome::Open),
            Handshake::Postgres => Outcome::Open,
            Handshake::Login(login) => begin_login(&mut stream, login, is_large).await?,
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

fn denied(why: &str) -> Outcome {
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

/// PostgreSQL applies `pg_hba.conf` before it asks for a password. It logs nothing if the client leaves then, as psql does before its prompt.
async fn begin_login(stream: &mut Box<dyn Stream>, login: &HbaLogin, is_large: bool) -> io::Result<Outcome> {
    let padding = " ".repeat(PADDING);
    let mut parameters = vec![("user", login.user.as_str()), ("application_name", "netsplit-paths")];
    match &login.database {
        Some(database) => parameters.push(("database", database)),
        None => parameters.push(("replication", "true")),
    }
    if is_large {
        parameters.push(("options", &padding));
    }
    let mut message = BytesMut::new();
    frontend::startup_message(parameters, &mut message)?;
    stream.write_all_buf(&mut message).await?;
    stream.flush().await?;
    loop {
        let (kind, length) = (stream.read_u8().await?, stream.read_u32().await?);
        if !(4..LONGEST_ANSWER).contains(&length) {
            return Ok(denied("the server does not answer as PostgreSQL does"));
        }
        let mut body = vec![0; length as usize - 4];
        stream.read_exact(&mut body).await?;
        match kind {
            b'E' => return Ok(refusal(&body)),
            b'R' if body != [0; 4] => return Ok(Outcome::Open),
            // The login has needed no password.
            b'Z' => {
                frontend::terminate(&mut message);
                return stream.write_all(&message).await.map(|()| Outcome::Open);
            }
            _ => {}
        }
    }
}

/// Reads an `ErrorResponse`. A server that starts, stops or is full refuses everyone, and has not read `pg_hba.conf` then.
fn refusal(body: &[u8]) -> Outcome {
    let body = String::from_utf8_lossy(body);
    let field = |kind: char| body.split('\0').find_map(|field| field.strip_prefix(kind)).unwrap_or_default();
    let words = format!("PostgreSQL says: {}", field('M'));
    // The classes of SQLSTATE for a login, a database and a privilege.
    if ["28", "3D", "42"].iter().any(|class| field('C').starts_with(class)) {
        Outcome::Denied(words)
    } else {
        Outcome::Unknown(words)
    }
}
