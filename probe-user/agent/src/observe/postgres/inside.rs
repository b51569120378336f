//! Reads PostgreSQL's own state over its Unix socket, which cuts do not affect.
//!
//! The observer keeps one session with each node and queries it every 200 ms. If the session has ended, it opens a new
//! one at once, so that the end of a session alone is no event. A node that does not answer within 1 s counts as
//! silent. An event's time is accurate to 0.2 s while PostgreSQL answers, and to 1.2 s when it falls silent. If a
//! running server refuses the session, the observer reports its message; whether it is writable is unknown then. The
//! LSN is reported at most once a second.
//!
//! The same query returns the standbys that stream from this server, whatever its role: a standby may have standbys of
//! its own. It also returns whether this server streams itself, because a primary can list a dead standby for a minute.
//!
//! The query is prepared once for each session, because planning it costs more than running it. It is one statement, so
//! all its values are from the same moment.
//!
//! Between queries the session is idle outside a transaction: it holds no lock and no snapshot, and delays nothing.

use std::{path::PathBuf, time::Duration};

use tokio::time::{Instant, timeout};
use tokio_postgres::{Config, SimpleQueryRow};

use super::session::{OpenError, PostgresSession, StatementError, socket_of};
use crate::{
    access::Access,
    host::path_on,
    observe::subject::{Reporter, Subject, poll},
};
use netsplit_model::{
    cluster::{Node, Target},
    events::{Inside, InsideState, NodeRole, Source, Standbys, Streaming, Trouble, WalPosition, WalReceiver},
};

const PERIOD: Duration = Duration::from_millis(200);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
const LSN_PERIOD: Duration = Duration::from_secs(1);

/// In recovery, the timeline is that of the WAL being received. If no WAL is being received, it is the control file's.
/// On a primary, it is in the name of the current WAL file, immediately after a promotion; the control file has it only
/// after the next checkpoint.
///
/// A standby's name is its `application_name`, which Patroni sets to the member's name. If two connections have the
/// same name, the one that streams counts, or else the younger one. A base backup is not a standby.
const PREPARE: &str = "
PREPARE netsplit_look AS
SELECT pg_is_in_recovery(),
       current_setting('transaction_read_only'),
       CASE WHEN pg_is_in_recovery()
            THEN greatest((SELECT received_tli FROM pg_stat_wal_receiver),
                          (SELECT timeline_id FROM pg_control_checkpoint()),
                          (SELECT min_recovery_end_timeline FROM pg_control_recovery()))::text
            ELSE left(pg_walfile_name(pg_current_wal_lsn()), 8) END,
       CASE WHEN pg_is_in_recovery()
            THEN coalesce(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
            ELSE pg_current_wal_lsn() END,
       (SELECT json_object_agg(application_name, json_build_object(
                   'state', coalesce(state, 'unknown'), 'sync_state', coalesce(sync_state, 'unknown'))
                   ORDER BY state IS NOT DISTINCT FROM 'streaming', backend_start)
          FROM pg_stat_replication
         WHERE application_name <> 'pg_basebackup'),
       (SELECT coalesce(status, 'unknown') FROM pg_stat_wal_receiver)";

const LOOK: &str = "EXECUTE netsplit_look";

/// A base backup has a temporary slot.
const SLOTS: &str =
    "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT temporary";

/// The host is as `primary_conninfo` names it. A session over a Unix socket has none.
const PEERS: &str =
    "SELECT sender_host FROM pg_stat_wal_receiver UNION SELECT host(client_addr) FROM pg_stat_replication";

/// Returns the names of a node's physical replication slots, or none if its Unix socket is unknown.
pub(crate) async fn physical_slots(node: &Node, access: &Access) -> Result<Vec<String>, String> {
    first_column(node, access, SLOTS).await
}

/// Returns the hosts from which and to which a node's PostgreSQL streams, or none if its Unix socket is unknown.
pub(crate) async fn replication_peers(node: &Node, access: &Access) -> Result<Vec<String>, String> {
    first_column(node, access, PEERS).await
}

async fn first_column(node: &Node, access: &Access, sql: &str) -> Result<Vec<String>, String> {
    let Some(socket) = socket_of(node) else { return Ok(Vec::new()) };
    let socket = path_on(&node.transport, &socket).map_err(|error| error.to_string())?;
    let session = PostgresSession::open_inside(&access.postgres(), &socket, ANSWER_TIMEOUT).await?;
    let rows = session.run_within(ANSWER_TIMEOUT, sql).await?;
    Ok(rows.iter().filter_map(|row| row.get(0)).map(str::to_owned).collect())
}

/// The observer of one PostgreSQL's own state.
pub(in crate::observe) struct PostgresInside {
    config: Config,
    /// The socket, as the node's own processes see it.
    socket: (Target, PathBuf),
    session: Option<PostgresSession>,
    /// The highest timeline that this session has seen in recovery. The control file lags behind the received WAL, and
    /// a server in recovery never returns to an older timeline.
    followed: u32,
    inside: Subject<InsideState>,
    /// The role that follows from that, if no Patroni says who leads.
    role: Option<Subject<NodeRole>>,
    replication: Subject<Option<Standbys>>,
    receiver: Subject<Option<WalReceiver>>,
    lsn: Subject<WalPosition>,
    lsn_due: Instant,
    trouble: Subject<Trouble>,
}

impl PostgresInside {
    pub(in crate::observe) fn new(
        reporter: &Reporter,
        node: &Node,
        access: &Access,
        socket: PathBuf,
    ) -> Self {
        Self {
            config: access.postgres(),
            socket: (node.transport.clone(), socket),
            session: None,
            followed: 0,
            role: None,
            inside: reporter.subject(Some(&node.name), Source::Postgres),
            replication: reporter.subject(Some(&node.name), Source::Postgres),
            receiver: reporter.subject(Some(&node.name), Source::Postgres),
            lsn: reporter.optional(Some(&node.name), Source::Postgres),
            lsn_due: Instant::now(),
            trouble: reporter.trouble(Some(&node.name), Source::Postgres),
        }
    }

    /// Makes it report the node's role, too.
    pub(in crate::observe) fn with_role(self, reporter: &Reporter, node: &Node) -> Self {
        Self { role: Some(reporter.subject(Some(&node.name), Source::Postgres)), ..self }
    }

    fn saw(&mut self, state: InsideState) {
        if let Some(role) = &mut self.role {
            role.saw(match &state {
                InsideState::Answers(inside) if inside.in_recovery => NodeRole::Follower,
                InsideState::Answers(_) => NodeRole::Leader,
                InsideState::Silent => NodeRole::Down("PostgreSQL does not answer".to_owned()),
                InsideState::Refuses(why) | InsideState::Unseen { unseen: why } => {
                    NodeRole::Unknown(why.clone())
                }
            });
        }
        self.inside.saw(state);
    }

    pub(in crate::observe) async fn run(mut self) {
        poll(PERIOD, async || {
            let answer = timeout(ANSWER_TIMEOUT, self.ask()).await;
            let row = match answer.unwrap_or_else(|_| Err(OpenError::Down("no answer in time".to_owned()))) {
                Ok(row) => row,
                Err(error) => {
                    self.session = None;
                    self.saw(match error {
                        OpenError::Down(_) => InsideState::Silent,
                        refused => InsideState::Refuses(refused.into()),
                    });
                    self.replication.saw(None);
                    self.receiver.saw(None);
                    return;
                }
            };
            match read(&row) {
                Some((mut inside, lsn, standbys)) => {
                    if inside.in_recovery {
                        self.followed = self.followed.max(inside.timeline);
                        inside.timeline = self.followed;
                    }
                    self.saw(InsideState::Answers(inside));
                    self.replication.saw(standbys);
                    self.receiver.saw(receiver(row.try_get(5).ok().flatten()));
                    if Instant::now() >= self.lsn_due {
                        self.lsn.saw(WalPosition(lsn));
                        self.lsn_due = Instant::now() + LSN_PERIOD;
                    }
                }
                None => self.trouble.saw(format!("cannot read PostgreSQL's answer: {row:?}")),
            }
        })
        .await;
    }

    async fn ask(&mut self) -> Result<SimpleQueryRow, OpenError> {
        let no_row = || OpenError::Down("an answer without a row".to_owned());
        if let Some(session) = &self.session
            && let Ok(rows) = session.run(LOOK).await
        {
            return rows.into_iter().next().ok_or_else(no_row);
        }
        let (target, socket) = &self.socket;
        // A container that was started again has its files elsewhere.
        let socket = path_on(target, socket).map_err(|error| OpenError::Down(error.to_string()))?;
        let session =
            PostgresSession::open_inside(&self.config, &socket, ANSWER_TIMEOUT).await.inspect_err(|why| {
                tracing::debug!(?why, "PostgreSQL does not answer over its socket");
            })?;
        self.followed = 0;
        let session = self.session.insert(session);
        let first = async {
            session.run(PREPARE).await?;
            session.run(LOOK).await
        };
        match first.await {
            Ok(rows) => rows.into_iter().next().ok_or_else(no_row),
            Err(StatementError::Lost(words)) => Err(OpenError::Down(words)),
            Err(StatementError::Refused(_, words)) => Err(OpenError::Refused(words)),
        }
    }
}

fn read(row: &SimpleQueryRow) -> Option<(Inside, String, Standbys)> {
    let [recovery, read_only, timeline, lsn, standbys] =
        std::array::from_fn(|column| row.try_get(column).ok().flatten());
    Some((parse(recovery?, read_only?, timeline?)?, lsn?.to_owned(), of_standbys(standbys)?))
}

/// Parses the state of the process that receives WAL. `NULL` means that there is no such process.
fn receiver(status: Option<&str>) -> WalReceiver {
    match status {
        Some("streaming") => WalReceiver::Streaming,
        Some(Streaming::HIDDEN) => WalReceiver::Hidden,
        _ => WalReceiver::NotStreaming,
    }
}

/// Parses the standbys. `NULL` means none. If a name occurs twice, the last one counts.
fn of_standbys(json: Option<&str>) -> Option<Standbys> {
    json.map_or_else(|| Some(Standbys::new()), |json| serde_json::from_str(json).ok())
}

/// Parses the server's state. The timeline is decimal in recovery, and hexadecimal on a primary, as in a WAL file's
/// name.
fn parse(recovery: &str, read_only: &str, timeline: &str) -> Option<Inside> {
    let in_recovery = recovery == "t";
    let timeline = u32::from_str_radix(timeline, if in_recovery { 10 } else { 16 }).ok()?;
    Some(Inside { in_recovery, read_only: read_only == "on", timeline })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_standbys_are_read_from_json() {
        let in_short = |json| {
            let standbys = of_standbys(json)?;
            let line =
                |(name, seen): (&String, &Streaming)| format!("{name} {} {}", seen.state, seen.sync_state);
            Some(standbys.iter().map(line).collect::<Vec<_>>().join(", "))
        };
        for (json, expected) in [
            (None, Some("")),
            // A connection that PostgreSQL has not closed yet, and the one that replaced it.
            (
                Some(
                    r#"{ "pg2" : {"state" : "catchup", "sync_state" : "async"},
                         "pg3" : {"state" : "streaming", "sync_state" : "sync"},
                         "pg2" : {"state" : "streaming", "sync_state" : "async"} }"#,
                ),
                Some("pg2 streaming async, pg3 streaming sync"),
            ),
            (Some("[]"), None),
        ] {
            assert_eq!(in_short(json).as_deref(), expected, "{json:?}");
        }
    }

    #[test]
    fn the_answer_of_postgresql_is_parsed() {
        for (row, expected) in [
            (("f", "off", "0000000A"), Some((false, false, 10))),
            (("t", "on", "10"), Some((true, true, 10))),
            (("f", "on", "00000001"), Some((false, true, 1))),
            (("t", "on", "0000000A"), None),
            (("f", "off", ""), None),
        ] {
            let parsed = parse(row.0, row.1, row.2);
            assert_eq!(
                parsed.map(|seen| (seen.in_recovery, seen.read_only, seen.timeline)),
                expected,
                "{row:?}"
            );
        }
    }
}
