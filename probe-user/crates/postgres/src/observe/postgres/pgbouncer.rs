//! Watches how many clients of a node's pgbouncer wait for a connection to PostgreSQL.
//!
//! Once a second the observer asks pgbouncer's console over the Unix socket. pgbouncer lets its own user in there without a password,
//! and the session takes no connection from its pools.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::net::TcpStream;

use super::{
    own_errors::socket_on,
    session::{OpenError, PostgresSession, StatementError},
};
use crate::access::PostgresLogin;
use netsplit_host::unix_sockets;
use netsplit_node::observe::{Reporter, Subject, poll, timeout};
use netsplit_protocol::{
    agent::FoundPgbouncer,
    events::{PoolerState, Source, Trouble},
};
use netsplit_spec::cluster::{Node, Target};

const PERIOD: Duration = Duration::from_secs(1);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// After this many late answers in a row, pgbouncer hangs.
const MOST_LATE_ANSWERS: u32 = 3;

pub(crate) struct Pooler {
    /// Its socket, as the node's own processes see it.
    socket: (Target, PathBuf),
    session: Option<PostgresSession>,
    late_answers: u32,
    /// The number of databases that were disabled at the first look.
    disabled_at_first: Option<usize>,
    state: Subject<PoolerState>,
    trouble: Subject<Trouble>,
}

impl Pooler {
    pub(crate) fn new(reporter: &Reporter, node: &Node, socket: &Path) -> Self {
        Self {
            socket: (node.transport.clone(), socket.to_owned()),
            session: None,
            late_answers: 0,
            disabled_at_first: None,
            state: reporter.subject(Some(&node.name), Source::Pgbouncer),
            trouble: reporter.trouble(Some(&node.name), Source::Pgbouncer),
        }
    }

    pub(crate) async fn run(mut self) {
        poll(PERIOD, async || self.look().await).await;
    }

    async fn look(&mut self) {
        let answer = timeout(ANSWER_TIMEOUT, self.waiting()).await;
        self.late_answers = if answer.is_ok() { 0 } else { self.late_answers + 1 };
        let waiting = match answer {
            Err(_) if self.late_answers >= MOST_LATE_ANSWERS => None,
            Err(_) => return self.saw_nothing("no answer in time"),
            Ok(Err(OpenError::Own(why))) => return self.saw_nothing(&why),
            Ok(answer) => answer.ok().flatten(),
        };
        if waiting.is_none() {
            self.session = None;
        }
        if self.trouble.forget() {
            self.state.forget();
        }
        self.state.saw(PoolerState { waiting });
    }

    /// The last state stays, and a trouble says that it is unknown.
    fn saw_nothing(&mut self, why: &str) {
        self.session = None;
        self.state.stop_awaiting();
        self.trouble.saw(format!("it is unknown whether clients of pgbouncer wait: {why}"));
    }

    async fn waiting(&mut self) -> Result<Option<u32>, OpenError> {
        let session = match self.session.take() {
            Some(session) => session,
            None => open(&self.socket.0, &self.socket.1, 2 * ANSWER_TIMEOUT).await?,
        };
        let session = self.session.insert(session);
        let down = |why: StatementError| OpenError::Down(why.into());
        let pools = session.run("SHOW POOLS").await.map_err(down)?;
        // After `DISABLE`, pgbouncer refuses each new client of a database, so none waits.
        let databases = session.run("SHOW DATABASES").await.map_err(down)?;
        let disabled =
            databases.iter().filter(|row| matches!(row.try_get("disabled"), Ok(Some("1")))).count();
        if disabled > *self.disabled_at_first.get_or_insert(disabled) {
            return Ok(None);
        }
        Ok(pools.iter().map(|pool| pool.try_get("cl_waiting").ok()??.parse::<u32>().ok()).sum())
    }
}

async fn open(target: &Target, socket: &Path, limit: Duration) -> Result<PostgresSession, OpenError> {
    let socket = socket_on(target, socket)?;
    PostgresSession::open_inside(&PostgresLogin::plain("pgbouncer", "pgbouncer"), &socket, limit).await
}

/// Finds the socket of a node's pgbouncer. `process` is any process of the node.
pub(crate) async fn find(node: &Node, process: u32) -> Option<PathBuf> {
    let sockets = unix_sockets(process).ok()?;
    let postgres = format!(".s.PGSQL.{}", node.postgres_port);
    let mut candidates: Vec<_> = sockets.iter().filter_map(|socket| socket.path.as_ref()?.to_str()).collect();
    candidates.retain(|path| path.contains("/.s.PGSQL.") && !path.ends_with(&postgres));
    candidates.sort_unstable();
    candidates.dedup();
    for path in candidates {
        if open(&node.transport, Path::new(path), ANSWER_TIMEOUT).await.is_ok() {
            return Some(path.into());
        }
    }
    None
}

/// Describes a node's pgbouncer. Returns `None` if it does not listen at the node's address, because other hosts cannot use it then.
pub(crate) async fn pgbouncer_of(node: &Node) -> Option<FoundPgbouncer> {
    let socket = node.pgbouncer.as_ref()?;
    // pgbouncer has the same port by TCP.
    let port = socket.extension()?.to_str()?.parse().ok()?;
    timeout(PERIOD, TcpStream::connect((node.address, port))).await.ok()?.ok()?;
    let session = open(&node.transport, socket, ANSWER_TIMEOUT).await.ok()?;
    let databases = session.run_within(PERIOD, "SHOW DATABASES").await.ok()?;
    let databases = databases.iter().filter_map(|row| row.get(0)).filter(|name| *name != "pgbouncer");
    Some(FoundPgbouncer { node: node.name.clone(), port, databases: databases.map(str::to_owned).collect() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes::{self, LOGGED_IN};

    /// The answer to `SHOW POOLS`, with two of its columns: 2 clients of `shop` wait, 1 of `jobs`, and none of `pgbouncer`.
    const POOLS: &[u8] = b"T\0\0\0\x3e\0\x02\
        database\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\
        cl_waiting\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\
        D\0\0\0\x13\0\x02\0\0\0\x04shop\0\0\0\x012\
        D\0\0\0\x13\0\x02\0\0\0\x04jobs\0\0\0\x011\
        D\0\0\0\x18\0\x02\0\0\0\x09pgbouncer\0\0\0\x010\
        C\0\0\0\x09SHOW\0Z\0\0\0\x05I";

    /// Returns the answer to `SHOW DATABASES`, with one row that has this value in `disabled`.
    fn databases(disabled: u8) -> &'static [u8] {
        let head =
            b"T\0\0\0\x21\0\x01disabled\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0D\0\0\0\x0b\0\x01\0\0\0\x01";
        [&head[..], &[disabled], b"C\0\0\0\x09SHOW\0Z\0\0\0\x05I"].concat().leak()
    }

    #[tokio::test]
    async fn the_waiting_clients_of_all_pools_count() {
        let [enabled, disabled] = b"01".map(databases);
        let server = fakes::says_and_hangs(vec![LOGGED_IN, POOLS, enabled, POOLS, disabled].leak());
        let session = fakes::session(&[&server], "").await.unwrap();
        let node = Node::new("pg1", Target::Local, server.address.ip());
        let pooler = Pooler::new(&fakes::reporter().0, &node, Path::new("/nowhere"));
        let mut pooler = Pooler { session: Some(session), ..pooler };
        assert_eq!(pooler.waiting().await, Ok(Some(3)));
        assert_eq!(pooler.waiting().await, Ok(None), "a database was disabled");
    }

    #[tokio::test]
    async fn a_late_answer_is_no_state_and_a_missing_socket_is_one() {
        let ((reporter, events), server) = (fakes::reporter(), fakes::says_and_hangs(&[LOGGED_IN]));
        let node = Node::new("pg1", Target::Local, server.address.ip());
        let mut pooler = Pooler::new(&reporter, &node, Path::new("/nowhere"));
        pooler.session = fakes::session(&[&server], "").await.ok();
        let mut look = async || {
            pooler.look().await;
            events.try_iter().find_map(|event| event.after().cloned())
        };
        assert_eq!(look().await, None);
        assert_eq!(look().await, Some(PoolerState { waiting: None }));
    }

    #[tokio::test]
    async fn a_pgbouncer_that_hangs_does_not_answer() {
        let (reporter, events) = fakes::reporter();
        let node = Node::new("pg1", Target::Local, [127, 0, 0, 1].into());
        let mut pooler = Pooler::new(&reporter, &node, Path::new("/nowhere"));
        let mut states = Vec::new();
        for _ in 0..MOST_LATE_ANSWERS {
            let server = fakes::says_and_hangs(&[LOGGED_IN]);
            pooler.session = fakes::session(&[&server], "").await.ok();
            pooler.look().await;
            states.push(events.try_iter().find_map(|event| event.after().cloned()));
        }
        assert_eq!(states, [None, None, Some(PoolerState { waiting: None })]);
    }
}
