//! One session of a client that writes numbered rows, and records how each write ends.
//!
//! It writes one row at a time, each in its own transaction, and tries again 200 ms after a failure. For a new session it tries the hosts
//! of the connection string in turn. Every write is an event with the time of its end; it began [`ClientWrite::took_ms`] earlier.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::time::{Instant, sleep, timeout};

use super::{
    OwnCluster, Pace, period,
    table::{Table, rows_in},
    trouble, unless_stopped,
    way::{Answer, Way, limit},
};
use crate::observe::{
    observers::StopSignal,
    postgres::session::{PostgresSession, StatementError},
    subject::Reporter,
};
use netsplit_model::{
    clients::{APP, Does, Patience, Session},
    events::{ClientRead, ClientReady, ClientWrite, NamedWrite, Source, WriteOutcome},
};

const BACK_OFF: Duration = Duration::from_millis(200);

/// The pause of a client that waits for its server to start. PostgreSQL logs each connection that it refuses meanwhile.
const STARTING: Duration = Duration::from_secs(1);

const READ_ONLY: &str = "the server is read-only";

/// What a client does when an answer takes too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Late {
    Close,
    /// Closes the session, and cancels the statement. A commit that waits for a standby does not notice the end of its session, so such
    /// commits would use up the server's connections.
    CloseAndCancel,
    /// Cancels the statement. If the commit only waited for a standby, PostgreSQL reports success with a warning, and so do drivers.
    Cancel,
    /// Cancels the statement, and does not rely on a success after that.
    CancelAndDoubt,
}

pub(super) struct Writer {
    name: String,
    way: Way,
    table: Table,
    own: OwnCluster,
    reporter: Reporter,
    /// The open session, and whether its server has said that it is writable.
    session: Option<(PostgresSession, bool)>,
    /// The last row that a session of this client has tried.
    pub(super) last_id: Arc<AtomicU64>,
    pub(super) kind: Session,
    pub(super) period: Duration,
    pub(super) patience: Patience,
    pub(super) late: Late,
    /// Whether it writes only while its node is writable. Otherwise, a server that is not writable is a failed write.
    pub(super) waits_for_its_node: bool,
    /// The acknowledged rows, if it remembers them.
    pub(super) acknowledged: Option<BTreeSet<u64>>,
}

/// The result of one attempt to write.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Attempt {
    /// There was no session with a writable server, so the statement was not sent.
    NotSent(String),
    /// The statement was sent. The result is the address of the node that executed it, or an error.
    Sent(Result<String, StatementError>),
    /// The server at this address reported success after the client had cancelled the statement.
    Cancelled(String),
}

impl Attempt {
    fn outcome(&self, late: Late) -> WriteOutcome {
        match self {
            Self::Cancelled(_) if late == Late::CancelAndDoubt => WriteOutcome::Unknown,
            Self::Sent(Ok(_)) | Self::Cancelled(_) => WriteOutcome::Acknowledged,
            Self::NotSent(_) | Self::Sent(Err(StatementError::Refused(..))) => WriteOutcome::Failed,
            Self::Sent(Err(StatementError::Lost(_))) => WriteOutcome::Unknown,
        }
    }
}

impl Writer {
    /// Returns a writer that behaves as `app` does.
    pub(super) fn new(name: &str, reporter: &Reporter, own: &OwnCluster, way: Way, table: Table) -> Self {
        Self {
            name: name.to_owned(),
            way,
            table,
            own: own.clone(),
            reporter: reporter.clone(),
            session: None,
            last_id: Arc::default(),
            kind: Session::Kept,
            period: period(name, Does::Write, Session::Kept),
            patience: Patience::default(),
            late: Late::Close,
            waits_for_its_node: false,
            acknowledged: None,
        }
    }

    /// Tries until the client's database has the table. Returns the database, and whether this client has made the table.
    pub(super) async fn find_table(&mut self) -> (String, bool) {
        let mut problem = self.reporter.trouble(None, Source::Client);
        let mut has_tried = false;
        loop {
            let found = async {
                let session = self.way.open().await?;
                let reached = self.own.prove(&session, Patience::USUAL).await?;
                let look = timeout(Patience::USUAL, self.table.look(&session)).await;
                let look = look.map_err(|_| StatementError::late())??;
                if !look.has_table {
                    let made = self.table.make(&session).await;
                    // Without an answer, the table may be there at the next attempt.
                    has_tried |= !matches!(made, Err(StatementError::Refused(..)));
                    made?;
                }
                Ok::<_, String>((session, reached.database))
            };
            match found.await {
                Ok((session, database)) => {
                    self.session = Some((session, false));
                    let (client, table) = (self.name.clone(), self.table.name().to_owned());
                    let ready = ClientReady {
                        client,
                        database: database.clone(),
                        table,
                        made: has_tried,
                        cluster: self.own.known(),
                    };
                    self.reporter.send(None, Source::Client, ready);
                    return (database, has_tried);
                }
                Err(why) => {
                    let what = format!("the table {} cannot be made: {why}", self.table.name());
                    problem.saw(trouble(&self.name, &format!("does not write, because {what}")));
                }
            }
            sleep(BACK_OFF).await;
        }
    }

    /// Writes until the client is stopped. Calls `wrote` after each attempt.
    pub(super) async fn write(&mut self, mut stop: StopSignal, wrote: impl Fn()) {
        let mut pace = Pace::new(self.period);
        loop {
            let pause = self.write_next(&stop).await;
            wrote();
            if !pace.next(pause, &mut stop).await {
                break;
            }
        }
        self.close();
    }

    /// Returns the pause before the next attempt, if this one has failed.
    async fn write_next(&mut self, stop: &StopSignal) -> Option<Duration> {
        let began = Instant::now();
        let ready = unless_stopped(stop.clone(), self.get_ready()).await;
        let ready = ready.unwrap_or_else(|| Err("no session in time".to_owned()));
        if ready.is_err() && self.waits_for_its_node {
            return Some(if self.session.is_some() { BACK_OFF } else { STARTING });
        }
        let id = self.last_id.fetch_add(1, Ordering::Relaxed) + 1;
        let attempt = match ready {
            Ok(()) => {
                let sent = unless_stopped(stop.clone(), self.send(id)).await;
                sent.unwrap_or_else(|| Attempt::Sent(Err(StatementError::late())))
            }
            Err(why) => Attempt::NotSent(why),
        };
        let node = self.record(id, &attempt, began);
        match attempt {
            Attempt::Sent(Ok(_)) => {}
            Attempt::Cancelled(_) => drop(unless_stopped(stop.clone(), self.read_own(id, node)).await),
            Attempt::Sent(Err(StatementError::Lost(_))) => {
                if let Some((session, _)) = self.session.take().filter(|_| self.late == Late::CloseAndCancel)
                {
                    self.way.cancel(&session);
                }
                return Some(BACK_OFF);
            }
            Attempt::Sent(Err(StatementError::Refused(..))) | Attempt::NotSent(_) => {
                self.close();
                return Some(BACK_OFF);
            }
        }
        if self.kind == Session::New {
            self.close();
        }
        None
    }

    /// Makes sure that there is a session with a writable server of the cluster. A write to a standby would be an error in its log.
    async fn get_ready(&mut self) -> Result<(), String> {
        let limit = limit(self.patience);
        let (session, is_writable) = match self.session.take().filter(|(session, _)| !session.is_over()) {
            Some((session, true)) => (session, true),
            Some((session, false)) => {
                let is_writable = timeout(limit, session.is_writable()).await;
                (session, is_writable.map_err(|_| StatementError::late())??)
            }
            None => {
                let session = self.way.open().await?;
                let reached = self.own.prove(&session, limit).await?;
                (session, reached.is_writable)
            }
        };
        self.session = Some((session, is_writable));
        if is_writable { Ok(()) } else { Err(READ_ONLY.to_owned()) }
    }

    async fn send(&self, id: u64) -> Attempt {
        let Some((session, _)) = &self.session else { return Attempt::NotSent("no session".to_owned()) };
        let cancels = matches!(self.late, Late::Cancel | Late::CancelAndDoubt);
        let sql = self.table.insert(&self.name, id);
        let Answer { rows, was_cancelled } = self.way.ask(session, &sql, self.patience, cancels).await;
        let address = rows.map(|rows| {
            rows.first().and_then(|row| row.try_get(0).ok().flatten()).unwrap_or_default().to_owned()
        });
        match address {
            Ok(address) if was_cancelled => Attempt::Cancelled(address),
            answer => Attempt::Sent(answer),
        }
    }

    /// Sends the event of a write. Returns the node that executed it, if that is known.
    fn record(&mut self, id: u64, attempt: &Attempt, began: Instant) -> Option<String> {
        let outcome = attempt.outcome(self.late);
        let (address, error) = match attempt {
            Attempt::Sent(Ok(address)) => (Some(address), None),
            Attempt::Cancelled(address) => {
                let doubt = "the client cancelled the commit, so a standby may lack the row".to_owned();
                (Some(address), (outcome == WriteOutcome::Unknown).then_some(doubt))
            }
            Attempt::Sent(Err(error)) => (None, Some(error.clone().into())),
            Attempt::NotSent(why) => (None, Some(why.clone())),
        };
        if let Some(all) = self.acknowledged.as_mut().filter(|_| outcome == WriteOutcome::Acknowledged) {
            all.insert(id);
        }
        // PostgreSQL has no address for a session over its Unix socket.
        let is_local = address.is_some_and(String::is_empty);
        let node = match self.way.node() {
            Some(node) => address.map(|_| node.to_owned()),
            None => address.and_then(|address| self.own.node_at(address)),
        };
        let took_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        let write =
            ClientWrite { id, outcome, took_ms, pooled: is_local && self.way.node().is_none(), error };
        if self.name == APP {
            self.reporter.send(node.as_deref(), Source::Client, write);
        } else {
            let write = NamedWrite { client: self.name.clone(), session: self.kind, write };
            self.reporter.send(node.as_deref(), Source::Client, write);
        }
        node
    }

    /// Looks for a row whose commit the client has cancelled, as an application does that wants to know the outcome.
    async fn read_own(&self, id: u64, node: Option<String>) {
        let Some((session, _)) = &self.session else { return };
        let began = Instant::now();
        let answer = session.run_within(Patience::USUAL, &self.table.row(&self.name, id)).await;
        let rows = answer.map_err(String::from).and_then(|answer| rows_in(&answer));
        let took_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        let error = rows.as_ref().err().cloned();
        let read = ClientRead { client: self.name.clone(), took_ms, rows: rows.ok(), error };
        self.reporter.send(node.as_deref(), Source::Client, read);
    }

    fn close(&mut self) {
        if let Some((session, _)) = self.session.take() {
            session.close();
        }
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
        for (attempt, late, outcome) in [
            (Attempt::NotSent(words()), Late::Close, WriteOutcome::Failed),
            (Attempt::Sent(Ok("10.88.0.11".to_owned())), Late::Close, WriteOutcome::Acknowledged),
            (Attempt::Sent(Err(refused)), Late::Close, WriteOutcome::Failed),
            (Attempt::Sent(Err(StatementError::Lost(words()))), Late::Close, WriteOutcome::Unknown),
            (Attempt::Cancelled(words()), Late::Cancel, WriteOutcome::Acknowledged),
            (Attempt::Cancelled(words()), Late::CancelAndDoubt, WriteOutcome::Unknown),
        ] {
            assert_eq!(attempt.outcome(late), outcome, "{attempt:?}");
        }
    }
}
