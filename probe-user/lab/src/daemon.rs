//! Starts servers that keep running when netsplit ends.

use std::{
    ffi::OsString,
    fmt,
    fs::{self, OpenOptions},
    io,
    os::unix::{
        fs::{OpenOptionsExt, chown},
        process::CommandExt,
    },
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Stdio},
    sync::{Arc, OnceLock},
    thread,
    time::{Duration, Instant},
};

use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};

use super::{LabError, LabMachine, Layout, servers::Servers};
use netsplit_agent::host::{is_stopped, namespace_id, namespace_of_process, pids, within};
use netsplit_model::{agent::NamespaceId, cluster::Target};

/// Settings for etcd, which other servers ignore. They are variables, because an old etcd refuses options that it does not know.
///
/// Servers are killed, never the machine, so etcd need not wait for the disk. Go collects garbage a quarter as often as by
/// default.
const FOR_ETCD: [(&str, &str); 2] = [("ETCD_UNSAFE_NO_FSYNC", "true"), ("GOGC", "400")];

/// A program to start, and its machine.
#[derive(Clone, Debug)]
pub(super) struct Daemon {
    /// The name of its log and its pid file, also used in messages.
    pub name: &'static str,
    pub host: LabMachine,
    pub program: PathBuf,
    pub args: Vec<OsString>,
}

/// A daemon that this process has started.
#[derive(Clone, Debug)]
pub(super) struct Running {
    /// Its name and machine, in words.
    pub daemon: String,
    pub log: PathBuf,
    /// Its exit status, if it has ended.
    pub exit: Arc<OnceLock<ExitStatus>>,
}

impl Daemon {
    /// Starts the daemon: in the machine's namespace, as the servers' user, in a session of its own, with a clean
    /// environment, no input, and its output in its log. It keeps running when this process ends.
    pub(super) fn start(&self, layout: &Layout, servers: &Servers) -> Result<Running, LabError> {
        let log = layout.log(self.host, self.name);
        let open = || OpenOptions::new().create(true).append(true).mode(0o644).open(&log);
        let out = open().map_err(LabError::file("open", &log))?;
        let err = out.try_clone().map_err(LabError::file("open", &log))?;

        let mut command = Command::new(&servers.setsid);
        // setsid(1) replaces itself with the program, so the pid stays the same.
        command
            .arg(&self.program)
            .args(&self.args)
            .env_clear()
            .env("HOME", &servers.user.home)
            .env("USER", &servers.user.name)
            .env("LANG", "C.UTF-8")
            .env("PATH", format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", servers.path()))
            .envs(FOR_ETCD)
            .current_dir("/")
            .stdin(Stdio::null())
            .stdout(out)
            .stderr(err)
            .gid(servers.user.gid)
            .uid(servers.user.uid);
        let mut child = within(&layout.target(self.host), || command.spawn())?
            .map_err(|source| LabError::Start { daemon: self.to_string(), source })?;

        let pid_file = layout.pid_file(self.host, self.name);
        fs::write(&pid_file, format!("{}\n", child.id())).map_err(LabError::file("write", &pid_file))?;
        // After a reset by its watchdog, a machine starts its servers itself.
        for file in [&log, &pid_file] {
            chown(file, Some(servers.user.uid), Some(servers.user.gid))
                .map_err(LabError::file("change the owner of", file))?;
        }

        let exit = Arc::new(OnceLock::new());
        let running = Running { daemon: self.to_string(), log, exit: Arc::clone(&exit) };
        // Waits for the daemon as long as this process lives, so that its end is noticed and leaves no zombie.
        thread::spawn(move || {
            if let Ok(status) = child.wait() {
                let _ = exit.set(status);
            }
        });
        Ok(running)
    }
}

impl fmt::Display for Daemon {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.name, self.host)
    }
}

/// Returns every process whose main thread is in one of the namespaces.
///
/// Zombies are left out, because they have left their namespaces.
fn pids_in(targets: &[Target]) -> Vec<u32> {
    let namespaces: Vec<_> = targets.iter().filter_map(namespace_of).collect();
    if namespaces.is_empty() {
        return Vec::new();
    }
    pids().filter(|pid| namespace_of_process(*pid).is_some_and(|id| namespaces.contains(&id))).collect()
}

/// Returns the processes of a namespace that SIGSTOP has stopped.
pub(super) fn stopped_in(target: &Target) -> Vec<u32> {
    let mut pids = pids_in(std::slice::from_ref(target));
    pids.retain(|pid| is_stopped(*pid));
    pids
}

/// Returns the processes of a namespace whose title contains this word.
pub(super) fn titled(target: &Target, word: &str) -> Vec<u32> {
    let mut pids = pids_in(std::slice::from_ref(target));
    pids.retain(|pid| {
        fs::read_to_string(format!("/proc/{pid}/cmdline")).is_ok_and(|title| title.contains(word))
    });
    pids
}

/// Returns a process's name: for servers as people write it, for others the kernel's.
pub(super) fn name(pid: u32) -> String {
    let kernel = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    match kernel.trim_end() {
        "patroni" => "Patroni",
        "postgres" => "PostgreSQL",
        "haproxy" => "HAProxy",
        other => other,
    }
    .to_owned()
}

pub(super) fn is_in(pid: u32, target: &Target) -> bool {
    namespace_of(target).is_some_and(|namespace| namespace_of_process(pid) == Some(namespace))
}

/// Sends a signal if the process is in one of the namespaces, and returns whether it was sent.
///
/// A pidfd holds the process while its namespace is checked, so the signal never reaches another process that reuses
/// the id.
pub(super) fn signal(pid: u32, targets: &[Target], signal: Signal) -> io::Result<bool> {
    let Some(raw) = i32::try_from(pid).ok().and_then(Pid::from_raw) else { return Ok(false) };
    let Ok(process) = pidfd_open(raw, PidfdFlags::empty()) else { return Ok(false) };
    if !targets.iter().any(|target| is_in(pid, target)) {
        return Ok(false);
    }
    match pidfd_send_signal(&process, signal) {
        Ok(()) => Ok(true),
        Err(rustix::io::Errno::SRCH) => Ok(false),
        Err(errno) => Err(errno.into()),
    }
}

/// Kills processes until none is left in the namespaces. A daemon may fork while it is being killed.
pub(super) fn kill_all(targets: &[Target]) -> Result<(), LabError> {
    let deadline = Instant::now() + Duration::from_secs(5);
    loop {
        let pids = pids_in(targets);
        if pids.is_empty() {
            return Ok(());
        }
        if Instant::now() > deadline {
            return Err(LabError::Unkillable(pids));
        }
        for pid in pids {
            if let Err(error) = signal(pid, targets, Signal::KILL) {
                tracing::warn!(pid, %error, "a process of the lab cannot be killed");
            }
        }
        thread::sleep(Duration::from_millis(10));
    }
}

/// Returns the process id on the first line of a file, if that process is in the namespace.
pub(super) fn pid_of(file: &Path, target: &Target) -> Option<u32> {
    let text = fs::read_to_string(file).ok()?;
    let pid = text.lines().next()?.trim().parse().ok()?;
    is_in(pid, target).then_some(pid)
}

fn namespace_of(target: &Target) -> Option<NamespaceId> {
    // A lab's target is always a named namespace. Processes in this machine's own are never searched.
    matches!(target, Target::Netns(_)).then(|| namespace_id(&target.namespace_path()))?
}
