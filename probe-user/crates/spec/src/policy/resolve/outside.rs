//! Which hosts `@dcs`, `@haproxy` and `@source` mean.

use std::net::IpAddr;

use super::{super::Role, Targets, error::Why};
use crate::cluster::{Inventory, Node, Store, Target, endpoint_address};

impl<'a> Targets<'a> {
    /// Returns the addresses of the hosts that such a role means. Nodes are never among them, so there may be none.
    pub(in crate::policy) fn outside(&self, role: &Role) -> Result<Vec<IpAddr>, Why> {
        let cluster = self.cluster_for(role)?;
        let own = |machines: &[Node]| machines.iter().map(|machine| machine.address).collect::<Vec<_>>();
        let mut hosts = match (role, &cluster.haproxy) {
            (Role::Haproxy, Some(haproxy)) if haproxy.on.is_empty() => vec![haproxy.primary.ip()],
            // Clients may know a virtual address, but `HAProxy` connects to the nodes from its machine's own.
            (Role::Haproxy, Some(haproxy)) => own(&haproxy.on),
            (Role::Source, _) => match &cluster.patroni.standby_cluster {
                // Without this error and the next one, the cut would leave these hosts out silently.
                Some(sources) if sources.is_empty() => return Err(Why::OnlyArchive),
                sources => sources.clone().unwrap_or_default(),
            },
            (Role::Dcs, _) if let Some(api) = cluster.api_server() => {
                if api.is_empty() {
                    return Err(Why::UnknownApi);
                }
                api.to_vec()
            }

            (Role::Dcs, _) if cluster.etcd.is_empty() => return Err(Why::UnknownStore),
            (Role::Dcs, _) => {
                let endpoints = cluster.etcd.endpoints.iter().map(|endpoint| {
                    endpoint_address(endpoint)
                        .ok_or_else(|| Why::NamedEndpoint { endpoint: endpoint.clone() })
                });
                [endpoints.collect::<Result<Vec<_>, _>>()?, own(&cluster.etcd.on)].concat()
            }
            _ => Vec::new(),
        };
        hosts.retain(|host| cluster.nodes.iter().flat_map(Node::addresses).all(|own| own != *host));
        Ok(hosts)
    }

    pub(in crate::policy) fn api_server(&self) -> Option<&'a [IpAddr]> {
        self.cluster?.api_server()
    }

    /// Returns the machines of these hosts, at least one. Fails if netsplit cannot enter one of them.
    pub(super) fn outside_machines(&self, role: &Role) -> Result<Vec<&'a Node>, Why> {
        if *role == Role::Dcs && self.api_server().is_some() {
            return Err(Why::OnApiServer);
        }
        let machines = self.cluster_for(role)?.machines();
        let mut found: Vec<&Node> = Vec::new();
        for address in self.outside(role)? {
            let machine = machines.iter().find(|machine| machine.addresses().any(|own| own == address));
            let machine = *machine.ok_or_else(|| Why::NoWayIn { role: role.clone(), address })?;
            if !found.contains(&machine) {
                found.push(machine);
            }
        }
        if found.is_empty() { Err(Why::NoHost { role: role.clone() }) } else { Ok(found) }
    }
}

impl Inventory {
    /// Returns the addresses of Kubernetes' API server if `@dcs` and `store` mean it: Patroni keeps its keys there, or the pods have no
    /// Patroni. The list is empty if the inventory does not name them.
    pub fn api_server(&self) -> Option<&[IpAddr]> {
        let is_store = !self.profile().lead.is_in_store || self.patroni.store == Some(Store::Kubernetes);
        let named = self.kubernetes.as_ref().map(|kubernetes| kubernetes.api.as_slice());
        named.or_else(|| (!self.pods().is_empty()).then_some(&[])).filter(|_| is_store)
    }

    /// Returns the names of the machines that `@dcs` or `@haproxy` means, or why there are none, with the fix.
    pub fn machines_of(&self, role: &Role) -> Result<Vec<String>, String> {
        let cluster = self.with_lab_machines();
        match (Targets { cluster: Some(&cluster), local: Target::Local }).outside_machines(role) {
            Ok(machines) => Ok(machines.into_iter().map(|machine| machine.name.clone()).collect()),
            Err(why) => Err(format!("{why}; {}", why.fix())),
        }
    }
}
