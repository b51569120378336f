//! Reads the files of `/proc` (`proc(5)`). The crate `procfs` parses them.

use std::{fmt::Display, fs, io, net::SocketAddr, ops::RangeInclusive, os::fd::RawFd, path::PathBuf};

use procfs::{
    FromRead, FromReadSI, Lock, Locks,
    net::{TcpNetEntries, TcpNetEntry, UnixNetEntries, UnixNetEntry},
    process::FDTarget,
};

/// The folder of the calling thread in `/proc`. Its network namespace can differ from that of its process.
pub const THIS_THREAD: &str = "thread-self";

/// Reads a file below `/proc`, such as `loadavg` or `self/stat`.
pub fn read_proc<T: FromRead>(file: impl Display) -> io::Result<T> {
    T::from_read(text_of(file)?.as_bytes()).map_err(io::Error::other)
}

/// Reads such a file whose numbers depend on the machine's byte order or clock.
pub fn read_proc_of_machine<T: FromReadSI>(file: impl Display) -> io::Result<T> {
    T::from_read(text_of(file)?.as_bytes(), procfs::current_system_info()).map_err(io::Error::other)
}

/// Reads a table with a heading. Each result has one row, because `procfs` would refuse the whole table for one row that it cannot parse.
pub(crate) fn read_rows<T: FromRead>(file: impl Display) -> io::Result<Vec<T>> {
    let text = text_of(file)?;
    Ok(text.lines().skip(1).filter_map(|row| T::from_read(format!("\n{row}").as_bytes()).ok()).collect())
}

/// Returns the locks of flock(2). `procfs` cannot parse some leases, which stand in the same file.
pub fn file_locks() -> io::Result<Vec<Lock>> {
    let text = text_of("locks")?;
    let rows: Vec<&str> = text.lines().filter(|row| row.contains(" FLOCK ")).collect();
    let Locks(locks) = Locks::from_read(rows.join("\n").as_bytes()).map_err(io::Error::other)?;
    Ok(locks)
}

/// The name of a process or of a socket can have any bytes, and `procfs` takes only UTF-8.
fn text_of(file: impl Display) -> io::Result<String> {
    Ok(String::from_utf8_lossy(&fs::read(format!("/proc/{file}"))?).into_owned())
}

/// Returns the sockets of `tcp` or `udp` in the network namespace of a process. An IPv4 address is never mapped to IPv6.
pub fn ip_sockets(process: impl Display, protocol: &str) -> io::Result<Vec<TcpNetEntry>> {
    // The tables of UDP have the columns and the states of TCP's.
    let TcpNetEntries(mut sockets) = read_proc_of_machine(format_args!("{process}/net/{protocol}"))?;
    // A kernel without IPv6 has no such file.
    if let Ok(TcpNetEntries(of_ipv6)) = read_proc_of_machine(format_args!("{process}/net/{protocol}6")) {
        sockets.extend(of_ipv6);
    }
    for socket in &mut sockets {
        for end in [&mut socket.local_address, &mut socket.remote_address] {
            *end = SocketAddr::new(end.ip().to_canonical(), end.port());
        }
    }
    Ok(sockets)
}

/// Returns the Unix sockets in the network namespace of a process.
pub fn unix_sockets(pid: u32) -> io::Result<Vec<UnixNetEntry>> {
    let rows = read_rows(format_args!("{pid}/net/unix"))?;
    Ok(rows.into_iter().flat_map(|UnixNetEntries(sockets)| sockets).collect())
}

/// Returns the open files of a process, each with its number. Unlike the list of `procfs`, it has an error for a file that netsplit may not see.
pub fn open_files(pid: u32) -> io::Result<impl Iterator<Item = io::Result<(RawFd, FDTarget)>>> {
    let entries = fs::read_dir(format!("/proc/{pid}/fd"))?.flatten();
    let numbers = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    Ok(numbers.map(move |number| Ok((number, open_file(pid, number)?))))
}

/// Returns the file that a process has open under this number.
pub fn open_file(pid: u32, number: RawFd) -> io::Result<FDTarget> {
    let link: PathBuf = fs::read_link(format!("/proc/{pid}/fd/{number}"))?;
    link.to_string_lossy().parse().map_err(io::Error::other)
}

/// Returns the ports that the kernel gives to clients in the calling thread's network namespace.
pub fn ephemeral_ports() -> Option<RangeInclusive<u16>> {
    let text = fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").ok()?;
    let (first, last) = text.trim().split_once('\t')?;
    Some(first.parse().ok()?..=last.parse().ok()?)
}

#[cfg(test)]
mod tests {
    use std::{
        net::{TcpListener, UdpSocket},
        os::{
            fd::AsRawFd,
            linux::net::SocketAddrExt,
            unix::net::{self, UnixListener},
        },
        process,
    };

    use super::*;

    #[test]
    fn a_socket_is_in_the_table_of_its_protocol_and_among_the_open_files() {
        let tcp = TcpListener::bind("[::ffff:127.0.0.1]:0").unwrap();
        let udp = UdpSocket::bind("127.0.0.1:0").unwrap();
        for (protocol, number, port) in [
            ("tcp", tcp.as_raw_fd(), tcp.local_addr().unwrap().port()),
            ("udp", udp.as_raw_fd(), udp.local_addr().unwrap().port()),
        ] {
            let mut files = open_files(process::id()).unwrap().flatten();
            let Some((_, FDTarget::Socket(inode))) = files.find(|(found, _)| *found == number) else {
                panic!("{protocol} is no open socket")
            };
            let sockets = ip_sockets(THIS_THREAD, protocol).unwrap();
            let socket = sockets.iter().find(|socket| socket.inode == inode).unwrap();
            assert_eq!(socket.local_address, SocketAddr::from(([127, 0, 0, 1], port)));
            assert!(ephemeral_ports().unwrap().contains(&port));
        }
    }

    #[test]
    fn a_name_that_is_no_text_hides_no_unix_socket() {
        let name = [b"\xff\n\xfe", process::id().to_string().as_bytes()].concat();
        let odd = UnixListener::bind_addr(&net::SocketAddr::from_abstract_name(name).unwrap()).unwrap();
        let Ok(FDTarget::Socket(inode)) = open_file(process::id(), odd.as_raw_fd()) else { panic!() };
        assert!(unix_sockets(process::id()).unwrap().iter().any(|socket| socket.inode == inode));
    }
}
