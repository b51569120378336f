//! A client that writes numbered rows where the applications write, and records every acknowledgement.
//!
//! It writes at most ten rows a second, one at a time, each in its own transaction. Like an application, it keeps its
//! session while that works, and opens a new one 200 ms after a failure. If an answer takes more than 2 s, the client gives up and
//! closes the socket. For a new session it tries the hosts of the connection string in turn, each for 2 s or for the string's
//! `connect_timeout`. Every write is an event with the time of its end; it began [`ClientWrite::took_ms`] earlier. While writes
//! work, an event's time is accurate to 0.1 s.
//!
//! No row is ever tried twice. The table has no key, so duplicate rows are visible. Each watch has a table of its own, in the schema
//! `netsplit`. Both are removed at the end.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::Duration,
};

use tokio::time::{Instant, MissedTickBehavior, interval, sleep};
use tokio_postgres::Config;
use tokio_postgres_rustls::MakeRustlsConnect;

use super::{
    observers::StopSignal,
    postgres_session::{PostgresSession, StatementError},
    subject::{Reporter, Subject},
};
use crate::access::without_hosts;
use netsplit_model::{
    clock::BootInstant,
    cluster::Inventory,
    events::{ClientWrite, Source, Trouble, WriteOutcome},
};

/// The schema of all tables that netsplit makes.
pub(super) const SCHEMA: &str = "netsplit";

const PERIOD: Duration = Duration::from_millis(100);
const BACK_OFF: Duration = Duration::from_millis(200);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a running write may continue after the watch is stopped.
const LAST_GRACE: Duration = Duration::from_millis(400);

/// The watch is ready when this was seen: a table, and one completed write.
const WRITES: &str = "client write";

pub(super) struct Client {
    config: Config,
    tls: MakeRustlsConnect,
    table: String,
    nodes: BTreeMap<IpAddr, String>,
    session: Option<PostgresSession>,
    ledger: Ledger,
    trouble: Subject<Trouble>,
    reporter: Reporter,
}

/// The client's record of its rows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Ledger {
    /// The database that has the table. Behind pgbouncer, its name can differ from that in the connection string.
    pub(super) database: String,
    /// Whether acknowledged rows are recorded one by one, to search for them at the end.
    pub(super) remembers: bool,
    /// The last row that was tried. All rows from 1 to this one were tried.
    pub(super) tried: u64,
    pub(super) acknowledged: BTreeSet<u64>,
}

/// The result of one attempt to write.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Attempt {
    /// There was no session, so the statement was not sent.
    NotSent(String),
    /// The statement was sent. The result is the address of the node that executed it, or an error.
    Sent(Result<String, StatementError>),
}

impl Attempt {
    fn outcome(&self) -> WriteOutcome {
        match self {
            Self::Sent(Ok(_)) => WriteOutcome::Acknowledged,
            Self::NotSent(_) | Self::Sent(Err(StatementError::Refused(..))) => WriteOutcome::Failed,
            Self::Sent(Err(StatementError::Lost(_))) => WriteOutcome::Unknown,
        }
    }
}

impl Client {
    pub(super) fn new(
        reporter: &Reporter,
        inventory: &Inventory,
        config: Config,
        tls: MakeRustlsConnect,
    ) -> Self {
        reporter.awaited().expect(WRITES);
        let database = config.get_dbname().unwrap_or_default().to_owned();
        Self {
            config,
            tls,
            table: format!("{SCHEMA}.writes_{:x}_{:x}", BootInstant::now().ns, std::process::id()),
            nodes: inventory.nodes.iter().map(|node| (node.address, node.name.clone())).collect(),
            session: None,
            ledger: Ledger { database, remembers: true, ..Ledger::default() },
            trouble: reporter.trouble(None, Source::Client),
            reporter: reporter.clone(),
        }
    }

    /// Stops recording rows, for a client that writes for days and does not search for them at the end.
    pub(super) fn without_memory(mut self) -> Self {
        self.ledger.remembers = false;
        self
    }

    /// Returns how it logs in, without a host.
    pub(super) fn login(&self) -> (Config, MakeRustlsConnect) {
        (without_hosts(&self.config), self.tls.clone())
    }

    pub(super) fn table(&self) -> &str {
        &self.table
    }

    /// Creates the table, then writes until the watch is stopped.
    pub(super) async fn write(mut self, stop: &mut StopSignal) -> Ledger {
        let mut ready = tokio::select! {
            () = self.make_table() => true,
            () = stop.asked() => false,
        };
        let mut ticks = interval(PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while ready {
            self.write_next(stop.clone()).await;
            let pause = if self.session.is_some() { Duration::ZERO } else { BACK_OFF };
            ready = tokio::select! {
                () = stop.asked() => false,
                () = async { sleep(pause).await; ticks.tick().await; } => true,
            };
        }
        self.ledger
    }

    async fn make_table(&mut self) {
        let sql = format!(
            "CREATE SCHEMA IF NOT EXISTS {SCHEMA};
             CREATE TABLE IF NOT EXISTS {} (
                id bigint NOT NULL,
                at timestamptz NOT NULL DEFAULT clock_timestamp(), node inet DEFAULT inet_server_addr());
             SELECT current_database()",
            self.table
        );
        loop {
            let made = async {
                let session = PostgresSession::open(&self.config, &self.tls).await?;
                let rows = session.run_within(ANSWER_TIMEOUT, &sql).await?;
                let database = rows.first().and_then(|row| row.get(0)).map(str::to_owned);
                Ok::<_, String>((session, database))
            };
            match made.await {
                Ok((session, database)) => {
                    self.session = Some(session);
                    if let Some(database) = database {
                        self.ledger.database = database;
                    }
                    return;
                }
                Err(why) => self.trouble.saw(format!("the table {} cannot be made: {why}", self.table)),
            }
            sleep(BACK_OFF).await;
        }
    }

    async fn write_next(&mut self, stop: StopSignal) {
        self.ledger.tried += 1;
        let (id, began) = (self.ledger.tried, Instant::now());
        let attempt = self.attempt(id, stop).await;
        let outcome = attempt.outcome();
        // PostgreSQL has no address for a session over its Unix socket.
        let pooled = matches!(&attempt, Attempt::Sent(Ok(address)) if address.is_empty());
        let (address, error) = match attempt {
            Attempt::Sent(Ok(address)) => (Some(address), None),
            Attempt::Sent(Err(error)) => (None, Some(error.into())),
            Attempt::NotSent(why) => (None, Some(why)),
        };
        if outcome != WriteOutcome::Acknowledged {
            self.session = None;
        } else if self.ledger.remembers {
            self.ledger.acknowledged.insert(id);
        }
        let node = address.and_then(|address| self.nodes.get(&address.parse().ok()?));
        let took_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        let write = ClientWrite { id, outcome, took_ms, pooled, error };
        self.reporter.send(node.map(String::as_str), Source::Client, write);
        self.reporter.awaited().seen(WRITES);
    }

    async fn attempt(&mut self, id: u64, stop: StopSignal) -> Attempt {
        let kept = self.session.take().filter(|session| !session.is_over());
        let session = if let Some(session) = kept {
            session
        } else {
            match unless_stopped(stop.clone(), PostgresSession::open(&self.config, &self.tls)).await {
                Some(Ok(session)) => session,
                Some(Err(why)) => return Attempt::NotSent(why.into()),
                None => return Attempt::NotSent("no session in time".to_owned()),
            }
        };
        let sql = format!("INSERT INTO {} (id) VALUES ({id}) RETURNING host(node)", self.table);
        let session = self.session.insert(session);
        let answer = unless_stopped(stop, session.run_within(ANSWER_TIMEOUT, &sql)).await;
        let answer = answer.unwrap_or_else(|| Err(StatementError::Lost("no answer in time".to_owned())));
        Attempt::Sent(answer.map(|rows| {
            let address = rows.first().and_then(|row| row.try_get(0).ok().flatten());
            address.unwrap_or_default().to_owned()
        }))
    }
}

/// Waits for `work`, and only a little longer after the watch is stopped.
async fn unless_stopped<T>(mut stop: StopSignal, work: impl Future<Output = T>) -> Option<T> {
    let stopped = async {
        stop.asked().await;
        sleep(LAST_GRACE).await;
    };
    tokio::select! {
        done = work => Some(done),
        () = stopped => None,
    }
}

#[cfg(test)]
mod tests {
    use tokio_postgres::error::SqlState;

    use super::*;

    #[test]
    fn each_attempt_to_write_has_an_outcome() {
        let words = || "words".to_owned();
        let refused = StatementError::Refused(SqlState::READ_ONLY_SQL_TRANSACTION, words());
        for (attempt, outcome) in [
            (Attempt::NotSent(words()), WriteOutcome::Failed),
            (Attempt::Sent(Ok("10.88.0.11".to_owned())), WriteOutcome::Acknowledged),
            (Attempt::Sent(Err(refused)), WriteOutcome::Failed),
            (Attempt::Sent(Err(StatementError::Lost(words()))), WriteOutcome::Unknown),
        ] {
            assert_eq!(attempt.outcome(), outcome, "{attempt:?}");
        }
    }
}
