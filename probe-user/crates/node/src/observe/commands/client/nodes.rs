//! The nodes that a client can use, and the one with which it begins.

use netsplit_host::Shell;
use netsplit_spec::{
    clients::{ClientPlan, DeclaredClient},
    cluster::{Inventory, Node},
    system::RunNumber,
};

/// What the `connect` of a client means.
pub(super) struct Connection<'a> {
    /// The value of `NETSPLIT_CONNECT`.
    pub(super) value: Option<&'a str>,
    /// The node with which the client begins, if `connect` names one.
    first_node: Option<&'a str>,
}

impl<'a> Connection<'a> {
    /// Reads a `connect`. If it only names the first node, the commands get the `connect` of `app`.
    pub(super) fn of(connect: Option<&'a str>, cluster: &'a Inventory) -> Self {
        match connect.and_then(|connect| connect.strip_prefix(DeclaredClient::FIRST_NODE)) {
            Some(name) => Self {
                value: cluster.client.as_ref().map(|app| app.connect.as_str()),
                first_node: Some(name),
            },
            None => Self { value: connect, first_node: None },
        }
    }

    pub(super) fn begins_with(&self, node: &Node, plan: &ClientPlan) -> bool {
        match self.first_node {
            Some(name) => name == node.name,
            // An application on a node begins with that node.
            None => node.transport == plan.from,
        }
    }
}

/// Returns the nodes that a client can use, each with the shell for commands about it. A client `beside` a node has only that one.
pub(super) fn usable_nodes(
    cluster: &Inventory,
    plan: &ClientPlan,
    beside: Option<&str>,
    run: RunNumber,
    connect: Option<&str>,
) -> Vec<(Node, Shell)> {
    let mut nodes = Vec::new();
    for node in &cluster.nodes {
        let shell = match beside {
            Some(name) if name == node.name => Shell::on(cluster, node),
            Some(_) => continue,
            None => Shell::towards(cluster, node, &plan.from),
        };
        nodes.push((node.clone(), shell.of_client(run, &plan.name, connect)));
    }
    nodes
}
