//! Reads the servers of one cluster from `HAProxy`'s statistics.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

use netsplit_host::address_in_inventory;
use netsplit_protocol::events::ServerState;
use netsplit_spec::{
    cluster::{HaproxyEndpoints, Node},
    haproxy_stats::{self, StatRow},
};

/// One server of one proxy. It has no state while its check is running.
#[derive(Debug, PartialEq)]
pub(super) struct ListedServer {
    pub(super) node: String,
    pub(super) state: Option<ServerState>,
    /// The key of its proxy, if it is up. That is known during a check, too.
    pub(super) up_in: Option<String>,
}

/// The inventory's names for what the statistics show.
pub(super) struct Names {
    /// The proxies' keys in the inventory, by their names in `HAProxy`.
    pub(super) proxies: BTreeMap<String, String>,
    /// The nodes whose servers have other names.
    renamed: BTreeMap<String, String>,
    nodes: Vec<Node>,
}

impl Names {
    pub(super) fn of(haproxy: &HaproxyEndpoints, nodes: &[Node]) -> Self {
        Self {
            proxies: haproxy.proxies.iter().map(|(key, name)| (name.clone(), key.clone())).collect(),
            renamed: haproxy.servers.clone(),
            nodes: nodes.to_vec(),
        }
    }

    /// Returns the servers of the named proxies, each with the name of its node. A server's address decides before its name: DNS gives the
    /// servers of a template their addresses in any order.
    pub(super) fn servers(&self, csv: &[u8]) -> io::Result<Vec<ListedServer>> {
        let mut rows = haproxy_stats::rows(csv).collect::<io::Result<Vec<_>>>()?;
        rows.retain(StatRow::is_server);
        self.refuse_other_cluster(&rows)?;
        rows.retain(|row| self.proxies.contains_key(&row.proxy));
        // If a proxy has two servers for a node, the first one at its address counts.
        rows.sort_by_key(|row| self.node_at(row).is_none());
        let (mut servers, mut seen) = (Vec::new(), BTreeSet::new());
        for row in &rows {
            let by_name = self.renamed.get(&row.server).unwrap_or(&row.server);
            let node = self.node_at(row).map_or(by_name, |node| &node.name);
            if !seen.insert((&row.proxy, node)) {
                continue;
            }
            let state = ServerState {
                proxy: self.proxies[&row.proxy].clone(),
                status: without_count(&row.status).to_owned(),
                check: match row.check_code.as_str() {
                    "" => row.check_status.clone(),
                    code => format!("{}/{code}", row.check_status),
                },
            };
            let up_in = state.is_up().then(|| state.proxy.clone());
            let state = (!row.is_check_running()).then_some(state);
            servers.push(ListedServer { node: node.clone(), state, up_in });
        }
        Ok(servers)
    }

    fn node_at(&self, row: &StatRow) -> Option<&Node> {
        let address = address_in_inventory(row.address()?.ip());
        let there: Vec<_> =
            self.nodes.iter().filter(|node| node.addresses().any(|own| own == address)).collect();
        if let [only] = there[..] {
            return Some(only);
        }
        let port = row.address()?.port();
        there.into_iter().find(|node| node.postgres_port == port)
    }

    /// Fails if no server of a named proxy has the address of a node, while another proxy leads to the nodes' PostgreSQL. Without that other
    /// proxy, `HAProxy` may only reach the nodes by another network.
    fn refuse_other_cluster(&self, rows: &[StatRow]) -> io::Result<()> {
        let is_postgres = |row: &&StatRow| {
            self.node_at(row)
                .zip(row.address())
                .is_some_and(|(node, address)| node.postgres_port == address.port())
        };
        let mut unnamed = rows.iter().filter(|row| !self.proxies.contains_key(&row.proxy));
        let Some(own) = unnamed.find(is_postgres) else { return Ok(()) };
        for name in self.proxies.keys() {
            let servers = || rows.iter().filter(|row| row.proxy == *name);
            let mut addresses = servers().filter_map(StatRow::address);
            if let Some(address) = addresses.find(|address| !address.ip().is_loopback())
                && servers().all(|row| self.node_at(row).is_none())
            {
                return Err(io::Error::other(format!(
                    "`{name}` leads to {address}, which is no node of this cluster, and `{}` leads to the nodes",
                    own.proxy
                )));
            }
        }
        Ok(())
    }
}

/// Removes the count of checks until the next state: `UP 2/3` is still UP.
fn without_count(status: &str) -> &str {
    match status.split_once(' ') {
        Some((word, count)) if count.contains('/') => word,
        _ => status,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::cluster::Target;

    const HEADER: &str =
        "# pxname,svname,qcur,status,weight,check_status,check_code,check_duration,type,addr";

    fn read(csv: &str) -> io::Result<Vec<ListedServer>> {
        let proxies = [("primary", "pg_primary"), ("replica", "pg_replica")];
        let haproxy = HaproxyEndpoints {
            proxies: proxies.map(|(key, name)| (key.to_owned(), name.to_owned())).into(),
            ..HaproxyEndpoints::at(([10, 0, 0, 9], 5000).into())
        };
        let nodes =
            [1, 2].map(|last| Node::new(&format!("pg{last}"), Target::Local, [10, 0, 0, last].into()));
        Names::of(&haproxy, &nodes).servers(csv.as_bytes())
    }

    fn in_short(rows: &str) -> Vec<String> {
        let state = |state: ServerState| format!("{} {} {}", state.proxy, state.status, state.check);
        let server =
            |server: ListedServer| format!("{}: {}", server.node, server.state.map_or_default(state));
        read(&format!("{HEADER}\n{rows}\n")).unwrap().into_iter().map(server).collect()
    }

    #[test]
    fn servers_are_read_by_the_columns_names() {
        for (row, expected) in [
            ("stats,FRONTEND,,OPEN,,,,,,", None),
            ("pg_primary,FRONTEND,,OPEN,,,,,,", None),
            ("pg_primary,sock-1,,OPEN,,,,,3,10.0.0.1:5000", None),
            ("pg_primary,slot1,0,UP,1,L7OK,200,3,2,10.0.0.2:6432", Some("pg2: primary UP L7OK/200")),
            ("pg_primary,BACKEND,0,UP,1,,,,,", None),
            ("pg_primary,pg1,0,UP,1,L7OK,200,3,,", Some("pg1: primary UP L7OK/200")),
            ("pg_primary,pg1,0,UP 2/3,1,L4TOUT,,3000,,", Some("pg1: primary UP L4TOUT")),
            ("pg_replica,pg1,0,DOWN 1/2,1,L7OK,200,3,,", Some("pg1: replica DOWN L7OK/200")),
            ("pg_primary,pg1,0,DOWN,1,L7STS,503,3,,", Some("pg1: primary DOWN L7STS/503")),
            ("pg_primary,pg1,0,no check,1,,,,,", Some("pg1: primary no check ")),
            ("pg_primary,pg1,0,MAINT (via a/b),1,,,,,", Some("pg1: primary MAINT ")),
            ("pg_primary,pg1,0,DOWN,1,\"* L4CON\",,0,,", Some("pg1: ")),
        ] {
            assert_eq!(in_short(row), Vec::from_iter(expected), "{row}");
        }
    }

    #[test]
    fn the_section_of_another_cluster_is_refused() {
        let row = |proxy: &str, address: &str| format!("{proxy},pg1,0,UP,1,L7OK,200,3,2,{address}:5432\n");
        let (own, other) = (row("pg_primary", "10.0.0.1"), row("billing", "10.2.0.1"));
        assert_eq!(in_short(&(other + &own)), ["pg1: primary UP L7OK/200"]);
        let elsewhere = row("pg_primary", "10.2.0.1");
        assert_eq!(
            in_short(&elsewhere),
            ["pg1: primary UP L7OK/200"],
            "it may be another network of the node"
        );
        let error = read(&format!("{HEADER}\n{elsewhere}{}", row("shop", "10.0.0.1"))).unwrap_err();
        let expected = "`pg_primary` leads to 10.2.0.1:5432, which is no node of this cluster, and `shop` leads to the nodes";
        assert_eq!(error.to_string(), expected);
    }

    #[test]
    fn an_answer_without_the_columns_is_an_error() {
        assert!(read("Unknown command.\nnot,csv\n").is_err());
    }
}
