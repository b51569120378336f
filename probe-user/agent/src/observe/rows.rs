//! Checks after the run which acknowledged rows still exist, and removes the client's table.
//!
//! Right after a failover, the old primary may still serve clients. It has every row that it acknowledged itself, so its answer
//! proves nothing. Only an answer of the node that leads, both before and after, is accepted; until then the query is repeated.
//! Without such an answer the count stays unknown, and is never reported as zero.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::Duration,
};

use tokio::time::{sleep, timeout};
use tokio_postgres::{Config, error::SqlState};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::{
    client::{Client, Ledger, SCHEMA},
    postgres_session::{PostgresSession, StatementError},
    roles::Roster,
    subject::Reporter,
};
use crate::access::{Access, connector};
use netsplit_model::{
    cluster::Inventory,
    events::{RowsFound, Source, Trouble},
};

const RETRY_PAUSE: Duration = Duration::from_millis(300);
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the removal of the table may take.
const REMOVAL: Duration = Duration::from_secs(2);

pub(super) struct ReadBack {
    leader: Leader,
    table: String,
    reporter: Reporter,
}

impl ReadBack {
    pub(super) fn new(
        reporter: &Reporter,
        inventory: &Inventory,
        access: &Access,
        client: &Client,
    ) -> Result<Self, reqwest::Error> {
        Ok(Self {
            leader: Leader::new(inventory, access, client.login())?,
            table: client.table().to_owned(),
            reporter: reporter.clone(),
        })
    }

    /// Asks until the leader answers or `limit` has passed, if there is something to compare with. Then removes the table.
    pub(super) async fn check(mut self, ledger: &Ledger, limit: Duration) {
        self.leader.use_database(&ledger.database);
        if ledger.remembers && ledger.tried > 0 {
            self.compare(ledger, limit).await;
        }
        let removed =
            timeout(REMOVAL, self.remove()).await.unwrap_or_else(|_| Err("no answer in time".to_owned()));
        if let Err(why) = removed {
            let fix = format!("`DROP SCHEMA {SCHEMA} CASCADE` removes it");
            let (table, database) = (&self.table, &ledger.database);
            let words = format!(
                "the client's table {table} may still be in the database `{database}` ({why}); {fix}"
            );
            self.reporter.send(None, Source::Client, Trouble(words));
        }
    }

    async fn compare(&self, ledger: &Ledger, limit: Duration) {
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
        if let Ok((node, ids)) = found {
            self.reporter.send(Some(&node), Source::Client, rows_found(ledger, &ids));
        } else {
            let words = format!(
                "whether acknowledged rows were lost is unknown: the leader's rows could not be read back \
                 within {} s: {why}",
                limit.as_secs_f64()
            );
            self.reporter.send(None, Source::Client, Trouble(words));
        }
    }

    async fn read(&self) -> Result<(String, Vec<u64>), String> {
        let (leader, session) = self.leader.session().await?;
        let recovery = session.run_within(READ_TIMEOUT, "SELECT pg_is_in_recovery()").await?;
        if recovery.iter().any(|row| row.get(0) != Some("f")) {
            return Err(format!("{leader} leads, and is still in recovery"));
        }
        let ids = ids_in(&self.table, &session).await?;
        let after = self.leader.name().await?;
        if after != leader {
            return Err(format!("the leader changed from {leader} to {after} while it answered"));
        }
        Ok((leader, ids))
    }

    async fn remove(&self) -> Result<(), String> {
        let (_, session) = self.leader.session().await?;
        session.run(&format!("DROP TABLE IF EXISTS {}", self.table)).await?;
        // PostgreSQL refuses to drop the schema while it has the table of another run.
        let _ = session.run(&format!("DROP SCHEMA IF EXISTS {SCHEMA}")).await;
        Ok(())
    }
}

/// Returns the ids of all rows in the client's table.
async fn ids_in(table: &str, session: &PostgresSession) -> Result<Vec<u64>, String> {
    let rows = match session.run_within(READ_TIMEOUT, &format!("SELECT id FROM {table}")).await {
        Ok(rows) => rows,
        // A leader that never received the table has lost all its rows. PostgreSQL has the same code if the schema is missing, too.
        Err(StatementError::Refused(code, _)) if code == SqlState::UNDEFINED_TABLE => Vec::new(),
        Err(error) => return Err(error.into()),
    };
    let ids = rows.iter().filter_map(|row| row.get(0));
    ids.map(|id| id.parse().map_err(|error| format!("row `{id}`: {error}"))).collect()
}

/// The node that leads, found and reached from the place where the client runs.
pub(crate) struct Leader {
    /// The ways to log in, without a host: the client's, and netsplit's own.
    logins: [(Config, MakeRustlsConnect); 2],
    nodes: BTreeMap<String, (IpAddr, u16)>,
    roster: Roster,
}

impl Leader {
    /// `client` is the client's login, without a host.
    pub(crate) fn new(
        inventory: &Inventory,
        access: &Access,
        client: (Config, MakeRustlsConnect),
    ) -> Result<Self, reqwest::Error> {
        let nodes = inventory.nodes.iter();
        Ok(Self {
            logins: [client, (access.postgres(), connector())],
            nodes: nodes.map(|node| (node.name.clone(), (node.address, node.postgres_port))).collect(),
            roster: Roster::new(inventory, access)?,
        })
    }

    /// Names the database that has the client's table.
    pub(crate) fn use_database(&mut self, database: &str) {
        for (login, _) in &mut self.logins {
            login.dbname(database);
        }
    }

    /// Opens a session with the node that leads.
    pub(crate) async fn session(&self) -> Result<(String, PostgresSession), String> {
        let leader = self.name().await?;
        let address = self.nodes.get(&leader);
        let (address, port) =
            address.ok_or_else(|| format!("{leader} leads, and is not in the inventory"))?;
        let mut refusals = Vec::new();
        for (login, tls) in &self.logins {
            match PostgresSession::open(login.clone().host(address.to_string()).port(*port), tls).await {
                Ok(session) => return Ok((leader, session)),
                Err(why) => refusals.push(String::from(why)),
            }
        }
        refusals.dedup();
        Err(format!("{leader} at {address}:{port}: {}", refusals.join("; ")))
    }

    async fn name(&self) -> Result<String, String> {
        self.roster.roles().await?.leader.ok_or_else(|| "there is no leader".to_owned())
    }
}

fn rows_found(ledger: &Ledger, ids: &[u64]) -> RowsFound {
    let mut times = BTreeMap::<u64, u64>::new();
    for id in ids {
        *times.entry(*id).or_default() += 1;
    }
    let found: BTreeSet<u64> = times.keys().copied().collect();
    RowsFound {
        found: ids.len() as u64,
        lost: ledger.acknowledged.difference(&found).copied().collect(),
        duplicated: times.iter().filter(|(_, times)| **times > 1).map(|(id, _)| *id).collect(),
        unacknowledged: found.difference(&ledger.acknowledged).copied().collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes::{self, LOGGED_IN};

    #[tokio::test]
    async fn a_missing_table_has_no_rows_in_any_language_of_the_server() {
        const NO_TABLE: &[u8] =
            b"E\0\0\0\x37SFEHLER\0VERROR\0C42P01\0MRelation t existiert nicht\0\0Z\0\0\0\x05I";
        const NO_COLUMN: &[u8] =
            b"E\0\0\0\x35SFEHLER\0VERROR\0C42703\0Mcolumn id does not exist\0\0Z\0\0\0\x05I";
        let server = fakes::says_and_hangs(&[LOGGED_IN, NO_TABLE, NO_COLUMN]);
        let session = fakes::session(&[&server], "").await.unwrap();
        assert_eq!(ids_in("t", &session).await, Ok(Vec::new()));
        assert_eq!(ids_in("t", &session).await, Err("column id does not exist".to_owned()));
    }

    #[test]
    fn rows_are_compared_with_the_acknowledgements() {
        for (acknowledged, ids, lost, duplicated, unacknowledged) in [
            (vec![], vec![], vec![], vec![], vec![]),
            (vec![1, 2, 3], vec![3, 1, 2], vec![], vec![], vec![]),
            (vec![1, 2, 3], vec![1], vec![2, 3], vec![], vec![]),
            (vec![1, 3], vec![1, 2, 3], vec![], vec![], vec![2]),
            (vec![1, 2], vec![2, 1, 2, 4, 4], vec![], vec![2, 4], vec![4]),
        ] {
            let acknowledged: BTreeSet<_> = acknowledged.into_iter().collect();
            let ledger = Ledger { tried: 4, acknowledged: acknowledged.clone(), ..Ledger::default() };
            let found = ids.len() as u64;
            let expected = RowsFound { found, lost, duplicated, unacknowledged };
            assert_eq!(rows_found(&ledger, &ids), expected, "{acknowledged:?} {ids:?}");
        }
    }
}
