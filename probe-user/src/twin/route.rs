//! The settings of a twin for the way from clients to the primary. Pure.

use super::Seen;
use netsplit_spec::{
    accept::Accept,
    cluster::{
        Inventory,
        lab_setting::{CONNECT_TIMEOUT, LAYOUT, PGBOUNCER, ROUTE},
    },
    libpq,
};

/// How the twin's clients reach the primary.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Route {
    Haproxy,
    AddressAmongProxies,
    AddressOnPrimary,
    Hosts,
}

/// The connection string of the real cluster's clients, if the inventory has one.
struct Connect(Option<libpq::Settings>);

impl Connect {
    fn get(&self, name: &str) -> Option<&str> {
        self.0.as_ref()?.get(name)
    }

    fn has_port(&self, port: u16) -> bool {
        self.get("port").unwrap_or("5432").split(',').any(|it| it.parse() == Ok(port))
    }

    fn count_of_hosts(&self) -> usize {
        self.get("host").or(self.get("hostaddr")).map_or(0, |hosts| hosts.split(',').count())
    }
}

impl Route {
    fn of(Seen { cluster, .. }: &Seen, connect: &Connect) -> Self {
        // HAProxy can have the same port as PostgreSQL.
        let tries_nodes = connect.get("target_session_attrs").is_some()
            && connect.count_of_hosts() > 1
            && connect.has_port(cluster.nodes[0].postgres_port);
        let by_haproxy = match &cluster.haproxy {
            Some(haproxy) if !tries_nodes => {
                connect.count_of_hosts() == 0 || connect.has_port(haproxy.primary.port())
            }
            _ => false,
        };
        // A lab's virtual address does not move between sites.
        let can_move = cluster.virtual_address.is_some() && cluster.sites.is_empty();
        match by_haproxy {
            true if can_move && nodes_with_haproxy(cluster) > 1 => Self::AddressAmongProxies,
            true => Self::Haproxy,
            false if can_move && connect.count_of_hosts() == 1 => Self::AddressOnPrimary,
            false => Self::Hosts,
        }
    }

    fn has_haproxy(self) -> bool {
        matches!(self, Self::Haproxy | Self::AddressAmongProxies)
    }
}

/// `netsplit discover` names no machines if each node has an `HAProxy`.
fn nodes_with_haproxy(cluster: &Inventory) -> usize {
    match &cluster.haproxy {
        Some(haproxy) if haproxy.on.is_empty() => cluster.nodes.len(),
        Some(haproxy) => haproxy.on.iter().filter(|machine| cluster.node(&machine.name).is_some()).count(),
        None => 0,
    }
}

pub(super) fn settings(seen: &Seen, lacks: &mut Vec<String>) -> Vec<String> {
    let Seen { cluster, proxy, pgbouncer_port, .. } = seen;
    let connect =
        Connect(cluster.client.as_ref().and_then(|client| libpq::Settings::parse(&client.connect).ok()));
    let route = Route::of(seen, &connect);
    lacks.extend(lacks_of(route, seen, &connect));
    let mut set = proxy.as_ref().map_or_default(|it| it.checks.settings());
    match route {
        Route::Haproxy => {}
        Route::AddressAmongProxies => set.push(format!("{LAYOUT}=pooled")),
        Route::AddressOnPrimary => set.push(format!("{ROUTE}=address")),
        Route::Hosts => set.push(format!("{ROUTE}=hosts")),
    }
    let has_pgbouncer = if route.has_haproxy() {
        proxy.as_ref().is_some_and(|it| it.is_pooled)
    } else {
        pgbouncer_port.is_some_and(|port| connect.has_port(port))
    };
    if has_pgbouncer {
        set.push(format!("{PGBOUNCER}=true"));
        lacks.push("pgbouncer's settings".to_owned());
    } else if route == Route::AddressAmongProxies {
        set.push(format!("{PGBOUNCER}=false"));
    }
    if let Some(seconds) = connect.get("connect_timeout") {
        set.push(format!("{CONNECT_TIMEOUT}={seconds}"));
    }
    if !cluster.clients.is_empty() || cluster.accept != Accept::default() {
        lacks.push("[[clients]] and [accept] of the inventory".to_owned());
    }
    set
}

fn lacks_of(route: Route, Seen { cluster, proxy, .. }: &Seen, connect: &Connect) -> Vec<String> {
    let mut lacks = Vec::new();
    if matches!(route, Route::AddressAmongProxies | Route::AddressOnPrimary) {
        lacks
            .push("the settings of keepalived or vip-manager, such as their checks and intervals".to_owned());
    } else if cluster.virtual_address.is_some() {
        lacks.push("the virtual address, with its keepalived or vip-manager".to_owned());
    }
    if route == Route::Hosts && (connect.count_of_hosts() == 1 || cluster.kubernetes.is_some()) {
        lacks.push("the time in which the clients' address follows the primary: the lab copy's clients try all nodes".to_owned());
    }
    match proxy {
        _ if !route.has_haproxy() => {}
        Some(proxy) => lacks.extend(proxy.uncopied.iter().map(|entry| format!("of HAProxy's section {entry}"))),
        None => lacks.push("HAProxy's checks, which netsplit cannot read: the lab copy has those of `--lab default`, unless you name them, as in `--set haproxy.inter=2s`".to_owned()),
    }
    if route == Route::Haproxy && nodes_with_haproxy(cluster) > 0 {
        lacks
            .push("the loss of an HAProxy with its node: the lab copy's has a machine of its own".to_owned());
    }
    lacks
}
