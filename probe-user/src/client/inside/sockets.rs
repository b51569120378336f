//! Reads the command's sockets to the server.

use std::{
    fs, io,
    net::{IpAddr, SocketAddr},
    os::fd::OwnedFd,
};

use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use super::{network::setting, options::numbers, program};
use crate::client::give_up::{Details, Keepalive, Socket, State};

/// A socket that a process has open, and that is connected or connecting.
#[derive(Clone, Debug)]
pub(super) struct Open {
    pub(super) port: u16,
    pub(super) inode: u64,
    pub(super) state: State,
    timer: f64,
}

/// Lists this network's sockets to these addresses.
pub(super) fn to(servers: &[SocketAddr]) -> Vec<Open> {
    let peers: Vec<_> = servers.iter().flat_map(spellings).collect();
    let tables =
        ["tcp", "tcp6"].map(|name| fs::read_to_string(format!("/proc/self/net/{name}")).unwrap_or_default());
    tables.iter().flat_map(|table| table.lines()).filter_map(|line| open_in(line, &peers)).collect()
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
    let [_, own, peer, state, _, timer, _, _, _, inode, ..] = line.split_whitespace().collect::<Vec<_>>()[..]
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
    Ok(Details {
        user_timeout: Some(option(libc::TCP_USER_TIMEOUT)?).filter(|it| *it > 0).map(seconds),
        keepalive: rustix::net::sockopt::socket_keepalive(socket)?.then_some(keepalive),
        syn_retries: option(libc::TCP_SYNCNT)?,
        syn_linear_timeouts: setting("tcp_syn_linear_timeouts").unwrap_or(0),
        retries2: setting("tcp_retries2").ok_or(io::ErrorKind::NotFound)?,
        rto: f64::from(rto_us) / 1e6,
        rto_max: option(TCP_RTO_MAX_MS).map_or(120.0, seconds),
        retransmits,
        probes,
        silence: seconds(last_data.min(last_ack)),
    })
}
