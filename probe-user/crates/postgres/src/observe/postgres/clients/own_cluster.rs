//! Proves that a session has reached the cluster of the inventory, and no other.
//!
//! A load balancer can serve several clusters, and their members can have the same names.

use std::{
    io,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use serde_json::Value;

use crate::{
    access::{Access, RestApi},
    observe::{
        postgres::{
            members::Members,
            session::{PostgresSession, StatementError},
        },
        reach::get_within,
    },
};
use netsplit_host::{address_in_inventory, block_on, within};
use netsplit_node::observe::ObserveError;
use netsplit_spec::{
    clients::{ClusterIdentity, Route},
    cluster::{Inventory, Node},
};

/// How long a Patroni may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

const WHO_ARE_YOU: &str = "SELECT system_identifier, current_setting('cluster_name'), current_database(), \
    host(inet_server_addr()) || ' port ' || inet_server_port(), current_setting('transaction_read_only') FROM pg_catalog.pg_control_system()";

/// The cluster that the clients may use.
#[derive(Clone)]
pub(crate) struct OwnCluster {
    identity: Arc<OnceLock<ClusterIdentity>>,
    patronis: Vec<RestApi>,
    /// Asked instead of the Patronis, if there are none.
    members: Option<Members>,
    nodes: Vec<Node>,
    /// The scopes of a pair. Its two clusters have one system identifier.
    scopes: Vec<String>,
    /// Whether the sessions go to the Unix socket of a node.
    is_beside_a_node: bool,
}

/// A server of that cluster, as a session sees it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Reached {
    /// Behind a pooler, its name can differ from that in the connection string.
    pub(crate) database: String,
    /// Unknown if the session has reached PostgreSQL by its Unix socket.
    pub(crate) node: Option<String>,
    pub(crate) is_writable: bool,
}

/// Why a client must not use a session.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Unproven {
    #[error("it reaches another cluster: {server}{}, and not {own}", .address.as_ref().map_or_default(|it| format!(" at {it}")))]
    Foreign { server: ClusterIdentity, address: Option<String>, own: ClusterIdentity },
    #[error("its server does not say which cluster it belongs to: {0}")]
    Refused(String),
    #[error("{0}")]
    Lost(String),
    #[error("no Patroni says the cluster's system identifier: {0}")]
    Unknown(String),
    #[error("the nodes do not say the cluster's system identifier: {0}")]
    NoMember(String),
}

impl From<Unproven> for String {
    fn from(why: Unproven) -> Self {
        why.to_string()
    }
}

/// Asks the Patronis from the observer's place for the identity of their cluster.
pub(crate) fn identity_now(inventory: &Inventory) -> Result<ClusterIdentity, ObserveError> {
    within(inventory.observed_from(), || {
        let own = OwnCluster::new(inventory, &Access::of(inventory), None);
        block_on(own.identity())?.cloned().map_err(|why| ObserveError::Start(io::Error::other(why)))
    })?
}

impl OwnCluster {
    /// If the identity is not `known`, the first proof asks the Patronis from the client's place.
    pub(crate) fn new(inventory: &Inventory, access: &Access, known: Option<ClusterIdentity>) -> Self {
        Self {
            identity: Arc::new(known.map_or_else(OnceLock::new, OnceLock::from)),
            members: Members::of(inventory, access),
            patronis: inventory.nodes.iter().map(|node| access.rest(node)).collect(),
            nodes: inventory.nodes.clone(),
            scopes: inventory.paired_sites().map(|(_, site)| site.scope.clone()).collect(),
            is_beside_a_node: false,
        }
    }

    /// Returns the same for a client with this route.
    pub(super) fn on(&self, route: &Route) -> Self {
        Self { is_beside_a_node: matches!(route, Route::Beside(_)), ..self.clone() }
    }

    pub(super) fn known(&self) -> Option<ClusterIdentity> {
        self.identity.get().cloned()
    }

    /// Returns the name of the node at `ADDRESS port PORT`. The port counts only among nodes with one address, because NAT can change it.
    pub(super) fn node_at(&self, server: &str) -> Option<String> {
        let (address, port) = server.split_once(" port ").unwrap_or((server, ""));
        let address = address_in_inventory(address.parse().ok()?);
        let mut there: Vec<_> = self.nodes.iter().filter(|node| node.address == address).collect();
        if there.windows(2).any(|pair| pair[0].postgres_port != pair[1].postgres_port) {
            there.retain(|node| port.parse() == Ok(node.postgres_port));
        }
        Some(there.first()?.name.clone())
    }

    /// Asks the session's server who it is, and waits at most `limit` for its answer.
    pub(crate) async fn prove(
        &self,
        session: &PostgresSession,
        limit: Duration,
    ) -> Result<Reached, Unproven> {
        let own = self.identity().await?;
        let rows = session.run_within(limit, WHO_ARE_YOU).await.map_err(|error| match error {
            // Class 42 has the missing privilege, and the missing function.
            StatementError::Refused(code, words) if code.code().starts_with("42") => Unproven::Refused(words),
            other => Unproven::Lost(other.into()),
        })?;
        let column = |index: usize| rows.first().and_then(|row| row.try_get(index).ok().flatten());
        self.judge(own, [0, 1, 2, 3, 4].map(column))
    }

    fn judge(&self, own: &ClusterIdentity, answer: [Option<&str>; 5]) -> Result<Reached, Unproven> {
        let [Some(number), Some(name), Some(database), address, Some(read_only)] = answer else {
            return Err(Unproven::Refused("its answer is incomplete".to_owned()));
        };
        let server = ClusterIdentity::of_sql(number, name);
        let node = address.and_then(|address| self.node_at(address));
        let is_known = node.is_some() || self.is_beside_a_node || self.scopes.contains(&server.name);
        if !own.includes(&server, is_known) {
            return Err(Unproven::Foreign { server, address: address.map(str::to_owned), own: own.clone() });
        }
        Ok(Reached { database: database.to_owned(), node, is_writable: read_only == "off" })
    }

    /// Asks all Patronis at once, unless the identity is known.
    async fn identity(&self) -> Result<&ClusterIdentity, Unproven> {
        if let Some(known) = self.identity.get() {
            return Ok(known);
        }
        if let Some(members) = &self.members {
            let found = members.identity().await.map_err(Unproven::NoMember)?;
            return Ok(self.identity.get_or_init(|| found));
        }
        let asking = self.patronis.iter().map(async |api| {
            let answer = get_within(ANSWER_TIMEOUT, api, "/patroni").await;
            let found =
                answer.and_then(|(_, body)| identity_in(&body).ok_or("its answer has none".to_owned()));
            found.map_err(|why| format!("{}: {why}", api.url("/patroni")))
        });
        let (mut answers, mut refusals) = (asking.collect::<FuturesUnordered<_>>(), Vec::new());
        while let Some(answer) = answers.next().await {
            match answer {
                Ok(found) => return Ok(self.identity.get_or_init(|| found)),
                Err(why) => refusals.push(why),
            }
        }
        refusals.sort();
        Err(Unproven::Unknown(refusals.join("; ")))
    }
}

/// Reads Patroni's answer to `GET /patroni`.
fn identity_in(body: &[u8]) -> Option<ClusterIdentity> {
    let about: Value = serde_json::from_slice(body).ok()?;
    let text = |pointer| about.pointer(pointer)?.as_str().filter(|text| !text.is_empty()).map(str::to_owned);
    Some(ClusterIdentity {
        system_identifier: text("/database_system_identifier")?,
        name: text("/patroni/scope")?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes::{self, LOGGED_IN, PATIENCE};
    use netsplit_spec::cluster::{Node, Target, Timings};

    const SHOP: &[u8] = b"HTTP/1.0 200 OK\r\n\r\n\
        {\"database_system_identifier\": \"18446744073709551615\", \"patroni\": {\"scope\": \"shop\"}}";

    /// Returns a cluster with a node for each of these Patronis.
    fn cluster(patronis: &[&fakes::Fake]) -> OwnCluster {
        let node = |patroni: &&fakes::Fake| Node {
            rest_port: patroni.address.port(),
            ..Node::new("node1", Target::Local, patroni.address.ip())
        };
        let inventory = Inventory::new("shop", Timings::DEFAULT, patronis.iter().map(node).collect());
        OwnCluster::new(&inventory, &Access::of(&inventory), None)
    }

    #[tokio::test]
    async fn only_a_server_with_the_identity_that_patroni_names_is_used() {
        let own = cluster(&[&fakes::hangs(), &fakes::refuses(), &fakes::says(SHOP)]);
        let identity = own.identity().await.unwrap();
        let judge = |number, name, address| {
            own.judge(identity, [Some(number), Some(name), Some("db"), address, Some("off")])
        };
        let reached = |node| Ok(Reached { database: "db".to_owned(), node, is_writable: true });
        assert_eq!(judge("-1", "shop", Some("127.0.0.1")), reached(Some("node1".to_owned())));
        assert_eq!(judge("-1", "shop", None), reached(None));
        assert!(judge("-1", "shop-dr", None).is_err());
        let at_its_socket = OwnCluster { is_beside_a_node: true, ..own.clone() };
        let of_a_standby_cluster = [Some("-1"), Some("shop-dr"), Some("db"), None, Some("off")];
        assert_eq!(at_its_socket.judge(identity, of_a_standby_cluster), reached(None));
        assert_eq!(
            judge("7", "billing", Some("10.92.0.1")).unwrap_err().to_string(),
            "it reaches another cluster: `billing` (system identifier 7) at 10.92.0.1, and not `shop` (system identifier \
             18446744073709551615)"
        );
    }

    #[tokio::test]
    async fn without_an_answer_of_both_sides_nothing_is_proven() {
        const DENIED: &[u8] = b"E\0\0\0\x22SERROR\0VERROR\0C42501\0Mdenied\0\0Z\0\0\0\x05I";
        let server = fakes::says_and_hangs(&[LOGGED_IN, DENIED]);
        let session = fakes::session(&[&server], "").await.unwrap();
        let no_data = fakes::says(b"HTTP/1.0 200 OK\r\n\r\n{\"patroni\": {\"scope\": \"shop\"}}");
        let unknown = cluster(&[&no_data]).prove(&session, PATIENCE).await;
        assert!(matches!(unknown, Err(Unproven::Unknown(_))), "{unknown:?}");
        let denied = cluster(&[&fakes::says(SHOP)]).prove(&session, 30 * PATIENCE).await;
        assert_eq!(denied, Err(Unproven::Refused("denied".to_owned())));
    }
}
