//! Reads the command's sockets to the server.

use std::{
    fs, io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    os::fd::OwnedFd,
};

use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use super::{network::setting, options::numbers, program};
use crate::client::give_up::{Details, Keepalive, RTO_MIN, Socket, State};

/// A socket that a process has open, and that is connected or connecting.
#[derive(Clone, Debug)]
pub(super) struct Open {
    pub(super) port: u16,
    inode: u64,
    pub(super) state: State,
    /// The number of bytes that the server has not acknowledged.
    pub(super) unacknowledged: u32,
    timer: f64,
}

/// Lists this network's sockets to these addresses.
pub(super) fn to(servers: &[SocketAddr]) -> Vec<Open> {
    let peers: Vec<_> = servers.iter().flat_map(spellings).collect();
    table("tcp").lines().filter_map(|line| open_in(line, &peers)).collect()
}

/// Returns whether a socket of `tcp` or `udp` has this address, or a connection to it has just been closed.
pub(super) fn is_served(protocol: &str, address: SocketAddr) -> bool {
    const TIME_WAIT: &str = "06";
    let ips = [address.ip(), Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into()];
    let written: Vec<_> =
        ips.iter().flat_map(|ip| spellings(&SocketAddr::new(*ip, address.port()))).collect();
    let is_it = |end: &str| written.iter().any(|it| it == end);
    table(protocol).lines().any(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, own, peer, state, ..] => is_it(own) || state == TIME_WAIT && is_it(peer),
        _ => false,
    })
}

fn table(protocol: &str) -> String {
    let read = |name: &str| fs::read_to_string(format!("/proc/self/net/{name}")).unwrap_or_default();
    // For each table, the kernel walks the hash table of the whole host. That takes milliseconds.
    if read("sockstat6").contains(&format!("{}6: inuse 0\n", protocol.to_uppercase())) {
        read(protocol)
    } else {
        read(protocol) + &read(&format!("{protocol}6"))
    }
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
fn open_in(line: &str, peers: &[String]) -> Option<Open> {
    let [_, own, peer, state, queues, timer, _, _, _, inode, ..] =
        line.split_whitespace().collect::<Vec<_>>()[..]
    else {
        return None;
    };
    let (timer, ticks) = timer.split_once(':').filter(|_| peers.iter().any(|it| it == peer))?;
    let state = match (state, timer) {
        // The server has closed it.
        ("08", _) => return None,
        ("02", _) => State::Connecting,
        (_, "01") => State::Retransmitting,
        (_, "00" | "02") => State::Idle,
        _ => State::Other,
    };
    Some(Open {
        port: u16::from_str_radix(own.split_once(':')?.1, 16).ok()?,
        inode: inode.parse().ok().filter(|inode| *inode != 0)?,
        state,
        unacknowledged: u32::from_str_radix(queues.split_once(':')?.0, 16).ok()?,
        timer: f64::from(u32::from_str_radix(ticks, 16).ok()?) / 100.0,
    })
}

impl Open {
    pub(super) fn read(&self) -> Socket {
        let copy = program::processes().into_iter().find_map(|process| self.copy_from(process));
        Socket { state: self.state, timer: self.timer, details: copy.and_then(|it| details(&it).ok()) }
    }

    fn copy_from(&self, process: u32) -> Option<OwnedFd> {
        let name = format!("socket:[{}]", self.inode);
        let mut files = fs::read_dir(format!("/proc/{process}/fd")).ok()?.flatten();
        let file =
            files.find(|file| fs::read_link(file.path()).is_ok_and(|it| it.as_os_str() == name.as_str()))?;
        let process = pidfd_open(Pid::from_raw(process.cast_signed())?, PidfdFlags::empty()).ok()?;
        pidfd_getfd(process, file.file_name().to_str()?.parse().ok()?, PidfdGetfdFlags::empty()).ok()
    }
}

/// For an option that the program has not set, the kernel returns the host's setting.
fn details(socket: &OwnedFd) -> io::Result<Details> {
    /// From Linux 6.15 on.
    const TCP_RTO_MAX_MS: libc::c_int = 44;
    const TCP_RTO_MIN_US: libc::c_int = 45;
    let option = |name| numbers(socket, libc::IPPROTO_TCP, name).map(|[value]| value);
    let seconds = |milliseconds: u32| f64::from(milliseconds) / 1e3;
    // The beginning of `struct tcp_info`.
    let [counters, _, rto_us, .., last_data, last_ack] =
        numbers::<15>(socket, libc::IPPROTO_TCP, libc::TCP_INFO)?;
    let [_, _, retransmits, probes] = counters.to_ne_bytes().map(u32::from);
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
        silence: seconds(last_data.min(last_ack)),
    })
}
