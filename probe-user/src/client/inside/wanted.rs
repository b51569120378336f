//! Notes the servers that the command tries to reach, and that its network lacks. It only reads packets, and sends none.

use std::{
    collections::{HashMap, HashSet},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::{Arc, OnceLock},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use super::{names::NameServer, network::Network, sockets};
use crate::client::{job::Job, servers::Wanted};
use netsplit_node::observe::connections::{Capture, Opening};
use netsplit_protocol::agent::Transport;

/// How long the thread may read the last packets.
const TO_DRAIN: Duration = Duration::from_millis(50);

/// The pause between two looks for the command's own listener on one port.
const LOOK: Duration = Duration::from_millis(500);

/// A command that tries more servers is a scanner.
const MOST: usize = 256;

pub(super) struct Lookout {
    end: Arc<OnceLock<Instant>>,
    thread: JoinHandle<Wanted>,
}

impl Lookout {
    pub(super) fn start(job: &Job, name_servers: &[NameServer], network: &Network) -> Self {
        let mut tries = Tries { own_addresses: network.addresses.clone(), ..Tries::default() };
        let servers = job.also.iter().chain([&job.to]).flat_map(|server| &server.resolved);
        tries.served.extend(servers.map(|address| (Transport::Tcp, *address)));
        for server in name_servers {
            // A packet does not have the scope of its address.
            let address = SocketAddr::new(server.address.ip(), server.address.port());
            tries.served.extend([(Transport::Tcp, address), (Transport::Udp, address)]);
        }
        let mut capture = Capture::open()
            .inspect_err(|error| tracing::info!(%error, "netsplit cannot name missing servers"));
        let end = Arc::<OnceLock<Instant>>::default();
        let deadline = Arc::clone(&end);
        let thread = thread::spawn(move || {
            while deadline.get().is_none_or(|end| Instant::now() < *end) {
                match capture.as_mut().map(Capture::next_opening) {
                    Ok(Ok(Some(opening))) => tries.note(opening),
                    Ok(Ok(None)) => {}
                    _ => break,
                }
            }
            tries.wanted()
        });
        Self { end, thread }
    }

    pub(super) fn finish(self) -> Wanted {
        self.end.get_or_init(|| Instant::now() + TO_DRAIN);
        self.thread.join().unwrap_or_default()
    }
}

#[derive(Default)]
struct Tries {
    own_addresses: Vec<IpAddr>,
    /// The relay or the command itself listens there.
    served: HashSet<(Transport, SocketAddr)>,
    /// Each destination, with the time of the last look for its listener.
    all: HashMap<(Transport, SocketAddr), Instant>,
}

impl Tries {
    fn note(&mut self, Opening { transport, from, to }: Opening) {
        let is_answer = transport == Transport::Udp && self.all.contains_key(&(transport, from));
        let can_wait = match self.all.get(&(transport, to)) {
            Some(looked) => looked.elapsed() < LOOK,
            None => self.all.len() >= MOST,
        };
        if is_answer || can_wait {
            return;
        }
        if self.is_served(transport, to) {
            self.served.insert((transport, to));
        }
        self.all.insert((transport, to), Instant::now());
    }

    fn is_served(&self, transport: Transport, to: SocketAddr) -> bool {
        let is_here = to.ip().is_loopback() || self.own_addresses.contains(&to.ip());
        let protocol = if transport == Transport::Tcp { "tcp" } else { "udp" };
        self.served.contains(&(transport, to)) || is_here && sockets::is_served(protocol, to)
    }

    fn wanted(&self) -> Wanted {
        // For `localhost`, a program tries both addresses, and most servers have only that of IPv4.
        let has_twin = |transport, to: SocketAddr| {
            to.ip() == Ipv6Addr::LOCALHOST
                && self.all.contains_key(&(transport, (Ipv4Addr::LOCALHOST, to.port()).into()))
        };
        let mut wanted = Wanted::default();
        for &(transport, to) in self.all.keys() {
            if !has_twin(transport, to) && !self.is_served(transport, to) {
                let addresses = if transport == Transport::Tcp { &mut wanted.tcp } else { &mut wanted.udp };
                addresses.insert(to);
            }
        }
        wanted
    }
}
