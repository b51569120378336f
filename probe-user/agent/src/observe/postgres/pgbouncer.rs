//! Watches how many clients of a node's pgbouncer wait for a connection to PostgreSQL.
//!
//! Once a second the observer asks pgbouncer's console over the Unix socket. pgbouncer lets its own user in there without a password,
//! and the session takes no connection from its pools.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::{net::TcpStream, time::timeout};
use tokio_postgres::Config;

use super::session::PostgresSession;
use crate::{
    host::path_on,
    observe::subject::{Reporter, Subject, poll},
};
use netsplit_model::{
    agent::FoundPgbouncer,
    cluster::{Node, Target},
    events::{PoolerState, Source},
};

const PERIOD: Duration = Duration::from_secs(1);

pub(in crate::observe) struct Pooler {
    /// Its socket, as the node's own processes see it.
    socket: (Target, PathBuf),
    session: Option<PostgresSession>,
    state: Subject<PoolerState>,
}

impl Pooler {
    pub(in crate::observe) fn new(reporter: &Reporter, node: &Node, socket: &Path) -> Self {
        Self {
            socket: (node.transport.clone(), socket.to_owned()),
            session: None,
            state: reporter.subject(Some(&node.name), Source::Pgbouncer),
        }
    }

    pub(in crate::observe) async fn run(mut self) {
        poll(PERIOD, async || {
            let waiting = timeout(PERIOD, self.waiting()).await.ok().flatten();
            if waiting.is_none() {
                self.session = None;
            }
            self.state.saw(PoolerState { waiting });
        })
        .await;
    }

    async fn waiting(&mut self) -> Option<u32> {
        let session = match self.session.take() {
            Some(session) => session,
            None => open(&self.socket.0, &self.socket.1).await?,
        };
        let pools = self.session.insert(session).run("SHOW POOLS").await.ok()?;
        pools.iter().map(|pool| pool.try_get("cl_waiting").ok()??.parse::<u32>().ok()).sum()
    }
}

async fn open(target: &Target, socket: &Path) -> Option<PostgresSession> {
    let socket = path_on(target, socket).ok()?;
    PostgresSession::open_inside(Config::new().user("pgbouncer").dbname("pgbouncer"), &socket, PERIOD)
        .await
        .ok()
}

/// Finds the socket of a node's pgbouncer. `process` is any process of the node.
pub(in crate::observe) async fn find(node: &Node, process: u32) -> Option<PathBuf> {
    let sockets = fs::read_to_string(format!("/proc/{process}/net/unix")).ok()?;
    let postgres = format!(".s.PGSQL.{}", node.postgres_port);
    let mut candidates: Vec<_> = sockets.lines().filter_map(|line| line.split_whitespace().nth(7)).collect();
    candidates.retain(|path| path.contains("/.s.PGSQL.") && !path.ends_with(&postgres));
    candidates.sort_unstable();
    candidates.dedup();
    for path in candidates {
        if open(&node.transport, Path::new(path)).await.is_some() {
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
    let session = open(&node.transport, socket).await?;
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

    #[tokio::test]
    async fn the_waiting_clients_of_all_pools_count() {
        let server = fakes::says_and_hangs(&[LOGGED_IN, POOLS]);
        let session = fakes::session(&[&server], "").await.unwrap();
        let node = Node::new("pg1", Target::Local, server.address.ip());
        let pooler = Pooler::new(&fakes::reporter().0, &node, Path::new("/nowhere"));
        let mut pooler = Pooler { session: Some(session), ..pooler };
        assert_eq!(pooler.waiting().await, Some(3));
    }
}
