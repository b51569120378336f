//! Reads PostgreSQL's own state over its Unix socket, which cuts do not affect.
//!
//! The observer keeps one session with each node and queries it every 200 ms. If the session has ended, it opens a new
//! one at once, so that the end of a session alone is no event. PostgreSQL is silent if its socket is missing or refuses, if it says that it
//! starts or shuts down, or if a signal has stopped it. If it only does not answer within 1 s, it is unseen from the beginning of that query.
//! If a running server refuses the session, the observer reports its message; whether it is writable is unknown then. An event's time is
//! accurate to 0.2 s, and to 1.2 s when the server is paused. A position in the WAL that moves is reported once a second. One that begins
//! to move is reported at once, and so is the first one in a new role or on a new timeline.
//!
//! The same query returns the standbys that stream from this server, whatever its role: a standby may have standbys of
//! its own. It also returns whether this server streams itself, because a primary can list a dead standby for a minute.
//!
//! The history of the server's timeline is read once for each session and timeline.
//!
//! The query is prepared once for each session, because planning it costs more than running it. It is one statement, so
//! all its values are from the same moment.
//!
//! Between queries the session is idle outside a transaction: it holds no lock and no snapshot. A smart shutdown would wait for it, so the observer
//! leaves then. Other sessions can still write, so the last state holds until the control file shows that they have ended.

use std::{pin::pin, time::Duration};

use tokio::time::Instant;
use tokio_postgres::SimpleQueryRow;

use super::{
    paced::Paced,
    session::{OpenError, PostgresSession, StatementError},
    timelines::{IS_AHEAD_OF_SOURCE, history_of},
};
use crate::{
    access::{Access, OBSERVER, PostgresLogin},
    postmaster::{data_dir_by_socket, socket, waits_for_sessions},
};
use netsplit_base::clock::BootInstant;
use netsplit_host::Process;
use netsplit_node::observe::{Reporter, Subject, poll, timeout};
use netsplit_protocol::{
    events::{
        AheadOfSource, Inside, InsideState, LogicalSlots, NodeRole, ServerLine, SmartShutdown, Source,
        Standbys, Streaming, TimelineHistory, Trouble, WalPosition, WalReceiver, WalReplay,
    },
    paths::WalFacts,
};
use netsplit_spec::cluster::{LogLocation, Node, Server};

const PERIOD: Duration = Duration::from_millis(200);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// How many times [`ANSWER_TIMEOUT`] the observer waits before it opens another session. On a busy machine, a new one is slower still.
const WAITS: u32 = 5;

/// A fast shutdown ends each session at once. One that answers this often belongs to a smart shutdown. The first answer may be older.
const SMART: u32 = 4;

/// For how long a process must wait for the same thing to be reported.
const LONG_WAIT: Duration = Duration::from_secs(1);

/// The logical slots that a reader can use. A failover slot is temporary on a standby until it is ready. Older versions lack some columns.
macro_rules! usable_slots {
    () => {
        "pg_catalog.pg_replication_slots AS slot
         WHERE slot_type = 'logical' AND NOT temporary AND to_jsonb(slot) ->> 'wal_status' IS DISTINCT FROM 'lost'
           AND to_jsonb(slot) ->> 'invalidation_reason' IS NULL"
    };
}

pub(crate) const USABLE_SLOTS: &str = concat!("SELECT slot_name FROM ", usable_slots!());

/// In recovery, the timeline is that of the WAL being received. If no WAL is being received, it is the control file's.
/// On a primary, it is in the name of the current WAL file, immediately after a promotion; the control file has it only
/// after the next checkpoint.
///
/// A standby's LSN is the end of the WAL that it has: received by streaming, or replayed from any source.
///
/// A standby's name is its `application_name`, which Patroni sets to the member's name. If two connections have the
/// same name, the one that streams counts, or else the younger one. A base backup is not a standby.
///
/// The seventh column has what processes wait for, other than for work. The three before the last say how a standby replays.
/// [`IS_AHEAD_OF_SOURCE`] follows as a further column.
const PREPARE: &str = concat!("
PREPARE netsplit_look AS
SELECT pg_is_in_recovery(),
       current_setting('transaction_read_only'),
       CASE WHEN pg_is_in_recovery()
            THEN greatest((SELECT received_tli FROM pg_stat_wal_receiver),
                          (SELECT timeline_id FROM pg_control_checkpoint()),
                          (SELECT min_recovery_end_timeline FROM pg_control_recovery()))::text
            ELSE left(pg_walfile_name(pg_current_wal_lsn()), 8) END,
       CASE WHEN pg_is_in_recovery()
            THEN greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
            ELSE pg_current_wal_lsn() END,
       (SELECT json_object_agg(application_name, json_build_object(
                   'state', coalesce(state, 'unknown'), 'sync_state', coalesce(sync_state, 'unknown'))
                   ORDER BY state IS NOT DISTINCT FROM 'streaming', backend_start)
          FROM pg_stat_replication
         WHERE application_name <> 'pg_basebackup'),
       (SELECT coalesce(status, 'unknown') FROM pg_stat_wal_receiver),
       (SELECT string_agg(DISTINCT format('%s process waits for %s (%s)', backend_type, wait_event, wait_event_type), ';')
          FROM pg_stat_get_activity(NULL)
         WHERE wait_event_type NOT IN ('Activity', 'Client', 'Extension', 'Timeout') OR wait_event = 'RecoveryApplyDelay'),
       current_setting('log_destination'),
       CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() END,
       current_setting('recovery_min_apply_delay', true) <> '0',
       CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END,
       (SELECT string_agg(slot_name, ' ') FROM ", usable_slots!(), ")");

const LOOK: &str = "EXECUTE netsplit_look";

const ONLY_SYSLOG: &str =
    "PostgreSQL logs only to syslog, so the record can lack its lines: add `stderr` to `log_destination`";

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

/// Asks a node once for its role.
pub(crate) async fn role_of(node: &Node, access: &Access) -> NodeRole {
    match first_column(node, access, "SELECT pg_is_in_recovery()").await.map(|rows| rows.concat()).as_deref()
    {
        Ok("t") => NodeRole::Follower,
        Ok("f") => NodeRole::Leader,
        Ok(_) => NodeRole::Unknown("its Unix socket is unknown".to_owned()),
        Err(why) => NodeRole::Unknown(why.clone()),
    }
}

/// Makes the observer's query once, in the session of `netsplit paths`.
pub(crate) async fn wal_facts(
    node: &Node,
    session: &PostgresSession,
    limit: Duration,
) -> Result<WalFacts, String> {
    session.run_within(limit, &format!("{PREPARE}, {IS_AHEAD_OF_SOURCE}")).await?;
    let rows = session.run_within(limit, LOOK).await?;
    let Some((inside, _, standbys)) = rows.first().and_then(read) else {
        return Err("netsplit cannot read its state of replication".to_owned());
    };
    Ok(WalFacts {
        timeline: inside.timeline,
        history: history_of(inside.timeline, node, session).await,
        standbys,
        is_ahead_of_source: is_ahead_of_source(&rows[0]),
        standing_standbys: Vec::new(),
    })
}

fn is_ahead_of_source(row: &SimpleQueryRow) -> bool {
    row.try_get(12).ok().flatten() == Some("t")
}

pub(crate) async fn first_column(node: &Node, access: &Access, sql: &str) -> Result<Vec<String>, String> {
    if node.socket_dir.is_none() {
        return Ok(Vec::new());
    }
    let session = PostgresSession::open_inside(&access.postgres(), &socket(node)?, ANSWER_TIMEOUT).await?;
    Ok(session.first_column(ANSWER_TIMEOUT, sql).await?)
}

/// The observer of one PostgreSQL's own state.
pub(crate) struct PostgresInside {
    node: Node,
    asker: Asker,
    states: States,
    received: Paced<WalPosition>,
    replayed: Paced<WalReplay>,
    /// What processes have waited for in each look since their waits were last reported.
    waits: Vec<String>,
    waits_due: Instant,
    reporter: Reporter,
    /// How often in a row the server has answered although it was stopping.
    outlived: u32,
    shutdown: Subject<SmartShutdown>,
    slots: Subject<LogicalSlots>,
    history: Subject<TimelineHistory>,
    ahead: Subject<AheadOfSource>,
    trouble: Subject<Trouble>,
}

/// The observer's session, and what it needs to open the next one.
struct Asker {
    login: PostgresLogin,
    session: Option<PostgresSession>,
    /// The highest timeline that this session has seen in recovery. The control file lags behind the received WAL, and
    /// a server in recovery never returns to an older timeline.
    followed: u32,
    /// The timeline whose history this session has looked for.
    with_history: Option<u32>,
}

/// What the observer reports of the server.
struct States {
    inside: Subject<InsideState>,
    /// The role that follows from that, if no Patroni says who leads.
    role: Option<Subject<NodeRole>>,
    replication: Subject<Option<Standbys>>,
    receiver: Subject<Option<WalReceiver>>,
}

impl PostgresInside {
    pub(crate) fn new(reporter: &Reporter, node: &Node, access: &Access) -> Self {
        let login = access.postgres().named(OBSERVER);
        Self {
            node: node.clone(),
            asker: Asker { login, session: None, followed: 0, with_history: None },
            states: States {
                role: None,
                inside: reporter.subject(Some(&node.name), Source::Postgres),
                replication: reporter.subject(Some(&node.name), Source::Postgres),
                receiver: reporter.subject(Some(&node.name), Source::Postgres),
            },
            received: Paced::new(reporter.optional(Some(&node.name), Source::Postgres)),
            replayed: Paced::new(reporter.optional(Some(&node.name), Source::Postgres)),
            waits: Vec::new(),
            waits_due: Instant::now(),
            reporter: reporter.clone(),
            outlived: 0,
            shutdown: reporter.optional(Some(&node.name), Source::Postgres),
            slots: reporter.optional(Some(&node.name), Source::Postgres),
            history: reporter.optional(Some(&node.name), Source::Postgres),
            ahead: reporter.optional(Some(&node.name), Source::Postgres),
            trouble: reporter.trouble(Some(&node.name), Source::Postgres),
        }
    }

    /// Makes it report the node's role, too.
    pub(crate) fn with_role(mut self, reporter: &Reporter, node: &Node) -> Self {
        self.states.role = Some(reporter.subject(Some(&node.name), Source::Postgres));
        self
    }

    pub(crate) async fn run(mut self) {
        poll(PERIOD, async || self.look().await).await;
    }

    async fn look(&mut self) {
        if self.node.data_dir.is_none() && self.asker.session.is_some() {
            self.node.data_dir = data_dir_by_socket(&self.node);
        }
        if !waits_for_sessions(&self.node) {
            self.outlived = 0;
        } else if self.outlived >= SMART {
            return self.leave().await;
        }
        let answer = self.answer().await;
        match answer {
            Some((_, Ok(row))) => {
                self.outlived += 1;
                if let Some(timeline) = self.tell(&row) {
                    self.tell_history(timeline).await;
                }
                return;
            }
            Some((_, Err(OpenError::Down(_)))) => self.states.without_session(InsideState::Silent),
            Some((since, Err(OpenError::Own(why)))) => {
                self.states.unseen(since, format!("netsplit cannot ask PostgreSQL: {why}"));
            }
            Some((_, Err(refused))) => self.states.without_session(InsideState::Refuses(refused.into())),
            None => {}
        }
        self.asker.session = None;
    }

    /// Ends the sessions of all observers, and reports those that stay. An observer behind a cut cannot end its own.
    async fn leave(&mut self) {
        let Some(session) = self.asker.session.take() else { return };
        let all = "FROM pg_stat_activity WHERE backend_type = 'client backend' AND application_name";
        let staying = format!("SELECT application_name = 'netsplit' {all} <> '{OBSERVER}'");
        let limit = WAITS * ANSWER_TIMEOUT;
        if let Ok(staying) = session.first_column(limit, &staying).await {
            let of_clients = staying.iter().filter(|is_client| *is_client == "t").count();
            self.shutdown.forget();
            self.shutdown.saw(SmartShutdown::new(of_clients, staying.len() - of_clients));
        }
        let ending = format!(
            "SELECT pg_terminate_backend(pid) {all} = '{OBSERVER}' AND pid <> pg_backend_pid() AND client_port > 0"
        );
        if let Err(StatementError::Refused(_, why)) = session.run_within(limit, &ending).await {
            self.trouble.saw(format!("an observer's session may hold the smart shutdown: {why}"));
        }
    }

    /// Asks the server, and reports while it does not answer. Returns the answer, and the beginning of the last wait for it.
    async fn answer(&mut self) -> Option<(BootInstant, Result<SimpleQueryRow, OpenError>)> {
        let mut asking = pin!(self.asker.ask(&self.node));
        for _ in 0..WAITS {
            let since = BootInstant::now();
            if let Ok(answer) = timeout(ANSWER_TIMEOUT, &mut asking).await {
                return Some((since, answer));
            }
            if Process::of(Server::Postgres, &self.node).is_ok_and(|server| server.is_paused()) {
                self.states.without_session(InsideState::Silent);
            } else {
                self.states.unseen(since, "PostgreSQL did not answer in time".to_owned());
            }
        }
        None
    }

    /// Reports the history of the server's timeline. A rewind replaces the file, but it also ends the session.
    async fn tell_history(&mut self, timeline: u32) {
        let Some(session) = &self.asker.session else { return };
        if self.asker.with_history.replace(timeline) != Some(timeline)
            && let Some(history) = history_of(timeline, &self.node, session).await
        {
            self.history.saw(history);
        }
    }

    /// Reports the server's answer, and returns its timeline.
    fn tell(&mut self, row: &SimpleQueryRow) -> Option<u32> {
        let Some((mut inside, lsn, standbys)) = read(row) else {
            self.trouble.saw(format!("cannot read PostgreSQL's answer: {row:?}"));
            return None;
        };
        if inside.in_recovery {
            self.asker.followed = self.asker.followed.max(inside.timeline);
            inside.timeline = self.asker.followed;
        }
        let slots = row.try_get(11).ok().flatten();
        if slots.is_some() || self.slots.is_known() {
            self.slots
                .saw(LogicalSlots(slots.unwrap_or_default().split_whitespace().map(str::to_owned).collect()));
        }
        let is_ahead = is_ahead_of_source(row);
        if is_ahead || self.ahead.is_known() {
            self.ahead.saw(AheadOfSource(is_ahead));
        }
        self.states.saw(BootInstant::now(), InsideState::Answers(inside.clone()));
        self.states.replication.saw(standbys);
        self.states.receiver.saw(receiver(row.try_get(5).ok().flatten()));
        self.received.saw(WalPosition(lsn), &inside);
        if let Some(replay) = replay(row) {
            self.replayed.saw(replay, &inside);
        }
        if row.try_get(7).ok().flatten().is_some_and(|destination| misses_syslog(&self.node, destination)) {
            self.trouble.saw(ONLY_SYSLOG.to_owned());
        }
        let waits: Vec<_> = row
            .try_get(6)
            .ok()
            .flatten()
            .unwrap_or_default()
            .split_terminator(';')
            .map(str::to_owned)
            .collect();
        self.waits.retain(|wait| waits.contains(wait));
        if Instant::now() >= self.waits_due {
            for wait in std::mem::replace(&mut self.waits, waits) {
                self.reporter.send(
                    Some(&self.node.name),
                    Source::Postgres,
                    ServerLine::new("pg_stat_activity", &wait),
                );
            }
            self.waits_due = Instant::now() + LONG_WAIT;
        }
        Some(inside.timeline)
    }
}

impl States {
    fn saw(&mut self, at: BootInstant, state: InsideState) {
        if let Some(subject) = &mut self.role {
            let role = match &state {
                InsideState::Answers(inside) if inside.in_recovery => NodeRole::Follower,
                InsideState::Answers(_) => NodeRole::Leader,
                InsideState::Silent => NodeRole::Down("PostgreSQL does not answer".to_owned()),
                InsideState::Refuses(why) | InsideState::Unseen { unseen: why } => {
                    NodeRole::Unknown(why.clone())
                }
            };
            subject.saw_at(at, role);
        }
        self.inside.saw_at(at, state);
    }

    /// Reports a server that is down, or that refuses the observer.
    fn without_session(&mut self, state: InsideState) {
        self.saw(BootInstant::now(), state);
        self.replication.saw(None);
        self.receiver.saw(None);
    }

    /// Reports that the state is unknown. The server may stream as before.
    fn unseen(&mut self, since: BootInstant, why: String) {
        self.saw(since, InsideState::Unseen { unseen: why });
        self.replication.stop_awaiting();
        self.receiver.stop_awaiting();
    }
}

impl Asker {
    /// Does not end by a timeout before the observer has stopped waiting.
    async fn ask(&mut self, node: &Node) -> Result<SimpleQueryRow, OpenError> {
        let no_row = || OpenError::Own("an answer without a row".to_owned());
        if let Some(session) = &self.session
            && let Ok(rows) = session.run(LOOK).await
        {
            return rows.into_iter().next().ok_or_else(no_row);
        }
        let socket = socket(node)?;
        let limit = 2 * WAITS * ANSWER_TIMEOUT;
        let session = PostgresSession::open_inside(&self.login, &socket, limit).await.inspect_err(|why| {
            tracing::debug!(?why, "PostgreSQL does not answer over its socket");
        })?;
        self.followed = 0;
        self.with_history = None;
        let session = self.session.insert(session);
        let first = async {
            session.run(&format!("{PREPARE}, {IS_AHEAD_OF_SOURCE}")).await?;
            session.run(LOOK).await
        };
        match first.await {
            Ok(rows) => rows.into_iter().next().ok_or_else(no_row),
            Err(StatementError::Lost(words)) => Err(OpenError::Down(words)),
            Err(StatementError::Refused(_, words)) => Err(OpenError::Refused(words)),
        }
    }
}

/// Returns whether PostgreSQL logs only to syslog, and the inventory names no journal that has those lines.
fn misses_syslog(node: &Node, log_destination: &str) -> bool {
    log_destination.trim().eq_ignore_ascii_case("syslog")
        && !matches!(node.patroni_log, Some(LogLocation::Journal(_)))
}

fn read(row: &SimpleQueryRow) -> Option<(Inside, String, Standbys)> {
    let [recovery, read_only, timeline, lsn, standbys] =
        std::array::from_fn(|column| row.try_get(column).ok().flatten());
    Some((parse(recovery?, read_only?, timeline?)?, lsn?.to_owned(), of_standbys(standbys)?))
}

/// Returns `None` for a primary.
fn replay(row: &SimpleQueryRow) -> Option<WalReplay> {
    let [position, is_delayed, is_paused] = [8, 9, 10].map(|column| row.try_get(column).ok().flatten());
    Some(WalReplay {
        position: WalPosition(position?.to_owned()),
        is_delayed: is_delayed == Some("t"),
        is_paused: is_paused == Some("t"),
    })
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
    use std::os::unix::net::UnixListener;

    use super::*;
    use crate::observe::fakes;
    use netsplit_fakes::host::Postmaster;
    use netsplit_protocol::events::{Event, EventKind};
    use netsplit_spec::cluster::{Inventory, Timings};

    /// Returns the first events of an observer whose socket is in the server's folder.
    async fn first_events(server: &Postmaster) -> Vec<Event> {
        let ((reporter, events), node) =
            (fakes::reporter(), Node { socket_dir: server.node().data_dir, ..server.node() });
        let access = Access::of(&Inventory::new("main", Timings::DEFAULT, vec![node.clone()]));
        let observer = PostgresInside::new(&reporter, &node, &access);
        tokio::select! {
            () = observer.with_role(&reporter, &node).run() => unreachable!("it goes on forever"),
            events = fakes::next_events(&events) => events,
        }
    }

    #[tokio::test]
    async fn a_server_that_only_does_not_answer_is_unseen_and_not_stopped() {
        let server = Postmaster::start();
        let _listens = UnixListener::bind(server.data_dir().join(".s.PGSQL.5432")).unwrap();
        let events = first_events(&server).await;
        let kinds: Vec<_> = events.iter().map(Event::kind).collect();
        assert_eq!(kinds, [EventKind::Role, EventKind::Inside], "replication is as it was");
        assert!(matches!(events[0].after(), Some(NodeRole::Unknown(_))), "{events:?}");
        assert!(matches!(events[1].after(), Some(InsideState::Unseen { .. })), "{events:?}");
        assert!(BootInstant::now().since(events[1].boot_ns) >= ANSWER_TIMEOUT, "it began with the query");
    }

    #[tokio::test]
    async fn a_server_is_silent_if_its_socket_is_missing_or_refuses_or_it_is_paused() {
        let server = Postmaster::start();
        let is_silent = async || first_events(&server).await[1].after() == Some(&InsideState::Silent);
        assert!(is_silent().await, "missing");
        let listens = UnixListener::bind(server.data_dir().join(".s.PGSQL.5432")).unwrap();
        let _paused = Process::of(Server::Postgres, &server.node()).unwrap().pause().unwrap();
        server.wait_for_state('T');
        assert!(is_silent().await, "paused");
        drop(listens);
        assert!(is_silent().await, "refuses");
    }

    #[test]
    fn a_syslog_that_is_not_followed_is_named() {
        let mut node = Node::new("pg1", netsplit_spec::cluster::Target::Local, [127, 0, 0, 1].into());
        assert!(misses_syslog(&node, "SYSLOG") && !misses_syslog(&node, "syslog, stderr"));
        node.patroni_log = Some(LogLocation::Journal("patroni".to_owned()));
        assert!(!misses_syslog(&node, "syslog"));
    }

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
