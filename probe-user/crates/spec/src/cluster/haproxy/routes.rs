//! Chooses the sections that lead to one cluster.
//!
//! Two clusters may have the same names, and even the same machines. So a section belongs to a cluster only if a server has a node's
//! address, and the port of its PostgreSQL or a check at the port of its Patroni. Neither names nor the order in the file decide.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::{IpAddr, SocketAddr},
};

use super::{HaproxyChecks, HaproxyConfig, HaproxySection, HaproxyServer, config::Condition};
use crate::cluster::{HaproxyEndpoints, Node};

/// A way through `HAProxy` to the nodes that have one role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HaproxyRoute<'c> {
    /// `primary` or `replica`.
    pub role: &'static str,
    pub section: &'c HaproxySection,
    /// Where clients enter.
    pub entry: SocketAddr,
    /// Whether a condition that netsplit cannot evaluate decides if clients at `entry` reach the section.
    pub is_conditional: bool,
    /// The port of the servers, if it is not that of PostgreSQL. Most often, pgbouncer listens there.
    other_port: Option<u16>,
    check: &'c str,
    checks: (&'c str, HaproxyChecks),
}

impl HaproxyRoute<'_> {
    /// Returns the name of the section that checks the servers, and the checks of the first server.
    pub fn checks(&self) -> (&str, HaproxyChecks) {
        self.checks
    }

    /// Returns whether it leads to another port than PostgreSQL's, as that of pgbouncer.
    pub fn is_pooled(&self) -> bool {
        self.other_port.is_some()
    }
}

impl fmt::Display for HaproxyRoute<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` (port {}, check {}, ", self.section.name, self.entry.port(), self.check)?;
        match self.other_port {
            Some(port) => write!(f, "through port {port} of the nodes)"),
            None => f.write_str("directly to PostgreSQL)"),
        }
    }
}

impl HaproxyConfig {
    /// Returns the routes to these nodes: those to the primary, then those to replicas, each with the best one first. The sections named in
    /// `preferred` come first. Otherwise a direct route is best, because only its port is known to be this cluster's.
    pub fn routes(&self, nodes: &[Node], preferred: &[String]) -> Vec<HaproxyRoute<'_>> {
        let mut routes: Vec<_> =
            self.sections.iter().filter_map(|section| self.route(section, nodes)).collect();
        let rank = |route: &HaproxyRoute<'_>, usual_port: Option<u16>| {
            let servers = || self.servers_of(route.section, nodes);
            (
                route.role,
                !preferred.contains(&route.section.name),
                route.is_conditional,
                route.entry.ip().is_loopback(),
                route.other_port != usual_port,
                Reverse(servers().count()),
                servers().filter(|(server, _)| server.is_backup).count(),
                // The primary passes the first check, too. Only the leader of a standby cluster passes the second.
                route.check.contains("read-only") || route.check.contains("standby"),
                route.entry.port(),
            )
        };
        routes.sort_by_key(|route| rank(route, None));
        // Clients that write through a pooler also read through it.
        let port = routes.first().filter(|route| route.role == "primary").and_then(|route| route.other_port);
        routes.sort_by_key(|route| rank(route, port.filter(|_| route.role == "replica")));
        routes
    }

    /// Returns how clients reach these nodes through an `HAProxy` on a machine with the address `own`, by the first of `routes` for each role.
    /// Returns `None` if no port leads to the primary only.
    pub fn endpoints(
        &self,
        routes: &[HaproxyRoute<'_>],
        nodes: &[Node],
        own: IpAddr,
    ) -> Option<HaproxyEndpoints> {
        let taken: BTreeMap<_, _> = routes.iter().rev().map(|route| (route.role, route)).collect();
        let at = |role: &str| {
            let entry = taken.get(role)?.entry;
            let address = if entry.ip().is_unspecified() { own } else { entry.ip() };
            Some(SocketAddr::new(address, entry.port()))
        };
        let servers = taken.values().flat_map(|route| &route.section.servers);
        let renamed = servers.filter_map(|(name, server)| {
            let node = node_of(nodes, name, server).filter(|node| node.name != *name)?;
            Some((name.clone(), node.name.clone()))
        });
        let page = || {
            let (address, section) = self.page()?;
            Some(format!("http://{address}{}", section.page.as_ref()?))
        };
        Some(HaproxyEndpoints {
            replica: at("replica"),
            stats_socket: self.stats_socket.clone(),
            stats_url: if self.stats_socket.is_none() { page() } else { None },
            proxies: taken
                .iter()
                .map(|(role, route)| ((*role).to_owned(), route.section.name.clone()))
                .collect(),
            servers: renamed.collect(),
            ..HaproxyEndpoints::at(at("primary")?)
        })
    }

    /// Returns whether one of these nodes is a server of a section.
    pub fn leads_to(&self, nodes: &[Node]) -> bool {
        self.sections.iter().any(|section| self.servers_of(section, nodes).next().is_some())
    }

    /// Says why no route leads to the primary of these nodes.
    pub fn why_no_primary(&self, nodes: &[Node]) -> String {
        let names = |keep: &dyn Fn(&HaproxySection) -> bool| {
            let sections = self.sections.iter().filter(|section| keep(section));
            Some(sections.map(|section| format!("`{}`", section.name)).collect::<Vec<_>>().join(", "))
                .filter(|names| !names.is_empty())
        };
        let has_name =
            |section: &HaproxySection| nodes.iter().any(|node| section.servers.contains_key(&node.name));
        if let Some(names) = names(&|section| self.role(section, nodes) == Some("primary")) {
            format!("netsplit found no `bind` at which a client of PostgreSQL enters {names}")
        } else if let Some(names) = names(&|section| self.servers_of(section, nodes).next().is_some()) {
            format!("no health check of {names} asks Patroni for it")
        } else if let Some(names) = names(&has_name) {
            format!("the servers of {names} have the names of the nodes, but other addresses or ports")
        } else {
            "no server there has the address and the port of a node".to_owned()
        }
    }

    /// Returns the servers that get the same clients as these nodes, and are none of them: their names and addresses.
    pub fn other_servers(&self, nodes: &[Node]) -> BTreeMap<&str, IpAddr> {
        let others =
            self.servers_beside(nodes).filter(|(name, server)| node_of(nodes, name, server).is_none());
        let addresses = others.filter_map(|(name, server)| Some((name.as_str(), server.address?)));
        addresses.filter(|(_, address)| !address.is_loopback()).collect()
    }

    /// Returns whether the servers of these nodes have the nodes' own names and addresses.
    pub fn names_nodes(&self, nodes: &[Node]) -> bool {
        self.servers_beside(nodes).all(|(name, server)| {
            let node = node_of(nodes, name, server);
            node.is_none_or(|node| node.name == *name && server.address == Some(node.address))
        })
    }

    /// Returns the servers of the sections that ask Patroni for the role of these nodes.
    fn servers_beside(&self, nodes: &[Node]) -> impl Iterator<Item = (&String, &HaproxyServer)> {
        let sections = self.sections.iter().filter(move |section| self.role(section, nodes).is_some());
        sections.flat_map(|section| &section.servers)
    }

    fn route<'c>(&'c self, section: &'c HaproxySection, nodes: &[Node]) -> Option<HaproxyRoute<'c>> {
        let (server, node) = self.servers_of(section, nodes).next()?;
        let (checking, checked) = self.checked(section, server);
        let check = checking.check.as_deref()?;
        let HaproxyChecks { timeout_connect, timeout_check, .. } = checking.timeouts;
        let shutdown_sessions = server.checks.shutdown_sessions;
        let checks = (
            checking.name.as_str(),
            HaproxyChecks { timeout_connect, timeout_check, shutdown_sessions, ..checked.checks },
        );
        let (entry, is_conditional) = self.entry(section)?;
        let other_port = Some(server.port.unwrap_or(entry.port())).filter(|port| *port != node.postgres_port);
        Some(HaproxyRoute {
            role: role_of(check)?,
            section,
            entry,
            is_conditional,
            other_port,
            check,
            checks,
        })
    }

    /// Returns the role that these nodes must have to get clients, if the section leads to them.
    pub(super) fn role(&self, section: &HaproxySection, nodes: &[Node]) -> Option<&'static str> {
        let (server, _) = self.servers_of(section, nodes).next()?;
        role_of(self.checked(section, server).0.check.as_deref()?)
    }

    /// Returns the servers of a section that lead to the PostgreSQL of a node, each with its node.
    pub(super) fn servers_of<'a>(
        &'a self,
        section: &'a HaproxySection,
        nodes: &[Node],
    ) -> impl Iterator<Item = (&'a HaproxyServer, Node)> {
        section.servers.values().filter(|_| !section.is_http).filter_map(move |server| {
            let (checking, checked) = self.checked(section, server);
            let check_port = checking.check_port.or(checked.check_port);
            let is_behind = |node: &&Node| {
                // With Patroni's port for clients, the section balances the REST API.
                let is_checked = check_port == Some(node.rest_port) && server.port != check_port;
                is_at(node, server) && (is_checked || server.port == Some(node.postgres_port))
            };
            Some((server, nodes.iter().find(is_behind)?.clone()))
        })
    }

    /// Returns the server whose health checks count for this one, and its section.
    pub(super) fn checked<'a>(
        &'a self,
        section: &'a HaproxySection,
        server: &'a HaproxyServer,
    ) -> (&'a HaproxySection, &'a HaproxyServer) {
        let tracked = server.tracks.as_deref().and_then(|tracked| {
            let (other, name) = tracked.split_once('/').unwrap_or((&section.name, tracked));
            let other = self.backend(other)?;
            Some((other, other.servers.get(name)?))
        });
        tracked.unwrap_or((section, server))
    }

    /// Returns where clients enter a section: at one of its own addresses, or at one of a section that passes them on. Also returns whether
    /// that depends on an unknown condition.
    pub(super) fn entry(&self, section: &HaproxySection) -> Option<(SocketAddr, bool)> {
        let entries = self.sections.iter().flat_map(|front| {
            front.binds.iter().filter_map(|bind| {
                let (usual, possible) = front.backends_at(bind.port());
                let is_usual = usual == Some(section.name.as_str());
                (is_usual || possible.contains(section.name.as_str())).then_some((*bind, !is_usual))
            })
        });
        // A single address is most often the virtual one that clients know. Only this machine reaches a loopback address.
        entries.min_by_key(|(bind, is_conditional)| {
            (*is_conditional, bind.ip().is_loopback(), bind.ip().is_unspecified())
        })
    }
}

impl HaproxySection {
    /// Returns the section that gets the clients of a port, and those that get them under unknown conditions.
    fn backends_at(&self, port: u16) -> (Option<&str>, BTreeSet<&str>) {
        let mut possible = BTreeSet::new();
        for switch in &self.switches {
            match &switch.condition {
                Condition::Unknown => {
                    possible.insert(switch.backend.as_str());
                }
                Condition::Ports(ports) if !ports.contains(&port) => {}
                Condition::Always | Condition::Ports(_) => return (Some(&switch.backend), possible),
            }
        }
        let own = (!self.is_frontend).then_some(self.name.as_str());
        (self.default_backend.as_deref().or(own), possible)
    }
}

/// Returns the role of the nodes that pass this check of Patroni's REST API: `primary` or `replica`. A port that only some standbys serve,
/// such as those that are synchronous or have a tag, has no role.
pub(super) fn role_of(check: &str) -> Option<&'static str> {
    let (path, query) = check.split_once('?').unwrap_or((check, ""));
    let names_tags = query.split('&').any(|one| !one.is_empty() && !one.starts_with("lag="));
    // Patroni looks for these words anywhere in the path, and in this order.
    let has = |words: &[&str]| words.iter().any(|word| path.contains(word));
    if path.trim_matches('/').is_empty() || has(&["leader", "master", "primary", "read-write"]) {
        Some("primary")
    } else if has(&["replica"]) || has(&["read-only"]) && !has(&["sync", "quorum"]) {
        (!names_tags).then_some("replica")
    } else {
        None
    }
}

fn is_at(node: &Node, server: &HaproxyServer) -> bool {
    node.addresses().any(|address| Some(address) == server.address)
}

/// Returns the node behind a server of a section that belongs to the cluster. `HAProxy` may reach a node that is down by another network,
/// at an address that only its name tells.
pub(super) fn node_of<'n>(nodes: &'n [Node], name: &str, server: &HaproxyServer) -> Option<&'n Node> {
    let has_port =
        |node: &&Node| server.port == Some(node.postgres_port) || server.check_port == Some(node.rest_port);
    let there = nodes
        .iter()
        .filter(|node| is_at(node, server))
        .min_by_key(|node| (!has_port(node), node.name != name));
    there.or_else(|| nodes.iter().find(|node| node.name == name))
}
