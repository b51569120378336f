//! Finds the configuration of a node's Patroni.

use std::path::PathBuf;

use crate::{ConfigError, PatroniConfig, PatroniProcess, Process, ProcessError};
use netsplit_spec::cluster::{Node, Server};

impl PatroniConfig {
    /// Reads the configuration of a node's Patroni.
    pub fn of(node: &Node) -> Result<Self, ConfigError> {
        match (Process::of(Server::Patroni, node), &node.patroni_config) {
            (Ok(process), _) => Self::of_process(&process, node),
            (Err(_), Some(named)) => Self::read(&node.transport, Some(named.clone()), PathBuf::new(), &[]),
            (Err(source), None) => {
                Err(ConfigError::Unknown { node: node.name.clone(), source: source.into() })
            }
        }
    }

    /// Reads the configuration of a Patroni that runs on a machine. A file that the machine names replaces that of the process.
    pub fn of_process(process: &Process, machine: &Node) -> Result<Self, ConfigError> {
        let named = machine.patroni_config.clone();
        match PatroniProcess::of(process.pid()) {
            Ok(own) => Self::read(&machine.transport, named.or(own.file), own.folder, &own.environment),
            Err(_) if named.is_some() => Self::read(&machine.transport, named, PathBuf::new(), &[]),
            Err(_) => {
                let node = machine.name.clone();
                let source = ProcessError::NotRunning { server: Server::Patroni, node: node.clone() };
                Err(ConfigError::Unknown { node, source: source.into() })
            }
        }
    }
}
