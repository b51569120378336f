//! Reads a program's sockets to its servers, in the network namespace of the calling thread.

use std::{
    collections::HashMap,
    fs, io,
    net::{IpAddr, SocketAddr},
    os::fd::{AsFd, AsRawFd, OwnedFd, RawFd},
    time::Duration,
};

use libc::{c_int, socklen_t};
use procfs::{net::TcpState, process::FDTarget};
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use super::give_up::{Details, Keepalive, RTO_MIN, Socket, State};
use netsplit_host::{THIS_THREAD, ip_sockets, open_files};

/// A socket that a process has open, and that is connected or connecting.
#[derive(Clone, Debug)]
pub struct Open {
    pub port: u16,
    pub server: SocketAddr,
    pub is_closed_by_peer: bool,
    /// How often the kernel has repeated the oldest segment that is not acknowledged.
    pub retransmits: u32,
    inode: u64,
    pub state: State,
    /// The number of bytes that the server has not acknowledged.
    pub unacknowledged: u32,
    timer: f64,
}

/// Lists this network's sockets to these addresses.
pub fn to(servers: &[SocketAddr]) -> Vec<Open> {
    with_closed_to(servers).into_iter().filter(|socket| !socket.is_closed_by_peer).collect()
}

/// Also lists those that the server has closed.
pub(crate) fn with_closed_to(servers: &[SocketAddr]) -> Vec<Open> {
    let mut peers = HashMap::new();
    for server in servers {
        peers.extend(spellings(server).into_iter().map(|spelling| (spelling, *server)));
    }
    tcp_table().lines().filter_map(|line| open_in(line, &peers)).collect()
}

/// Returns whether a socket of `tcp` or `udp` has this address, or a connection to it has just been closed.
pub fn is_served(protocol: &str, address: SocketAddr) -> bool {
    let is_it = |end: SocketAddr| {
        end.port() == address.port() && (end.ip() == address.ip() || end.ip().is_unspecified())
    };
    let sockets = ip_sockets(THIS_THREAD, protocol).unwrap_or_default();
    sockets.iter().any(|socket| {
        is_it(socket.local_address) || socket.state == TcpState::TimeWait && is_it(socket.remote_address)
    })
}

/// Returns the text of the kernel's tables of TCP. `procfs` leaves out their timers and retransmissions.
fn tcp_table() -> String {
    let read = |name: &str| fs::read_to_string(format!("/proc/{THIS_THREAD}/net/{name}")).unwrap_or_default();
    // For each table, the kernel walks the hash table of the whole host. That takes milliseconds.
    if read("sockstat6").contains("TCP6: inuse 0\n") { read("tcp") } else { read("tcp") + &read("tcp6") }
}

/// Returns how the kernel's tables can write an address. An IPv6 socket can connect to IPv4, too.
fn spellings(address: &SocketAddr) -> Vec<String> {
    let written = |bytes: &[u8]| {
        let words = bytes.as_chunks().0.iter().map(|word| format!("{:08X}", u32::from_ne_bytes(*word)));
        format!("{}:{:04X}", words.collect::<Vec<_>>().concat(), address.port())
    };
    match address.ip() {
        IpAddr::V4(ip) => vec![written(&ip.octets()), written(&ip.to_ipv6_mapped().octets())],
        IpAddr::V6(ip) => vec![written(&ip.octets())],
    }
}

/// Reads a line of such a table (the kernel's `proc_net_tcp.rst`).
fn open_in(line: &str, peers: &HashMap<String, SocketAddr>) -> Option<Open> {
    const CLOSE_WAIT: &str = "08";
    let [_, own, peer, state, queues, timer, retransmits, _, _, inode, ..] =
        line.split_whitespace().collect::<Vec<_>>()[..]
    else {
        return None;
    };
    let server = *peers.get(peer)?;
    let (timer, ticks) = timer.split_once(':')?;
    let is_closed_by_peer = state == CLOSE_WAIT;
    let state = match (state, timer) {
        ("02", _) => State::Connecting,
        (_, "01") => State::Retransmitting,
        (_, "00" | "02") => State::Idle,
        _ => State::Other,
    };
    Some(Open {
        port: u16::from_str_radix(own.split_once(':')?.1, 16).ok()?,
        server,
        is_closed_by_peer,
        retransmits: u32::from_str_radix(retransmits, 16).ok()?,
        inode: inode.parse().ok().filter(|inode| *inode != 0)?,
        state,
        unacknowledged: u32::from_str_radix(queues.split_once(':')?.0, 16).ok()?,
        timer: f64::from(u32::from_str_radix(ticks, 16).ok()?) / 100.0,
    })
}

impl Open {
    pub fn read(&self, owners: &Owners) -> Socket {
        let copy = owners.by_inode.get(&self.inode).and_then(Descriptor::copy);
        Socket { state: self.state, timer: self.timer, details: copy.and_then(|it| details(&it).ok()) }
    }

    /// Returns for how long no data has come in, if the program was the last to send.
    pub(crate) fn unanswered_for(&self, owners: &Owners) -> Option<Duration> {
        let socket = owners.by_inode.get(&self.inode)?.copy()?;
        let TcpInfo { since_sent, since_received, since_ack, .. } = TcpInfo::of(&socket).ok()?;
        // A request can follow an answer within one tick of the kernel. The server's delayed ACK then shows it.
        let is_acknowledged_later =
            since_sent == since_received && (1..500).contains(&since_sent.saturating_sub(since_ack));
        (since_sent < since_received || is_acknowledged_later)
            .then(|| Duration::from_millis(since_sent.into()))
    }
}

/// The sockets that some processes have open.
#[derive(Default)]
pub struct Owners {
    by_inode: HashMap<u64, Descriptor>,
    /// Whether netsplit could not look into one of the processes.
    pub(crate) is_incomplete: bool,
}

struct Descriptor {
    process: u32,
    number: RawFd,
}

impl Owners {
    pub fn among(processes: &[u32]) -> Self {
        let mut owners = Self::default();
        for process in processes {
            if let Err(error) = owners.add(*process) {
                owners.is_incomplete |= error.kind() != io::ErrorKind::NotFound;
            }
        }
        owners
    }

    fn add(&mut self, process: u32) -> io::Result<()> {
        for file in open_files(process)? {
            match file {
                Ok((number, FDTarget::Socket(inode))) => {
                    self.by_inode.insert(inode, Descriptor { process, number });
                }
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        Ok(())
    }

    pub(crate) fn have(&self, socket: &Open) -> bool {
        self.by_inode.contains_key(&socket.inode)
    }
}

impl Descriptor {
    fn copy(&self) -> Option<OwnedFd> {
        let process = pidfd_open(Pid::from_raw(self.process.cast_signed())?, PidfdFlags::empty()).ok()?;
        pidfd_getfd(process, self.number, PidfdGetfdFlags::empty()).ok()
    }
}

/// Some fields of the kernel's `struct tcp_info`. The times since a packet are in milliseconds.
struct TcpInfo {
    retransmits: u32,
    probes: u32,
    rto_us: u32,
    since_sent: u32,
    since_received: u32,
    since_ack: u32,
}

impl TcpInfo {
    fn of(socket: &OwnedFd) -> io::Result<Self> {
        let [counters, _, rto_us, .., since_sent, _, since_received, since_ack] =
            numbers::<15>(socket, libc::IPPROTO_TCP, libc::TCP_INFO)?;
        let [_, _, retransmits, probes] = counters.to_ne_bytes().map(u32::from);
        Ok(Self { retransmits, probes, rto_us, since_sent, since_received, since_ack })
    }
}

/// For an option that the program has not set, the kernel returns the host's setting.
fn details(socket: &OwnedFd) -> io::Result<Details> {
    /// From Linux 6.15 on.
    const TCP_RTO_MAX_MS: c_int = 44;
    const TCP_RTO_MIN_US: c_int = 45;
    let option = |name| numbers(socket, libc::IPPROTO_TCP, name).map(|[value]| value);
    let seconds = |milliseconds: u32| f64::from(milliseconds) / 1e3;
    let TcpInfo { retransmits, probes, rto_us, since_received, since_ack, .. } = TcpInfo::of(socket)?;
    let keepalive = Keepalive {
        idle: option(libc::TCP_KEEPIDLE)?.into(),
        interval: option(libc::TCP_KEEPINTVL)?.into(),
        count: option(libc::TCP_KEEPCNT)?,
    };
    let rto_min_us = option(TCP_RTO_MIN_US).ok().or_else(|| setting("tcp_rto_min_us"));
    Ok(Details {
        user_timeout: Some(option(libc::TCP_USER_TIMEOUT)?).filter(|it| *it > 0).map(seconds),
        keepalive: rustix::net::sockopt::socket_keepalive(socket)?.then_some(keepalive),
        syn_retries: option(libc::TCP_SYNCNT)?,
        syn_linear_timeouts: setting("tcp_syn_linear_timeouts").unwrap_or(0),
        retries2: setting("tcp_retries2").ok_or(io::ErrorKind::NotFound)?,
        rto: f64::from(rto_us) / 1e6,
        rto_min: rto_min_us.map_or(RTO_MIN, |it| f64::from(it) / 1e6),
        rto_max: option(TCP_RTO_MAX_MS).map_or(120.0, seconds),
        retransmits,
        probes,
        silence: seconds(since_received.min(since_ack)),
    })
}

/// Reads an option that consists of numbers of 32 bits.
pub fn numbers<const N: usize>(socket: impl AsFd, level: c_int, name: c_int) -> io::Result<[u32; N]> {
    let mut value = [0; N];
    let mut length = socklen_t::try_from(size_of_val(&value)).map_err(io::Error::other)?;
    // SAFETY: the kernel writes at most `length` bytes to `value`, and any bytes are valid numbers.
    let result = unsafe {
        libc::getsockopt(socket.as_fd().as_raw_fd(), level, name, value.as_mut_ptr().cast(), &raw mut length)
    };
    if result == 0 { Ok(value) } else { Err(io::Error::last_os_error()) }
}

/// Returns the file of a setting of this network.
pub fn file_of(setting: &str) -> String {
    format!("/proc/sys/net/ipv4/{setting}")
}

/// Returns `None` if this kernel has no such setting.
pub fn setting(name: &str) -> Option<u32> {
    fs::read_to_string(file_of(name)).ok()?.trim().parse().ok()
}
