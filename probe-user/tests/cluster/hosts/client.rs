//! An independent client and an independent poller for the cluster `orders`. They share no code with netsplit's own: each question is a
//! `psql` of its own.

use std::{
    collections::BTreeSet,
    process::{Command, Stdio},
    sync::atomic::AtomicBool,
    thread,
    time::Duration,
};

use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{ClientWrite, WriteOutcome};

use crate::{
    harness::poll_until,
    independent::{Reported, Write, write_until},
    real_hosts::Hosts,
    scenario::poller::{answer, every, then_over},
};

/// How often the poller asks every server.
const LOOKS: Duration = Duration::from_millis(500);

/// What both saw while a run was under way.
#[derive(Debug)]
pub(super) struct PolledRows {
    /// The acknowledged rows, in order.
    rows: Vec<Write>,
    /// The rows that the leader has after the run.
    kept: BTreeSet<u64>,
    /// How many servers were writable, each time that the poller asked.
    writable: Vec<usize>,
}

/// Writes into a table of its own in the database `shop`, and polls all servers, while `work` runs.
pub(super) fn seen_during<T>(hosts: &Hosts, work: impl FnOnce() -> T) -> (T, PolledRows) {
    on_the_leader(hosts, "CREATE TABLE IF NOT EXISTS written (id int)");
    let over = AtomicBool::new(false);
    let (done, rows, writable) = thread::scope(|scope| {
        let rows = scope.spawn(|| {
            write_until(&over, 1, 0, |_, id| {
                write(hosts, &format!("INSERT INTO written VALUES ({id})")).is_some()
            })
        });
        let writable = scope.spawn(|| every(LOOKS, &over, || Some(writable(hosts))));
        (then_over(&over, work), rows.join().unwrap(), writable.join().unwrap())
    });
    // Only the leader can change the rows, so these are its own.
    let kept = on_the_leader(hosts, "UPDATE written SET id = id RETURNING id");
    let kept = kept.lines().map(|id| id.parse().unwrap()).collect();
    let seen =
        PolledRows { rows, kept, writable: writable.into_iter().map(|(_, servers)| servers).collect() };
    (done, seen)
}

impl PolledRows {
    /// Compares the three figures of a run in which the primary was isolated.
    pub(super) fn confirm(&self, reported: &Reported) {
        let Reported { result: run, events, .. } = reported;
        let pause_after = |at: usize| self.rows[at + 1].acknowledged.since(self.rows[at].acknowledged);
        reported.confirm_pause(&self.rows);

        let beside = run.clients.iter().filter(|client| client.name.starts_with("beside-"));
        let lost_beside: Vec<_> = beside.map(|client| client.lost_writes.unwrap()).collect();
        assert!(lost_beside.iter().any(|lost| *lost > 0), "{:#?}", run.clients);
        assert!(run.clients.iter().all(|client| client.from.is_some()), "{:#?}", run.clients);

        // The rows of both clients are in one WAL, and the new primary has received it up to some point. So netsplit's rows between two lost
        // rows are lost, too, and those before a kept row are kept. Between a kept and a lost row, both is possible.
        let first_lost = self
            .rows
            .iter()
            .position(|row| !self.kept.contains(&row.id))
            .expect("an isolated primary loses rows");
        let (received, missing) = (self.rows[first_lost - 1], self.rows[first_lost]);
        // On a busy machine, the longest pause may be another one than that of the failover.
        let last_lost = self.rows.iter().rposition(|row| !self.kept.contains(&row.id)).unwrap();
        let (last, failover) = (self.rows[last_lost], pause_after(last_lost));
        let acknowledged = |from: BootInstant, to: BootInstant| {
            let is_acknowledged = |write: &ClientWrite| write.outcome == WriteOutcome::Acknowledged;
            let writes = events.iter().filter(|event| event.write_by("app").is_some_and(is_acknowledged));
            writes.filter(|event| from < event.boot_ns && event.boot_ns < to).count()
        };
        let at_least = acknowledged(missing.acknowledged, last.began);
        let at_most = acknowledged(received.began, last.acknowledged + failover / 2);
        let reported = usize::try_from(run.metrics.course.writes_lost.unwrap()).unwrap();
        assert!(at_least > 0, "netsplit's client wrote to the isolated primary, too");
        assert!(
            (at_least..=at_most).contains(&reported),
            "netsplit lost {reported} acknowledged writes; by the rows of this client, {at_least} to {at_most}"
        );

        let writable = (self.writable.iter().min(), self.writable.iter().max());
        assert_eq!(writable, (Some(&0), Some(&1)), "the old primary gives up before another one takes over");
        assert_eq!(run.figures.split_brain.value, Some(0.0));
    }
}

/// Repeats a statement until the leader has executed it, and returns the answer.
fn on_the_leader(hosts: &Hosts, sql: &str) -> String {
    let mut answer = None;
    poll_until(sql, Duration::from_secs(30), || {
        answer = write(hosts, sql);
        answer.is_some()
    });
    answer.unwrap()
}

/// Executes a statement that only a primary can execute. As an application does, it goes through one pgbouncer after the other, by TLS.
///
/// libpq cannot choose the host by `target_session_attrs` here. pgbouncer repeats what PostgreSQL said about itself at the first
/// login, also after a failover.
fn write(hosts: &Hosts, sql: &str) -> Option<String> {
    Hosts::ALL.iter().find_map(|host| {
        let tls = "sslmode=verify-full sslrootcert=/etc/orders/ca.crt";
        psql(hosts, "pg1", &format!("host={host} port=6432 dbname=shop user=postgres {tls}"), sql)
    })
}

/// Asks each PostgreSQL over its Unix socket, which no cut affects.
fn writable(hosts: &Hosts) -> usize {
    let asked = |host: &&&str| psql(hosts, host, "port=5433", "SELECT pg_is_in_recovery()");
    Hosts::ALL.iter().filter(|host| asked(host).is_some_and(|said| said == "f")).count()
}

/// Runs `psql` on a host, and returns what it prints, if it ends soon and without an error.
fn psql(hosts: &Hosts, host: &str, server: &str, sql: &str) -> Option<String> {
    let mut command = Command::new("nsenter");
    command.arg(format!("--target={}", hosts.first_process(host).unwrap()));
    // If nsenter entered the PID namespace, too, it would start a child, and that would go on after nsenter is killed.
    command.args(["--mount", "--net", "--"]);
    command.args(["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "--"]);
    command.args(["sh", "-c", r#"exec /usr/lib/postgresql/*/bin/psql -XAtqc "$0" "$1""#, sql, server]);
    // libpq looks for certificates in the home folder, and fails if it must not read that of root.
    command.env_remove("HOME").stdin(Stdio::null()).stderr(Stdio::null());
    answer(command)
}
