//! A node's processes. They are found by their network namespace and held by a pidfd, never by number only.

use std::{
    fs, io,
    iter::successors,
    os::fd::OwnedFd,
    path::Path,
    time::{Duration, Instant},
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal},
};

use crate::{
    NamespaceError,
    container::ContainerError,
    described,
    in_pod::is_in_pod,
    namespace_file, namespace_id, namespace_of_process, path_on,
    patroni_config::PatroniConfig,
    pgbouncer, pids,
    stat::{arguments, begin_of, file_name, is_stopped, parent_of, status_of},
};
use netsplit_protocol::agent::NamespaceId;
use netsplit_spec::cluster::{Node, Server, Target};

/// How often a wait checks whether it should end.
const GLANCE: Duration = Duration::from_millis(50);

/// How long the kernel may take to end a killed process.
const END_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    #[error("the inventory does not say where {node} keeps its PostgreSQL: add `data_dir` to its [[node]]")]
    NoDataDirectory { node: String },
    #[error(
        "the network namespace of {node}, {target}, is not there; `ip netns list` shows the ones that are"
    )]
    NoNamespace { node: String, target: Target },
    #[error(transparent)]
    Namespace(#[from] NamespaceError),
    #[error("{server} does not run on {node}")]
    NotRunning { server: Server, node: String },
    /// It runs as another user, whose namespaces only root can see.
    #[error(
        "netsplit cannot see whether {server} runs on {node}, because without root it cannot see the processes of other users: \
         run netsplit as root; on a host reached by SSH, log in as root or allow `sudo` without a password"
    )]
    Hidden { server: Server, node: String },
    /// Several such processes run on the node, and netsplit cannot tell which one is meant.
    #[error(
        "several processes on {node} are {server} ({}), so netsplit touches none of them{}",
        .pids.iter().map(u32::to_string).collect::<Vec<_>>().join(", "),
        match .server {
            Server::Patroni => ": add `data_dir` or `patroni_config` to its [[node]]",
            Server::Named(_) => ": name its `unit` or its `program` in [system.server]",
            _ => "",
        }
    )]
    Several { server: Server, node: String, pids: Vec<u32> },
    /// See `pid_namespaces(7)`.
    #[error(
        "the server is the first process of its container, and the kernel does not let another process of the pod kill or pause that: \
         write signal = \"QUIT\", or use the step `delete_pod`"
    )]
    FirstProcess,
    #[error("process {pid} cannot be signalled")]
    Refused { pid: u32, source: io::Error },
}

impl ProcessError {
    /// Returns whether the node no longer exists, and its servers with it.
    pub fn is_without_node(&self) -> bool {
        match self {
            Self::NoNamespace { .. } => true,
            Self::Namespace(NamespaceError::Container(ContainerError::Unknown { is_gone, .. })) => *is_gone,
            _ => false,
        }
    }
}

/// A process, held by a pidfd, so that a signal never reaches another process that reuses the id (`pidfd_open(2)`).
#[derive(Debug)]
pub struct Process {
    pid: u32,
    handle: OwnedFd,
}

impl Process {
    /// Finds the server's first process on a node: PostgreSQL by its `postmaster.pid`, the others by their command
    /// lines. The process must be in the node's network namespace. A stopped container runs no server. The Patroni of another node on the
    /// same host does not count, also if it is the only one.
    pub fn of(server: Server, node: &Node) -> Result<Self, ProcessError> {
        let not_running = || ProcessError::NotRunning { server, node: node.name.clone() };
        let home = Home::of(node)?.ok_or_else(not_running)?;
        let is_by_file = server == Server::Postgres && node.data_dir.is_some();
        if let Some(spec) = node.described(server).filter(|_| !is_by_file) {
            let pid =
                only(server, node, described::first_processes(server, spec, node, &|pid| home.has(pid)))?;
            return pid.and_then(Self::open).filter(|process| home.has(process.pid)).ok_or_else(not_running);
        }
        let pid = match server {
            Server::Postgres => postmaster(node, &home)?,
            _ => the_one(server, node, &home)?,
        };
        let process = pid.and_then(Self::open).ok_or_else(not_running)?;
        // Checked again now that the pidfd holds the process.
        let same = home.has(process.pid) && is_server(server, &arguments(process.pid));
        if same { Ok(process) } else { Err(not_running()) }
    }

    /// Finds the first process of each Patroni, etcd or `HAProxy` on a machine, whichever cluster it belongs to.
    pub fn all(server: Server, machine: &Node) -> Result<Vec<Self>, ProcessError> {
        let Some(home) = Home::of(machine)? else { return Ok(Vec::new()) };
        Ok(first_processes(server, machine, &home)?.into_iter().filter_map(Self::open).collect())
    }

    pub fn open(pid: u32) -> Option<Self> {
        let raw = Pid::from_raw(i32::try_from(pid).ok()?)?;
        Some(Self { pid, handle: pidfd_open(raw, PidfdFlags::empty()).ok()? })
    }

    /// Returns the process with this id if it began at this moment, in ticks since the machine booted.
    pub fn begun_at(pid: u32, begin: u64) -> Option<Self> {
        Self::open(pid).filter(|process| begin_of(process.pid) == Some(begin))
    }

    pub fn pid(&self) -> u32 {
        self.pid
    }

    /// Sends a signal. Does nothing if the process has ended.
    pub fn signal(&self, signal: Signal) -> Result<(), ProcessError> {
        if self.pid == 1 && is_in_pod() && [Signal::KILL, Signal::STOP].contains(&signal) {
            return Err(ProcessError::FirstProcess);
        }
        match pidfd_send_signal(&self.handle, signal) {
            Ok(()) | Err(rustix::io::Errno::SRCH) => Ok(()),
            Err(errno) => Err(ProcessError::Refused { pid: self.pid, source: errno.into() }),
        }
    }

    /// Returns whether a signal has stopped it.
    pub fn is_paused(&self) -> bool {
        is_stopped(self.pid)
    }

    /// Waits until the process ends. Returns `false` if the timeout passed or `stop` returned true first.
    pub fn ended_within(&self, timeout: Duration, stop: &dyn Fn() -> bool) -> bool {
        let deadline = Instant::now() + timeout;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if self.ended(left.min(GLANCE)) {
                return true;
            }
            if left.is_zero() || stop() {
                return false;
            }
        }
    }

    fn ended(&self, patience: Duration) -> bool {
        let mut polled = [PollFd::new(&self.handle, PollFlags::IN)];
        let Ok(timeout) = Timespec::try_from(patience) else { return false };
        // An interrupted poll has also waited a little.
        poll(&mut polled, Some(&timeout)).is_ok_and(|ready| ready > 0)
    }

    /// Kills the process, and returns whether it has ended. Then continues its stopped ancestors, because `sudo` stops with its command.
    pub fn kill(&self) -> bool {
        let ancestors = successors(parent_of(self.pid), |pid| parent_of(*pid)).filter_map(Self::open);
        let stopped: Vec<Self> = ancestors.filter(Self::is_paused).collect();
        let has_ended = self.signal(Signal::KILL).is_ok() && self.ended_within(END_TIMEOUT, &|| false);
        if has_ended {
            for ancestor in stopped {
                let _ = ancestor.signal(Signal::CONT);
            }
        }
        has_ended
    }

    /// Returns its children, each held by a pidfd. Other servers do not count: the first process of a container is the parent of all
    /// orphans there, so PostgreSQL may be a child of Patroni.
    fn children(&self) -> Vec<Self> {
        let own = arguments(self.pid);
        let is_other_server = |pid| {
            let words = arguments(pid);
            Server::ALL.iter().any(|server| is_server(*server, &words) && !is_server(*server, &own))
        };
        let mut children: Vec<Self> = pids().filter_map(Self::open).collect();
        children.retain(|child| parent_of(child.pid) == Some(self.pid) && !is_other_server(child.pid));
        children
    }

    /// Stops the process, then its children: a stopped process cannot fork new ones.
    pub fn pause(self) -> Result<Paused, ProcessError> {
        self.signal(Signal::STOP)?;
        let children = self.children();
        let mut paused = Paused(vec![self]);
        for child in children {
            child.signal(Signal::STOP)?;
            paused.0.push(child);
        }
        Ok(paused)
    }

    /// Stops the process, and lets its children run.
    pub fn pause_alone(self) -> Result<Paused, ProcessError> {
        self.signal(Signal::STOP)?;
        Ok(Paused(vec![self]))
    }

    /// Resumes the process and its children, and returns how many they are.
    pub fn resume(&self) -> Result<usize, ProcessError> {
        let children = self.children();
        for child in &children {
            child.signal(Signal::CONT)?;
        }
        self.signal(Signal::CONT)?;
        Ok(1 + children.len())
    }
}

/// Stopped processes. Dropping it resumes them.
#[derive(Debug)]
pub struct Paused(Vec<Process>);

impl Paused {
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Resumes them, and returns how many were still stopped.
    pub fn resume(self) -> usize {
        self.0.iter().filter(|process| is_stopped(process.pid) && !process.ended(Duration::ZERO)).count()
    }
}

impl Drop for Paused {
    fn drop(&mut self) {
        for process in self.0.iter().rev() {
            if let Err(error) = process.signal(Signal::CONT) {
                tracing::error!(pid = process.pid, %error, "a paused process cannot be resumed");
            }
        }
    }
}

/// The namespaces of a node's processes.
struct Home {
    network: NamespaceId,
    /// The PID namespace of a container. Several containers may share one network namespace.
    pids: Option<NamespaceId>,
}

impl Home {
    /// Returns `None` for a container that does not run.
    fn of(node: &Node) -> Result<Option<Self>, ProcessError> {
        let file = match namespace_file(&node.transport) {
            Err(NamespaceError::Container(ContainerError::Stopped { .. })) => return Ok(None),
            file => file?,
        };
        let network = namespace_id(&file);
        if matches!(node.transport, Target::Container(_)) {
            if let Err(source) = fs::metadata(&file)
                && source.kind() == io::ErrorKind::PermissionDenied
            {
                return Err(NamespaceError::Enter { target: node.transport.clone(), source }.into());
            }
            let pids = namespace_id(&file.with_file_name("pid"));
            return Ok(network.zip(pids).map(|(network, pids)| Self { network, pids: Some(pids) }));
        }
        let missing =
            || ProcessError::NoNamespace { node: node.name.clone(), target: node.transport.clone() };
        Ok(Some(Self { network: network.ok_or_else(missing)?, pids: None }))
    }

    fn has(&self, pid: u32) -> bool {
        let pids = || namespace_id(Path::new(&format!("/proc/{pid}/ns/pid")));
        namespace_of_process(pid) == Some(self.network) && (self.pids.is_none() || self.pids == pids())
    }
}

/// Returns the process that the first line of `postmaster.pid` names.
fn postmaster(node: &Node, home: &Home) -> Result<Option<u32>, ProcessError> {
    let folder =
        node.data_dir.as_ref().ok_or_else(|| ProcessError::NoDataDirectory { node: node.name.clone() })?;
    let file = path_on(&node.transport, &folder.join("postmaster.pid")).map_err(NamespaceError::from)?;
    let text = fs::read_to_string(file).unwrap_or_default();
    let named: Option<u32> = text.lines().next().and_then(|line| line.trim().parse().ok());
    // A server in a container writes the id that it has there, which is the last one in its `NSpid`.
    let innermost_id = |pid| status_of(pid).ok()?.nspid?.pop().map(i32::cast_unsigned);
    Ok(named.and_then(|named| match home.pids {
        None => Some(named),
        Some(_) => pids().find(|pid| home.has(*pid) && innermost_id(*pid) == Some(named)),
    }))
}

/// Returns the node's only process of this server.
fn the_one(server: Server, node: &Node, home: &Home) -> Result<Option<u32>, ProcessError> {
    let mut found = first_processes(server, node, home)?;
    if server == Server::Patroni && (node.data_dir.is_some() || node.patroni_config.is_some()) {
        let is_own = |pid| Process::open(pid).map_or(Some(false), |_| PatroniConfig::is_of(pid, node));
        let judged: Vec<_> = found.into_iter().map(|pid| (pid, is_own(pid))).collect();
        // One of which it is unknown counts only if none is known to be the node's.
        let wanted = judged.iter().any(|(_, is_own)| *is_own == Some(true)).then_some(true);
        found = judged.into_iter().filter(|(_, is_own)| *is_own == wanted).map(|(pid, _)| pid).collect();
    }
    if server == Server::PGBOUNCER {
        found.retain(|pid| pgbouncer::may_be_of(*pid, node));
    }
    only(server, node, found)
}

fn only(server: Server, node: &Node, found: Vec<u32>) -> Result<Option<u32>, ProcessError> {
    match found.as_slice() {
        [] => Ok(None),
        [pid] => Ok(Some(*pid)),
        _ => Err(ProcessError::Several { server, node: node.name.clone(), pids: found }),
    }
}

/// Returns a machine's processes of this server. A child that one has forked, and that has not yet started another program, does not count.
fn first_processes(server: Server, node: &Node, home: &Home) -> Result<Vec<u32>, ProcessError> {
    let mut found: Vec<u32> =
        pids().filter(|pid| home.has(*pid) && is_server(server, &arguments(*pid))).collect();
    // As the first process of a container, Patroni only passes signals on to its child.
    if is_in_pod() && server == Server::Patroni {
        found.retain(|pid| *pid != 1);
    }
    let all = found.clone();
    found.retain(|pid| parent_of(*pid).is_none_or(|parent| !all.contains(&parent)));
    let hidden = |pid: &u32| {
        let namespace = fs::metadata(format!("/proc/{pid}/ns/net"));
        namespace.is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
    };
    if found.is_empty() && pids().filter(hidden).any(|pid| is_server(server, &arguments(pid))) {
        return Err(ProcessError::Hidden { server, node: node.name.clone() });
    }
    Ok(found)
}

pub(crate) fn is_server(server: Server, arguments: &[String]) -> bool {
    match server {
        Server::Postgres => is_program(arguments, &["postgres", "postmaster"]),
        Server::Patroni => is_patroni(arguments),
        Server::Etcd => is_program(arguments, &["etcd"]),
        Server::Haproxy => is_program(arguments, &["haproxy"]),
        Server::PGBOUNCER => is_program(arguments, &["pgbouncer"]),
        Server::KEEPALIVED => is_program(arguments, &["keepalived"]),
        Server::Named(_) => false,
    }
}

/// Matches `patroni …`, `python3 …/patroni …`, `python3 /patroni.py …` and `python3 -m patroni …`.
fn is_patroni(arguments: &[String]) -> bool {
    let mut words = arguments.iter().map(|word| file_name(word));
    match words.next() {
        Some("patroni") => true,
        // Python's own options come first. The packages for Red Hat start it with `-s`, and its own Python is `platform-python`.
        Some(python) if python.contains("python") => {
            matches!(words.find(|word| !word.starts_with('-')), Some("patroni" | "patroni.py"))
        }
        _ => false,
    }
}

fn is_program(arguments: &[String], names: &[&str]) -> bool {
    arguments.first().is_some_and(|program| names.contains(&file_name(program)))
}

#[cfg(test)]
mod tests {
    use std::{
        io::Read,
        os::unix::process::CommandExt,
        process::{Command, Stdio},
    };

    use super::*;
    use netsplit_fakes::host::Postmaster;

    #[test]
    fn patroni_is_recognised_by_its_command_line() {
        for (line, expected) in [
            ("/venv/bin/python3 /venv/bin/patroni /etc/patroni.yml", true),
            ("python3.11 -m patroni /etc/patroni.yml", true),
            ("/usr/bin/patroni /etc/patroni.yml", true),
            ("python3 /patroni.py postgres0.yml", true),
            ("/usr/bin/python3.12 -s /usr/bin/patroni /etc/patroni/patroni.yml", true),
            ("/usr/libexec/platform-python -s /usr/bin/patroni /etc/patroni/patroni.yml", true),
            ("python3 -s -m http.server patroni", false),
            ("/venv/bin/python3 /venv/bin/patronictl list", false),
            ("vim patroni", false),
            ("postgres: main: patroni", false),
            ("tail -f /var/log/patroni", false),
            ("", false),
        ] {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            assert_eq!(is_patroni(&words), expected, "{line}");
        }
    }

    #[test]
    fn other_servers_are_recognised_by_their_program() {
        for (server, line, expected) in [
            (Server::Etcd, "/usr/bin/etcd --name dcs", true),
            (Server::Etcd, "etcdctl watch etcd", false),
            (Server::Haproxy, "/usr/sbin/haproxy -db -f haproxy.cfg", true),
            (Server::PGBOUNCER, "/usr/sbin/pgbouncer /etc/pgbouncer/pgbouncer.ini", true),
            (Server::KEEPALIVED, "/usr/sbin/keepalived --dont-fork", true),
            (Server::KEEPALIVED, "/bin/bash /etc/keepalived/check.sh", false),
            (Server::Haproxy, "vim haproxy", false),
        ] {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            assert_eq!(is_server(server, &words), expected, "{line}");
        }
    }

    #[test]
    fn a_process_is_found_stopped_continued_and_its_end_is_seen() {
        let postmaster = Postmaster::start();
        let process = Process::of(Server::Postgres, &postmaster.node()).expect("it runs");
        assert_eq!(process.pid(), postmaster.pid());
        let paused = process.pause().expect("its own child");
        assert_eq!(paused.count(), 1);
        postmaster.wait_for_state('T');
        let process = Process::of(Server::Postgres, &postmaster.node()).expect("a stopped one still runs");
        assert_eq!(process.resume().expect("its own child"), 1);
        postmaster.wait_for_state('S');
        process.signal(Signal::STOP).expect("its own child");
        postmaster.wait_for_state('T');
        assert_eq!(paused.resume(), 1);
        postmaster.wait_for_state('S');
        let again = Process::of(Server::Postgres, &postmaster.node()).expect("it runs").pause();
        process.resume().expect("its own child");
        postmaster.wait_for_state('S');
        assert_eq!(again.expect("its own child").resume(), 0, "another process was faster");
        assert!(!process.ended_within(Duration::from_millis(10), &|| false));
        let (pid, begin) = (process.pid(), begin_of(process.pid()).expect("it runs"));
        assert!(Process::begun_at(pid, begin - 1).is_none(), "an earlier process had the same id");
        assert!(Process::begun_at(pid, begin).expect("the same process").kill());
        assert!(process.ended_within(Duration::from_secs(10), &|| false));
    }

    #[test]
    fn the_data_directory_or_the_configuration_selects_one_of_two_patronis() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = |name: &str| folder.path().join(name);
        // It ends with its standard input.
        fs::write(path("patroni"), "echo; read -r _").expect("a file");
        let [mut shop, mut billing] = ["shop", "billing"].map(|name| {
            fs::create_dir(path(name)).expect("a folder");
            let file = format!("{name}.yml");
            fs::write(path(&file), format!("postgresql: {{data_dir: {name}}}")).expect("a file");
            let mut command = Command::new("/bin/sh");
            command.arg0("python3").args(["patroni", &file]).current_dir(folder.path());
            let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("sh(1)");
            child.stdout.take().expect("a pipe").read_exact(&mut [0]).expect("it has started");
            child
        });
        std::os::unix::fs::symlink("shop", path("link")).expect("a link");
        let found = |data_dir: Option<&str>, config: Option<&str>| {
            let node = Node::new("pg1", Target::Local, [127, 0, 0, 1].into());
            let node = Node { data_dir: data_dir.map(path), patroni_config: config.map(path), ..node };
            Process::of(Server::Patroni, &node)
                .map(|process| process.pid())
                .map_err(|error| error.to_string())
        };
        assert!(found(None, None).expect_err("there are two").contains("add `data_dir` or `patroni_config`"));
        assert_eq!(found(Some("shop"), None), Ok(shop.id()));
        assert_eq!(found(Some("link"), None), Ok(shop.id()));
        assert_eq!(found(None, Some("billing.yml")), Ok(billing.id()));
        assert_eq!(found(Some("gone"), Some("billing.yml")), Ok(billing.id()));
        shop.wait().expect("its own child");
        assert_eq!(found(Some("shop"), Some("shop.yml")), Err("Patroni does not run on pg1".to_owned()));
        billing.wait().expect("its own child");
    }

    #[test]
    fn another_process_is_not_taken_for_postgresql() {
        let postmaster = Postmaster::start();
        // A stale file: another process has this id now.
        let me = std::process::id();
        fs::write(postmaster.data_dir().join("postmaster.pid"), format!("{me}\n")).expect("a file");
        let error = Process::of(Server::Postgres, &postmaster.node()).expect_err("that is this test");
        assert_eq!(error.to_string(), "PostgreSQL does not run on pg1");
        let elsewhere = Node { transport: Target::Netns("nowhere-at-all".to_owned()), ..postmaster.node() };
        let error = Process::of(Server::Patroni, &elsewhere).expect_err("no such namespace");
        assert!(error.to_string().contains("ip netns list"), "{error}");
        let silent = Node { data_dir: None, ..postmaster.node() };
        let error = Process::of(Server::Postgres, &silent).expect_err("no data directory");
        assert!(error.to_string().contains("add `data_dir`"), "{error}");
    }
}
