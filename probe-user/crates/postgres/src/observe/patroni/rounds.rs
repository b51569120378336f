//! Sees the rounds of a Patroni that leaves them out of its log. In each round, Patroni queries its PostgreSQL.

use std::time::Duration;

use tokio::time::sleep;

use crate::{access::Access, observe::postgres::session::PostgresSession, postmaster::socket};
use netsplit_host::PatroniConfig;
use netsplit_node::observe::Reporter;
use netsplit_protocol::events::{PatroniRound, Source};
use netsplit_spec::cluster::Node;

const PERIOD: Duration = Duration::from_millis(200);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

const LAST_QUERY: &str =
    "SELECT query_start FROM pg_stat_activity WHERE application_name = 'Patroni heartbeat'";

pub(crate) struct Rounds {
    node: Node,
    access: Access,
    reporter: Reporter,
}

impl Rounds {
    /// Returns `None` if the log has each round, or would lack one that fails.
    pub(crate) fn new(reporter: &Reporter, node: &Node, access: &Access) -> Option<Self> {
        let config = PatroniConfig::of(node).ok()?;
        let logs_results = config.text("log.level").is_none_or(|level| level == "INFO");
        let is_silent = logs_results && config.flag("log.deduplicate_heartbeat_logs");
        is_silent.then(|| Self { node: node.clone(), access: access.clone(), reporter: reporter.clone() })
    }

    pub(crate) async fn run(self) {
        loop {
            // The observer of PostgreSQL reports why the server does not answer.
            let _ = self.follow().await;
            sleep(ANSWER_TIMEOUT).await;
        }
    }

    async fn follow(&self) -> Result<(), String> {
        let session =
            PostgresSession::open_inside(&self.access.postgres(), &socket(&self.node)?, ANSWER_TIMEOUT)
                .await?;
        let mut before = session.first_column(ANSWER_TIMEOUT, LAST_QUERY).await?;
        loop {
            sleep(PERIOD).await;
            let now = session.first_column(ANSWER_TIMEOUT, LAST_QUERY).await?;
            if now != before && !now.is_empty() {
                self.reporter.send(Some(&self.node.name), Source::Patroni, PatroniRound {});
            }
            before = now;
        }
    }
}
