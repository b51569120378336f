//! The SSH connections of this machine, and the one in which this command runs.
//!
//! An SSH server's process holds the connection that it serves (sshd and dropbear fork one process for each), so the
//! established connections of such processes are the SSH sessions. If such a process is our ancestor, the session is
//! our own. `sudo`, `su` and a cleared environment do not hide it.

use std::{
    collections::{HashMap, HashSet},
    fs::File,
    io::Read as _,
    net::SocketAddr,
    sync::LazyLock,
};

use procfs::{
    net::{TcpNetEntry, TcpState},
    process::FDTarget,
};

use netsplit_host::{
    environment_of, ip_sockets, namespace_id, namespace_of_process, open_files, parent_of, pids,
};
use netsplit_protocol::agent::NamespaceId;
use netsplit_spec::cluster::Target;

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
pub struct Connections(HashMap<NamespaceId, Vec<TcpNetEntry>>);

impl Connections {
    /// Returns the connections in a process's network namespace.
    pub(super) fn seen_by(&mut self, pid: u32) -> &[TcpNetEntry] {
        let Some(namespace) = namespace_of_process(pid) else { return &[] };
        self.0.entry(namespace).or_insert_with(|| established(pid))
    }

    /// Returns the connections that a server's process holds.
    fn held_by(&mut self, pid: u32, own: bool) -> Vec<SshSession> {
        let (namespace, held) = (namespace_of_process(pid), sockets(pid));
        let rows = self.seen_by(pid).iter().filter(|row| held.contains(&row.inode));
        rows.map(|row| SshSession { client: row.remote_address, server: row.local_address, namespace, own })
            .collect()
    }
}

fn established(pid: u32) -> Vec<TcpNetEntry> {
    let mut sockets = ip_sockets(pid, "tcp").unwrap_or_default();
    sockets.retain(|socket| socket.state == TcpState::Established);
    sockets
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
    let files = open_files(pid).into_iter().flatten().flatten();
    files
        .filter_map(|(_, file)| if let FDTarget::Socket(inode) = file { Some(inode) } else { None })
        .collect()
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
