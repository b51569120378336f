//! Reads the rows back after the run, and removes the clients' tables.
//!
//! Right after a failover, the old primary may still serve clients. It has every row that it acknowledged itself, so its answer
//! proves nothing. Only an answer of the node that leads, both before and after, is accepted; until then the query is repeated.
//! Without such an answer the count stays unknown, and is never reported as zero.

use std::{collections::BTreeMap, sync::OnceLock, time::Duration};

use futures_util::future::join_all;
use tokio::time::sleep;

use super::{
    OwnCluster, ROWS_OF_AN_AGENT,
    table::{SCHEMA, Table},
    way::Way,
};
use crate::{
    access::{Access, PostgresLogin},
    observe::{patroni::roles::Roster, postgres::session::PostgresSession},
};
use netsplit_host::address_now;
use netsplit_node::observe::{Reporter, timeout};
use netsplit_protocol::events::{
    NodeRows, Rows, RowsKept, RowsTwice, RowsUnread, Source, TableRemoved, Trouble,
};
use netsplit_spec::{
    clients::APP,
    cluster::{Inventory, Node},
    policy::Roles,
};

const RETRY_PAUSE: Duration = Duration::from_millis(300);
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// How long another node than the leader may take to give its rows.
const OTHER_NODE: Duration = Duration::from_secs(2);

/// How long the removal of the table may take.
const REMOVAL: Duration = Duration::from_secs(2);

pub(super) struct ReadBack {
    leader: Leader,
    table: Table,
    /// The database that has the table. Behind pgbouncer, its name can differ from that in the connection string.
    database: String,
    reporter: Reporter,
    /// The client that has written to the table under an earlier agent, if one has.
    pub(super) resumed: Option<String>,
}

impl ReadBack {
    pub(super) fn new(
        reporter: &Reporter,
        inventory: &Inventory,
        access: &Access,
        own: &OwnCluster,
        way: &Way,
        table: &Table,
    ) -> Result<Self, reqwest::Error> {
        let login = way.login();
        let database = login.database().unwrap_or_default().to_owned();
        let leader = Leader::new(inventory, access, own, login)?;
        let mut read_back = Self {
            leader,
            table: table.clone(),
            database: String::new(),
            reporter: reporter.clone(),
            resumed: None,
        };
        read_back.use_database(&database);
        Ok(read_back)
    }

    pub(super) fn use_database(&mut self, database: &str) {
        database.clone_into(&mut self.database);
        self.leader.use_database(database);
    }

    /// Asks for the rows until the leader answers or `limit` has passed. The table of `app` is also read on the other nodes.
    pub(super) async fn report_rows(&self, is_of_app: bool, limit: Duration) {
        if self.reporter.is_handed_over() {
            return;
        }
        let mut why = "there was no time to ask".to_owned();
        let asking = async {
            loop {
                match self.read().await {
                    Ok(found) => return found,
                    Err(reason) => why = reason,
                }
                sleep(RETRY_PAUSE).await;
            }
        };
        let found = timeout(limit, asking).await;
        let Ok((node, rows)) = found else {
            let why =
                format!("the leader's rows could not be read back within {} s: {why}", limit.as_secs_f64());
            return self.reporter.send(None, Source::Client, RowsUnread { why });
        };
        let has_first_rows =
            |owner: &String| rows.iter().any(|(client, id)| client == owner && *id < ROWS_OF_AN_AGENT);
        if !self.resumed.iter().all(has_first_rows) {
            return self.reporter.send(
                None,
                Source::Client,
                RowsUnread { why: RowsUnread::REMOVED.to_owned() },
            );
        }
        let all = rows.iter().map(|(client, id)| (client.as_str(), *id));
        self.reporter.send(Some(&node), Source::Client, RowsTwice::among(&self.database, all));
        let kept: Rows = rows.iter().map(|(client, id)| (client.as_str(), [*id, *id])).collect();
        self.reporter.send(
            Some(&node),
            Source::Client,
            RowsKept { database: self.database.clone(), rows: kept },
        );
        if (is_of_app || self.resumed.as_deref() == Some(APP)) && limit > READ_TIMEOUT {
            let others = self.leader.nodes.keys().filter(|other| **other != node);
            join_all(others.map(|other| self.report_rows_of(other))).await;
        }
    }

    /// Reports the rows of a node that does not lead. The judge compares them with the leader's.
    async fn report_rows_of(&self, node: &str) {
        let reading = async { self.table.all(&self.leader.session_with(node).await?).await };
        let rows = in_time(OTHER_NODE, reading).await.map_or_else(NodeRows::LeftOut, |rows| {
            NodeRows::Has(rows.iter().map(|(client, id)| (client.as_str(), [*id, *id])).collect())
        });
        self.reporter.send(Some(node), Source::Client, rows);
    }

    async fn read(&self) -> Result<(String, Vec<(String, u64)>), String> {
        let (leader, session) = self.leader.session().await?;
        let recovery = session.run_within(READ_TIMEOUT, "SELECT pg_is_in_recovery()").await?;
        if recovery.iter().any(|row| row.get(0) != Some("f")) {
            return Err(format!("{leader} leads, and is still in recovery"));
        }
        let rows = in_time(READ_TIMEOUT, self.table.all(&session)).await?;
        let after = self.leader.name().await?;
        if after != leader {
            return Err(format!("the leader changed from {leader} to {after} while it answered"));
        }
        Ok((leader, rows))
    }

    /// Removes the tables that killed clients have left in the database, and names those that stay.
    pub(super) async fn remove_abandoned(&self) {
        let listing = async {
            let (_, session) = self.leader.session().await?;
            Ok((self.table.others(&session).await?, session))
        };
        // Without a leader, the run already says that its own table stays.
        let Ok((others, session)) = in_time(REMOVAL, listing).await else { return };
        for other in others {
            let removal = async {
                if other.is_abandoned(&self.table, &session).await? {
                    self.drop_table(&other, &session).await?;
                }
                Ok(())
            };
            if let Err(why) = in_time(READ_TIMEOUT, removal).await {
                let (table, database) = (other.name(), &self.database);
                let words = format!(
                    "another client has made the table {table} in the database `{database}`, and this run cannot remove it \
                     ({why}); if that client has ended, the table's owner can: `DROP TABLE {table}`"
                );
                self.reporter.send(None, Source::Client, Trouble(words));
            }
        }
    }

    /// Removes the table, or says that it may still be there.
    pub(super) async fn remove(&self) {
        if self.reporter.is_handed_over() {
            return;
        }
        let removal = async {
            let (_, session) = self.leader.session().await?;
            self.drop_table(&self.table, &session).await?;
            // PostgreSQL refuses to drop the schema while it has another table.
            let _ = session.run(&format!("DROP SCHEMA IF EXISTS {SCHEMA}")).await;
            Ok(())
        };
        if let Err(why) = in_time(REMOVAL, removal).await {
            let words = TableRemoved::is_missing(self.table.name(), &self.database);
            self.reporter.send(None, Source::Client, Trouble(format!("{words} ({why})")));
        }
    }

    async fn drop_table(&self, table: &Table, session: &PostgresSession) -> Result<(), String> {
        session.run(&format!("DROP TABLE IF EXISTS {}", table.name())).await?;
        let removed = TableRemoved { database: self.database.clone(), table: table.name().to_owned() };
        self.reporter.send(None, Source::Client, removed);
        Ok(())
    }
}

async fn in_time<T>(limit: Duration, work: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    timeout(limit, work).await.map_err(|_| "no answer in time")?
}

/// The node that leads, found and reached from the place where the client runs.
pub(crate) struct Leader {
    /// The ways to log in: the client's, and netsplit's own.
    logins: [PostgresLogin; 2],
    nodes: BTreeMap<String, Node>,
    roster: Roster,
    /// The servers that have answered first. The applications' host often has neither a key for etcd nor a path to it.
    answering: OnceLock<Roster>,
    own: OwnCluster,
}

impl Leader {
    /// `client` is the client's login for the inventory's nodes.
    pub(crate) fn new(
        inventory: &Inventory,
        access: &Access,
        own: &OwnCluster,
        client: PostgresLogin,
    ) -> Result<Self, reqwest::Error> {
        let nodes = inventory.nodes.iter();
        Ok(Self {
            logins: [client, access.over_network()],
            nodes: nodes.map(|node| (node.name.clone(), node.clone())).collect(),
            roster: Roster::new(inventory, access)?,
            answering: OnceLock::new(),
            own: own.clone(),
        })
    }

    /// Names the database that has the client's table.
    pub(crate) fn use_database(&mut self, database: &str) {
        self.logins = self.logins.clone().map(|login| login.with_database(database));
    }

    /// Opens a session with the node that leads.
    pub(crate) async fn session(&self) -> Result<(String, PostgresSession), String> {
        let leader = self.name().await?;
        Ok((leader.clone(), self.session_with(&leader).await?))
    }

    pub(crate) async fn session_with(&self, node: &str) -> Result<PostgresSession, String> {
        let known =
            self.nodes.get(node).ok_or_else(|| format!("{node} leads, and is not in the inventory"))?;
        let mut refusals = Vec::new();
        for login in &self.logins {
            match PostgresSession::open_at(login, known).await {
                Ok(session) => match self.own.prove(&session, READ_TIMEOUT).await {
                    Ok(_) => return Ok(session),
                    Err(why) => refusals.push(why.to_string()),
                },
                Err(why) => refusals.push(String::from(why)),
            }
        }
        refusals.dedup();
        Err(format!(
            "{node} at {}:{}: {}",
            address_now(known.address),
            known.postgres_port,
            refusals.join("; ")
        ))
    }

    async fn name(&self) -> Result<String, String> {
        self.roles().await?.leader.ok_or_else(|| "there is no leader".to_owned())
    }

    async fn roles(&self) -> Result<Roles, String> {
        if let Some(roster) = self.answering.get() {
            return roster.roles().await;
        }
        let mut refusals = Vec::new();
        for roster in [self.roster.clone()].into_iter().chain(self.roster.without_etcd()) {
            match roster.roles().await {
                Ok(roles) => {
                    self.answering.get_or_init(|| roster);
                    return Ok(roles);
                }
                Err(why) => refusals.push(why),
            }
        }
        Err(refusals.join("; "))
    }
}
