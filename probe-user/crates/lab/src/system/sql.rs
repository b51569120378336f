//! Asks the nodes of a lab with `kind = "postgres"` for their roles, and whether they stream.

use std::time::Duration;

use futures_util::future::join_all;
use tokio_postgres::{Config, NoTls};

use super::health::seen_on;
use crate::{LabError, network::runtime};
use netsplit_base::errors::in_a_line;
use netsplit_host::within;
use netsplit_protocol::events::{Event, NodeRole, WalReceiver};
use netsplit_spec::cluster::{Inventory, Node, Target};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

const ASK: &str =
    "SELECT pg_is_in_recovery(), EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')";

/// Returns the role of each node, and whether it streams. It asks over the network from `place`, as a run does.
pub(super) fn ask(cluster: &Inventory, place: &Target) -> Vec<Event> {
    let all = || join_all(cluster.nodes_with_data().map(|node| ask_node(cluster, node)));
    let answers = within(place, || Ok(runtime()?.block_on(all()))).unwrap_or_else(|error| Err(error.into()));
    let answers = answers.unwrap_or_else(|error: LabError| vec![Err(in_a_line(&error)); cluster.nodes.len()]);
    let mut seen: Vec<_> =
        cluster.witnesses().iter().map(|name| seen_on(name, NodeRole::WithoutData)).collect();
    for (Node { name, .. }, answer) in cluster.nodes_with_data().zip(answers) {
        seen.extend((answer == Ok((true, false))).then(|| seen_on(name, Some(WalReceiver::NotStreaming))));
        let role = match answer {
            Ok((true, _)) => NodeRole::Follower,
            Ok((false, _)) => NodeRole::Leader,
            Err(why) => NodeRole::Unknown(why),
        };
        seen.push(seen_on(name, role));
    }
    seen
}

/// Returns whether a node is a standby, and whether it streams.
async fn ask_node(cluster: &Inventory, node: &Node) -> Result<(bool, bool), String> {
    let mut config = Config::new();
    config.host(node.address.to_string()).port(node.postgres_port).application_name("netsplit");
    if let Some(login) = &cluster.postgres {
        config.user(&login.user).password(&login.password).dbname(&login.database);
    }
    let query = async {
        let (client, connection) = config.connect(NoTls).await?;
        tokio::spawn(connection);
        let row = client.query_one(ASK, &[]).await?;
        Ok((row.try_get(0)?, row.try_get(1)?))
    };
    let answer = tokio::time::timeout(ANSWER_TIMEOUT, query).await;
    let answer =
        answer.map_err(|_| format!("PostgreSQL did not answer within {} s", ANSWER_TIMEOUT.as_secs()))?;
    answer.map_err(|error: tokio_postgres::Error| in_a_line(&error))
}
