//! The servers that the command can reach.

use std::{
    collections::BTreeSet,
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs},
    time::Duration,
};

use rustix::io::Errno;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use netsplit_base::{shell, threads::at_once};
use netsplit_cut::probe::try_port;
use netsplit_spec::{document::in_a_row, proof::ProbeMet};

/// How long an address may take to accept a connection, if its name has others.
const PATIENCE: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Server {
    /// `HOST:PORT`, as the user wrote it.
    pub(crate) name: String,
    /// All have the same port.
    pub(crate) addresses: Vec<SocketAddr>,
    /// The name's addresses, also those that accept no connection.
    pub(super) resolved: Vec<SocketAddr>,
}

/// The servers that the command tried to reach, and that its network lacks.
#[derive(Clone, Debug, Default, JsonSchema, Serialize, Deserialize)]
pub(super) struct Wanted {
    /// The addresses to which it tried to connect. `--also` lets it reach them.
    pub(super) tcp: BTreeSet<SocketAddr>,
    /// The addresses to which it sent datagrams. netsplit does not relay them.
    pub(super) udp: BTreeSet<SocketAddr>,
}

impl Wanted {
    pub(super) fn add(&mut self, other: &Self) {
        self.tcp.extend(&other.tcp);
        self.udp.extend(&other.udp);
    }

    /// Returns what to tell the user.
    pub(super) fn hints(&self) -> Vec<String> {
        let mut hints = Vec::new();
        if !self.tcp.is_empty() {
            let option = |to: &SocketAddr| format!("--also {}", shell::word(to.to_string()));
            let options: Vec<_> = self.tcp.iter().map(option).collect();
            hints.push(format!(
                "netsplit refused the command's connections to other servers. To allow them, add: {}",
                options.join(" ")
            ));
        }
        if !self.udp.is_empty() {
            let servers = in_a_row(self.udp.iter().map(ToString::to_string), "and");
            hints.push(format!("The command sent UDP to {servers}. netsplit cannot help with that: it relays and cuts only TCP."));
        }
        hints
    }
}

/// Checks that a text is `HOST:PORT`.
pub(crate) fn host_and_port(text: &str) -> Result<String, &'static str> {
    let is_name = |host: &str| !host.is_empty() && !host.contains([':', '/', '@', ' ']);
    let is_good = text.rsplit_once(':').is_some_and(|(host, port)| {
        port.parse::<u16>().is_ok_and(|port| port > 0)
            && (is_name(host) || text.parse::<SocketAddr>().is_ok())
    });
    is_good.then(|| text.to_owned()).ok_or("write HOST:PORT, such as db1:5432, 10.0.0.5:6379 or [::1]:443")
}

impl Server {
    /// Resolves a name. Of several addresses, it keeps those that accept a connection: a program tries the next address only if
    /// one fails to connect, and the relay would accept on all.
    pub(crate) fn find(name: &str) -> io::Result<Self> {
        let mut addresses: Vec<_> = name.to_socket_addrs()?.map(as_on_the_wire).collect();
        addresses.sort();
        addresses.dedup();
        let resolved = addresses.clone();
        if addresses.len() > 1 {
            let tried = at_once(&addresses, |it| if_open(*it));
            let (open, closed): (Vec<_>, Vec<_>) = tried.into_iter().partition(Result::is_ok);
            addresses = if open.is_empty() { closed } else { open }.into_iter().collect::<Result<_, _>>()?;
        }
        Ok(Self { name: name.to_owned(), addresses, resolved })
    }
}

/// Returns the address if its port is open. The server gets no connection.
fn if_open(address: SocketAddr) -> io::Result<SocketAddr> {
    match try_port(address, None, PATIENCE) {
        Ok(_) => Ok(address),
        Err(ProbeMet::Silence) => Err(Errno::TIMEDOUT.into()),
        Err(ProbeMet::NoWay) => Err(Errno::HOSTUNREACH.into()),
        Err(ProbeMet::Failed(why)) => Err(io::Error::other(why)),
        Err(_) => Err(Errno::CONNREFUSED.into()),
    }
}

pub(super) fn as_on_the_wire(mut address: SocketAddr) -> SocketAddr {
    address.set_ip(match address.ip().to_canonical() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.into(),
        other => other,
    });
    address
}
