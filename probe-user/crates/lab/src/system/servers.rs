//! Starts and finds the servers of a system's lab, and switches its machines.

use std::{
    ffi::{OsStr, OsString},
    io,
    path::PathBuf,
    process::{Child, Command},
};

use crate::{
    LabError, Layout,
    layout::Machine,
    network,
    processes::{self, Exit},
};
use netsplit_host::{NoResult, Process, ProcessError, Shell, note_process};
use netsplit_spec::cluster::{Inventory, Node, Server};

/// The lab of a `[system]`, whether it is up or being made.
pub(crate) struct SystemLab<'l> {
    pub(super) layout: &'l Layout,
    /// The inventory, spelled out.
    pub(super) cluster: Inventory,
}

impl<'l> SystemLab<'l> {
    pub(crate) fn new(layout: &'l Layout, inventory: Inventory) -> Self {
        Self { layout, cluster: inventory.spelled_out() }
    }

    /// Returns a node, or the machine of the observer or of a site's client.
    pub(crate) fn machine(&self, name: &str) -> Option<Node> {
        let host = Machine::client_hosts().chain([Machine::MON]).find(|host| host.name == name);
        let node = self.cluster.nodes.iter().find(|node| node.name == name);
        node.cloned()
            .or_else(|| host.map(|host| Node::new(name, self.layout.on(host).target, host.address.into())))
    }

    /// Returns the servers that the lab starts on a node, in their order.
    pub(super) fn servers(&self, node: &Node) -> Vec<Server> {
        let mut all = self.cluster.described_servers(node);
        all.retain(|server| node.described(*server).is_some_and(|spec| spec.start.is_some()));
        all
    }

    pub(super) fn log(&self, name: &str, node: &Node) -> PathBuf {
        self.layout.folder(&node.name).join(format!("{name}.log"))
    }

    /// Runs a command in the background, with its output in the log of this name.
    pub(super) fn spawn(&self, text: &str, name: &str, node: &Node) -> Result<Child, LabError> {
        let path = self.log(name, node);
        let not_started = |error: NoResult| LabError::Start {
            daemon: format!("{name} on {}", node.name),
            source: io::Error::other(error),
        };
        let shell = Shell::on(&self.cluster, node);
        let log = shell.owner().map_err(not_started)?.append(&path).map_err(LabError::file("open", &path))?;
        shell.start_server(text, log).map_err(not_started)
    }

    /// Starts a server with its existing data. It keeps running when this process ends.
    pub(crate) fn start(&self, server: Server, machine: &str) -> Result<Exit, LabError> {
        let node = self.machine(machine);
        let found = node.as_ref().and_then(|node| Some((node, node.described(server)?.start.as_ref()?)));
        let (node, start) = found.ok_or_else(|| LabError::Start {
            daemon: format!("{} on {machine}", server.word()),
            source: io::Error::other("[system.server] has no `start` for it there"),
        })?;
        let child = self.spawn(start, server.word(), node)?;
        let noted = note_process(server, node, child.id());
        let exit = processes::watch(child);
        noted.map_err(LabError::file("write", node.process_file(server).unwrap_or_default()))?;
        Ok(exit)
    }

    /// Starts the servers of a node that do not run, and returns them.
    pub(super) fn start_missing(&self, node: &Node) -> Result<Vec<Server>, LabError> {
        let mut missing = self.servers(node);
        missing.retain(|server| !runs(*server, node));
        missing.iter().try_for_each(|server| self.start(*server, &node.name).map(drop))?;
        Ok(missing)
    }

    /// Switches a machine on, or off at one instant.
    pub(crate) fn switch(&self, machine: &str, on: bool) -> Result<(), LabError> {
        let target = self.layout.namespace(machine);
        if !on {
            return processes::power_off(&target);
        }
        network::switch_power(&target, true)?;
        let node = self.cluster.nodes.iter().find(|node| node.name == machine);
        node.map_or(Ok(()), |node| self.start_missing(node).map(drop))
    }

    /// Returns an operator's command with the variables of a machine. With PostgreSQL, `psql` reaches a node's own server, and from the
    /// observer's machine the primary.
    pub(crate) fn command(&self, machine: &Machine, program: &OsStr, args: &[OsString]) -> Command {
        let mut command = Command::new(program);
        command.args(args);
        let Some(node) = self.machine(machine.name) else { return command };
        command.envs(self.cluster.variables(&node));
        if let (Some(login), Some(first)) = (&self.cluster.postgres, self.cluster.nodes.first()) {
            command.env("PGUSER", &login.user).env("PGPASSWORD", &login.password);
            command.env("PGDATABASE", &login.database).env("PGPORT", first.postgres_port.to_string());
            let all: Vec<_> = self.cluster.nodes_with_data().map(|node| node.address.to_string()).collect();
            match &node.socket_dir {
                Some(folder) => command.env("PGHOST", folder),
                None => command.env("PGHOST", all.join(",")).env("PGTARGETSESSIONATTRS", "read-write"),
            };
        }
        command
    }
}

/// Returns whether a server has a process on a node. Several processes count, too.
pub(super) fn runs(server: Server, node: &Node) -> bool {
    !matches!(Process::of(server, node), Err(ProcessError::NotRunning { .. }))
}

/// Returns a server and its node in words, such as `db on n1`.
pub(super) fn named(server: Server, node: &Node) -> String {
    format!("{} on {}", server.word(), node.name)
}
