//! The servers of a system: `[system.server.NAME]`.

use std::{collections::BTreeMap, path::PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{System, Word};
use crate::cluster::{Inventory, Node, Server};

/// Where Debian, Red Hat and most images have PostgreSQL's Unix socket.
const SOCKET_DIR: &str = "/var/run/postgresql";

/// A server on the nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerSpec {
    /// The systemd unit that runs the server on a host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unit: Option<String>,
    /// The name of the server's program. netsplit finds the process by it if neither systemd nor a lab runs the server in the foreground. The
    /// default is the server's name, or its unit's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    /// In a lab: the command that runs once before the first `start`, for example to write a configuration file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub init: Option<String>,
    /// In a lab: the command that runs the server in the foreground.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
    /// In a lab: the server that starts before this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<Word>,
}

impl ServerSpec {
    /// Returns the full name of the systemd unit.
    pub fn service(&self) -> Option<String> {
        self.unit.as_ref().map(|unit| format!("{}.service", unit.trim_end_matches(".service")))
    }

    /// Takes the keys that are missing from `usual`.
    fn or(self, usual: &Self) -> Self {
        let usual = usual.clone();
        Self {
            unit: self.unit.or(usual.unit),
            program: self.program.or(usual.program),
            init: self.init.or(usual.init),
            start: self.start.or(usual.start),
            after: self.after.or(usual.after),
        }
    }
}

impl System {
    /// Returns the servers in the order in which they start. Those whose `after` never starts are left out.
    pub fn in_order(&self) -> Vec<Word> {
        let mut order = Vec::new();
        extend_in_order(&mut order, &self.server);
        order
    }

    /// Returns the servers of a node: those of all nodes, with the node's own changes.
    pub(crate) fn servers_of(&self, node: &Node) -> BTreeMap<Word, ServerSpec> {
        let mut all = node.server.clone();
        for (name, usual) in &self.server {
            let own = all.remove(name).unwrap_or_default();
            all.insert(*name, own.or(usual));
        }
        if let (true, Ok(name)) = (self.profile().knows(Server::Postgres), Server::Postgres.word().parse()) {
            all.entry(name).or_default();
        }
        all
    }
}

/// Adds the servers that can start after those in `order`, in the order in which they do.
fn extend_in_order(order: &mut Vec<Word>, servers: &BTreeMap<Word, ServerSpec>) {
    let is_next = |order: &[Word], name: &Word, spec: &ServerSpec| {
        !order.contains(name) && spec.after.is_none_or(|before| order.contains(&before))
    };
    while let Some((name, _)) = servers.iter().find(|(name, spec)| is_next(order, name, spec)) {
        order.push(*name);
    }
}

impl Inventory {
    /// Returns the inventory with all that `[system]` implies for each node. Code that gets only a node needs that.
    #[must_use]
    pub fn spelled_out(mut self) -> Self {
        let Some(system) = &self.system else { return self };
        for node in &mut self.nodes {
            node.server = system.servers_of(node);
            if system.profile().knows(Server::Postgres) {
                node.socket_dir.get_or_insert_with(|| SOCKET_DIR.into());
            }
        }
        self
    }

    /// Returns the servers that `[system]` and the node itself name, in the order in which they start.
    pub fn described_servers(&self, node: &Node) -> Vec<Server> {
        let all = self.system.as_ref().map_or_else(|| node.server.clone(), |system| system.servers_of(node));
        // The servers of all nodes come first.
        let mut order = self.system.as_ref().map_or_default(System::in_order);
        extend_in_order(&mut order, &all);
        let others = all.keys().filter(|name| !order.contains(name));
        order.iter().chain(others).map(|name| Server::named(*name)).collect()
    }
}

impl Node {
    /// Returns what the inventory says of a server on this node, once it is [spelled out](Inventory::spelled_out).
    pub fn described(&self, server: Server) -> Option<&ServerSpec> {
        self.server.get(&server.word().parse().ok()?)
    }

    /// Returns the file in which a lab notes the process that it has started for a server.
    pub fn process_file(&self, server: Server) -> Option<PathBuf> {
        Some(self.dir.as_ref()?.join(format!(".{}.process", server.word())))
    }

    /// Returns whether another server starts this one again, so that netsplit does not.
    pub fn leaves_to_manager(&self, server: Server) -> bool {
        server == Server::Postgres && self.described(server).is_none()
    }
}
