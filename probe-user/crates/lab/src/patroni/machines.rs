//! The machines of Patroni's lab: their processes, their power, and commands on them.

use std::{
    borrow::Cow,
    ffi::{OsStr, OsString},
    process::Command,
};

use rustix::process::Signal;

use super::{
    Shape, config, daemon::Daemon, dnsmasq, etcd, haproxy, keepalived, pgbouncer, servers::Servers,
    shape::VIRTUAL_ADDRESS, watchdog,
};
use crate::{EtcdMembers, Lab, LabError, Layout, Options, layout::Machine, lifecycle, network, processes};
use netsplit_host::residents;
use netsplit_spec::cluster::{Inventory, Node, Target, lab_setting};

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
    pub fn pids(&self, host: Machine) -> Pids {
        let place = self.layout().on(host);
        Pids {
            patroni: self.pid(host, "patroni"),
            postmaster: processes::pid_of(&place.data_dir().join("postmaster.pid"), &place.target),
            etcd: self.pid(host, "etcd"),
            haproxy: self.pid(host, "haproxy"),
        }
    }

    fn pid(&self, host: Machine, daemon: &str) -> Option<u32> {
        let place = self.layout().on(host);
        processes::pid_of(&place.pid_file(daemon), &place.target)
    }

    /// Sends a signal to a process if it runs on that machine, and returns whether it was sent.
    pub fn signal(&self, host: Machine, pid: u32, signal: Signal) -> Result<bool, LabError> {
        lifecycle::signal(&self.layout().target(host), pid, signal)
    }

    /// Kills every process of a machine, as a power cut does.
    pub fn kill_host(&self, host: Machine) -> Result<(), LabError> {
        let target = self.layout().target(host);
        processes::kill_all(std::slice::from_ref(&target))?;
        self.release_address(&target)
    }

    /// A machine that boots again does not hold the virtual address.
    fn release_address(&self, target: &Target) -> Result<(), LabError> {
        if self.inventory().virtual_address.is_some() {
            network::remove_address(target, VIRTUAL_ADDRESS)?;
        }
        Ok(())
    }

    /// Switches a machine off at one instant. No peer notices the end of its processes.
    pub fn power_off(&self, host: Machine) -> Result<(), LabError> {
        self.switch(host, false)
    }

    pub(crate) fn switch(&self, host: Machine, on: bool) -> Result<(), LabError> {
        let (target, shape) = (self.layout().on(host).target, self.shape());
        if !on {
            processes::power_off(&target)?;
            return self.release_address(&target);
        }
        network::switch_power(&target, true)?;
        if shape.etcd.contains(&host) {
            self.start_etcd(host)?;
        }
        if shape.nodes.contains(&host) {
            self.start_patroni(host)?;
        }
        if shape.proxies().contains(&host) {
            self.start_haproxy(host)?;
        }
        for daemon in around_the_cluster(self.layout(), &shape).iter().filter(|it| it.host == host) {
            self.start_if_missing(daemon)?;
        }
        Ok(())
    }

    /// Starts Patroni on a node. Patroni starts PostgreSQL, or manages the one that already runs.
    pub fn start_patroni(&self, host: Machine) -> Result<(), LabError> {
        self.start_pgbouncer(host)?;
        self.start_only_patroni(host)
    }

    /// Starts Patroni with its watchdog. A pgbouncer that a step has stopped stays stopped.
    pub(crate) fn start_only_patroni(&self, host: Machine) -> Result<(), LabError> {
        let servers = self.servers()?;
        if self.has_watchdog() {
            self.start_if_missing(&watchdog::daemon(self.layout(), &servers, &self.shape(), host))?;
        }
        config::daemon(self.layout(), &servers, host).start(self.layout(), &servers).map(drop)
    }

    pub(crate) fn start_pgbouncer(&self, host: Machine) -> Result<(), LabError> {
        if self.shape().pgbouncer {
            self.start_if_missing(&pgbouncer::daemon(self.layout(), host))?;
        }
        Ok(())
    }

    pub(crate) fn start_keepalived(&self, host: Machine) -> Result<(), LabError> {
        self.start_if_missing(&keepalived::daemon(self.layout(), host))
    }

    /// Returns the nodes that hold the virtual address.
    pub fn address_holders(&self) -> Vec<&'static str> {
        keepalived::holders(self.layout(), &self.shape()).iter().map(|holder| holder.name).collect()
    }

    fn start_if_missing(&self, daemon: &Daemon) -> Result<(), LabError> {
        if self.pid(daemon.host, daemon.name).is_none() {
            daemon.start(self.layout(), &self.servers()?)?;
        }
        Ok(())
    }

    /// Starts a node's watchdog and pgbouncer, if the lab has them and they do not run. Returns what it has started, in words.
    pub(crate) fn start_beside_patroni(&self, host: Machine) -> Result<Vec<String>, LabError> {
        self.start_those_missing(&beside_patroni(self.layout(), &self.servers()?, &self.options(), host))
    }

    /// Returns each pgbouncer, keepalived, DNS server and `HAProxy` that does not run, in words. Patroni's list shows none of them.
    pub(crate) fn missing_daemons(&self) -> Vec<String> {
        let shape = self.shape();
        let mut daemons = around_the_cluster(self.layout(), &shape);
        if shape.pgbouncer {
            daemons.extend(shape.nodes.iter().map(|host| pgbouncer::daemon(self.layout(), *host)));
        }
        let mut all: Vec<_> = daemons.iter().map(|daemon| (daemon.host, daemon.name)).collect();
        all.extend(shape.proxies().into_iter().map(|host| (host, "haproxy")));
        all.extend(shape.etcd.iter().map(|host| (*host, "etcd")));
        all.retain(|(host, name)| self.pid(*host, name).is_none());
        all.iter().map(|(host, name)| format!("{name} on {host} does not run")).collect()
    }

    /// Returns what it has started, in words.
    pub(crate) fn start_those_missing(&self, all: &[Daemon]) -> Result<Vec<String>, LabError> {
        let servers = self.servers()?;
        let missing = all.iter().filter(|it| self.pid(it.host, it.name).is_none());
        missing.map(|it| Ok(format!("started {}", it.start(self.layout(), &servers)?.daemon))).collect()
    }

    /// Starts the etcd member of a machine, with its existing data.
    pub fn start_etcd(&self, host: Machine) -> Result<(), LabError> {
        let servers = self.servers()?;
        etcd::member(self.layout(), &servers, &self.shape(), host).start(self.layout(), &servers).map(drop)
    }

    pub(crate) fn shape(&self) -> Shape {
        Shape::of(&self.options())
    }

    pub(crate) fn start_haproxy(&self, host: Machine) -> Result<(), LabError> {
        let servers = self.servers()?;
        haproxy::daemon(self.layout(), &servers, host).start(self.layout(), &servers).map(drop)
    }

    pub(crate) fn servers(&self) -> Result<Servers, LabError> {
        let options = self.options();
        Servers::locate(&options.patroni, options.settings.value(lab_setting::POSTGRES))
    }

    /// Returns the inventory of the lab's cluster, or of the first of two. They have the same settings.
    pub(crate) fn first_cluster(&self) -> Cow<'_, Inventory> {
        self.inventory().cluster_of(Machine::PG1.name)
    }

    pub(crate) fn has_watchdog(&self) -> bool {
        self.first_cluster().patroni.watchdog == Some(true)
    }

    pub(crate) fn etcd_members(&self) -> EtcdMembers {
        match self.inventory().lab.as_ref().and_then(|lab| lab.etcd_members) {
            Some(3..) => EtcdMembers::Three,
            _ => EtcdMembers::One,
        }
    }

    /// Returns a command with everything that it needs on a machine. `PATH` has PostgreSQL and Patroni first, and
    /// `psql`, `patronictl` and `etcdctl` need no arguments. On a PostgreSQL node `psql` uses the Unix socket;
    /// elsewhere it connects through `HAProxy` to the primary. Start the command inside the machine's namespace.
    pub fn command(&self, host: Machine, program: &OsStr, args: &[OsString]) -> Result<Command, LabError> {
        let servers = self.servers()?;
        let mut path = OsString::from(servers.path());
        if let Some(old) = std::env::var_os("PATH") {
            path.push(":");
            path.push(old);
        }
        let login = config::SUPERUSER;
        let place = self.layout().on(host);
        let mut words = place.with_own_etc();
        words.push(program.to_owned());
        let mut machine = Node::new(host.name, place.target, host.address.into());
        machine.dir = Some(place.home).filter(|home| home.is_dir());
        let cluster = self.shape().cluster_of(host);
        let endpoints: Vec<_> = cluster.etcd.iter().copied().map(etcd::endpoint).collect();
        let mut command = Command::new(&words[0]);
        command
            .args(&words[1..])
            .args(args)
            .envs(self.inventory().variables(&machine))
            .env("PATH", path)
            .env("PGUSER", login.username)
            .env("PGPASSWORD", login.password)
            .env("PGDATABASE", "postgres")
            .env("PATRONICTL_CONFIG_FILE", config::ctl_file(self.layout(), &cluster))
            .env("ETCDCTL_API", "3")
            .env("ETCDCTL_ENDPOINTS", endpoints.join(","));
        if self.shape().nodes.contains(&host) {
            command.env("PGHOST", self.layout().on(host).socket_dir()).env("PGPORT", "5432");
        } else {
            let shape = self.shape();
            let site = shape.sites.iter().find(|site| site.machines().any(|own| own == host));
            let proxy = site.and_then(|site| site.proxy).unwrap_or(Machine::HA);
            command
                .env("PGHOST", shape.host(shape.entry(proxy)))
                .env("PGPORT", shape.entry_port().to_string());
        }
        Ok(command)
    }
}

/// Returns the daemons that a node starts before Patroni.
pub(super) fn beside_patroni(
    layout: &Layout,
    servers: &Servers,
    options: &Options,
    host: Machine,
) -> Vec<Daemon> {
    let shape = Shape::of(options);
    let watchdog = options.watchdog.then(|| watchdog::daemon(layout, servers, &shape, host));
    watchdog.into_iter().chain(shape.pgbouncer.then(|| pgbouncer::daemon(layout, host))).collect()
}

/// Returns the DNS server and each keepalived, as far as the lab has them.
pub(super) fn around_the_cluster(layout: &Layout, shape: &Shape) -> Vec<Daemon> {
    let mut all = Vec::from_iter(shape.has_names.then(|| dnsmasq::daemon(layout)));
    if shape.virtual_address.is_some() {
        all.extend(shape.nodes.iter().map(|host| keepalived::daemon(layout, *host)));
    }
    all
}

/// Kills Patroni on each node of a lab, so that it does not start PostgreSQL again.
pub(crate) fn kill_managers(layout: &Layout) {
    for host in Machine::postgres() {
        let target = layout.on(host).target;
        if let Some(patroni) = processes::pid_of(&layout.on(host).pid_file("patroni"), &target) {
            let _ = residents::signal(patroni, &[target], Signal::KILL);
        }
    }
}
