//! The interface to what starts a cluster's servers and switches its machines off and on.

use std::{collections::BTreeMap, process::Command};

use netsplit_base::errors::Failure;
use netsplit_spec::cluster::{Node, Server};

/// Starts and stops the servers of one cluster. A lab implements it for its own machines, [`Systemd`](super::Systemd) for
/// the host that the agent runs on, and docker and podman do for their containers.
pub trait ServiceManager: Send + Sync {
    /// Returns a machine without PostgreSQL by its name.
    fn machine(&self, _name: &str) -> Option<Node> {
        None
    }

    /// Returns the names of the machines that have this server. Returns an empty list if every node may have it.
    fn machines_with(&self, _server: Server) -> Vec<&'static str> {
        Vec::new()
    }

    /// Returns whether it manages this node.
    fn manages(&self, node: &Node) -> bool;

    /// Returns whether it may start a server by itself, for example after a crash.
    fn restarts(&self) -> bool {
        false
    }

    /// Finds out how a running server can be started again, and returns the systemd unit that runs it. Called before the server is
    /// stopped or killed.
    fn remember(&self, _server: Server, _node: &Node) -> Option<String> {
        None
    }

    /// Returns the command that shuts a server down and keeps it down. Without one, SIGTERM does that.
    fn stop(&self, _server: Server, _node: &Node) -> Option<Command> {
        None
    }

    /// Starts a server on a node that it manages. Patroni starts PostgreSQL.
    fn start(&self, server: Server, node: &Node) -> Result<(), Failure>;

    /// Switches a machine, with everything that runs there, off or on. A host cannot do that to itself.
    fn switch(&self, node: &Node, _on: bool) -> Result<(), Failure> {
        Err(format!("{} cannot be switched off and on from here", node.name).into())
    }

    /// Returns the command `patronictl` with its configuration for the cluster, as a node has it.
    fn patronictl(&self, node: &Node, arguments: &[String]) -> Result<Command, Failure>;

    /// Returns the variables with which an operator's command on a machine finds the cluster, if the manager has made the cluster.
    fn variables(&self, _node: &Node) -> Result<BTreeMap<String, String>, Failure> {
        Ok(BTreeMap::new())
    }

    /// Returns the command with which an operator starts a server again.
    fn remedy(&self, server: Server, node: &Node) -> String;
}
