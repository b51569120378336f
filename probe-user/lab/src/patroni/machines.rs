//! The machines of Patroni's lab: their processes, their power, and commands on them.

use std::{
    ffi::{OsStr, OsString},
    process::Command,
};

use rustix::process::Signal;

use super::{config, etcd, haproxy, servers::Servers, watchdog};
use crate::{EtcdMembers, Lab, LabError, LabMachine, Layout, Options, lifecycle, network, processes};

/// The processes of one machine. `None` if the machine does not have the server, or it is not running.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pids {
    pub patroni: Option<u32>,
    /// PostgreSQL's first process.
    pub postmaster: Option<u32>,
    pub etcd: Option<u32>,
    pub haproxy: Option<u32>,
}

impl Lab {
    /// Returns the processes of a machine. Each is checked to be in the machine's namespace.
    pub fn pids(&self, host: LabMachine) -> Pids {
        let target = self.layout().target(host);
        let daemon = |name| processes::pid_of(&self.layout().pid_file(host, name), &target);
        Pids {
            patroni: daemon("patroni"),
            postmaster: processes::pid_of(&self.layout().data_dir(host).join("postmaster.pid"), &target),
            etcd: daemon("etcd"),
            haproxy: daemon("haproxy"),
        }
    }

    /// Sends a signal to a process if it runs on that machine, and returns whether it was sent.
    pub fn signal(&self, host: LabMachine, pid: u32, signal: Signal) -> Result<bool, LabError> {
        lifecycle::signal(&self.layout().target(host), pid, signal)
    }

    /// Kills every process of a machine, as a power cut does.
    pub fn kill_host(&self, host: LabMachine) -> Result<(), LabError> {
        processes::kill_all(&[self.layout().target(host)])
    }

    /// Switches a machine off. Its link goes down first, so that no peer notices the end of its processes.
    pub fn power_off(&self, host: LabMachine) -> Result<(), LabError> {
        network::switch_power(&self.layout().target(host), false)?;
        self.kill_host(host)
    }

    /// Switches a PostgreSQL node on again: its link, etcd if it has a member, and Patroni.
    pub fn power_on(&self, host: LabMachine) -> Result<(), LabError> {
        network::switch_power(&self.layout().target(host), true)?;
        if self.etcd_members() == EtcdMembers::Three {
            self.start_etcd(host)?;
        }
        self.start_patroni(host)
    }

    /// Starts Patroni on a node. Patroni starts PostgreSQL, or manages the one that already runs.
    pub fn start_patroni(&self, host: LabMachine) -> Result<(), LabError> {
        let servers = self.servers()?;
        let watched =
            processes::pid_of(&self.layout().pid_file(host, watchdog::NAME), &self.layout().target(host));
        if self.has_watchdog() && watched.is_none() {
            watchdog::daemon(self.layout(), &servers, self.etcd_members(), host)
                .start(self.layout(), &servers)?;
        }
        config::daemon(self.layout(), &servers, host).start(self.layout(), &servers).map(drop)
    }

    /// Starts the etcd member of a machine, with its existing data.
    pub fn start_etcd(&self, host: LabMachine) -> Result<(), LabError> {
        let servers = self.servers()?;
        let members = self.etcd_members();
        etcd::member(self.layout(), &servers, members, host).start(self.layout(), &servers).map(drop)
    }

    pub fn start_haproxy(&self) -> Result<(), LabError> {
        let servers = self.servers()?;
        haproxy::daemon(self.layout(), &servers).start(self.layout(), &servers).map(drop)
    }

    pub(crate) fn servers(&self) -> Result<Servers, LabError> {
        Servers::locate(self.inventory().lab.as_ref().map_or(Options::PATRONI, |lab| &lab.patroni))
    }

    pub(crate) fn has_watchdog(&self) -> bool {
        self.inventory().patroni.watchdog == Some(true)
    }

    pub(crate) fn etcd_members(&self) -> EtcdMembers {
        match self.inventory().lab.as_ref().map(|lab| lab.etcd_members) {
            Some(3) => EtcdMembers::Three,
            _ => EtcdMembers::One,
        }
    }

    /// Returns a command with everything that it needs on a machine. `PATH` has PostgreSQL and Patroni first, and
    /// `psql`, `patronictl` and `etcdctl` need no arguments. On a PostgreSQL node `psql` uses the Unix socket;
    /// elsewhere it connects through `HAProxy` to the primary. Start the command inside the machine's namespace.
    pub fn command(&self, host: LabMachine, program: &OsStr, args: &[OsString]) -> Result<Command, LabError> {
        let servers = self.servers()?;
        let mut path = OsString::from(servers.path());
        if let Some(old) = std::env::var_os("PATH") {
            path.push(":");
            path.push(old);
        }
        let login = config::SUPERUSER;
        let mut command = Command::new(program);
        command
            .args(args)
            .env("PATH", path)
            .env("PGUSER", login.username)
            .env("PGPASSWORD", login.password)
            .env("PGDATABASE", "postgres")
            .env("PATRONICTL_CONFIG_FILE", self.layout().patronictl_config())
            .env("ETCDCTL_API", "3")
            .env("ETCDCTL_ENDPOINTS", self.inventory().etcd.endpoints.join(","));
        if LabMachine::POSTGRES.contains(&host) {
            command.env("PGHOST", self.layout().socket_dir(host)).env("PGPORT", "5432");
        } else {
            let port = haproxy::PRIMARY_PORT.to_string();
            command.env("PGHOST", LabMachine::Ha.address().to_string()).env("PGPORT", port);
        }
        Ok(command)
    }
}

/// Kills Patroni on each node of a lab, so that it does not start PostgreSQL again.
pub(crate) fn kill_managers(layout: &Layout) {
    for host in LabMachine::POSTGRES {
        let target = layout.target(host);
        if let Some(patroni) = processes::pid_of(&layout.pid_file(host, "patroni"), &target) {
            let _ = processes::signal(patroni, &[target], Signal::KILL);
        }
    }
}
