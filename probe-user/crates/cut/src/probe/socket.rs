//! Sends one probe from a socket, and finds its result.

use std::{
    io,
    mem::{self, MaybeUninit},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream},
    os::fd::{AsRawFd, OwnedFd},
    ptr, thread,
    time::{Duration, Instant},
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
    net::{
        AddressFamily, RecvFlags, SendFlags, Shutdown, SocketFlags, SocketType, bind, connect, recv, send,
        shutdown, socket_with, sockopt,
    },
};

use netsplit_spec::proof::{PlannedProbe, ProbeKind, ProbeMet};

/// How long a probe waits. The kernel repeats a SYN after a second (RFC 6298 2.1). The wait is shorter, so that one
/// probe is one packet.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(600);

/// After this time, a probe is not tried again.
const LONGEST_TRYING: Duration = Duration::from_secs(30);

/// How often the state of a closing connection is checked.
const GLANCE: Duration = Duration::from_millis(10);

/// Sends a probe in the calling thread's network namespace. If the cut hits packets at random, repeats it until the
/// result is the expected one.
pub(super) fn probe(planned: &PlannedProbe) -> ProbeMet {
    let began = Instant::now();
    let (mut has_met_fault, mut lacks_answer) = (false, planned.needs_an_answer());
    let mut met = ProbeMet::Silence;
    for _ in 0..planned.tries.max(1) {
        met = once(planned);
        if met == planned.expect {
            has_met_fault = true;
        } else if met.could_be_hit() {
            lacks_answer = false;
        }
        if has_met_fault && !lacks_answer {
            return planned.expect.clone();
        }
        if began.elapsed() > LONGEST_TRYING {
            break;
        }
    }
    if has_met_fault {
        return ProbeMet::Failed("no try got an answer, although the rule hits only some packets".to_owned());
    }
    met
}

fn once(planned: &PlannedProbe) -> ProbeMet {
    let began = Instant::now();
    let met = fault_of(planned);
    match (planned.expect.clone(), &met) {
        // The delay may apply to the answer as well as to the packet.
        (ProbeMet::Late { least_ns }, ProbeMet::Passes | ProbeMet::Reset)
            if began.elapsed() >= Duration::from_nanos(least_ns) =>
        {
            ProbeMet::Late { least_ns }
        }
        _ => met,
    }
}

fn fault_of(planned: &PlannedProbe) -> ProbeMet {
    match met(planned) {
        // A RST refuses the connection, wherever it comes from.
        Ok(ProbeMet::NobodyListens) if planned.kind == ProbeKind::Connect => ProbeMet::Reset,
        Ok(met) => met,
        Err(Errno::HOSTUNREACH | Errno::NETUNREACH | Errno::NETDOWN | Errno::ADDRNOTAVAIL) => ProbeMet::NoWay,
        Err(other) => failed(other),
    }
}

fn met(planned: &PlannedProbe) -> Result<ProbeMet, Errno> {
    // The delay may apply in both directions, with the jitter added.
    let late = match planned.expect {
        ProbeMet::Late { least_ns } => 4 * Duration::from_nanos(least_ns),
        _ => Duration::ZERO,
    };
    let deadline = Instant::now() + ANSWER_TIMEOUT + late;
    let kind = match planned.kind {
        ProbeKind::Datagram => SocketType::DGRAM,
        ProbeKind::Connect | ProbeKind::Farewell => SocketType::STREAM,
    };
    let socket = new_socket(planned.to, kind)?;
    if planned.kind == ProbeKind::Connect {
        stay_half_open(&socket)?;
    }
    if let Some(port) = planned.from_port {
        let any: IpAddr =
            if planned.to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        sockopt::set_socket_reuseaddr(&socket, true)?;
        bind(&socket, &SocketAddr::new(any, port))?;
    }
    match connect(&socket, &planned.to) {
        Ok(()) | Err(Errno::INPROGRESS) => {}
        Err(errno) => return fault(&socket, errno),
    }
    match planned.kind {
        ProbeKind::Datagram => datagram(&socket, deadline),
        ProbeKind::Connect => connection(&socket, deadline),
        ProbeKind::Farewell => match connection(&socket, deadline)? {
            ProbeMet::Passes => close(&socket, deadline),
            other => Ok(other),
        },
    }
}

fn new_socket(to: SocketAddr, kind: SocketType) -> Result<OwnedFd, Errno> {
    let family = if to.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let socket = socket_with(family, kind, SocketFlags::NONBLOCK | SocketFlags::CLOEXEC, None)?;
    ask_for_errors(&socket, to)?;
    Ok(socket)
}

/// Keeps a socket from completing its handshake, so that the server never accepts the connection. MySQL would count it against the host,
/// and Galera could take it for a state transfer.
///
/// Without quick ACKs, Linux holds the last segment of the handshake back for 200 ms. The caller must close the socket as soon as it
/// is connected. That sends a RST instead, and the server's kernel forgets the connection.
fn stay_half_open(socket: &OwnedFd) -> Result<(), Errno> {
    sockopt::set_tcp_quickack(socket, false)?;
    sockopt::set_socket_linger(socket, Some(Duration::ZERO))
}

/// Finds out whether a port is open, without a connection that its server sees. Returns the address from which it has asked.
pub fn try_port(to: SocketAddr, source: Option<IpAddr>, limit: Duration) -> Result<Option<IpAddr>, ProbeMet> {
    let socket = new_socket(to, SocketType::STREAM).map_err(failed)?;
    stay_half_open(&socket).map_err(failed)?;
    Ok(connected(socket, to, source, limit)?.local_addr().ok().map(|own| own.ip()))
}

/// Probes a port, and keeps the connection if it opens. The stream does not block.
pub fn open_connection(
    to: SocketAddr,
    source: Option<IpAddr>,
    limit: Duration,
) -> Result<TcpStream, ProbeMet> {
    connected(new_socket(to, SocketType::STREAM).map_err(failed)?, to, source, limit)
}

fn failed(errno: Errno) -> ProbeMet {
    ProbeMet::Failed(io::Error::from(errno).to_string())
}

fn connected(
    socket: OwnedFd,
    to: SocketAddr,
    source: Option<IpAddr>,
    limit: Duration,
) -> Result<TcpStream, ProbeMet> {
    if let Some(source) = source {
        bind(&socket, &SocketAddr::new(source, 0)).map_err(failed)?;
    }
    let met = match connect(&socket, &to) {
        Ok(()) | Err(Errno::INPROGRESS) => connection(&socket, Instant::now() + limit),
        Err(errno) => fault(&socket, errno),
    };
    match met {
        Ok(ProbeMet::Passes) => Ok(socket.into()),
        Ok(met) => Err(met),
        Err(Errno::PERM) => Err(ProbeMet::Rejected),
        // The last two come from routes of the types `blackhole` and `prohibit`.
        Err(
            Errno::HOSTUNREACH
            | Errno::NETUNREACH
            | Errno::NETDOWN
            | Errno::ADDRNOTAVAIL
            | Errno::INVAL
            | Errno::ACCESS,
        ) => Err(ProbeMet::NoWay),
        Err(errno) => Err(failed(errno)),
    }
}

/// Returns the result of a connection attempt.
fn connection(socket: &OwnedFd, deadline: Instant) -> Result<ProbeMet, Errno> {
    if !ready(socket, PollFlags::OUT, deadline)? {
        return Ok(ProbeMet::Silence);
    }
    match sockopt::socket_error(socket)? {
        Ok(()) if icmp(socket).is_none() => Ok(ProbeMet::Passes),
        Ok(()) => fault(socket, Errno::CONNREFUSED),
        Err(errno) => fault(socket, errno),
    }
}

/// The state in which a FIN is not acknowledged yet (RFC 9293 3.3.2), as Linux numbers it.
const FIN_WAIT_1: u8 = 4;

/// Closes an open connection, and returns the result.
fn close(socket: &OwnedFd, deadline: Instant) -> Result<ProbeMet, Errno> {
    // With this option, nothing is sent again after the socket is closed, whatever the result.
    sockopt::set_socket_linger(socket, Some(Duration::ZERO))?;
    shutdown(socket, Shutdown::Write)?;
    loop {
        if let Some(met) = icmp(socket) {
            return Ok(met);
        }
        if let Err(errno) = sockopt::socket_error(socket)? {
            return fault(socket, errno);
        }
        if state(socket)? != FIN_WAIT_1 {
            return Ok(ProbeMet::Passes);
        }
        if Instant::now() >= deadline {
            return Ok(ProbeMet::Silence);
        }
        thread::sleep(GLANCE);
    }
}

fn datagram(socket: &OwnedFd, deadline: Instant) -> Result<ProbeMet, Errno> {
    if let Err(errno) = send(socket, &[], SendFlags::NOSIGNAL) {
        return fault(socket, errno);
    }
    if !ready(socket, PollFlags::IN, deadline)? {
        return Ok(ProbeMet::Silence);
    }
    if let Some(met) = icmp(socket) {
        return Ok(met);
    }
    match recv(socket, &mut [0; 16], RecvFlags::empty()) {
        Ok(_) => Ok(ProbeMet::Passes),
        Err(errno) => fault(socket, errno),
    }
}

/// Waits until the socket is ready or has an error. Returns `false` after the deadline.
fn ready(socket: &OwnedFd, what: PollFlags, deadline: Instant) -> Result<bool, Errno> {
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        let timeout = Timespec::try_from(left).unwrap_or_default();
        match poll(&mut [PollFd::new(socket, what)], Some(&timeout)) {
            Ok(count) => return Ok(count > 0),
            Err(Errno::INTR) => {}
            Err(errno) => return Err(errno),
        }
    }
}

/// Returns the fault behind a socket's error. During the handshake, an ICMP error leaves an entry in the error queue,
/// and a RST does not. Later neither leaves one, but the connection survives an ICMP error, and a RST ends it.
fn fault(socket: &OwnedFd, errno: Errno) -> Result<ProbeMet, Errno> {
    // `TCP_CLOSE`, as Linux numbers it.
    const CLOSED: u8 = 7;
    let met = icmp(socket).or_else(|| match errno {
        Errno::CONNREFUSED if state(socket) == Ok(CLOSED) => Some(ProbeMet::NobodyListens),
        Errno::CONNREFUSED => Some(ProbeMet::Rejected),
        Errno::CONNRESET | Errno::PIPE => Some(ProbeMet::Reset),
        Errno::TIMEDOUT => Some(ProbeMet::Silence),
        _ => None,
    });
    met.ok_or(errno)
}

/// Makes the kernel report ICMP errors at once and keep them in the error queue (`ip(7)`, `ipv6(7)`).
fn ask_for_errors(socket: &OwnedFd, to: SocketAddr) -> Result<(), Errno> {
    let (level, option) =
        if to.is_ipv4() { (libc::SOL_IP, libc::IP_RECVERR) } else { (libc::SOL_IPV6, libc::IPV6_RECVERR) };
    let on: libc::c_int = 1;
    // SAFETY: the option takes an int, and `on` lives until the call returns.
    let result = unsafe {
        libc::setsockopt(
            socket.as_raw_fd(),
            level,
            option,
            (&raw const on).cast(),
            length_of::<libc::c_int>(),
        )
    };
    if result == 0 { Ok(()) } else { Err(last_error()) }
}

/// Returns the state of a TCP connection (`tcp(7)`, `TCP_INFO`).
fn state(socket: &OwnedFd) -> Result<u8, Errno> {
    let mut info = MaybeUninit::<libc::tcp_info>::zeroed();
    let mut length = length_of::<libc::tcp_info>();
    // SAFETY: the kernel writes at most `length` bytes into `info`, which is made of integers, and both live until the
    // call returns.
    let (result, info) = unsafe {
        let result = libc::getsockopt(
            socket.as_raw_fd(),
            libc::SOL_TCP,
            libc::TCP_INFO,
            info.as_mut_ptr().cast(),
            &raw mut length,
        );
        (result, info.assume_init())
    };
    if result == 0 { Ok(info.tcpi_state) } else { Err(last_error()) }
}

/// Returns the ICMP error in the socket's error queue, if there is one.
fn icmp(socket: &OwnedFd) -> Option<ProbeMet> {
    let (error, from_the_peer) = queued_error(socket)?;
    // Destination unreachable: RFC 792, RFC 1812 5.2.7.1 and RFC 4443 3.1.
    Some(match (error.ee_origin, error.ee_type, error.ee_code) {
        (libc::SO_EE_ORIGIN_ICMP, 3, 2 | 3 | 9 | 10 | 13) | (libc::SO_EE_ORIGIN_ICMP6, 1, 1 | 4..=6) => {
            ProbeMet::Rejected
        }
        // A router, or the sender's own host, says the same when there is no way.
        (libc::SO_EE_ORIGIN_ICMP, 3, 0 | 1) | (libc::SO_EE_ORIGIN_ICMP6, 1, 0 | 3) if from_the_peer => {
            ProbeMet::Rejected
        }
        (libc::SO_EE_ORIGIN_ICMP | libc::SO_EE_ORIGIN_ICMP6 | libc::SO_EE_ORIGIN_LOCAL, ..) => {
            ProbeMet::NoWay
        }
        _ => return None,
    })
}

/// The bytes of a `sockaddr_in` or a `sockaddr_in6`, up to the end of its address.
type SocketAddress = [u8; 24];

/// Returns the next error, and whether it came from the address that the packet was sent to.
fn queued_error(socket: &OwnedFd) -> Option<(libc::sock_extended_err, bool)> {
    let mut destination = SocketAddress::default();
    let mut data = [0_u8; 256];
    // Room for the error and for the address of its sender, aligned as control messages are.
    let mut control = [0_u64; 64];
    let mut part = libc::iovec { iov_base: data.as_mut_ptr().cast(), iov_len: data.len() };
    // SAFETY: a header of zeros refers to no buffers; those that it refers to below live until the end of this
    // function.
    let mut message: libc::msghdr = unsafe { mem::zeroed() };
    message.msg_name = destination.as_mut_ptr().cast();
    message.msg_namelen = length_of::<SocketAddress>();
    message.msg_iov = &raw mut part;
    message.msg_iovlen = 1;
    message.msg_control = control.as_mut_ptr().cast();
    message.msg_controllen = size_of_val(&control);
    let flags = libc::MSG_ERRQUEUE | libc::MSG_DONTWAIT;
    // SAFETY: the buffers are as long as the header says.
    if unsafe { libc::recvmsg(socket.as_raw_fd(), &raw mut message, flags) } < 0 {
        return None;
    }
    // SAFETY: the kernel filled in the control messages, and the header has their length.
    let mut header = unsafe { libc::CMSG_FIRSTHDR(&raw const message) };
    while !header.is_null() {
        // SAFETY: it points to a whole header within `control`.
        let kind = unsafe { ((*header).cmsg_level, (*header).cmsg_type) };
        if kind == (libc::SOL_IP, libc::IP_RECVERR) || kind == (libc::SOL_IPV6, libc::IPV6_RECVERR) {
            // SAFETY: a message of this kind has such an error, and then its sender's address (`ip(7)`). `control` has room for both.
            let (error, sender) = unsafe {
                let error = libc::CMSG_DATA(header);
                let sender = error.add(size_of::<libc::sock_extended_err>());
                (ptr::read_unaligned(error.cast()), ptr::read_unaligned(sender.cast::<SocketAddress>()))
            };
            let address = if kind.0 == libc::SOL_IP { 4..8 } else { 8..24 };
            return Some((error, sender[address.clone()] == destination[address]));
        }
        // SAFETY: as above.
        header = unsafe { libc::CMSG_NXTHDR(&raw const message, header) };
    }
    None
}

fn length_of<T>() -> libc::socklen_t {
    libc::socklen_t::try_from(size_of::<T>()).unwrap_or_default()
}

fn last_error() -> Errno {
    Errno::from_io_error(&io::Error::last_os_error()).unwrap_or(Errno::IO)
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, UdpSocket};

    use super::*;
    use netsplit_spec::{cluster::Target, proof::RuleId};

    fn planned(to: SocketAddr, kind: ProbeKind) -> PlannedProbe {
        let by = RuleId { node: "pg1".to_owned(), rule: 0 };
        PlannedProbe {
            from: Target::Local,
            to,
            server: None,
            from_port: None,
            kind,
            expect: ProbeMet::Silence,
            by,
            tries: 1,
            own_hits: 1,
        }
    }

    /// Results with a cut are tested with cuts, as root. These are the results without one.
    #[test]
    fn probes_without_a_cut_have_ordinary_results() {
        for own in ["127.0.0.1:0", "[::1]:0"] {
            let listener = TcpListener::bind(own).unwrap();
            let open = listener.local_addr().unwrap();
            let closed = TcpListener::bind(own).unwrap().local_addr().unwrap();
            assert_eq!(probe(&planned(open, ProbeKind::Connect)), ProbeMet::Passes);
            assert_eq!(probe(&planned(open, ProbeKind::Farewell)), ProbeMet::Passes);
            assert_eq!(probe(&planned(closed, ProbeKind::Connect)), ProbeMet::Reset);
            assert_eq!(probe(&planned(closed, ProbeKind::Farewell)), ProbeMet::NobodyListens);

            let silent = UdpSocket::bind(own).unwrap();
            let gone = UdpSocket::bind(own).unwrap().local_addr().unwrap();
            assert_eq!(probe(&planned(silent.local_addr().unwrap(), ProbeKind::Datagram)), ProbeMet::Silence);
            assert_eq!(probe(&planned(gone, ProbeKind::Datagram)), ProbeMet::Rejected);
            let from_a_port =
                PlannedProbe { from_port: Some(gone.port()), ..planned(open, ProbeKind::Connect) };
            assert_eq!(probe(&from_a_port), ProbeMet::Passes);
        }
        let nowhere = SocketAddr::from(([255, 255, 255, 255], 1));
        assert!(matches!(
            probe(&planned(nowhere, ProbeKind::Connect)),
            ProbeMet::NoWay | ProbeMet::Failed(_)
        ));
    }
}
