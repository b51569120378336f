//! The hosts of a cluster and of its clients, each with its site.

use std::iter;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Inventory, Server, Target};
use crate::{clients::DeclaredClient, system::Word};

impl Inventory {
    /// Returns the machines, and then the hosts on which only clients run.
    pub fn hosts(&self) -> Vec<Host> {
        let cluster = self.with_lab_machines();
        let mut hosts = Vec::new();
        for machine in cluster.machines() {
            let has_etcd = cluster.all_servers_on(&machine.name).contains(&Server::Etcd);
            let runs = if cluster.node(&machine.name).is_some() {
                HostRuns::Node
            } else if cluster
                .cluster_of(&machine.name)
                .etcd
                .on
                .iter()
                .any(|member| member.name == machine.name)
            {
                HostRuns::Etcd
            } else {
                HostRuns::Haproxy
            };
            let site = self.sites.iter().find(|(_, site)| site.has(&machine.name)).map(|(name, _)| *name);
            hosts.push(Host {
                name: machine.name.clone(),
                target: machine.transport.clone(),
                runs,
                with_etcd: has_etcd && runs == HostRuns::Node,
                site,
            });
        }
        let clients = self.declared_clients();
        for target in
            iter::once(self.written_from().clone()).chain(clients.iter().filter_map(DeclaredClient::target))
        {
            if hosts.iter().all(|host| host.target != target) {
                let site = self
                    .sites
                    .iter()
                    .find(|(_, site)| site.from.as_ref() == Some(&target))
                    .map(|(name, _)| *name);
                hosts.push(Host {
                    name: cluster.name_of_host(&target),
                    target,
                    runs: HostRuns::Clients,
                    with_etcd: false,
                    site,
                });
            }
        }
        hosts
    }
}

/// A host of a run.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Host {
    /// Its name in the inventory or in the lab, or else its target.
    pub name: String,
    /// How netsplit reaches it.
    pub target: Target,
    /// What runs on it.
    pub runs: HostRuns,
    /// Whether it is a node that also has a member of etcd.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub with_etcd: bool,
    /// Its site. Missing if it is in none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<Word>,
}

/// What runs on a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostRuns {
    /// A node of the cluster.
    Node,
    /// A member of the configuration store, and no node.
    Etcd,
    /// Only `HAProxy`.
    Haproxy,
    /// Only clients.
    Clients,
}
