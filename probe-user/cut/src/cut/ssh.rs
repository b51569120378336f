//! The SSH connections of this machine, and the one in which this command runs.
//!
//! An SSH server's process holds the connection that it serves (sshd and dropbear fork one process for each), so the
//! established connections of such processes are the SSH sessions. If such a process is our ancestor, the session is
//! our own. `sudo`, `su` and a cleared environment do not hide it.

use std::{
    collections::{HashMap, HashSet},
    fs::{self, File},
    io::Read as _,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::Path,
    sync::LazyLock,
};

use netsplit_host::{environment_of, namespace_id, namespace_of_process, parent_of, pids};
use netsplit_model::{agent::NamespaceId, cluster::Target};

/// The process names of SSH servers (`proc_pid_comm(5)`); OpenSSH 9.8 added `sshd-session`.
const SERVERS: [&str; 3] = ["sshd", "sshd-session", "dropbear"];

/// A connection of an SSH session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SshSession {
    /// The client's end.
    pub(super) client: SocketAddr,
    /// The server's end, on this machine.
    pub(super) server: SocketAddr,
    /// The network namespace of the server's end.
    pub(super) namespace: Option<NamespaceId>,
    /// Whether this process was started from the session.
    pub(super) own: bool,
}

/// Returns the sessions from which this process was started.
pub(super) fn own_sessions(connections: &mut Connections) -> Vec<SshSession> {
    let ancestry = ssh_ancestry();
    let mut found: Vec<SshSession> = Vec::new();
    // A session has two server processes.
    for session in ancestry.servers.iter().flat_map(|&pid| connections.held_by(pid, true)) {
        if !found.iter().any(|one| one.is_same(&session)) {
            found.push(session);
        }
    }
    if let Some(named) = ancestry.named.filter(|named| !found.iter().any(|one| one.is_same(named))) {
        // The environment does not name the namespace. The process that holds the session shows it, if it still runs.
        let mut held = servers().flat_map(|pid| connections.held_by(pid, true));
        found.push(held.find(|one| one.is_same(&named)).unwrap_or(named));
    }
    found
}

/// Returns the client's and the server's end of these sessions' connections.
pub fn own_connections() -> Vec<(SocketAddr, SocketAddr)> {
    own_sessions(&mut Connections::default()).iter().map(|session| (session.client, session.server)).collect()
}

/// Returns the SSH sessions of all other users in these network namespaces, as far as netsplit can see them.
pub(super) fn other_sessions(connections: &mut Connections, namespaces: &[NamespaceId]) -> Vec<SshSession> {
    let own = own_sessions(connections);
    let mut found: Vec<SshSession> = Vec::new();
    let there = servers().filter(|&pid| namespace_of_process(pid).is_some_and(|id| namespaces.contains(&id)));
    // A session has two server processes, and one of them may not be our ancestor.
    for session in there.flat_map(|pid| connections.held_by(pid, false)) {
        if !own.iter().chain(&found).any(|one| one.is_same(&session)) {
            found.push(session);
        }
    }
    found
}

/// Returns the processes of SSH servers. Checks every process of this machine.
fn servers() -> impl Iterator<Item = u32> {
    pids().filter(|&pid| is_server(pid))
}

impl SshSession {
    fn is_same(&self, other: &Self) -> bool {
        (self.client, self.server) == (other.client, other.server)
    }
}

/// The established TCP connections of network namespaces.
///
/// Each namespace is read once, when it is first needed: for each read the kernel searches its table of all
/// connections, which takes milliseconds.
#[derive(Debug, Default)]
pub struct Connections(HashMap<NamespaceId, Vec<Row>>);

impl Connections {
    /// Returns the connections in a process's network namespace.
    pub(super) fn seen_by(&mut self, pid: u32) -> &[Row] {
        let Some(namespace) = namespace_of_process(pid) else { return &[] };
        self.0.entry(namespace).or_insert_with(|| rows(pid))
    }

    /// Returns the connections that a server's process holds.
    fn held_by(&mut self, pid: u32, own: bool) -> Vec<SshSession> {
        let (namespace, held) = (namespace_of_process(pid), sockets(pid));
        let rows = self.seen_by(pid).iter().filter(|row| held.contains(&row.inode));
        rows.map(|row| SshSession { client: row.remote, server: row.local, namespace, own }).collect()
    }
}

fn rows(pid: u32) -> Vec<Row> {
    let tables = ["tcp", "tcp6"]
        .map(|table| fs::read_to_string(format!("/proc/{pid}/net/{table}")).unwrap_or_default());
    tables.iter().flat_map(|table| table.lines()).filter_map(established).collect()
}

/// How this process was started. It does not change while the process runs.
struct SshAncestry {
    /// The SSH servers' processes among its ancestors.
    servers: Vec<u32>,
    /// The session that the environment names.
    named: Option<SshSession>,
}

fn ssh_ancestry() -> &'static SshAncestry {
    static SSH_ANCESTRY: LazyLock<SshAncestry> = LazyLock::new(|| {
        let ancestors: Vec<u32> = ancestors().collect();
        let named = named_by_environment(&ancestors);
        let servers = ancestors.into_iter().filter(|&pid| is_server(pid)).collect();
        SshAncestry { servers, named }
    });
    &SSH_ANCESTRY
}

/// Returns the ancestors of this process, the nearest first.
fn ancestors() -> impl Iterator<Item = u32> {
    std::iter::successors(parent_of("self"), |pid| parent_of(*pid)).take_while(|&pid| pid > 1)
}

/// Returns the session that the environment names. Inside a terminal multiplexer this is the only sign of the session,
/// because sshd is no ancestor there. `sudo` drops the variable, so the ancestors' environments are read, too.
fn named_by_environment(ancestors: &[u32]) -> Option<SshSession> {
    let own = std::env::var(VARIABLE).ok();
    let mut others = ancestors.iter().flat_map(|&pid| environment_of(pid).unwrap_or_default());
    parse(&own.or_else(|| others.find(|(name, _)| name == VARIABLE)?.1.into_string().ok())?)
}

const VARIABLE: &str = "SSH_CONNECTION";

/// Parses the value that sshd puts into `SSH_CONNECTION` (ssh(1)). The session is assumed to be in the namespace in
/// which netsplit itself runs.
pub(super) fn parse(connection: &str) -> Option<SshSession> {
    let mut words = connection.split_whitespace();
    let mut end = || Some(SocketAddr::new(words.next()?.parse().ok()?, words.next()?.parse().ok()?));
    let (client, server) = (end()?, end()?);
    Some(SshSession { client, server, namespace: namespace_id(&Target::Local.namespace_path()), own: true })
}

fn is_server(pid: u32) -> bool {
    is_named(pid, &SERVERS)
}

pub(super) fn is_named(pid: u32, names: &[&str]) -> bool {
    // Called for every process: one read, and no more bytes than a name can have (`TASK_COMM_LEN`).
    let mut name = [0; 16];
    let read = File::open(format!("/proc/{pid}/comm")).and_then(|mut file| file.read(&mut name));
    let name = read.map_or(&[][..], |length| name[..length].trim_ascii_end());
    names.iter().any(|one| one.as_bytes() == name)
}

/// Returns the inodes of the sockets that a process holds.
pub(super) fn sockets(pid: u32) -> HashSet<u64> {
    inodes(pid, "socket")
}

/// Returns the inodes of a process's open files of one kind, `socket` or `pipe` (`proc_pid_fd(5)`).
pub(super) fn inodes(pid: u32, kind: &str) -> HashSet<u64> {
    let entries = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    let links = entries.filter_map(|entry| fs::read_link(entry.path()).ok());
    links.filter_map(|link| inode_in(&link, kind)).collect()
}

/// Parses a link such as `pipe:[4711]`.
pub(super) fn inode_in(link: &Path, kind: &str) -> Option<u64> {
    link.to_str()?.strip_prefix(kind)?.strip_prefix(":[")?.strip_suffix(']')?.parse().ok()
}

/// A socket in `/proc/net/tcp` or a table like it (`proc_pid_net(5)`).
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Row {
    pub(super) local: SocketAddr,
    pub(super) remote: SocketAddr,
    pub(super) inode: u64,
}

pub(super) fn established(line: &str) -> Option<Row> {
    const ESTABLISHED: &str = "01";
    (line.split_whitespace().nth(3)? == ESTABLISHED).then(|| row(line))?
}

pub(super) fn row(line: &str) -> Option<Row> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let &[_, local, remote, .., inode] = words.first_chunk::<10>()?;
    Some(Row { local: endpoint(local)?, remote: endpoint(remote)?, inode: inode.parse().ok()? })
}

/// Parses an address as the kernel prints it: 32-bit words in network order, each printed as a number in the machine's
/// byte order.
fn endpoint(text: &str) -> Option<SocketAddr> {
    let (address, port) = text.split_once(':')?;
    let word =
        |at: usize| Some(u32::from_str_radix(address.get(at * 8..at * 8 + 8)?, 16).ok()?.to_ne_bytes());
    let address = match address.len() {
        8 => IpAddr::from(Ipv4Addr::from(word(0)?)),
        32 => {
            let octets = [word(0)?, word(1)?, word(2)?, word(3)?].concat();
            Ipv6Addr::from(<[u8; 16]>::try_from(octets).ok()?).to_canonical()
        }
        _ => return None,
    };
    Some(SocketAddr::new(address, u16::from_str_radix(port, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn the_session_in_the_environment_is_parsed() {
        assert!(parse("fd00::7 50000 fd00::1 22").is_some_and(|session| session.server.port() == 22));
        assert_eq!(parse(""), None);
        assert_eq!(parse("nonsense 1 2 3"), None);
    }

    #[test]
    fn the_kernels_table_is_read() {
        let row = "   0: 0B00580A:0016 0C00580A:C350 01 00000000:00000000 02:000A7D8C 00000000     0        0 4711 2";
        let expected = Row {
            local: "10.88.0.11:22".parse().unwrap(),
            remote: "10.88.0.12:50000".parse().unwrap(),
            inode: 4711,
        };
        // The words are in the machine's byte order.
        if cfg!(target_endian = "little") {
            assert_eq!(established(row), Some(expected));
        }
        assert_eq!(established(&row.replace(" 01 ", " 0A ")), None, "it only listens");
        assert_eq!(established("  sl  local_address rem_address   st tx_queue"), None);
    }

    #[test]
    fn a_real_connection_is_found_by_its_sockets() {
        for address in ["127.0.0.1:0", "[::1]:0"] {
            let listener = TcpListener::bind(address).unwrap();
            let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
            let ends = (client.local_addr().unwrap(), client.peer_addr().unwrap());
            let held = Connections::default().held_by(std::process::id(), false);
            let found = held.iter().any(|session| (session.server, session.client) == ends);
            assert!(found, "{address}");
        }
    }

    #[test]
    fn a_namespace_is_read_once_for_all_its_servers() {
        let mut connections = Connections::default();
        connections.held_by(std::process::id(), false);
        // A connection opened now is not in the table that was read.
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let held = connections.held_by(std::process::id(), false);
        assert!(held.iter().all(|session| session.server != client.local_addr().unwrap()));
        assert_eq!(connections.0.len(), 1);
    }
}
