//! The lab as the service manager of its own machines.

use std::{ffi::OsString, process::Command};

use super::{EtcdMembers, Lab, LabMachine, LabName};
use netsplit_agent::ServiceManager;
use netsplit_model::{
    causes::Failure,
    cluster::{Node, Server},
};

/// The service manager of a lab's machines. It looks up the lab each time, because the lab may have been replaced.
#[derive(Clone, Debug)]
pub struct LabServices(LabName);

impl LabServices {
    pub fn of(name: LabName) -> Self {
        Self(name)
    }

    fn host(&self, node: &Node) -> Result<(Lab, LabMachine), Failure> {
        let lab = Lab::open(&self.0)?;
        let host = LabMachine::named(&node.name).filter(|host| lab.layout().target(*host) == node.transport);
        let host = host.ok_or_else(|| format!("{} is no machine of the lab `{}`", node.name, self.0))?;
        Ok((lab, host))
    }
}

impl ServiceManager for LabServices {
    fn machine(&self, name: &str) -> Option<Node> {
        let (lab, host) = (Lab::open(&self.0).ok()?, LabMachine::named(name)?);
        let node = Node::new(name, lab.layout().target(host), host.address().into());
        Some(Node { postgres_port: 0, rest_port: 0, ..node })
    }

    fn machines_with(&self, server: Server) -> Vec<&'static str> {
        let one_etcd = Lab::open(&self.0).is_ok_and(|lab| lab.etcd_members() == EtcdMembers::One);
        match server.own_machine() {
            Some(name) if server == Server::Haproxy || one_etcd => vec![name],
            _ => LabMachine::POSTGRES.map(LabMachine::name).to_vec(),
        }
    }

    fn manages(&self, node: &Node) -> bool {
        self.host(node).is_ok()
    }

    fn start(&self, server: Server, node: &Node) -> Result<(), Failure> {
        let (lab, host) = self.host(node)?;
        Ok(match server {
            Server::Postgres | Server::Patroni => lab.start_patroni(host),
            Server::Etcd => lab.start_etcd(host),
            Server::Haproxy => lab.start_haproxy(),
            Server::Named(name) => return Err(format!("the lab `{}` has no server `{name}`", self.0).into()),
        }?)
    }

    fn switch(&self, node: &Node, on: bool) -> Result<(), Failure> {
        let (lab, host) = self.host(node)?;
        Ok(if on { lab.power_on(host) } else { lab.power_off(host) }?)
    }

    fn patronictl(&self, _: &Node, arguments: &[String]) -> Result<Command, Failure> {
        let arguments: Vec<OsString> = arguments.iter().map(OsString::from).collect();
        Ok(Lab::open(&self.0)?.command(LabMachine::Mon, "patronictl".as_ref(), &arguments)?)
    }

    fn remedy(&self, _: Server, _: &Node) -> String {
        format!("netsplit lab down --name {0} && netsplit lab up --name {0}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_and_the_lab_mean_the_same_machines() {
        assert_eq!(Server::Etcd.own_machine(), Some(LabMachine::Dcs.name()));
        assert_eq!(Server::Haproxy.own_machine(), Some(LabMachine::Ha.name()));
    }
}
