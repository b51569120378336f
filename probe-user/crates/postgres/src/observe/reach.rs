//! Connects to services, and translates errors into states.

use std::{fmt::Display, io, net::SocketAddr, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::TcpStream,
};

use crate::access::{RestApi, as_observer, plain_socket};
use netsplit_base::errors::in_a_line;
use netsplit_host::socket_address_now;
use netsplit_node::observe::timeout;
use netsplit_protocol::events::PortState;

/// While a SYN has no answer, another connection is tried after this time. The kernel repeats a SYN only after a second
/// (RFC 6298 2.1). So the observer soon notices that a port answers again, or refuses, even if the kernel limits the
/// rate of ICMP.
const RETRY: Duration = Duration::from_millis(250);

/// The longest answer to a `GET` that is read.
const LONGEST_ANSWER: u64 = 16 * 1024 * 1024;

/// The most headers of such an answer. Python's own client has this limit.
const MOST_HEADERS: usize = 100;

/// The text for a service that ends the connection before it sends anything.
const CLOSED: &str = "closed the connection without an answer";

/// Translates a client's socket error into the state of the port.
///
/// Returns `None` for errors that do not concern the other side, such as a lack of file descriptors or local ports.
pub(super) fn port_state(error: &io::Error) -> Option<PortState> {
    Some(match error.kind() {
        io::ErrorKind::ConnectionRefused => PortState::Refused,
        io::ErrorKind::ConnectionReset
        | io::ErrorKind::ConnectionAborted
        | io::ErrorKind::BrokenPipe
        | io::ErrorKind::NotConnected => PortState::Reset,
        io::ErrorKind::TimedOut => PortState::TimesOut,
        io::ErrorKind::HostUnreachable | io::ErrorKind::NetworkUnreachable | io::ErrorKind::NetworkDown => {
            PortState::Unreachable
        }
        io::ErrorKind::UnexpectedEof => PortState::Answers(CLOSED.to_owned()),
        // What the TLS library does not accept, such as a certificate of another authority.
        io::ErrorKind::InvalidData => PortState::Answers(error.to_string()),
        _ => return None,
    })
}

/// Connects to the machine that has this address in the inventory. Waits forever if nothing answers.
pub(super) async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let mut attempts = FuturesUnordered::new();
    loop {
        let now = socket_address_now(address);
        attempts.push(as_observer(now, move || plain_socket(now)));
        if let Ok(Some(first)) = timeout(RETRY, attempts.next()).await {
            return first;
        }
    }
}

/// Like [`get`], but waits at most `limit`. An error says in words why there is no answer.
pub(crate) async fn get_within(limit: Duration, api: &RestApi, path: &str) -> Result<(u16, Vec<u8>), String> {
    timeout(limit, get(api, path)).await.map_err(|_| "no answer in time")?.map_err(|error| in_a_line(&error))
}

/// Sends a `GET` over a new connection, and returns the answer's status and body.
pub(crate) async fn get(api: &RestApi, path: &str) -> io::Result<(u16, Vec<u8>)> {
    let stream = connect(api.address).await?;
    let address = socket_address_now(api.address);
    match &api.tls {
        Some(tls) => ask(tls.connect(address.ip(), stream).await?, address, path).await,
        None => ask(stream, address, path).await,
    }
}

/// Sends a `GET`, and returns the answer's status and body. With HTTP/1.0, the answer ends with the connection.
async fn ask(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    host: impl Display,
    path: &str,
) -> io::Result<(u16, Vec<u8>)> {
    stream.write_all(format!("GET {path} HTTP/1.0\r\nHost: {host}\r\n\r\n").as_bytes()).await?;
    let mut answer = Vec::new();
    let read = stream.take(LONGEST_ANSWER).read_to_end(&mut answer).await;
    // A server may end a TLS connection without saying so first. The answer's length shows whether it is complete.
    match (read, response(&answer)) {
        (_, Some(response)) => Ok(response),
        (Err(error), None) => Err(error),
        (Ok(_), None) => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

/// Returns the status and the body of a response, or `None` if it is incomplete or not HTTP.
pub(crate) fn response(answer: &[u8]) -> Option<(u16, Vec<u8>)> {
    let mut headers = [httparse::EMPTY_HEADER; MOST_HEADERS];
    let mut head = httparse::Response::new(&mut headers);
    let httparse::Status::Complete(end) = head.parse(answer).ok()? else { return None };
    let body = &answer[end..];
    let header = head.headers.iter().find(|header| header.name.eq_ignore_ascii_case("content-length"));
    let length = header.and_then(|header| str::from_utf8(header.value).ok()?.parse::<usize>().ok());
    if length.is_some_and(|length| body.len() < length) {
        return None;
    }
    Some((head.code?, body.to_vec()))
}

#[cfg(test)]
mod tests {
    use rustix::io::Errno;

    use super::*;
    use crate::observe::fakes;

    fn plain(address: SocketAddr) -> RestApi {
        RestApi { address, tls: None }
    }

    #[test]
    fn socket_errors_in_the_words_of_a_client() {
        for (errno, expected) in [
            (Errno::CONNREFUSED, Some(PortState::Refused)),
            (Errno::CONNRESET, Some(PortState::Reset)),
            (Errno::PIPE, Some(PortState::Reset)),
            (Errno::TIMEDOUT, Some(PortState::TimesOut)),
            (Errno::HOSTUNREACH, Some(PortState::Unreachable)),
            (Errno::NETUNREACH, Some(PortState::Unreachable)),
            (Errno::MFILE, None),
            (Errno::ADDRNOTAVAIL, None),
            (Errno::ACCESS, None),
        ] {
            assert_eq!(port_state(&errno.into()), expected, "{errno:?}");
        }
    }

    #[tokio::test]
    async fn http_servers_that_do_not_answer() {
        let closed = || PortState::Answers(CLOSED.to_owned());
        for (server, expected) in [
            (fakes::refuses(), Some(PortState::Refused)),
            (fakes::resets(), Some(PortState::Reset)),
            (fakes::hangs(), None),
            (fakes::says(b""), Some(closed())),
            (fakes::says(b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nshort"), Some(closed())),
            (fakes::says(b"HTTP/1.1 200 OK\r\ncontent"), Some(closed())),
        ] {
            let seen = timeout(fakes::PATIENCE, get(&plain(server.address), "/")).await.ok();
            assert_eq!(seen.map(|seen| port_state(&seen.unwrap_err()).unwrap()), expected);
        }
    }

    #[tokio::test]
    async fn an_http_answer_has_a_status_and_a_body() {
        for (answer, status, body) in [
            (&b"HTTP/1.0 503 Service Unavailable\r\nServer: x\r\n\r\n{}"[..], 503, "{}"),
            (b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}", 200, "{}"),
            (b"HTTP/1.0 200 OK\r\n\r\n", 200, ""),
        ] {
            let got = get(&plain(fakes::says(answer).address), "/patroni").await.unwrap();
            assert_eq!(got, (status, body.as_bytes().to_vec()));
        }
    }
}
