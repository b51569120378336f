//! Relays one connection. During the fault it passes nothing on, not even the end of the connection.

use std::{
    io,
    net::SocketAddr,
    rc::Rc,
    time::{Duration, Instant},
};

use rustix::net::{
    Shutdown, shutdown,
    sockopt::{set_socket_linger, set_tcp_quickack},
};
use tokio::{io::Interest, net::TcpStream, task::spawn_local, time::sleep};

use super::{Relay, Stage};
use crate::client::{
    give_up::State,
    inside::{
        options::{discard_data, drops, numbers, probe},
        sockets,
    },
    job::{Action, Moment},
    turns::{Answer, Turn},
};

const CHUNK: usize = 1 << 16;

pub(super) struct Connection {
    relay: Rc<Relay>,
    program: TcpStream,
    /// The program's port.
    port: u16,
    peer: Peer,
    /// Whether it was opened after the fault began.
    is_new: bool,
}

enum Peer {
    /// The server of `--to`, with the number of this connection.
    Cut(usize),
    Further(String),
}

impl Connection {
    pub(super) fn new(relay: Rc<Relay>, program: TcpStream, port: u16, further: Option<String>) -> Rc<Self> {
        let counted = || {
            let mut traffic = relay.traffic.borrow_mut();
            traffic.connections += 1;
            Peer::Cut(traffic.turns.open())
        };
        let peer = further.map_or_else(counted, Peer::Further);
        relay.settler.forget_processes();
        let is_new = *relay.stage.borrow() != Stage::Before;
        Rc::new(Self { relay, program, port, peer, is_new })
    }

    pub(super) async fn serve(self: Rc<Self>, address: SocketAddr) {
        if self.sends_next() {
            spawn_local(Rc::clone(&self).catch_request(0));
        } else if self.relay.is_for(Moment::Send) {
            self.relay.note(discard_data(&self.program, false));
        }
        // Only the fault of a service ends. In the other cases, the real server can free its locks at once.
        let is_final = self.is_cut() && !self.relay.is_for(Moment::Running);
        let outcome = tokio::select! {
            biased;
            () = self.relay.reaches(Stage::Begun), if is_final => Ok(()),
            outcome = self.pass(address) => outcome,
        };
        self.outlast_fault().await;
        if outcome.is_err() {
            self.relay.note(set_socket_linger(&self.program, Some(Duration::ZERO)).map_err(Into::into));
        }
    }

    async fn pass(self: &Rc<Self>, address: SocketAddr) -> io::Result<()> {
        let server = self.relay.controller.tcp(address).await.inspect_err(|error| {
            self.relay.traffic.borrow_mut().unreachable = Some(format!("{address}: {error}"));
        })?;
        tokio::try_join!(self.requests(&server), self.answers(&server)).map(drop)
    }

    async fn requests(&self, server: &TcpStream) -> io::Result<()> {
        let mut buffer = vec![0; CHUNK];
        loop {
            let bytes = read(&self.program, &mut buffer).await?;
            // The moment `wait` needs the acknowledgement, and so does a request that Nagle's algorithm holds back.
            set_tcp_quickack(&self.program, true)?;
            self.outlast_fault().await;
            if let (Peer::Cut(number), [_, ..]) = (&self.peer, bytes) {
                self.relay.traffic.borrow_mut().turns.sent(*number, bytes);
                if !self.relay.traffic.borrow().has_answers {
                    self.note_exchange();
                }
            }
            // A server that has closed may have answered first.
            if write(server, bytes).await.is_err() || bytes.is_empty() {
                return Ok(());
            }
            if self.waits_now().is_some_and(|(due, now)| now.sent >= due.sent) {
                self.relay.begin(Some(self.port));
            }
        }
    }

    async fn answers(self: &Rc<Self>, server: &TcpStream) -> io::Result<()> {
        let mut buffer = vec![0; CHUNK];
        loop {
            let bytes = read(server, &mut buffer).await?;
            if bytes.is_empty() {
                self.outlast_fault().await;
                return write(&self.program, bytes).await;
            }
            let is_first = self.turn().is_some_and(|turn| turn.answer == Answer::None);
            if is_first {
                self.relay.settler.before_answer(&self.program).await;
                // The request was shorter than in the run without a fault, or the server speaks first.
                if self.waits_now().is_some() {
                    self.relay.begin(Some(self.port));
                }
            }
            self.outlast_fault().await;
            if let Peer::Cut(number) = self.peer {
                let mut traffic = self.relay.traffic.borrow_mut();
                traffic.turns.received(
                    number,
                    bytes,
                    !is_first || self.is_established() || self.of_program().is_some(),
                );
                traffic.has_answers = true;
            }
            self.note_exchange();
            if is_first && self.sends_next() {
                spawn_local(Rc::clone(self).catch_request(drops(&self.program)?));
                self.relay.note(discard_data(&self.program, true));
            }
            write(&self.program, bytes).await?;
        }
    }

    /// Begins the fault when the socket has discarded a request. The program's kernel sends that again, and then meets the cut.
    async fn catch_request(self: Rc<Self>, mut known_drops: u32) {
        while let Ok(now) = drops(&self.program) {
            // The kernel also counts the program's keepalive probes as discarded.
            if now != known_drops && self.of_program().is_none_or(|socket| socket.state != State::Idle) {
                break;
            }
            known_drops = now;
            sleep(Duration::from_millis(5)).await;
        }
        self.relay.begin(Some(self.port));
        self.relay.reaches(Stage::InForce).await;
        if self.relay.job.fault.as_ref().is_some_and(|fault| fault.action == Action::Reset) {
            // The cut resets the answer to this probe. Otherwise the reset would wait for the next retransmission.
            let _ = probe(&self.program);
        }
        self.relay.note(discard_data(&self.program, false));
    }

    fn turn(&self) -> Option<Turn> {
        let Peer::Cut(number) = self.peer else { return None };
        Some(self.relay.traffic.borrow().turns.current(number).clone())
    }

    /// Returns whether the fault is to meet the next request.
    fn sends_next(&self) -> bool {
        self.relay
            .due(Moment::Send)
            .zip(self.turn())
            .is_some_and(|(due, now)| due.place() == (now.connection, now.request + 1))
    }

    /// Returns the turn as it was without a fault, and as it is, if the fault is to come before its answer.
    fn waits_now(&self) -> Option<(&Turn, Turn)> {
        self.relay.due(Moment::Wait).zip(self.turn()).filter(|(due, now)| due.place() == now.place())
    }

    fn is_cut(&self) -> bool {
        matches!(self.peer, Peer::Cut(_)) && !(self.relay.job.only_open && self.is_new)
    }

    async fn outlast_fault(&self) {
        if self.is_cut() && self.relay.beginning.get().is_some() {
            self.relay.reaches(Stage::Over).await;
        }
    }

    /// Returns whether no FIN and no reset has arrived.
    fn is_established(&self) -> bool {
        numbers(&self.program, libc::IPPROTO_TCP, libc::TCP_INFO)
            .is_ok_and(|[first]| first.to_ne_bytes()[0] == 1)
    }

    /// Returns the program's socket, if it still has that. After a FIN it may still read, and a FIN can be lost in the cut.
    fn of_program(&self) -> Option<sockets::Open> {
        sockets::to(&self.relay.job.to.addresses).into_iter().find(|socket| socket.port == self.port)
    }

    /// Notes the first data that passes after the fault began.
    fn note_exchange(&self) {
        let mut traffic = self.relay.traffic.borrow_mut();
        let has_begun = self.relay.beginning.get().is_some();
        match &self.peer {
            Peer::Further(name) if self.is_new && traffic.moved.is_none() => {
                traffic.moved = Some((name.clone(), Instant::now()));
            }
            Peer::Cut(_)
                if has_begun
                    && traffic.recovered.is_none()
                    && (self.is_new || self.of_program().is_some()) =>
            {
                traffic.recovered = Some(Instant::now());
            }
            Peer::Further(_) | Peer::Cut(_) => {}
        }
    }
}

async fn read<'b>(from: &TcpStream, buffer: &'b mut [u8]) -> io::Result<&'b [u8]> {
    let length = from.async_io(Interest::READABLE, || Ok(rustix::io::read(from, &mut *buffer)?)).await?;
    Ok(&buffer[..length])
}

/// No bytes stand for the end of the stream.
async fn write(to: &TcpStream, mut bytes: &[u8]) -> io::Result<()> {
    if bytes.is_empty() {
        shutdown(to, Shutdown::Write)?;
    }
    while !bytes.is_empty() {
        bytes = &bytes[to.async_io(Interest::WRITABLE, || Ok(rustix::io::write(to, bytes)?)).await?..];
    }
    Ok(())
}
