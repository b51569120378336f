//! What the agent has to know of a kind of system.

use std::{collections::BTreeMap, net::SocketAddr};

use crate::observe::{InsideObservers, ObserveError, Watcher, application::Route};
use netsplit_protocol::{
    agent::{CheckResult, ClientsOrder, Slots, Survey, Watching},
    events::{Configured, NodeRole},
};
use netsplit_spec::{clients::ClusterIdentity, cluster::Node, policy::Roles};

/// A function that says which cluster the clients may use. Without an answer, they ask for that themselves.
pub type Identity<'a> = &'a dyn Fn() -> Option<ClusterIdentity>;

/// One cluster of a kind of system, as the agent on this host reaches it.
pub trait Observed {
    /// Reads the roles once. A cluster without a leader is an answer, not an error.
    fn roles(&self) -> Result<Roles, ObserveError>;

    /// Asks each node that this process can enter for its own role. There are none if a store says who leads.
    fn node_roles(&self) -> BTreeMap<String, NodeRole>;

    /// Reads the cluster's identity, if it has one and the observer's place is on this host.
    fn identity(&self) -> Option<ClusterIdentity> {
        None
    }

    /// Reads the settings that are in force, if the system has some that netsplit knows.
    fn settings(&self) -> Option<Configured> {
        None
    }

    /// Reads on a node what a twin copies, if the system can have a twin and the node answers.
    fn survey(&self, _node: &str, _servers: &[SocketAddr]) -> Option<Survey> {
        None
    }

    /// Returns whether the programs that are installed on its hosts show the versions of its servers.
    fn has_known_servers(&self) -> bool {
        false
    }

    /// Starts its observers that use the network, and the client `app` if that is to write. Returns its observers for [`Watcher::look_inside`].
    fn start(
        &self,
        watcher: &mut Watcher,
        watching: Watching,
        identity: Identity<'_>,
    ) -> Result<InsideObservers, ObserveError>;

    /// Starts the clients that join `app`.
    fn start_clients(&self, watcher: &mut Watcher, order: &ClientsOrder) -> Result<(), ObserveError>;

    /// Returns what an application needs to reach the cluster, beside the variables that every system has.
    fn route(&self) -> Result<Route, ObserveError> {
        Ok(Route::default())
    }

    /// Looks for what depends on the cluster, and would meet the writes of the clients on this host. Changes nothing.
    fn dependents(&self, identity: Identity<'_>) -> Vec<CheckResult>;

    /// Reads the logical slots of the nodes that this host can ask, if the system has slots that a failover can lose.
    fn slots(&self, _identity: Identity<'_>) -> Slots {
        Slots::default()
    }

    /// Tries what a run needs inside a node that this process can enter.
    fn examine_node(&self, _node: &Node) -> Result<Examined, ObserveError> {
        Ok(Examined::default())
    }

    /// Tries the views from outside and the client, as far as they start on this host. Adds the results to those of the nodes.
    fn examine(&self, _findings: &mut Vec<CheckResult>, _identity: Identity<'_>) -> Result<(), ObserveError> {
        Ok(())
    }
}

/// What was found inside a node.
#[derive(Debug, Default)]
pub struct Examined {
    pub findings: Vec<CheckResult>,
    /// Whether its server accepted a session. Then it runs, even if its process is not found.
    pub has_session: bool,
}
