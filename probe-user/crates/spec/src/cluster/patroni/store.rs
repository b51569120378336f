//! The members of Patroni's configuration store. The field `etcd` of an inventory has them, whatever the product.

use std::net::{IpAddr, SocketAddr};

use crate::{
    cluster::{Inventory, Node, Store, endpoint_address},
    endpoint::HttpEndpoint,
};

fn is_url(endpoint: &str) -> bool {
    matches!(HttpEndpoint::parse(endpoint).scheme, Some("http" | "https"))
}

impl Inventory {
    /// Returns the store, if it is known to be no etcd.
    pub fn other_store(&self) -> Option<Store> {
        self.patroni.store.filter(|store| !store.is_etcd())
    }

    /// Returns the endpoints at which netsplit watches etcd. Without any, it asks Patroni.
    pub fn etcd_urls(&self) -> &[String] {
        let all = &self.etcd.endpoints;
        if self.other_store().is_none() && all.iter().all(|endpoint| is_url(endpoint)) { all } else { &[] }
    }

    /// Returns the addresses of the members that are on no machine of the inventory.
    pub fn store_members_apart(&self) -> Vec<IpAddr> {
        let known: Vec<_> = self.machines().into_iter().flat_map(Node::addresses).collect();
        let mut apart = Vec::new();
        for address in self.etcd.endpoints.iter().filter_map(|endpoint| endpoint_address(endpoint)) {
            if !address.is_loopback() && !known.contains(&address) && !apart.contains(&address) {
                apart.push(address);
            }
        }
        apart
    }

    pub(in crate::cluster) fn check_store(&self, report: &dyn Fn(String, &str, &str)) {
        for endpoint in self.etcd.endpoints.iter().filter(|endpoint| !is_url(endpoint)) {
            if matches!(self.patroni.store, None | Some(Store::Etcd3)) {
                let help = "write it like `https://10.0.0.1:2379`, or name another `store` in [patroni]";
                report(
                    format!("`{endpoint}` is not an etcd endpoint that netsplit can watch"),
                    help,
                    endpoint,
                );
            } else if endpoint.parse::<SocketAddr>().is_err() {
                report(
                    format!("`{endpoint}` is no IP address with a port"),
                    "write it like `10.0.0.1:8300`",
                    endpoint,
                );
            }
        }
    }
}

impl Store {
    /// Says why a time that holds with etcd need not hold with this store.
    pub fn unlike_etcd(self) -> Option<&'static str> {
        match self {
            Self::Etcd3 | Self::Etcd | Self::Kubernetes => None,
            Self::Consul => Some(
                "A new leader of Consul starts the timers of all sessions again, and Consul can end a session before its `ttl`.",
            ),
            Self::Zookeeper => Some(
                "ZooKeeper caps a session at its `maxSessionTimeout`, by default 20 times `tickTime`, whatever `ttl` asks.",
            ),
            Self::Raft => Some("Patroni's Raft has its own elections and timeouts."),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{cluster::Server, policy::Role};

    fn cluster(store: &str, table: &str) -> Option<Inventory> {
        let text = format!(
            "scope = 's'\ntimings = {{ ttl = 30, loop_wait = 10, retry_timeout = 10 }}\npatroni = {{ {store} }}\n\
             node = [{{ name = 'pg1', transport = 'ssh:pg1', address = '10.0.0.1' }}]\n[store]\n{table}"
        );
        Inventory::parse(&text, "inventory.toml").ok()
    }

    #[test]
    fn members_of_another_store_are_peers_and_no_etcd() {
        let members = "endpoints = ['10.0.0.1:8300', 'http://10.0.0.4:8500']\n";
        let named = cluster("store = 'consul'", members).unwrap();
        assert_eq!(named.store_members_apart(), [IpAddr::from([10, 0, 0, 4])]);
        assert!(named.etcd_urls().is_empty() && !named.all_servers_on("pg1").contains(&Server::Etcd));
        assert!(named.machines_of(&Role::Dcs).unwrap_err().contains("[[store.on]]"));

        let on = "on = [{ name = 'c1', transport = 'ssh:c1', address = '10.0.0.4' }]";
        let entered = cluster("store = 'consul'", &format!("{members}{on}")).unwrap();
        assert_eq!(entered.machines_of(&Role::Dcs).unwrap(), ["c1"]);
        assert_eq!(entered.servers_on("c1"), []);
        let written = entered.written("", &[]).unwrap();
        assert!(written.contains("[[store.on]]"), "{written}");
        assert_eq!(Inventory::parse(&written, "written").unwrap(), entered);
    }

    #[test]
    fn an_endpoint_must_fit_the_store() {
        assert_eq!(cluster("", "endpoints = ['10.0.0.4:8300']"), None);
        assert_eq!(cluster("store = 'raft'", "endpoints = ['third:2222']"), None);
        assert_eq!(cluster("", "endpoints = ['http://10.0.0.4:2379']").unwrap().etcd_urls().len(), 1);
    }
}
