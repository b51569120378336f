//! One session of a client that reads the newest rows, and records which rows it saw.

use std::{sync::Arc, time::Duration};

use super::{
    OwnCluster, Unproven,
    table::{Table, rows_in},
    way::Way,
};
use crate::observe::postgres::session::{OpenError, PostgresSession, StatementError};
use netsplit_base::clock::BootInstant;
use netsplit_node::observe::{
    Client, Operations, Reporter, StopSignal, limit, timeout, unless_stopped, work,
};
use netsplit_protocol::events::{ClientReady, Rows, Source};
use netsplit_spec::clients::{ClientPlan, OnTimeout, Session};

/// The pause after a failure. A server logs each connection that it refuses while it starts.
const BACK_OFF: Duration = Duration::from_secs(1);

/// The pause after a server has refused the login or the query. Each refusal is an error in its log.
const REFUSED: Duration = Duration::from_secs(30);

pub(super) struct Reader {
    plan: ClientPlan,
    way: Way,
    table: Table,
    own: OwnCluster,
    operations: Operations,
    session: Option<PostgresSession>,
    /// Whether it has said which database it reads.
    is_ready: bool,
    reads: u64,
    pub(super) reads_per_session: u64,
    /// Whether it reads only while its server is a standby.
    pub(super) only_standbys: bool,
}

/// Why a read has no answer.
enum Failure {
    Down(String),
    /// The server refuses the login or the query. That is the client's own trouble, and it will last.
    Refused(String),
    /// Other trouble of the client's own.
    Own(String),
}

impl From<StatementError> for Failure {
    fn from(error: StatementError) -> Self {
        match error {
            // A standby cancels a query that is in the way of its recovery, and accepts the next one.
            StatementError::Refused(code, words) if code.code().starts_with("42") => Self::Refused(words),
            other => Self::Down(other.into()),
        }
    }
}

impl Reader {
    pub(super) fn new(
        plan: &ClientPlan,
        reporter: &Reporter,
        own: &OwnCluster,
        way: Way,
        table: Table,
    ) -> Self {
        Self {
            plan: plan.clone(),
            way,
            table,
            own: own.clone(),
            operations: Operations::new(reporter, &plan.name, Session::Kept, Arc::default()),
            session: None,
            is_ready: false,
            reads: 0,
            reads_per_session: if plan.sessions.contains(&Session::New) { 1 } else { u64::MAX },
            only_standbys: false,
        }
    }

    /// Reads until the client is stopped.
    pub(super) async fn read(mut self, period: Duration, stop: StopSignal) {
        work(&mut self, period, stop).await;
        self.session.into_iter().for_each(PostgresSession::close);
        self.way.finish_cancels().await;
    }

    /// Returns the node that answered, and the rows. Returns `None` if the client does not read from this server now.
    async fn read_next(&mut self) -> Result<Option<(Option<String>, Rows)>, Failure> {
        let session = match self.session.take().filter(|session| !session.is_over()) {
            Some(kept) => kept,
            None => self.open().await?,
        };
        let look = timeout(limit(self.plan.timeout), self.table.look(&session)).await;
        let look = look.map_err(|_| StatementError::late())??;
        let mut was_cancelled = false;
        let rows = if self.only_standbys && !look.is_standby {
            None
        } else if look.has_table {
            let cancels = self.plan.on_timeout == OnTimeout::Cancel;
            let answer = self.way.ask(&session, &self.table.newest(), self.plan.timeout, cancels).await;
            was_cancelled = answer.was_cancelled;
            Some(rows_in(&answer.rows?).map_err(Failure::Refused)?)
        } else {
            Some(Rows::default())
        };
        self.reads += 1;
        if was_cancelled || self.reads.is_multiple_of(self.reads_per_session) {
            session.close();
        } else {
            self.session = Some(session);
        }
        Ok(rows.map(|rows| (self.own.node_at(&look.address), rows)))
    }

    /// Opens a session with a server of the cluster.
    async fn open(&mut self) -> Result<PostgresSession, Failure> {
        let session = self.way.open().await.map_err(|error| match error {
            OpenError::NoLogin(why) => Failure::Refused(why),
            OpenError::NoLoginYet(why) | OpenError::Own(why) => Failure::Own(why),
            OpenError::Down(why) | OpenError::NoAddress(why) | OpenError::Refused(why) => Failure::Down(why),
        })?;
        let reached = self.own.prove(&session, limit(self.plan.timeout)).await.map_err(|why| match why {
            Unproven::Lost(_) => Failure::Down(why.into()),
            Unproven::Unknown(_) | Unproven::NoMember(_) => Failure::Own(why.into()),
            Unproven::Foreign { .. } | Unproven::Refused(_) => Failure::Refused(why.into()),
        })?;
        if !std::mem::replace(&mut self.is_ready, true) {
            let (client, table) = (self.plan.name.clone(), self.table.name().to_owned());
            let (database, cluster) = (reached.database, self.own.known());
            self.operations.reporter().send(
                None,
                Source::Client,
                ClientReady { client, database, table, made: false, cluster },
            );
        }
        Ok(session)
    }
}

impl Client for Reader {
    async fn operate(&mut self, stop: &StopSignal) -> Option<Duration> {
        let began = BootInstant::now();
        let answer = unless_stopped(stop.clone(), self.read_next()).await?;
        let what = match &answer {
            Err(Failure::Refused(why) | Failure::Own(why)) => {
                Some(format!("cannot read for a reason of its own: {why}"))
            }
            Ok(_) | Err(Failure::Down(_)) => None,
        };
        self.operations.attempted(began, what.as_deref());
        let (node, rows, pause) = match answer {
            Ok(seen) => seen.map(|(node, rows)| (node, Ok(rows), None))?,
            Err(Failure::Down(why) | Failure::Own(why)) => (None, Err(why), Some(BACK_OFF)),
            Err(Failure::Refused(why)) => {
                self.operations.complain(&format!("cannot read: {why}"));
                (None, Err(why), Some(REFUSED))
            }
        };
        self.operations.read(node.as_deref(), began, rows);
        pause
    }
}
