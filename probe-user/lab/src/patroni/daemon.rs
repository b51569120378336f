//! Starts servers that keep running when netsplit ends.

use std::{
    ffi::OsString,
    fmt,
    fs::{self, OpenOptions},
    os::unix::{
        fs::{OpenOptionsExt, chown},
        process::CommandExt,
    },
    path::PathBuf,
    process::{Command, Stdio},
};

use super::servers::Servers;
use crate::{
    LabError, Layout,
    layout::Machine,
    processes::{self, Exit},
};
use netsplit_agent::host::within;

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
    /// Starts the daemon: in the machine's namespace, as the servers' user, in a session of its own, with a clean
    /// environment, no input, and its output in its log. It keeps running when this process ends.
    pub(crate) fn start(&self, layout: &Layout, servers: &Servers) -> Result<Running, LabError> {
        let log = layout.on(self.host).log(self.name);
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
        let child = within(&layout.on(self.host).target, || command.spawn())?
            .map_err(|source| LabError::Start { daemon: self.to_string(), source })?;

        let pid_file = layout.on(self.host).pid_file(self.name);
        fs::write(&pid_file, format!("{}\n", child.id())).map_err(LabError::file("write", &pid_file))?;
        // After a reset by its watchdog, a machine starts its servers itself.
        for file in [&log, &pid_file] {
            chown(file, Some(servers.user.uid), Some(servers.user.gid))
                .map_err(LabError::file("change the owner of", file))?;
        }

        Ok(Running { daemon: self.to_string(), log, exit: processes::watch(child) })
    }
}

impl fmt::Display for Daemon {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.name, self.host)
    }
}
