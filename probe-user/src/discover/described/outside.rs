//! Tries the nodes from the place of the observer: whether it reaches them, and whether it can log in.

use std::{collections::BTreeMap, net::Ipv4Addr};

use super::{Context, DiscoveredCluster, ask};
use netsplit_base::errors::in_a_line;
use netsplit_protocol::{
    agent::{Request, TO_THE_END},
    paths::{Attempt, ClientLogin, Endpoint, Handshake, Outcome, Tried},
};
use netsplit_spec::cluster::{Inventory, Node, Observer, Server, Target};

const LOGIN: &str = "netsplit needs a login that works over the network:\n[postgres]\nuser = \"postgres\"\npassword = \"PASSWORD\"\ndatabase = \"postgres\"";

/// The user and the database of netsplit's login, if the inventory names none.
const USUAL: &str = "postgres";

/// Puts the observer and the client on this machine, because they would end with a node that is fenced. Says so if it cannot.
pub(super) fn place_observer(found: &mut DiscoveredCluster, context: &Context<'_>) {
    let Some(cluster) = &mut found.cluster else { return };
    if cluster.observer.is_some() {
        return;
    }
    if let Some(why) = why_not_here(cluster, context) {
        found.unknown.push(format!(
            "a host for the observer and the client: {why}. They must not be on a node, because the cluster may fence it. Name \
             another host as `transport` in [observer]"
        ));
        return;
    }
    context
        .notify("the observer and the client run on this machine, because the cluster may fence its nodes");
    cluster.observer = Some(Observer { transport: Target::Local });
    if let Some(client) = &mut cluster.client {
        client.from.get_or_insert(Target::Local);
    }
}

fn why_not_here(cluster: &Inventory, context: &Context<'_>) -> Option<String> {
    let here = match ask(&Target::Local, context) {
        Ok(here) => here,
        Err(why) => return Some(in_a_line(&why)),
    };
    if let Some(node) = cluster.nodes.iter().find(|node| here.addresses.contains(&node.address)) {
        return Some(format!("this machine is the node {}", node.name));
    }
    let node = cluster.nodes.iter().find(|node| !is_reached(cluster, node, context))?;
    Some(format!("this machine does not reach {} at {}", node.name, node.address))
}

/// Returns whether this machine can open a connection to the node's PostgreSQL, or else to a port of the system.
fn is_reached(cluster: &Inventory, node: &Node, context: &Context<'_>) -> bool {
    let attempt = |port, handshake| Attempt::new(Endpoint::new(node.address, port), handshake);
    let attempts = if cluster.profile().knows(Server::Postgres) {
        vec![attempt(node.postgres_port, Handshake::Postgres)]
    } else {
        let ports = cluster.system.iter().flat_map(|system| system.ports.values());
        ports.map(|port| attempt(*port, Handshake::Nothing)).collect()
    };
    let outcomes = try_from(&Target::Local, attempts, context);
    // A system's ports can all be of UDP. A reset then shows that the node is reached.
    outcomes.contains(&Outcome::Open)
        || !cluster.profile().knows(Server::Postgres) && outcomes.contains(&Outcome::Reset)
}

/// Says what to fill in, unless the inventory has a login, or netsplit's usual one works.
pub(super) fn describe_login(found: &mut DiscoveredCluster, context: &Context<'_>) {
    let Some(cluster) = found.cluster.as_ref().filter(|cluster| cluster.postgres.is_none()) else { return };
    if admits_usual_login(cluster, context) {
        return context.notify(&format!(
            "each node admits the user `{USUAL}` without a password, so netsplit logs in as that"
        ));
    }
    found.notes.push(("[postgres]".to_owned(), LOGIN.to_owned()));
    found.unknown.push(format!(
        "the login for PostgreSQL: fill in [postgres], with a `user`, a `password` and a `database` that each node admits from {}",
        cluster.name_of_host(cluster.observed_from())
    ));
}

/// Tries the usual login on each node. It sends no password: netsplit leaves if the server asks for one.
fn admits_usual_login(cluster: &Inventory, context: &Context<'_>) -> bool {
    if !cluster.pods().is_empty() {
        return false;
    }
    let attempts = cluster.nodes.iter().map(usual_login).collect();
    let outcomes = try_from(cluster.observed_from(), attempts, context);
    !outcomes.is_empty() && outcomes.iter().all(|outcome| matches!(outcome, Outcome::Arrived(_)))
}

fn usual_login(node: &Node) -> Attempt {
    let login = ClientLogin {
        user: USUAL.to_owned(),
        database: USUAL.to_owned(),
        settings: BTreeMap::from([("host".to_owned(), node.address.to_string())]),
        ..ClientLogin::default()
    };
    Attempt::new(
        Endpoint::new(node.address, node.postgres_port),
        Handshake::WholeLogin { login, password: None },
    )
}

/// Returns no outcome if netsplit cannot enter the place.
fn try_from(place: &Target, attempts: Vec<Attempt>, context: &Context<'_>) -> Vec<Outcome> {
    let Ok(agent) = context.hosts.known(place, None) else { return Vec::new() };
    let machine = Box::new(Node::new("observer", place.clone(), Ipv4Addr::UNSPECIFIED.into()));
    let tried: Vec<Vec<Tried>> =
        agent.call(Request::TryPaths { machine, attempts }, TO_THE_END).unwrap_or_default();
    tried.into_iter().flatten().map(|tried| tried.outcome).collect()
}
