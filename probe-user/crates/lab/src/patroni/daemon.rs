//! Starts servers that keep running when netsplit ends.

use std::{
    ffi::OsString,
    fmt,
    os::unix::process::CommandExt,
    path::PathBuf,
    process::{Command, Stdio},
};

use super::servers::Servers;
use crate::{
    LabError, Layout, files,
    layout::Machine,
    processes::{self, Exit},
};
use netsplit_host::within;

/// Settings for etcd, which other servers ignore. They are variables, because an old etcd refuses options that it does not know.
///
/// Servers are killed, never the machine, so etcd need not wait for the disk. Go collects garbage a quarter as often as by
/// default.
const FOR_ETCD: [(&str, &str); 2] = [("ETCD_UNSAFE_NO_FSYNC", "true"), ("GOGC", "400")];

/// A program to start, and its machine.
#[derive(Clone, Debug)]
pub(crate) struct Daemon {
    /// The name of its log and its pid file, also used in messages.
    pub name: &'static str,
    pub host: Machine,
    pub program: PathBuf,
    pub args: Vec<OsString>,
    /// Whether it starts as root, and not as the servers' user.
    pub needs_root: bool,
}

/// A daemon that this process has started.
#[derive(Clone, Debug)]
pub(crate) struct Running {
    /// Its name and machine, in words.
    pub daemon: String,
    pub log: PathBuf,
    /// Its exit status, if it has ended.
    pub exit: Exit,
}

impl Daemon {
    /// Returns its program and its arguments.
    pub(crate) fn words(&self) -> Vec<OsString> {
        [self.program.clone().into()].into_iter().chain(self.args.iter().cloned()).collect()
    }

    /// Returns the same for a caller that is root, and cannot change the user itself.
    pub(crate) fn words_for_root(&self, servers: &Servers) -> Vec<OsString> {
        if self.needs_root {
            return self.words();
        }
        let (uid, gid) = (format!("--reuid={}", servers.user.uid), format!("--regid={}", servers.user.gid));
        [vec!["setpriv".into(), uid.into(), gid.into(), "--clear-groups".into()], self.words()].concat()
    }

    /// Starts the daemon: in the machine's namespace, as the servers' user, in a session of its own, with a clean
    /// environment, no input, and its output in its log. It keeps running when this process ends.
    pub(crate) fn start(&self, layout: &Layout, servers: &Servers) -> Result<Running, LabError> {
        let log = layout.on(self.host).log(self.name);
        // The log and the pid file belong to the servers' user, because a machine starts its servers itself after a reset by its watchdog.
        let out = servers.owner().append(&log).map_err(LabError::file("open", &log))?;
        let err = out.try_clone().map_err(LabError::file("open", &log))?;

        let mut command = Command::new(&servers.setsid);
        // setsid(1) and the other programs on the way replace themselves with the next one, so the pid stays the same.
        let with_own_etc = layout.on(self.host).with_own_etc();
        if with_own_etc.is_empty() && !self.needs_root {
            command.args(self.words()).gid(servers.user.gid).uid(servers.user.uid);
        } else {
            command.args(with_own_etc).args(self.words_for_root(servers));
        }
        command
            .env_clear()
            .env("HOME", &servers.user.home)
            .env("USER", &servers.user.name)
            .env("LANG", "C.UTF-8")
            .env("PATH", format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", servers.path()))
            .envs(FOR_ETCD)
            .current_dir("/")
            .stdin(Stdio::null())
            .stdout(out)
            .stderr(err);
        let child = within(&layout.on(self.host).target, || command.spawn())?
            .map_err(|source| LabError::Start { daemon: self.to_string(), source })?;

        let pid_file = layout.on(self.host).pid_file(self.name);
        files::write(servers.owner(), &pid_file, &format!("{}\n", child.id()))?;

        Ok(Running { daemon: self.to_string(), log, exit: processes::watch(child) })
    }
}

impl fmt::Display for Daemon {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.name, self.host)
    }
}
