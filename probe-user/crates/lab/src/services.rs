//! The lab as the service manager of its own machines.

use std::{
    collections::BTreeMap,
    ffi::{OsStr, OsString},
    process::Command,
};

use super::{Lab, LabName, Options, layout::Machine, lifecycle::machines, patroni::Shape};
use netsplit_base::errors::Failure;
use netsplit_host::ServiceManager;
use netsplit_spec::cluster::{Node, Server};

/// The service manager of a lab's machines. It looks up the lab each time, because the lab may have been replaced.
#[derive(Clone, Debug)]
pub struct LabServices(LabName);

impl LabServices {
    pub fn of(name: LabName) -> Self {
        Self(name)
    }

    /// Returns the lab, if the node is one of its machines.
    fn lab_of(&self, node: &Node) -> Result<Lab, Failure> {
        let lab = Lab::open(&self.0)?;
        let is_known = machines(lab.layout()).iter().any(|machine| machine.name == node.name);
        if !is_known || lab.layout().namespace(&node.name) != node.transport {
            return Err(self.no_machine(node));
        }
        Ok(lab)
    }

    fn of_patroni(&self, node: &Node) -> Result<Machine, Failure> {
        Machine::named(&node.name).ok_or_else(|| self.no_machine(node))
    }

    fn no_machine(&self, node: &Node) -> Failure {
        format!("{} is no machine of the lab `{}`", node.name, self.0).into()
    }

    fn has_system(&self) -> bool {
        Lab::open(&self.0).is_ok_and(|lab| lab.of_system().is_some())
    }
}

impl ServiceManager for LabServices {
    fn machine(&self, name: &str) -> Option<Node> {
        let lab = Lab::open(&self.0).ok()?;
        if let Some(system) = lab.of_system() {
            return system.machine(name);
        }
        let host = machines(lab.layout()).into_iter().find(|it| it.name == name)?;
        let node = Node::new(name, lab.layout().on(host).target, host.address.into());
        Some(Node { postgres_port: 0, rest_port: 0, ..node })
    }

    fn machines_with(&self, server: Server) -> Vec<&'static str> {
        if self.has_system() {
            return Vec::new();
        }
        let shape = Lab::open(&self.0).map_or_else(|_| Shape::of(&Options::default()), |lab| lab.shape());
        let machines = match server {
            Server::Haproxy => shape.proxies(),
            Server::Etcd => shape.etcd,
            _ => shape.nodes,
        };
        machines.iter().map(|it| it.name).collect()
    }

    fn manages(&self, node: &Node) -> bool {
        self.lab_of(node).is_ok()
    }

    fn start(&self, server: Server, node: &Node) -> Result<(), Failure> {
        let lab = self.lab_of(node)?;
        if let Some(system) = lab.of_system() {
            return Ok(system.start(server, &node.name).map(drop)?);
        }
        let host = self.of_patroni(node)?;
        Ok(match server {
            Server::Postgres | Server::Patroni => lab.start_only_patroni(host),
            Server::PGBOUNCER => lab.start_pgbouncer(host),
            Server::KEEPALIVED => lab.start_keepalived(host),
            Server::Etcd => lab.start_etcd(host),
            Server::Haproxy => lab.start_haproxy(host),
            Server::Named(name) => return Err(format!("the lab `{}` has no server `{name}`", self.0).into()),
        }?)
    }

    fn switch(&self, node: &Node, on: bool) -> Result<(), Failure> {
        let lab = self.lab_of(node)?;
        if let Some(system) = lab.of_system() {
            return Ok(system.switch(&node.name, on)?);
        }
        let host = self.of_patroni(node)?;
        Ok(lab.switch(host, on)?)
    }

    fn patronictl(&self, node: &Node, arguments: &[String]) -> Result<Command, Failure> {
        if self.has_system() {
            return Err(format!("the lab `{}` has no Patroni", self.0).into());
        }
        let arguments: Vec<OsString> = arguments.iter().map(OsString::from).collect();
        let lab = Lab::open(&self.0)?;
        // Each site of a pair has its own configuration.
        let host = if lab.inventory().is_pair() { &node.name } else { Machine::MON.name };
        Ok(lab.command_for(host, "patronictl".as_ref(), &arguments)?)
    }

    fn variables(&self, node: &Node) -> Result<BTreeMap<String, String>, Failure> {
        let command = self.lab_of(node)?.command_for(&node.name, "sh".as_ref(), &[])?;
        let text = |text: &OsStr| text.to_string_lossy().into_owned();
        Ok(command.get_envs().filter_map(|(name, value)| Some((text(name), text(value?)))).collect())
    }

    fn remedy(&self, _: Server, _: &Node) -> String {
        let system = if self.has_system() { " --system FILE" } else { "" };
        format!("netsplit lab down --name {0} && netsplit lab up --name {0}{system}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_and_the_lab_mean_the_same_machines() {
        assert_eq!(Server::Etcd.own_machine(), Some(Machine::DCS.name));
        assert_eq!(Server::Haproxy.own_machine(), Some(Machine::HA.name));
    }
}
