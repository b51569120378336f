//! Decides which clients a run has, where each runs, and by which route.

use std::net::SocketAddr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{DeclaredClient, Does, OnTimeout, Session};
use crate::{
    cluster::{Inventory, Node, Target, without_password},
    document::Patience,
    policy::Roles,
    system::{RunNumber, System, Word},
};

/// The client that keeps one session on the applications' route.
pub const APP: &str = "app";
/// The client that opens a new connection on that route for each write.
pub const NEW_CONNECTIONS: &str = "new-connections";
/// The client that has no timeout of its own on that route.
pub const PATIENT: &str = "patient";
/// The client that reads from standbys.
pub const READER: &str = "reader";
/// The beginning of the name of the client on a node's own host. The node's name follows.
pub const BESIDE: &str = "beside-";

/// The clients of all sites as one: it can write while any of them can.
pub const ANY_SITE: &str = "any-site";

/// Describes a client for readers who do not know the names of netsplit's own clients.
pub fn client_in_words(name: &str) -> String {
    if let Some((name, group)) = name.rsplit_once(':').filter(|(_, group)| group.parse::<Word>().is_ok()) {
        return format!("{} (group {group})", client_in_words(name));
    }
    match (name, name.strip_prefix(BESIDE)) {
        (APP, _) => "an application with an open connection".to_owned(),
        (NEW_CONNECTIONS, _) => "an application that connects for each write".to_owned(),
        (PATIENT, _) => "an application without a timeout".to_owned(),
        (READER, _) => "an application that reads from standbys".to_owned(),
        (ANY_SITE, _) => "all sites together".to_owned(),
        (_, Some(node)) => format!("a client on {node} itself"),
        (_, None) => format!("the client {name}"),
    }
}

/// A client of a run: where it runs, and how it behaves.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ClientPlan {
    /// The client's name.
    pub name: String,
    /// The host where the client runs.
    pub from: Target,
    /// The machine of the cluster at that host. `null` if the client runs outside the cluster.
    pub machine: Option<String>,
    /// How the client reaches the cluster: its connection string, or words. It never contains a password.
    pub route: String,
    /// Whether the client writes or reads.
    pub does: Does,
    /// The client's sessions. They work side by side, and independently of each other.
    pub sessions: Vec<Session>,
    /// How long the client waits for an answer.
    pub timeout: Patience,
    /// What the client does when an answer takes too long.
    pub on_timeout: OnTimeout,
    /// When the client counts for the verdict.
    pub counts: Counts,
}

/// When a client counts for the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Counts {
    /// The client always counts.
    Always,
    /// The client writes to one node alone. Its lost writes count unless `lost_writes_anywhere` is `any`. It has no outage.
    WithLostWritesAnywhere,
    /// The client counts if `[accept]` has `stale_reads`.
    WithStaleReads,
    /// The client's outage is only shown. Its lost writes are a part of `lost_writes_anywhere`.
    Shown,
}

/// How a client reaches the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Route {
    /// By a connection string.
    Connect(String),
    /// By a load balancer's address for reads, with the login of this connection string.
    Reads(SocketAddr, String),
    /// Directly to each node that is a standby.
    Standbys,
    /// By the Unix socket of this node.
    Beside(String),
    /// By the commands of `[system]`.
    Commands {
        /// The only node that the client uses, if it is beside one.
        node: Option<String>,
        /// The value of `NETSPLIT_CONNECT`.
        connect: Option<String>,
        /// The names of all clients of the run. A client's place among them is a part of its ids.
        clients: Vec<String>,
    },
}

/// A client for an agent to start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientOrder {
    pub plan: ClientPlan,
    pub route: Route,
}

impl Inventory {
    /// Returns the clients of a run that begins with these roles. `app` is the first. There are none if netsplit writes nothing.
    pub fn clients_of_run(&self, roles: &Roles) -> Result<Vec<ClientOrder>, String> {
        self.orders_with(&self.declared_clients(), roles)
    }

    /// Returns the clients that every run has. `app` is the first.
    pub fn built_in_clients(&self) -> Result<Vec<ClientOrder>, String> {
        self.orders_with(&[], &Roles::default())
    }

    /// Returns the other clients: those of `[[clients]]`, of the sites, and of the scenario. One of the scenario replaces another of its name.
    pub fn declared_clients(&self) -> Vec<DeclaredClient> {
        let of_inventory = [self.clients.clone(), self.site_clients()].concat();
        replaced_by(of_inventory, &self.scenario_clients)
    }

    fn orders_with(&self, declared: &[DeclaredClient], roles: &Roles) -> Result<Vec<ClientOrder>, String> {
        if self.why_no_client().is_some() {
            return Ok(Vec::new());
        }
        (self.profile().clients)(self, declared, roles)
    }

    pub(crate) fn clients_by_sql(
        &self,
        declared: &[DeclaredClient],
        roles: &Roles,
    ) -> Result<Vec<ClientOrder>, String> {
        let on_route = |name, sessions: &[Session], timeout, counts| {
            let mut client = self.order(name, self.written_from(), Route::Connect(self.written_to()));
            client.plan = ClientPlan { sessions: sessions.to_vec(), timeout, counts, ..client.plan };
            client
        };
        let mut all = vec![
            on_route(APP, &[Session::Kept], Patience::default(), Counts::Always),
            on_route(NEW_CONNECTIONS, &[Session::New], Patience::default(), Counts::Always),
            on_route(PATIENT, &[Session::Kept, Session::New], Patience::NEVER, Counts::Shown),
        ];
        let whole = self.clone().spelled_out();
        let with_socket = whole.nodes_with_data().filter(|node| node.socket_dir.is_some());
        all.extend(with_socket.map(|node| self.beside(node)));
        all.extend((self.nodes_with_data().count() > 1).then(|| self.reader()));
        for client in declared {
            all.push(self.declared(client, roles)?);
        }
        Ok(all)
    }

    /// Returns the clients of a system that commands describe. Only a driver keeps a session, and it has time limits of its own.
    pub(crate) fn clients_by_commands(
        &self,
        declared_clients: &[DeclaredClient],
        roles: &Roles,
    ) -> Result<Vec<ClientOrder>, String> {
        let beside = self.nodes.iter().map(|node| format!("{BESIDE}{}", node.name));
        let declared = declared_clients.iter().map(|client| client.name.clone());
        let names: Vec<_> = [APP.to_owned()].into_iter().chain(beside).chain(declared).collect();
        if names.len() > RunNumber::MOST_CLIENTS {
            return Err(format!(
                "a run can have {} clients, one for each node included",
                RunNumber::MOST_CLIENTS
            ));
        }
        let has_driver = self.system.as_ref().is_some_and(|system| system.driver.is_some());
        let timeout = Patience(self.system.as_ref().map(System::timeout).filter(|_| !has_driver));
        let order = |name: &str, from: &Target, node: Option<&Node>, connect: Option<String>| {
            let route =
                Route::Commands { node: node.map(|it| it.name.clone()), connect, clients: names.clone() };
            let mut client = self.order(name, from, route);
            // The events of `app` name no session, and so mean its usual one.
            let session = if name == APP || has_driver { Session::Kept } else { Session::New };
            client.plan = ClientPlan { timeout, sessions: vec![session], ..client.plan };
            client
        };
        let connect = self.client.as_ref().map(|client| client.connect.clone());
        let mut all = vec![order(APP, self.written_from(), None, connect.clone())];
        for (node, name) in self.nodes.iter().zip(&names[1..]) {
            let mut client = order(name, &node.transport, Some(node), None);
            client.plan.machine = Some(node.name.clone());
            client.plan.counts = Counts::WithLostWritesAnywhere;
            all.push(client);
        }
        for declared in declared_clients {
            let connect = declared.resolved_connect(self, roles)?.or_else(|| connect.clone());
            let mut client = order(&declared.name, &declared.place(self, roles)?, None, connect);
            client.plan.does = declared.does;
            if !has_driver || declared.does == Does::Read {
                client.plan.timeout = declared.timeout;
            }
            all.push(client);
        }
        Ok(all)
    }

    /// Returns the names of the clients of a run, which do not depend on roles.
    pub fn client_names(&self) -> Vec<String> {
        if self.why_no_client().is_some() {
            return Vec::new();
        }
        let built_in = self.built_in_clients().into_iter().flatten().map(|client| client.plan.name);
        built_in.chain(self.declared_clients().into_iter().map(|client| client.name)).collect()
    }

    /// Returns the inventory with the clients of a scenario.
    #[must_use]
    pub fn with_clients(&self, more: &[DeclaredClient]) -> Self {
        Self { scenario_clients: replaced_by(self.scenario_clients.clone(), more), ..self.clone() }
    }

    /// Returns a writer that counts, with one kept session and the usual patience.
    fn order(&self, name: &str, from: &Target, route: Route) -> ClientOrder {
        let machine = self.machines().into_iter().find(|machine| machine.transport == *from);
        let plan = ClientPlan {
            name: name.to_owned(),
            from: from.clone(),
            machine: machine.map(|machine| machine.name.clone()),
            route: match &route {
                Route::Connect(connect) => without_password(connect),
                Route::Reads(address, _) => format!("host={} port={}", address.ip(), address.port()),
                Route::Standbys => "directly to each standby".to_owned(),
                Route::Beside(node) => format!("the Unix socket of {node}"),
                Route::Commands { node, .. }
                    if self.system.as_ref().is_some_and(|it| it.driver.is_some()) =>
                {
                    let to = node.as_ref().map_or_default(|node| format!(", to {node} alone"));
                    format!("the system's driver{to}")
                }
                Route::Commands { node: Some(node), .. } => format!("the system's commands, to {node} alone"),
                Route::Commands { .. } if self.system.as_ref().is_some_and(|it| it.lookup.is_some()) => {
                    "the system's commands, to the node that `lookup` names".to_owned()
                }
                Route::Commands { .. } => "the system's commands, to one node after the other".to_owned(),
            },
            does: Does::Write,
            sessions: vec![Session::Kept],
            timeout: Patience::default(),
            on_timeout: OnTimeout::Close,
            counts: Counts::Always,
        };
        ClientOrder { plan, route }
    }

    fn beside(&self, node: &Node) -> ClientOrder {
        let name = format!("{BESIDE}{}", node.name);
        let mut client = self.order(&name, &node.transport, Route::Beside(node.name.clone()));
        client.plan.machine = Some(node.name.clone());
        client.plan.on_timeout = OnTimeout::Cancel;
        client.plan.counts = Counts::WithLostWritesAnywhere;
        client
    }

    fn route_for_reads(&self) -> Route {
        if let Some(reads) = self.kubernetes.as_ref().and_then(|kubernetes| kubernetes.reads.clone()) {
            return Route::Connect(reads);
        }
        let address = self.haproxy.as_ref().and_then(|haproxy| haproxy.replica);
        address.map_or(Route::Standbys, |address| Route::Reads(address, self.written_to()))
    }

    fn reader(&self) -> ClientOrder {
        let route = self.route_for_reads();
        // A load balancer chooses a standby for each connection. The observer's place reaches every node.
        let (from, session) = match route {
            Route::Standbys => (self.observed_from(), Session::Kept),
            _ => (self.written_from(), Session::New),
        };
        let mut client = self.order(READER, from, route);
        let (does, counts) = (Does::Read, Counts::WithStaleReads);
        client.plan = ClientPlan { does, sessions: vec![session], counts, ..client.plan };
        client
    }

    fn declared(&self, declared: &DeclaredClient, roles: &Roles) -> Result<ClientOrder, String> {
        let &DeclaredClient { does, session, timeout, on_timeout, .. } = declared;
        let route = match (&declared.connect, does) {
            (Some(connect), _) => Route::Connect(connect.clone()),
            (None, Does::Write) => Route::Connect(self.written_to()),
            (None, Does::Read) => self.route_for_reads(),
        };
        let mut client = self.order(&declared.name, &declared.place(self, roles)?, route);
        client.plan = ClientPlan { does, sessions: vec![session], timeout, on_timeout, ..client.plan };
        Ok(client)
    }
}

/// Returns the `earlier` clients whose names no `later` one has, and then the later ones.
fn replaced_by(mut earlier: Vec<DeclaredClient>, later: &[DeclaredClient]) -> Vec<DeclaredClient> {
    earlier.retain(|client| later.iter().all(|other| other.name != client.name));
    earlier.extend_from_slice(later);
    earlier
}
