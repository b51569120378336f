//! Sends steady traffic from the peer to the node's port, and records when it last came through.

use std::{
    io::{Read, Write},
    net::{TcpListener, TcpStream, UdpSocket},
    sync::{Arc, Mutex},
    thread,
    time::{Duration, Instant},
};

use netsplit_host::within;
use netsplit_spec::cluster::Target;

use crate::{
    background::Repeating,
    cut::traffic::{NODE, listen, udp_echo, udp_socket},
    harness::Pair,
};

/// The port that is cut.
pub(crate) const PORT: u16 = NODE.port();

/// When the last thing that came through was sent.
type Came = Arc<Mutex<Instant>>;

pub(crate) struct Stream {
    tcp: Came,
    udp: Came,
    _threads: [Repeating; 4],
}

impl Stream {
    pub(crate) fn start(pair: &Pair) -> Self {
        let [tcp, udp] = [Instant::now(); 2].map(|begun| Arc::new(Mutex::new(begun)));
        let (node, peer) = (pair.node_target(), pair.peer_target());
        let listener = listen(&node, NODE);
        listener.set_nonblocking(true).unwrap();
        let echo = udp_echo(&node, NODE);
        let client = udp_socket(&peer, "0.0.0.0:0");
        client.connect(NODE).unwrap();
        client.set_read_timeout(Some(Duration::from_millis(50))).unwrap();
        let (by_tcp, by_udp) = (Arc::clone(&tcp), Arc::clone(&udp));
        // The clients come first, so that they end while the servers still answer.
        let threads = [
            Repeating::start(move || ask_tcp(&peer, &by_tcp)),
            Repeating::start(move || ask_udp(&client, &by_udp)),
            Repeating::start(move || serve_tcp(&listener)),
            echo,
        ];
        Self { tcp, udp, _threads: threads }
    }

    /// Returns whether both TCP and UDP came through that were sent after this moment.
    pub(crate) fn flows_since(&self, moment: Instant) -> bool {
        *self.tcp.lock().unwrap() > moment && *self.udp.lock().unwrap() > moment
    }

    pub(crate) fn says(&self) -> String {
        let ago = |came: &Came| came.lock().unwrap().elapsed().as_secs_f64();
        format!("TCP last came through {:.2} s ago, UDP {:.2} s ago", ago(&self.tcp), ago(&self.udp))
    }
}

fn serve_tcp(listener: &TcpListener) {
    let Ok((mut stream, _)) = listener.accept() else {
        thread::sleep(Duration::from_millis(5));
        return;
    };
    let _ = stream.set_nonblocking(false);
    let _ = stream.set_read_timeout(Some(Duration::from_millis(100)));
    let mut byte = [0];
    if stream.read_exact(&mut byte).is_ok() {
        let _ = stream.write_all(&byte);
    }
}

fn ask_tcp(peer: &Target, came: &Came) {
    let sent = Instant::now();
    let patience = Duration::from_millis(300);
    let asked = within(peer, || {
        let mut stream = TcpStream::connect_timeout(&NODE, patience)?;
        stream.set_read_timeout(Some(patience))?;
        stream.write_all(b"x")?;
        stream.read_exact(&mut [0])
    });
    if matches!(asked, Ok(Ok(()))) {
        *came.lock().unwrap() = sent;
    }
    thread::sleep(Duration::from_millis(20));
}

fn ask_udp(socket: &UdpSocket, came: &Came) {
    let sent = Instant::now();
    if socket.send(b"x").is_ok() && socket.recv(&mut [0; 16]).is_ok() {
        *came.lock().unwrap() = sent;
    }
    thread::sleep(Duration::from_millis(10));
}
