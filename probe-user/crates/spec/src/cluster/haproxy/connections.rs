//! Lists the connections that `HAProxy` opens to the nodes of one cluster.

use std::{collections::BTreeSet, net::IpAddr, path::PathBuf};

use super::{HaproxyConfig, HaproxySection, HaproxyServer, ServerTrait, routes::node_of};
use crate::cluster::Node;

/// A section that leads to the cluster.
#[derive(Debug)]
pub struct HaproxyBackend {
    pub name: String,
    /// The port at which clients enter, if it is known.
    pub entry: Option<u16>,
    /// `primary` or `replica`, if the health check asks Patroni for one of them.
    pub role: Option<&'static str>,
    pub servers: Vec<BackendServer>,
}

#[derive(Debug)]
pub struct BackendServer {
    pub name: String,
    /// `None` if the server has neither the address nor the name of a node.
    pub node: Option<String>,
    pub host: String,
    pub port: Option<u16>,
    pub source: Option<IpAddr>,
    pub traits: BTreeSet<ServerTrait>,
    pub check_host: String,
    pub check_port: Option<u16>,
    /// The path of the health check, if that is a request of HTTP.
    pub check_path: Option<String>,
    pub check_certificate: Option<PathBuf>,
}

impl HaproxyConfig {
    pub fn backends_of(&self, nodes: &[Node]) -> Vec<HaproxyBackend> {
        let backend = |section: &HaproxySection| {
            let entry = self.entry(section).map(|(bind, _)| bind.port());
            let server = |(name, server): (&String, &HaproxyServer)| {
                let (checking, checked) = self.checked(section, server);
                BackendServer {
                    name: name.clone(),
                    node: node_of(nodes, name, server).map(|node| node.name.clone()),
                    host: server.host.clone(),
                    port: server.port.or(entry),
                    source: server.source.or(section.source),
                    traits: server.traits.clone(),
                    check_host: checked.check_host.as_ref().unwrap_or(&checked.host).clone(),
                    check_port: checking.check_port.or(checked.check_port).or(checked.port),
                    check_path: checking.check.clone(),
                    check_certificate: checked.certificate.clone(),
                }
            };
            let servers = section.servers.iter().map(server).collect();
            HaproxyBackend { name: section.name.clone(), entry, role: self.role(section, nodes), servers }
        };
        let sections = self.sections.iter();
        sections.filter(|section| self.servers_of(section, nodes).next().is_some()).map(backend).collect()
    }
}
