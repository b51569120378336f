//! Real clients and servers, and what a client meets.

use std::{
    io::{ErrorKind, Read, Write},
    net::{IpAddr, Ipv6Addr, SocketAddr, TcpListener, TcpStream, ToSocketAddrs, UdpSocket},
    sync::{Arc, Mutex},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use netsplit_host::within;
use netsplit_spec::cluster::Target;
use rustix::net::netdevice::name_to_index;

use crate::{background::Repeating, harness::Pair};

/// The port of a [`Pair`]'s node that most tests cut.
pub(crate) const NODE: SocketAddr = SocketAddr::new(Pair::V4, 5432);

/// How long a client waits before it calls the server silent. A refusal by `ICMPv6` takes a second: when the answer to the
/// first SYN arrives, the socket is still busy with sending. So only the answer to the second SYN counts.
const PATIENCE: Duration = Duration::from_millis(1500);

/// What a client meets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Met {
    /// The server answers.
    Answer,
    /// Nothing, for as long as the client has patience.
    Silence,
    /// No answer, but a soft error. The connection still exists, and knows why no answer comes.
    SilenceWithReason(i32),
    /// `ECONNREFUSED`.
    Refused,
    /// `ECONNRESET`.
    Reset,
    /// Another error.
    Error(ErrorKind),
}

impl Met {
    pub(crate) fn error(error: &std::io::Error) -> Self {
        match error.kind() {
            ErrorKind::TimedOut | ErrorKind::WouldBlock => Self::Silence,
            ErrorKind::ConnectionRefused => Self::Refused,
            ErrorKind::ConnectionReset => Self::Reset,
            other => Self::Error(other),
        }
    }
}

impl Pair {
    /// Starts an echo server for [`NODE`].
    pub(crate) fn serve(&self) -> Server {
        Server::start(&self.node_target(), NODE.port())
    }

    /// Opens a connection from the peer to [`NODE`], and returns what it meets.
    pub(crate) fn connect(&self) -> Met {
        new_connection(&self.peer_target(), NODE)
    }

    /// Returns a UDP socket at [`NODE`], and one of the peer.
    pub(crate) fn udp_sockets(&self) -> (UdpSocket, UdpSocket) {
        (udp_socket(&self.node_target(), NODE), udp_socket(&self.peer_target(), (Self::PEER_V4, 0)))
    }

    /// Sends datagrams from the peer to a port of the node, until the result is dropped.
    pub(crate) fn flood(&self, port: u16, pause: Duration) -> Repeating {
        let socket = udp_socket(&self.peer_target(), "0.0.0.0:0");
        Repeating::start(move || {
            // Sending may fail while the node refuses the datagrams.
            let _ = socket.send_to(b"x", (Self::V4, port));
            thread::sleep(pause);
        })
    }
}

pub(crate) fn index_of_eth0(target: &Target) -> u32 {
    name_to_index(udp_socket(target, "0.0.0.0:0"), "eth0").unwrap()
}

pub(crate) fn udp_socket(target: &Target, at: impl ToSocketAddrs + Send) -> UdpSocket {
    within(target, || UdpSocket::bind(at)).unwrap().unwrap()
}

pub(crate) fn listen(target: &Target, at: impl ToSocketAddrs + Send) -> TcpListener {
    within(target, || TcpListener::bind(at)).unwrap().unwrap()
}

/// An echo server on a TCP port of every address.
pub(crate) struct Server {
    listener: Arc<TcpListener>,
    accepted: Arc<Mutex<Vec<TcpStream>>>,
    accepting: Option<JoinHandle<()>>,
}

impl Server {
    pub(crate) fn start(target: &Target, port: u16) -> Self {
        let listener = Arc::new(listen(target, (Ipv6Addr::UNSPECIFIED, port)));
        let accepted = Arc::<Mutex<Vec<TcpStream>>>::default();
        let accepting = {
            let (listener, accepted) = (Arc::clone(&listener), Arc::clone(&accepted));
            thread::spawn(move || {
                while let Ok((stream, _)) = listener.accept() {
                    accepted.lock().unwrap().push(stream.try_clone().unwrap());
                    thread::spawn(move || echo(stream));
                }
            })
        };
        Self { listener, accepted, accepting: Some(accepting) }
    }
}

fn echo(mut stream: TcpStream) {
    let mut byte = [0];
    while stream.read_exact(&mut byte).is_ok() && stream.write_all(&byte).is_ok() {}
}

impl Drop for Server {
    fn drop(&mut self) {
        // A shutdown wakes the thread that waits for the socket. Without it, the thread would continue and keep the namespace.
        let _ = rustix::net::shutdown(&*self.listener, rustix::net::Shutdown::Both);
        if let Some(accepting) = self.accepting.take() {
            let _ = accepting.join();
        }
        for stream in self.accepted.lock().unwrap().drain(..) {
            let _ = stream.shutdown(std::net::Shutdown::Both);
        }
    }
}

/// Starts an echo server on a UDP port.
pub(crate) fn udp_echo(target: &Target, at: impl ToSocketAddrs + Send) -> Repeating {
    let socket = udp_socket(target, at);
    socket.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
    Repeating::start(move || {
        let mut bytes = [0; 64];
        if let Ok((length, from)) = socket.recv_from(&mut bytes) {
            let _ = socket.send_to(&bytes[..length], from);
        }
    })
}

/// Repeats a wait that a signal has interrupted. The kernel does not restart a wait with a timeout (`signal(7)`).
pub(crate) fn uninterrupted<T>(mut wait: impl FnMut() -> std::io::Result<T>) -> std::io::Result<T> {
    loop {
        match wait() {
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            other => return other,
        }
    }
}

fn connected(target: &Target, to: SocketAddr) -> std::io::Result<TcpStream> {
    within(target, || TcpStream::connect_timeout(&to, PATIENCE)).unwrap()
}

/// Opens a connection, and returns what it meets: the server's answer, or the reason why there is no answer.
pub(crate) fn new_connection(from: &Target, to: SocketAddr) -> Met {
    match connected(from, to) {
        Ok(stream) => OpenConnection { stream }.send(),
        Err(error) => Met::error(&error),
    }
}

/// Opens a connection from one of several own addresses, and returns what it meets.
pub(crate) fn new_connection_from(target: &Target, own: IpAddr, to: SocketAddr) -> Met {
    match uninterrupted(|| within(target, || connect_from(own, to)).unwrap()) {
        Ok(stream) => OpenConnection { stream }.send(),
        Err(error) => Met::error(&error),
    }
}

fn connect_from(own: IpAddr, to: SocketAddr) -> std::io::Result<TcpStream> {
    use rustix::net::{AddressFamily, SocketType, bind, connect, socket, sockopt};
    let family = if to.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let socket = socket(family, SocketType::STREAM, None)?;
    sockopt::set_socket_timeout(&socket, sockopt::Timeout::Send, Some(PATIENCE))?;
    bind(&socket, &SocketAddr::new(own, 0))?;
    match connect(&socket, &to) {
        // A blocking connect ends with this error when the send timeout of its socket is over (`socket(7)`).
        Err(rustix::io::Errno::INPROGRESS) => Err(ErrorKind::TimedOut.into()),
        Err(errno) => Err(errno.into()),
        Ok(()) => Ok(socket.into()),
    }
}

/// A connection that was open before the cut.
pub(crate) struct OpenConnection {
    stream: TcpStream,
}

impl OpenConnection {
    /// Connects, and makes sure that it works.
    pub(crate) fn open(from: &Target, to: SocketAddr) -> Self {
        let stream = connected(from, to).unwrap_or_else(|error| panic!("{to}: {error}"));
        let mut connection = Self { stream };
        assert_eq!(connection.send(), Met::Answer, "{to}");
        connection
    }

    /// Makes the kernel send a keepalive after each idle second.
    pub(crate) fn with_keepalives(self) -> Self {
        rustix::net::sockopt::set_tcp_keepidle(&self.stream, Duration::from_secs(1)).unwrap();
        rustix::net::sockopt::set_tcp_keepintvl(&self.stream, Duration::from_secs(1)).unwrap();
        rustix::net::sockopt::set_socket_keepalive(&self.stream, true).unwrap();
        self
    }

    /// Sends a byte and waits for its echo.
    pub(crate) fn send(&mut self) -> Met {
        if let Err(error) = self.stream.write_all(b"x") {
            return Met::error(&error);
        }
        self.receive(PATIENCE)
    }

    /// Waits for the echo of what was sent before.
    pub(crate) fn receive(&mut self, patience: Duration) -> Met {
        self.stream.set_read_timeout(Some(patience)).unwrap();
        match uninterrupted(|| self.stream.read(&mut [0])) {
            Ok(0) => Met::Error(ErrorKind::UnexpectedEof),
            Ok(_) => Met::Answer,
            Err(error) => match (Met::error(&error), self.stream.take_error().unwrap()) {
                (Met::Silence, Some(soft)) => Met::SilenceWithReason(soft.raw_os_error().unwrap_or(0)),
                (met, _) => met,
            },
        }
    }
}

/// Sends a datagram to a server, and returns what it meets.
pub(crate) fn datagram(from: &Target, to: SocketAddr) -> Met {
    let socket = udp_socket(from, if to.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" });
    socket.connect(to).unwrap();
    socket.set_read_timeout(Some(Duration::from_millis(600))).unwrap();
    match socket.send(b"x").and_then(|_| uninterrupted(|| socket.recv(&mut [0]))) {
        Ok(_) => Met::Answer,
        Err(error) => Met::error(&error),
    }
}

/// Waits until new connections are answered, and returns the moment.
pub(crate) fn flows_again(from: &Target, to: SocketAddr, limit: Duration) -> Instant {
    let deadline = Instant::now() + limit;
    loop {
        let quick = within(from, || TcpStream::connect_timeout(&to, Duration::from_millis(150))).unwrap();
        match quick {
            Ok(_) => return Instant::now(),
            Err(error) => assert!(Instant::now() < deadline, "still {error} after {limit:?}"),
        }
        thread::sleep(Duration::from_millis(20));
    }
}
