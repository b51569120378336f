//! An independent view of the cluster, which shares no code with netsplit's observers: plain sockets and `psql`.

use std::{
    collections::BTreeMap,
    io::{self, Read, Write},
    net::{SocketAddr, TcpStream},
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    process::{Command, Output, Stdio},
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use netsplit_agent::host::within;
use netsplit_lab::LabMachine;
use netsplit_model::clock::BootInstant;

use crate::fixture::TestLab;

/// How often the client writes, and how often etcd is asked.
const BEAT: Duration = Duration::from_millis(200);

/// How often the kernel's counters are read, and every server is asked. Each question to a server starts two programs.
const LOOKS: Duration = Duration::from_millis(400);

/// How long an answer may take.
const PATIENCE: Duration = Duration::from_secs(1);

/// What the poller saw and when, on the clock that netsplit's eBPF programs use.
#[derive(Debug, Default)]
pub(crate) struct PolledStates {
    /// The first packet that the kernel counted.
    first_hit: Option<BootInstant>,
    /// Who held the leader key.
    holders: Vec<(BootInstant, Option<String>)>,
    /// Acknowledged writes by way of `HAProxy`.
    writes: Vec<BootInstant>,
    /// How many nodes were writable from inside.
    writable: Vec<(BootInstant, usize)>,
}

/// Polls the cluster while `work` runs.
pub(crate) fn seen_during<T>(cluster: &TestLab, work: impl FnOnce() -> T) -> (T, PolledStates) {
    psql(cluster, LabMachine::Mon, "CREATE TABLE polled (at timestamptz DEFAULT now())")
        .expect("a healthy cluster");
    let over = AtomicBool::new(false);
    thread::scope(|scope| {
        let first_hit = scope.spawn(|| every(LOOKS, &over, || first_hit(cluster)));
        let holders = scope.spawn(|| {
            let leader = LeaderKey::of(cluster);
            every(BEAT, &over, || leader.holder().ok())
        });
        let writes = scope.spawn(|| {
            let write = "INSERT INTO polled DEFAULT VALUES";
            every(BEAT, &over, || psql(cluster, LabMachine::Mon, write).map(drop))
        });
        let writable = scope.spawn(|| every(LOOKS, &over, || writable(cluster)));
        let done = then_over(&over, work);
        let seen = PolledStates {
            first_hit: first_hit.join().unwrap().into_iter().map(|(_, hit)| hit).min(),
            holders: holders.join().unwrap(),
            writes: writes.join().unwrap().into_iter().map(|(at, ())| at).collect(),
            writable: writable.join().unwrap(),
        };
        (done, seen)
    })
}

impl PolledStates {
    /// Returns when the old leader no longer held the key, and when another node first held it, in seconds after the first hit.
    pub(crate) fn leader_lost_and_new(&self) -> (f64, f64) {
        let zero = self.first_hit.expect("a hit");
        let old = self.holders.iter().rfind(|(at, _)| *at < zero).and_then(|(_, holder)| holder.clone());
        let after = || self.holders.iter().filter(|(at, _)| *at >= zero);
        let lost = after().find(|(_, holder)| *holder != old).expect("a leader that is lost");
        let new = after().find(|(_, holder)| holder.is_some() && *holder != old).expect("a new leader");
        (lost.0.seconds_after(zero), new.0.seconds_after(zero))
    }

    /// Returns when the last write before the long pause was acknowledged, and the first one after it, in seconds after the
    /// first hit.
    pub(crate) fn writes_stopped_and_back(&self) -> (f64, f64) {
        let zero = self.first_hit.expect("a hit");
        let mut pairs = self.writes.windows(2).map(|pair| (pair[0], pair[1]));
        let pause = pairs.find(|(from, to)| *to > zero && to.since(*from) > Duration::from_secs(5));
        let (from, to) = pause.expect("a pause in the writes");
        (from.seconds_after(zero), to.seconds_after(zero))
    }

    /// Returns for how many seconds two nodes or more were writable.
    pub(crate) fn two_writable_s(&self) -> f64 {
        let pairs = self.writable.windows(2).filter(|pair| pair[0].1 >= 2);
        pairs.map(|pair| pair[1].0.seconds_after(pair[0].0)).sum()
    }
}

/// Runs `work`, and then ends the polling, even if `work` panics.
pub(crate) fn then_over<T>(over: &AtomicBool, work: impl FnOnce() -> T) -> T {
    let done = catch_unwind(AssertUnwindSafe(work));
    over.store(true, Ordering::Relaxed);
    done.unwrap_or_else(|panic| resume_unwind(panic))
}

/// Asks once in each period until `over` is set. A question without an answer leaves no entry.
pub(crate) fn every<T>(
    period: Duration,
    over: &AtomicBool,
    mut ask: impl FnMut() -> Option<T>,
) -> Vec<(BootInstant, T)> {
    let mut answers = Vec::new();
    while !over.load(Ordering::Relaxed) {
        let next = Instant::now() + period;
        if let Some(answer) = ask() {
            answers.push((BootInstant::now(), answer));
        }
        thread::sleep(next.saturating_duration_since(Instant::now()));
    }
    answers
}

fn first_hit(cluster: &TestLab) -> Option<BootInstant> {
    cluster.cuts().iter().flat_map(|cut| &cut.rules).filter_map(|rule| rule.first).min()
}

/// Returns how many nodes are writable. That is unknown if a busy machine lets a question run into its time limit.
fn writable(cluster: &TestLab) -> Option<usize> {
    let ask = |host| in_time(psql_on(cluster, host, "SELECT NOT pg_is_in_recovery()"));
    let answers: Option<Vec<_>> = LabMachine::POSTGRES.into_iter().map(ask).collect();
    Some(answers?.iter().filter(|said| said.stdout.trim_ascii() == b"t").count())
}

fn psql(cluster: &TestLab, host: LabMachine, query: &str) -> Option<String> {
    answer(psql_on(cluster, host, query))
}

fn psql_on(cluster: &TestLab, host: LabMachine, query: &str) -> Command {
    // `lab exec` becomes psql, so psql itself is killed if it takes too long.
    let mut psql = cluster.name.netsplit("exec");
    psql.args([host.name(), "--", "psql", "-XAtqc", query]).stderr(Stdio::null());
    psql
}

/// Returns what a command prints, if it ends soon and without an error.
pub(crate) fn answer(command: Command) -> Option<String> {
    let output = in_time(command)?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Returns how a command has ended, unless it took too long, and was killed.
fn in_time(mut command: Command) -> Option<Output> {
    let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
    let deadline = Instant::now() + PATIENCE;
    while child.try_wait().unwrap().is_none() {
        if Instant::now() > deadline {
            child.kill().unwrap();
        }
        thread::sleep(Duration::from_millis(5));
    }
    Some(child.wait_with_output().unwrap()).filter(|output| output.status.code().is_some())
}

/// The leader key, read through etcd's JSON gateway.
struct LeaderKey<'a> {
    cluster: &'a TestLab,
    etcd: SocketAddr,
    request: String,
}

impl<'a> LeaderKey<'a> {
    fn of(cluster: &'a TestLab) -> Self {
        let inventory = cluster.inventory();
        let key = format!("/{}/{}/leader", inventory.namespace.trim_matches('/'), inventory.scope);
        let body = serde_json::to_string(&BTreeMap::from([("key", STANDARD.encode(key))])).unwrap();
        let head = format!("POST /v3/kv/range HTTP/1.0\r\nContent-Length: {}\r\n\r\n", body.len());
        Self { cluster, etcd: SocketAddr::new(LabMachine::Dcs.address().into(), 2379), request: head + &body }
    }

    fn holder(&self) -> io::Result<Option<String>> {
        let mut stream = within(&self.cluster.layout().target(LabMachine::Mon), || {
            TcpStream::connect_timeout(&self.etcd, PATIENCE)
        })
        .unwrap()?;
        stream.set_read_timeout(Some(PATIENCE))?;
        stream.write_all(self.request.as_bytes())?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        let (head, body) = response.split_once("\r\n\r\n").ok_or(io::ErrorKind::InvalidData)?;
        if !head.contains(" 200 ") {
            return Err(io::ErrorKind::InvalidData.into());
        }
        let range: serde_json::Value = serde_json::from_str(body)?;
        let value = range["kvs"][0]["value"].as_str();
        Ok(value.map(|value| String::from_utf8(STANDARD.decode(value).unwrap()).unwrap()))
    }
}
