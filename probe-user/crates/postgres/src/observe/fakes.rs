//! Servers on loopback for tests, most of them with one fault.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    os::fd::{AsFd, OwnedFd},
    sync::{Arc, mpsc},
    thread,
    time::Duration,
};

use tokio::net::TcpSocket;

use crate::{
    access::Access,
    observe::postgres::session::{OpenError, PostgresSession},
};
pub(crate) use netsplit_fakes::observers::{gaps, next_events, system};
use netsplit_node::observe::Reporter;
use netsplit_protocol::events::{Event, EventSink};

/// How long a test waits for a server that does not answer.
pub(crate) const PATIENCE: Duration = Duration::from_millis(300);

/// PostgreSQL's `AuthenticationOk` and `ReadyForQuery`.
pub(crate) const LOGGED_IN: &[u8] = b"R\0\0\0\x08\0\0\0\0Z\0\0\0\x05I";

/// PostgreSQL's answer while it starts.
pub(crate) const STARTING_UP: &[u8] =
    b"E\0\0\0\x3eSFATAL\0VFATAL\0C57P03\0Mthe database system is starting up\0\0";

/// Logs in to the first of these servers that lets it. `settings` are added to the connection string.
pub(crate) async fn session(servers: &[&Fake], settings: &str) -> Result<PostgresSession, OpenError> {
    let hosts = vec!["127.0.0.1"; servers.len()].join(",");
    let ports: Vec<_> = servers.iter().map(|server| server.address.port().to_string()).collect();
    let text = format!(
        "host={hosts} port={} user=app passfile=/dev/null sslmode=disable {settings}",
        ports.join(",")
    );
    let (mut to, _) = Access::default().client(&text).unwrap();
    to.tries_all_hosts = true;
    PostgresSession::open_to(&to).await
}

/// A server. If it holds the listener itself, it never accepts connections.
pub(crate) struct Fake {
    pub(crate) address: SocketAddr,
    _socket: Option<OwnedFd>,
}

fn listener() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

/// Returns an address at which no server listens. It keeps the port, or the next server could get it.
pub(crate) fn refuses() -> Fake {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    Fake {
        address: socket.local_addr().unwrap(),
        _socket: Some(socket.as_fd().try_clone_to_owned().unwrap()),
    }
}

/// Accepts the connection and sends nothing.
pub(crate) fn hangs() -> Fake {
    let (listener, address) = listener();
    Fake { address, _socket: Some(listener.into()) }
}

/// Answers the request with a RST.
pub(crate) fn resets() -> Fake {
    serves(|stream| rustix::net::sockopt::set_socket_linger(stream, Some(Duration::ZERO)).unwrap())
}

/// Answers the request with these bytes, and closes.
pub(crate) fn says(answer: &'static [u8]) -> Fake {
    serves(move |mut stream| stream.write_all(answer).unwrap())
}

/// Answers the request with these bytes one by one, each after a delay, and closes.
pub(crate) fn says_slowly(delay: Duration, answer: &'static [u8]) -> Fake {
    serves(move |mut stream| {
        for byte in answer {
            thread::sleep(delay);
            // The client may have closed the connection.
            let _ = stream.write_all(&[*byte]);
        }
    })
}

/// Answers the first requests of a connection, each with the next of these, and no other. The connection stays open.
pub(crate) fn says_and_hangs(answers: &'static [&'static [u8]]) -> Fake {
    serves(move |mut stream| {
        let mut answers = answers.iter();
        loop {
            if let Some(answer) = answers.next() {
                stream.write_all(answer).unwrap();
            }
            // Until the client closes the connection.
            if !stream.read(&mut [0; 4096]).is_ok_and(|read| read > 0) {
                break;
            }
        }
    })
}

/// Answers the first request of one connection after the other, each with the next of these, and closes it.
pub(crate) fn says_in_turn(answers: &'static [&'static [u8]]) -> Fake {
    let (listener, address) = listener();
    thread::spawn(move || {
        for answer in answers {
            let (mut stream, _) = listener.accept().unwrap();
            assert!(stream.read(&mut [0; 4096]).unwrap() > 0, "a request");
            stream.write_all(answer).unwrap();
        }
    });
    Fake { address, _socket: None }
}

/// Answers each request with these bytes after a delay, and closes. Each request uses the next delay, and all further
/// ones the last.
pub(crate) fn says_late(after_ms: &'static [u64], answer: &'static [u8]) -> Fake {
    let (listener, address) = listener();
    thread::spawn(move || {
        for (at, stream) in listener.incoming().enumerate() {
            thread::spawn(move || {
                let mut stream = stream.unwrap();
                assert!(stream.read(&mut [0; 4096]).unwrap() > 0, "a request");
                thread::sleep(Duration::from_millis(after_ms[at.min(after_ms.len() - 1)]));
                // The client may have closed the connection.
                let _ = stream.write_all(answer);
            });
        }
    });
    Fake { address, _socket: None }
}

fn serves(answer: impl FnOnce(&TcpStream) + Send + 'static) -> Fake {
    let (listener, address) = listener();
    thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        // Reads the whole request: with unread data, closing the connection would send a RST.
        let read = stream.read(&mut [0; 4096]).unwrap();
        assert!(read > 0, "a request");
        answer(&stream);
    });
    Fake { address, _socket: None }
}

/// An etcd gateway with fixed answers. It records the revision from which each watch was requested.
pub(crate) struct FakeEtcd {
    pub(crate) endpoint: String,
    pub(crate) watched_from: mpsc::Receiver<String>,
}

/// Answers range requests with the `ranges` in turn, and then repeats the last one. Answers watches with the `watches`
/// in turn, and ends each after its frames; only the last one stays open.
pub(crate) fn etcd(ranges: &'static [&'static str], watches: &'static [&'static str]) -> FakeEtcd {
    let (listener, address) = listener();
    let (asked, watched_from) = mpsc::channel();
    thread::spawn(move || {
        let (mut ranges, mut watches) = (ranges.iter().peekable(), watches.iter().peekable());
        let mut open = Vec::new();
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let Request { path, body, .. } = request(&mut stream);
            let last;
            let answer = if path == "/v3/watch" {
                let body: serde_json::Value = serde_json::from_slice(&body).unwrap();
                asked.send(body["create_request"]["start_revision"].as_str().unwrap().to_owned()).unwrap();
                let answer = watches.next().copied().unwrap_or_default();
                last = watches.peek().is_none();
                answer
            } else if path == "/v3/cluster/member/list" {
                last = false;
                "{}"
            } else {
                let answer = *ranges.peek().unwrap();
                if ranges.len() > 1 {
                    ranges.next();
                }
                last = false;
                answer
            };
            stream.write_all(b"HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n").unwrap();
            stream.write_all(answer.as_bytes()).unwrap();
            if last {
                open.push(stream);
            }
        }
    });
    FakeEtcd { endpoint: format!("http://{address}"), watched_from }
}

/// An etcd gateway that answers requests side by side. `answer` receives a request's path and its token, which can be empty, and returns
/// the status and the body. Returns the endpoint.
pub(crate) fn gateway(answer: impl Fn(&str, &str) -> (u16, String) + Send + Sync + 'static) -> String {
    let (listener, address) = listener();
    let answer = Arc::new(answer);
    thread::spawn(move || {
        for stream in listener.incoming() {
            let answer = answer.clone();
            thread::spawn(move || {
                let mut stream = stream.unwrap();
                let Request { path, token, .. } = request(&mut stream);
                let (status, body) = answer(&path, &token);
                // The client may have closed the connection.
                let _ = write!(stream, "HTTP/1.1 {status} \r\nconnection: close\r\n\r\n{body}");
            });
        }
    });
    format!("http://{address}")
}

/// A Patroni. `answer` gets the method, the path and the body of each request. It returns a status, such as `200 OK`, and a body.
pub(crate) fn patroni(mut answer: impl FnMut(&str) -> (&'static str, String) + Send + 'static) -> SocketAddr {
    let (listener, address) = listener();
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let Request { method, path, body, .. } = request(&mut stream);
            let (status, words) = answer(&format!("{method} {path} {}", String::from_utf8(body).unwrap()));
            write!(stream, "HTTP/1.0 {status}\r\n\r\n{words}").unwrap();
        }
    });
    address
}

struct Request {
    method: String,
    path: String,
    /// Empty if there is no header `authorization`.
    token: String,
    body: Vec<u8>,
}

/// Reads an HTTP request.
fn request(stream: &mut TcpStream) -> Request {
    let mut lines = BufReader::new(stream);
    let (mut first, mut length, mut token) = (String::new(), 0, String::new());
    lines.read_line(&mut first).unwrap();
    loop {
        let mut line = String::new();
        lines.read_line(&mut line).unwrap();
        match line.trim().to_ascii_lowercase().split_once(": ") {
            Some(("content-length", value)) => length = value.parse().unwrap(),
            Some(("authorization", value)) => value.clone_into(&mut token),
            Some(_) => {}
            None => break,
        }
    }
    let mut body = vec![0; length];
    lines.read_exact(&mut body).unwrap();
    let [method, path] = [0, 1].map(|word| first.split(' ').nth(word).unwrap().to_owned());
    Request { method, path, token, body }
}

/// Returns a reporter whose events a test reads.
pub(crate) fn reporter() -> (Reporter, mpsc::Receiver<Event>) {
    let (sender, events) = mpsc::channel();
    (Reporter::new(EventSink::new(sender)), events)
}
