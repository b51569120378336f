//! A client's socket and a server's, and what their system calls return. No call blocks, so one thread serves all flows of a network.
//!
//! A flow is at rest while the cut comes into force, and acts only then. So its outcome does not depend on how long `apply` takes.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    os::fd::{AsRawFd, OwnedFd},
    time::Duration,
};

use rustix::{
    io::{Errno, read},
    net::{
        AddressFamily, SendFlags, SocketFlags, SocketType, accept_with, bind, connect, getpeername,
        getsockname, listen, send, socket_with, sockopt,
    },
};

use super::{fault::Side, network::Network};

/// The size of a bulk stream's send buffer, and the most that one call sends or reads.
const CHUNK: usize = 16 << 10;

/// A stream of this length needs acknowledgements on its way, because it does not fit into the send buffer.
const BULK: usize = 16 * CHUNK;

/// What a flow does during the cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Socket {
    /// The client connects.
    Connect,
    /// The client sends a byte.
    Unacknowledged,
    /// The server answers a request from before the cut.
    PendingAnswer,
    /// The client is idle, and its keepalive gives up after 5 s.
    Keepalive,
    /// The client sends a byte, with a `TCP_USER_TIMEOUT` of 4 s.
    UserTimeout,
    /// The client sends the second half of a stream.
    Bulk,
    /// Each end sends a datagram.
    Udp,
    /// The same with `IP_RECVERR`, by which a sender also learns of a drop in its own host's queues.
    UdpWithErrors,
}

impl Socket {
    pub(super) const ALL: [Self; 8] = [
        Self::Connect,
        Self::Unacknowledged,
        Self::PendingAnswer,
        Self::Keepalive,
        Self::UserTimeout,
        Self::Bulk,
        Self::Udp,
        Self::UdpWithErrors,
    ];

    pub(super) fn is_udp(self) -> bool {
        matches!(self, Self::Udp | Self::UdpWithErrors)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Event {
    Connected,
    Data,
    /// The end has read all that the other end of the stream had to send.
    All,
    EndOfStream,
    /// A call has failed with this `errno`.
    Error(i32),
}

/// What one end has met during the cut, and after it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Events {
    pub(super) during: BTreeSet<Event>,
    pub(super) after: BTreeSet<Event>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Outcome {
    pub(super) client: Events,
    pub(super) server: Events,
}

pub(super) struct Flow {
    socket: Socket,
    address: SocketAddr,
    client: End,
    server: End,
}

impl Flow {
    /// Makes the sockets, and starts the traffic from before the cut. `address` is the server's.
    pub(super) fn open(network: &Network, socket: Socket, address: SocketAddr) -> Self {
        let [client, server] =
            [Side::Client, Side::Server].map(|side| network.on(side, || End::new(socket, address)));
        let mut flow = Self { socket, address, client, server };
        bind(&flow.server.fd, &address).unwrap();
        if socket.is_udp() {
            connect(&flow.client.fd, &address).unwrap();
            connect(&flow.server.fd, &getsockname(&flow.client.fd).unwrap()).unwrap();
            return flow;
        }
        listen(&flow.server.fd, 1).unwrap();
        flow.server.state = State::Listening;
        if socket != Socket::Connect {
            flow.connect();
            flow.client.due = if socket == Socket::Bulk { BULK } else { 1 };
        }
        flow
    }

    fn connect(&mut self) {
        self.client.state = State::Connecting;
        self.client.note(connect(&self.client.fd, &self.address));
    }

    pub(super) fn meet_the_cut(&mut self) {
        for end in [&mut self.client, &mut self.server] {
            assert_ne!(end.state, State::Ended, "{} before the cut: {:?}", self.address, end.events);
            end.events.clear();
        }
        let fd = &self.client.fd;
        match self.socket {
            Socket::Connect => self.connect(),
            Socket::Unacknowledged => self.client.due += 1,
            Socket::PendingAnswer => self.server.due += 1,
            Socket::Keepalive => {
                sockopt::set_tcp_keepidle(fd, Duration::from_secs(2)).unwrap();
                sockopt::set_tcp_keepintvl(fd, Duration::from_secs(1)).unwrap();
                sockopt::set_tcp_keepcnt(fd, 3).unwrap();
                sockopt::set_socket_keepalive(fd, true).unwrap();
            }
            Socket::UserTimeout => {
                sockopt::set_tcp_user_timeout(fd, 4000).unwrap();
                self.client.due += 1;
            }
            Socket::Bulk => self.client.due += BULK,
            Socket::Udp | Socket::UdpWithErrors => (self.client.due, self.server.due) = (1, 1),
        }
        self.advance();
    }

    /// Begins the time after the cut. Each end sends one more byte, and so learns whether the other is still there.
    pub(super) fn go_on(&mut self) {
        for end in [&mut self.client, &mut self.server] {
            end.during = Some(std::mem::take(&mut end.events));
            end.due += 1;
        }
    }

    pub(super) fn advance(&mut self) {
        self.client.advance(self.server.due);
        self.server.advance(self.client.due);
    }

    /// Returns whether neither end waits for anything.
    pub(super) fn is_settled(&self) -> bool {
        [(&self.client, &self.server), (&self.server, &self.client)].iter().all(|(end, other)| {
            match end.state {
                State::Unused | State::Ended => true,
                State::Connecting => false,
                State::Listening => other.state != State::Stream,
                State::Stream => end.received == other.due && end.is_acknowledged(),
                State::Datagrams => other.due == 0 || end.events.contains(&Event::Data),
            }
        })
    }

    pub(super) fn outcome(self) -> Outcome {
        let [client, server] =
            [self.client, self.server].map(|end| Events { during: end.during.unwrap(), after: end.events });
        Outcome { client, server }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Unused,
    Listening,
    Connecting,
    Stream,
    Datagrams,
    Ended,
}

struct End {
    fd: OwnedFd,
    state: State,
    /// How many bytes it has to send, counted from the beginning of the flow.
    due: usize,
    sent: usize,
    received: usize,
    /// What it has met since the cut began or ended.
    events: BTreeSet<Event>,
    during: Option<BTreeSet<Event>>,
}

const FLAGS: SocketFlags = SocketFlags::NONBLOCK.union(SocketFlags::CLOEXEC);

impl End {
    fn new(socket: Socket, server: SocketAddr) -> Self {
        let family = if server.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
        let (kind, state) = if socket.is_udp() {
            (SocketType::DGRAM, State::Datagrams)
        } else {
            (SocketType::STREAM, State::Unused)
        };
        let fd = socket_with(family, kind, FLAGS, None).unwrap();
        match socket {
            Socket::Bulk => sockopt::set_socket_send_buffer_size(&fd, CHUNK).unwrap(),
            Socket::UdpWithErrors if server.is_ipv4() => enable(&fd, libc::SOL_IP, libc::IP_RECVERR),
            Socket::UdpWithErrors => enable(&fd, libc::SOL_IPV6, libc::IPV6_RECVERR),
            _ => {}
        }
        Self { fd, state, due: 0, sent: 0, received: 0, events: BTreeSet::new(), during: None }
    }

    /// Does all that is possible without waiting. `expected` is the number of bytes that the other end has to send.
    fn advance(&mut self, expected: usize) {
        if self.state == State::Listening
            && let Some(accepted) = self.note(accept_with(&self.fd, FLAGS))
        {
            (self.fd, self.state) = (accepted, State::Connecting);
        }
        if self.state == State::Connecting && getpeername(&self.fd).is_ok() {
            self.state = State::Stream;
            self.events.insert(Event::Connected);
        }
        self.receive(expected);
        self.send();
    }

    /// Also finds a failed connect. `SO_ERROR` would take away a soft error, which a program meets only when TCP gives up.
    fn receive(&mut self, expected: usize) {
        while matches!(self.state, State::Connecting | State::Stream | State::Datagrams)
            && let Some(length) = self.note(read(&self.fd, &mut [0; CHUNK]))
        {
            if length == 0 {
                self.state = State::Ended;
                self.events.insert(Event::EndOfStream);
                return;
            }
            self.received += length;
            self.events.insert(Event::Data);
            if self.state != State::Datagrams && self.received == expected {
                self.events.insert(Event::All);
            }
        }
    }

    fn send(&mut self) {
        while matches!(self.state, State::Stream | State::Datagrams) && self.sent < self.due {
            let bytes = &[0; CHUNK][..CHUNK.min(self.due - self.sent)];
            match self.note(send(&self.fd, bytes, SendFlags::NOSIGNAL)) {
                Some(length) => self.sent += length,
                None if self.state == State::Datagrams => self.sent = self.due,
                None => return,
            }
        }
    }

    /// Records the error of a call, which ends a stream.
    fn note<T>(&mut self, result: Result<T, Errno>) -> Option<T> {
        if let Err(error) = result
            && ![Errno::AGAIN, Errno::INPROGRESS].contains(&error)
        {
            self.events.insert(Event::Error(error.raw_os_error()));
            if self.state != State::Datagrams {
                self.state = State::Ended;
            }
        }
        result.ok()
    }

    fn is_acknowledged(&self) -> bool {
        let mut queued: libc::c_int = 0;
        // SAFETY: the request fills one int, which outlives the call.
        assert_eq!(unsafe { libc::ioctl(self.fd.as_raw_fd(), libc::TIOCOUTQ, &raw mut queued) }, 0);
        queued == 0
    }
}

fn enable(fd: &OwnedFd, level: libc::c_int, option: libc::c_int) {
    let on: libc::c_int = 1;
    let length = size_of_val(&on).try_into().unwrap();
    // SAFETY: the value outlives the call, and its length is the one that is passed.
    assert_eq!(unsafe { libc::setsockopt(fd.as_raw_fd(), level, option, (&raw const on).cast(), length) }, 0);
}
