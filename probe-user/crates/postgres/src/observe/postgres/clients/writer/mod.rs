//! One session of a client that writes numbered rows, and records how each write ends.
//!
//! It writes one row at a time, each in its own transaction, and tries again 200 ms after a failure. For a new session it tries the hosts
//! of the connection string in turn. Every write is an event with the time of its end; it began [`ClientWrite::took_ms`] earlier.
//!
//! **Invariant: a session in which a statement was cancelled gets no further write.** PostgreSQL cancels whichever statement runs when the
//! request arrives, and a commit that waits for a standby then reports success.

#[cfg(test)]
mod tests;

use std::time::Duration;

use tokio::time::sleep;
use tokio_postgres::{SimpleQueryRow, error::SqlState};

use super::{
    OwnCluster,
    attempt::{Attempt, Late, NoSession},
    period,
    table::{Table, rows_in},
    way::{Answer, Way},
};
use crate::observe::postgres::session::{PostgresSession, StatementError};
use netsplit_base::clock::BootInstant;
use netsplit_node::observe::{Client, Operations, StopSignal, limit, timeout, unless_stopped, work};
use netsplit_protocol::events::{
    ClientReady, ClientWrite, LastWrite, NameLookUp, Source, WalPosition, WriteOutcome,
};
use netsplit_spec::{
    clients::{DEPENDENTS, Does, Session},
    document::Patience,
};

const BACK_OFF: Duration = Duration::from_millis(200);

/// The pause of a client that waits for its server to start. PostgreSQL logs each connection that it refuses meanwhile.
const STARTING: Duration = Duration::from_secs(1);

/// The fix for a client whose role netsplit did not know when it made the table.
const NOT_GRANTED: &str = "netsplit opens its schema only to the users that connection strings name, so write the role that \
    PostgreSQL sees as `user` in this client's `connect`";

const READ_ONLY: &str = "the server is read-only";

/// libpq stays at such a host, too.
const OLD_ROLE: &str =
    "the server is read-only, but the login reported a primary, as pgbouncer does until `RECONNECT`";

pub(super) struct Writer {
    way: Way,
    table: Table,
    own: OwnCluster,
    operations: Operations,
    /// Whether this client has made the table. Only it makes the table again, because the owner has to remove it.
    pub(super) owns_table: bool,
    /// Whether it has sent the statement that makes the table. A `DROP` of a table that is not there would still fire event triggers.
    pub(super) has_sent_create: bool,
    /// The open session, and whether its server has said that it is writable.
    session: Option<(PostgresSession, bool)>,
    period: Duration,
    pub(super) patience: Patience,
    pub(super) late: Late,
    /// Whether it writes only while its node is writable. Otherwise, a server that is not writable is a failed write.
    pub(super) waits_for_its_node: bool,
    /// Where the last write lies in the WAL, if it was acknowledged.
    last_write: Option<LastWrite>,
    /// Whether the last write failed at the look-up of the host. `None` before the first.
    lacks_address: Option<bool>,
}

impl Writer {
    /// Returns a writer that behaves as `app` does.
    pub(super) fn new(operations: Operations, own: &OwnCluster, way: Way, table: Table) -> Self {
        Self {
            way,
            table,
            own: own.clone(),
            owns_table: false,
            has_sent_create: false,
            session: None,
            period: period(operations.client(), Does::Write, operations.session()),
            operations,
            patience: Patience::default(),
            late: Late::Close,
            waits_for_its_node: false,
            last_write: None,
            lacks_address: None,
        }
    }

    /// Tries until the client's database has the table. Returns the database, and whether this client has made the table.
    pub(super) async fn find_table(&mut self) -> (String, bool) {
        let mut has_tried = false;
        loop {
            let found = async {
                let session = self.way.open().await?;
                let reached = self.own.prove(&session, Patience::USUAL).await?;
                let look = timeout(Patience::USUAL, self.table.look(&session)).await;
                let look = match look.map_err(|_| StatementError::late())? {
                    Err(StatementError::Refused(code, why)) if code == SqlState::INSUFFICIENT_PRIVILEGE => {
                        return Err(format!("{why}; {NOT_GRANTED}"));
                    }
                    look => look?,
                };
                if !look.has_table {
                    let dependents = session.first_column(Patience::USUAL, DEPENDENTS).await?;
                    if !dependents.is_empty() {
                        return Err(format!(
                            "it would reach {}; name another `dbname`",
                            dependents.join(", ")
                        ));
                    }
                    self.has_sent_create = true;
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
                    self.owns_table = has_tried;
                    let (client, table) = (self.operations.client().to_owned(), self.table.name().to_owned());
                    let ready = ClientReady {
                        client,
                        database: database.clone(),
                        table,
                        made: has_tried,
                        cluster: self.own.known(),
                    };
                    self.operations.reporter().send(None, Source::Client, ready);
                    return (database, has_tried);
                }
                Err(why) => {
                    let what = format!("the table {} cannot be made: {why}", self.table.name());
                    self.operations.complain(&format!("does not write, because {what}"));
                }
            }
            sleep(BACK_OFF).await;
        }
    }

    /// Writes until the client is stopped.
    pub(super) async fn write(&mut self, stop: StopSignal) {
        let period = self.period;
        work(self, period, stop).await;
        self.close();
        self.way.finish_cancels().await;
    }

    /// Returns the pause before the next attempt, if this one has failed.
    async fn write_next(&mut self, stop: &StopSignal) -> Option<Duration> {
        let began = BootInstant::now();
        let ready = unless_stopped(stop.clone(), self.get_ready()).await;
        if self.waits_for_its_node && ready != Some(Ok(())) {
            self.tell_own_trouble(
                began,
                &ready.and_then(Result::err).map_or(Attempt::Unfinished, Attempt::NotSent),
            );
            return Some(if self.session.is_some() { BACK_OFF } else { STARTING });
        }
        let id = self.operations.next_row();
        let attempt = match ready {
            Some(Ok(())) => unless_stopped(stop.clone(), self.send(id)).await.unwrap_or(Attempt::Unfinished),
            Some(Err(why)) => Attempt::NotSent(why),
            None => Attempt::Unfinished,
        };
        let node = self.record(id, &attempt, began);
        let has_table_again = attempt.lacks_table()
            && unless_stopped(stop.clone(), self.make_table_again()).await == Some(true);
        self.tell_own_trouble(began, &attempt);
        match attempt {
            _ if has_table_again => return Some(Duration::ZERO),
            Attempt::Sent(Ok(_)) if self.operations.session() == Session::Kept => {}
            Attempt::Sent(Ok(_)) => self.close(),
            Attempt::Cancelled(_) | Attempt::Unconfirmed(_) => {
                unless_stopped(stop.clone(), self.read_own(id, node)).await;
                self.close();
            }
            Attempt::Sent(Err(StatementError::Lost(_))) | Attempt::Unfinished => {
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
        None
    }

    fn tell_own_trouble(&mut self, began: BootInstant, attempt: &Attempt) {
        let what = attempt.own_trouble().map(|why| format!("cannot write for a reason of its own: {why}"));
        self.operations.attempted(began, what.as_deref());
    }

    /// Makes the table on a new primary that never got it. The old rows stay lost. Returns whether the session can write now.
    async fn make_table_again(&self) -> bool {
        let Some((session, _)) = self.session.as_ref().filter(|_| self.owns_table) else { return false };
        self.table.make(session).await.is_ok() && !session.has_cancelled_wait()
    }

    /// Makes sure that there is a session with a writable server of the cluster. A write to a standby would be an error in its log.
    async fn get_ready(&mut self) -> Result<(), NoSession> {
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
        let why = if self.way.looks_for_primary() && session.reported.is_read_only == Some(false) {
            OLD_ROLE
        } else {
            READ_ONLY
        };
        self.session = Some((session, is_writable));
        if is_writable { Ok(()) } else { Err(NoSession::Cluster(why.to_owned())) }
    }

    async fn send(&mut self, id: u64) -> Attempt {
        let Some((session, _)) = &self.session else {
            return Attempt::NotSent(NoSession::Own("no session".to_owned()));
        };
        let cancels = matches!(self.late, Late::Cancel | Late::CancelAndDoubt);
        let sql = self.table.insert(self.operations.client(), id);
        let Answer { rows, was_cancelled } = self.way.ask(session, &sql, self.patience, cancels).await;
        let column =
            |rows: &[SimpleQueryRow], index: usize| Some(rows.first()?.try_get(index).ok()??.to_owned());
        let position = rows.as_ref().ok().and_then(|rows| column(rows, 1)).map(WalPosition);
        match rows.map(|rows| column(&rows, 0).unwrap_or_default()) {
            Ok(address) if was_cancelled => Attempt::Cancelled(address),
            Ok(address) if session.has_cancelled_wait() => Attempt::Unconfirmed(address),
            Ok(address) => {
                let client = self.operations.client().to_owned();
                self.last_write = position.map(|position| LastWrite { client, id, position });
                Attempt::Sent(Ok(address))
            }
            answer => Attempt::Sent(answer),
        }
    }

    /// Sends the event of a write. Returns the node that executed it, if that is known.
    fn record(&mut self, id: u64, attempt: &Attempt, began: BootInstant) -> Option<String> {
        let (outcome, address, error) =
            (attempt.outcome(self.late), attempt.address(), attempt.error(self.late));
        if outcome != WriteOutcome::Acknowledged
            && let Some(last) = self.last_write.take()
        {
            self.operations.reporter().send(None, Source::Client, last);
        }
        self.record_look_up(matches!(attempt, Attempt::NotSent(NoSession::NoAddress(_))));
        // PostgreSQL has no address for a session over its Unix socket.
        let is_local = address.is_some_and(str::is_empty);
        let node = match self.way.node() {
            Some(node) => address.map(|_| node.to_owned()),
            None => address.and_then(|address| self.own.node_at(address)),
        };
        let pooled = is_local && self.way.node().is_none();
        let write = ClientWrite { pooled, error, ..self.operations.write(id, outcome, began) };
        self.operations.wrote(node.as_deref(), write);
        node
    }

    /// Sends an event if the result of the look-up has changed. The first write sends one, too: an earlier agent may have run this client.
    fn record_look_up(&mut self, fails: bool) {
        if self.lacks_address.replace(fails) != Some(fails) {
            let (client, session) = (self.operations.client().to_owned(), self.operations.session());
            self.operations.reporter().send(None, Source::Client, NameLookUp { client, session, fails });
        }
    }

    /// Looks for a row whose commit the client has cancelled, as an application does that wants to know the outcome.
    async fn read_own(&self, id: u64, node: Option<String>) {
        let Some((session, _)) = &self.session else { return };
        let began = BootInstant::now();
        let sql = self.table.row(self.operations.client(), id);
        let mut answer = session.run_within(Patience::USUAL, &sql).await;
        if matches!(&answer, Err(StatementError::Refused(code, _)) if *code == SqlState::QUERY_CANCELED) {
            answer = session.run_within(Patience::USUAL, &sql).await;
        }
        let rows = answer.map_err(String::from).and_then(|answer| rows_in(&answer));
        self.operations.read(node.as_deref(), began, rows);
    }

    fn close(&mut self) {
        if let Some((session, _)) = self.session.take() {
            session.close();
        }
    }
}

impl Client for Writer {
    async fn operate(&mut self, stop: &StopSignal) -> Option<Duration> {
        self.write_next(stop).await
    }
}
