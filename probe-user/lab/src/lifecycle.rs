//! A lab that is up.

use std::{
    collections::BTreeMap,
    ffi::{OsStr, OsString},
    fs::{self, File},
    io,
    net::SocketAddr,
    os::unix::process::CommandExt,
    process::Command,
};

use rustix::{
    fs::{FlockOperation, flock},
    io::Errno,
    process::Signal,
};

use super::{
    LabError, LabMachine, LabName, Layout, Options, daemon, etcd, haproxy, network, patroni, remove,
    servers::Servers, watchdog,
};
use netsplit_agent::host::within;
use netsplit_model::cluster::{
    EtcdEndpoints, HaproxyEndpoints, Inventory, LabFacts, LogLocation, Node, Observer, PatroniSetup, Postgres,
};

/// An embedded cluster that is up.
///
/// Dropping it changes nothing: the cluster stays until [`Lab::down`].
#[derive(Clone, Debug)]
pub struct Lab {
    layout: Layout,
    inventory: Inventory,
}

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
    /// Returns the lab with this name, if it is up.
    pub fn open(name: &LabName) -> Result<Self, LabError> {
        let layout = Layout::of(name);
        whole(&layout)?;
        let inventory = Inventory::load(&layout.inventory())?;
        Ok(Self { layout, inventory })
    }

    pub(super) fn new(layout: Layout, inventory: Inventory) -> Self {
        Self { layout, inventory }
    }

    pub fn inventory(&self) -> &Inventory {
        &self.inventory
    }

    pub fn layout(&self) -> &Layout {
        &self.layout
    }

    /// Removes the lab: every process in its namespaces, the namespaces, and its state.
    pub fn down(self) -> Result<(), LabError> {
        Self::remove(self.layout.name()).map(drop)
    }

    /// Removes whatever exists of the lab with this name, complete or not. Returns whether there was anything.
    pub fn remove(name: &LabName) -> Result<bool, LabError> {
        if !rustix::process::geteuid().is_root() {
            return Err(LabError::NotRoot);
        }
        let layout = Layout::of(name);
        let there = remove::remove(&layout)?;
        match fs::remove_dir_all(layout.failed()) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(there),
            Err(source) => Err(LabError::File { what: "remove", path: layout.failed(), source }),
        }
    }

    /// Returns the processes of a machine. Each is checked to be in the machine's namespace.
    pub fn pids(&self, host: LabMachine) -> Pids {
        let target = self.layout.target(host);
        let daemon = |name| daemon::pid_of(&self.layout.pid_file(host, name), &target);
        Pids {
            patroni: daemon("patroni"),
            postmaster: daemon::pid_of(&self.layout.data_dir(host).join("postmaster.pid"), &target),
            etcd: daemon("etcd"),
            haproxy: daemon("haproxy"),
        }
    }

    /// Sends a signal to a process if it runs on that machine, and returns whether it was sent.
    pub fn signal(&self, host: LabMachine, pid: u32, signal: Signal) -> Result<bool, LabError> {
        daemon::signal(pid, &[self.layout.target(host)], signal).map_err(|source| LabError::File {
            what: "signal",
            path: format!("/proc/{pid}").into(),
            source,
        })
    }

    /// Kills every process of a machine, as a power cut does.
    pub fn kill_host(&self, host: LabMachine) -> Result<(), LabError> {
        daemon::kill_all(&[self.layout.target(host)])
    }

    /// Switches a machine off. Its link goes down first, so that no peer notices the end of its processes.
    pub fn power_off(&self, host: LabMachine) -> Result<(), LabError> {
        network::switch_power(&self.layout.target(host), false)?;
        self.kill_host(host)
    }

    /// Switches a PostgreSQL node on again: its link, etcd if it has a member, and Patroni.
    pub fn power_on(&self, host: LabMachine) -> Result<(), LabError> {
        network::switch_power(&self.layout.target(host), true)?;
        if self.etcd_members() == super::EtcdMembers::Three {
            self.start_etcd(host)?;
        }
        self.start_patroni(host)
    }

    /// Starts Patroni on a node. Patroni starts PostgreSQL, or manages the one that already runs.
    pub fn start_patroni(&self, host: LabMachine) -> Result<(), LabError> {
        let servers = self.servers()?;
        let watched = daemon::pid_of(&self.layout.pid_file(host, watchdog::NAME), &self.layout.target(host));
        if self.has_watchdog() && watched.is_none() {
            watchdog::daemon(&self.layout, &servers, self.etcd_members(), host)
                .start(&self.layout, &servers)?;
        }
        patroni::daemon(&self.layout, &servers, host).start(&self.layout, &servers).map(drop)
    }

    /// Starts the etcd member of a machine, with its existing data.
    pub fn start_etcd(&self, host: LabMachine) -> Result<(), LabError> {
        let servers = self.servers()?;
        let members = self.etcd_members();
        etcd::member(&self.layout, &servers, members, host).start(&self.layout, &servers).map(drop)
    }

    pub fn start_haproxy(&self) -> Result<(), LabError> {
        let servers = self.servers()?;
        haproxy::daemon(&self.layout, &servers).start(&self.layout, &servers).map(drop)
    }

    pub(super) fn servers(&self) -> Result<Servers, LabError> {
        Servers::locate(self.inventory.lab.as_ref().map_or(Options::PATRONI, |lab| &lab.patroni))
    }

    pub(super) fn has_watchdog(&self) -> bool {
        self.inventory.patroni.watchdog == Some(true)
    }

    pub(super) fn etcd_members(&self) -> super::EtcdMembers {
        match self.inventory.lab.as_ref().map(|lab| lab.etcd_members) {
            Some(3) => super::EtcdMembers::Three,
            _ => super::EtcdMembers::One,
        }
    }
}

/// Returns the lab with this name if it is up. Without a name, returns the lab `default`, or else the only one.
pub fn choose(name: Option<&LabName>) -> Result<LabName, LabError> {
    if let Some(name) = name {
        return whole(&Layout::of(name)).map(|()| name.clone());
    }
    chosen(list())
}

fn chosen(labs: Vec<LabName>) -> Result<LabName, LabError> {
    match labs.as_slice() {
        [] => Err(LabError::NoneUp),
        [only] => Ok(only.clone()),
        _ if labs.iter().any(LabName::is_default) => Ok(LabName::default()),
        _ => Err(LabError::SeveralUp(labs)),
    }
}

pub fn list() -> Vec<LabName> {
    let folders = fs::read_dir(Layout::LABS).into_iter().flatten().flatten();
    let mut labs: Vec<LabName> = folders
        .filter_map(|folder| folder.file_name().to_str()?.parse().ok())
        .filter(|name| presence(&Layout::of(name)) == Presence::Up)
        .collect();
    labs.sort();
    labs
}

/// How complete a lab is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    Absent,
    /// It was healthy, and its namespaces still exist.
    Up,
    /// It is being created, or a part of it is missing: namespaces do not survive a restart.
    Partial,
}

/// Returns an error if the lab is not up.
fn whole(layout: &Layout) -> Result<(), LabError> {
    match presence(layout) {
        Presence::Up => Ok(()),
        Presence::Partial => Err(LabError::Remains(layout.name().clone())),
        Presence::Absent => Err(LabError::NotUp(layout.name().clone())),
    }
}

/// Checks whether a lab's state and its namespaces exist.
pub(super) fn presence(layout: &Layout) -> Presence {
    let targets = layout.targets();
    let namespaces = targets.iter().filter(|target| target.namespace_path().exists()).count();
    match (layout.inventory().is_file(), namespaces) {
        (true, found) if found == targets.len() => Presence::Up,
        (false, 0) if !layout.root().exists() => Presence::Absent,
        _ => Presence::Partial,
    }
}

impl Options {
    /// Returns the inventory that a lab with these options will have.
    pub fn inventory(&self) -> Inventory {
        inventory_of(&Layout::of(&self.name), self)
    }
}

/// Returns a lab's inventory.
pub(super) fn inventory_of(layout: &Layout, options: &Options) -> Inventory {
    let at = |port| SocketAddr::new(LabMachine::Ha.address().into(), port);
    let proxies = ["primary", "replica"].map(|proxy| (proxy.to_owned(), proxy.to_owned()));
    let nodes = LabMachine::POSTGRES.into_iter().map(|host| Node {
        socket_dir: Some(layout.socket_dir(host)),
        data_dir: Some(layout.data_dir(host)),
        patroni_log: Some(LogLocation::File(layout.log(host, "patroni"))),
        ..Node::new(host.name(), layout.target(host), host.address().into())
    });
    Inventory {
        namespace: patroni::NAMESPACE.to_owned(),
        observer: Some(Observer { transport: layout.target(LabMachine::Mon) }),
        postgres: Some(Postgres {
            user: patroni::SUPERUSER.username.to_owned(),
            password: patroni::SUPERUSER.password.to_owned(),
            database: "postgres".to_owned(),
        }),
        patroni: PatroniSetup { watchdog: options.watchdog.then_some(true), ..options.settings.setup() },
        client: options.settings.client(),
        etcd: EtcdEndpoints::at(options.etcd.endpoints()),
        haproxy: Some(HaproxyEndpoints {
            replica: Some(at(haproxy::REPLICA_PORT)),
            stats_socket: Some(layout.haproxy_socket()),
            proxies: BTreeMap::from(proxies),
            ..HaproxyEndpoints::at(at(haproxy::PRIMARY_PORT))
        }),
        lab: Some(LabFacts {
            name: layout.name().to_string(),
            local: options.local,
            patroni: options.patroni.clone(),
            etcd_members: options.etcd.count(),
            set: options.settings.dynamic.iter().map(ToString::to_string).collect(),
            tags: options.settings.tags.iter().map(ToString::to_string).collect(),
        }),
        ..Inventory::new(patroni::SCOPE, options.timings, nodes.collect())
    }
}

/// The exclusive right to use a lab: a lock (flock(2)) on the lab's state folder. It ends when this is dropped, or with
/// the process, even if the process is killed.
#[derive(Debug)]
pub struct Occupied(#[expect(dead_code, reason = "the open file is the lock")] File);

impl Lab {
    /// Reserves the lab for one run. Returns [`LabError::Occupied`] while another run has it.
    pub fn occupy(&self) -> Result<Occupied, LabError> {
        let root = self.layout().root();
        let folder = File::open(&root).map_err(LabError::file("open", &root))?;
        match flock(&folder, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Occupied(folder)),
            Err(Errno::WOULDBLOCK) => Err(LabError::Occupied(self.layout().name().clone())),
            Err(error) => Err(LabError::file("lock", &root)(error.into())),
        }
    }
}

impl Lab {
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
        let login = patroni::SUPERUSER;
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

    /// Replaces this process by that command on that machine, with the same pid, terminal and exit code. Returns only
    /// on failure.
    pub fn become_command(&self, host: LabMachine, program: &OsStr, args: &[OsString]) -> LabError {
        let mut command = match self.command(host, program, args) {
            Ok(command) => command,
            Err(error) => return error,
        };
        // `execve(2)` replaces the whole process, whichever thread calls it, and keeps that thread's namespace.
        match within(&self.layout().target(host), || command.exec()) {
            Ok(source) => LabError::Start { daemon: program.to_string_lossy().into_owned(), source },
            Err(error) => error.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_name_the_default_lab_or_the_only_one_is_meant() {
        let labs = |names: &[&str]| names.iter().map(|name| name.parse().expect("a good name")).collect();
        for (up, meant) in [
            (&["two"][..], "two"),
            (&["default", "two"], "default"),
            (&[], "no lab is up"),
            (&["one", "two"], "several labs are up: `one` and `two`"),
        ] {
            let answer = chosen(labs(up)).map_or_else(|error| error.to_string(), |name| name.to_string());
            assert_eq!(answer, meant, "{up:?}");
        }
    }
}
