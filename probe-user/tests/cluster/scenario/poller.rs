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
use netsplit_base::clock::BootInstant;
use netsplit_host::within;
use netsplit_lab::Machine;

use crate::fixture::TestLab;

/// How often the client writes, and how often etcd is asked.
const BEAT: Duration = Duration::from_millis(200);

/// How often the kernel's counters are read, and every server is asked.
const LOOKS: Duration = Duration::from_millis(400);

/// How long an answer may take.
const PATIENCE: Duration = Duration::from_secs(1);

/// How late netsplit may see a change, in seconds. Its observers look, and its client tries, five times a second.
const LATE: f64 = 0.75;

/// A time that the poller has measured.
pub(crate) struct Polled {
    seconds: f64,
    /// How far it can be from the truth, because the poller did not look all the time.
    error: f64,
}

impl Polled {
    /// Checks that netsplit has measured the same.
    pub(crate) fn confirm(&self, what: &str, netsplit: Option<f64>) {
        let Self { seconds, error } = self;
        let both =
            format!("{what}: netsplit says {netsplit:?} s, the poller saw {seconds:.2} ± {error:.2} s");
        eprintln!("{both}");
        assert!(netsplit.is_some_and(|measured| (measured - seconds).abs() < error + LATE), "{both}");
    }
}

/// Returns how long before the end of a look a change can have happened. The look before it missed the change, and began after the
/// end of a third one.
fn error_of<T>(looks: &[(BootInstant, T)], look: usize) -> f64 {
    looks[look].0.seconds_after(looks[look.saturating_sub(2)].0)
}

/// What the poller saw and when, on the clock that netsplit's eBPF programs use.
#[derive(Debug, Default)]
pub(crate) struct PolledStates {
    /// The first packet that the kernel counted.
    first_hit: Option<BootInstant>,
    /// Who held the leader key.
    holders: Vec<(BootInstant, Option<String>)>,
    /// Whether each write by way of `HAProxy` was acknowledged.
    writes: Vec<(BootInstant, bool)>,
    /// How many nodes were writable from inside.
    writable: Vec<(BootInstant, usize)>,
}

/// Polls the cluster while `work` runs.
pub(crate) fn seen_during<T>(cluster: &TestLab, work: impl FnOnce() -> T) -> (T, PolledStates) {
    cluster.name.sql("mon", "CREATE TABLE polled (at timestamptz DEFAULT now())");
    let over = AtomicBool::new(false);
    thread::scope(|scope| {
        let first_hit = scope.spawn(|| {
            let mut hit = None;
            every(LOOKS, &over, || {
                hit = hit.or_else(|| first_hit(cluster));
                hit
            })
        });
        let holders = scope.spawn(|| {
            let leader = LeaderKey::of(cluster);
            every(BEAT, &over, || leader.holder().ok())
        });
        let writes = scope.spawn(|| {
            let write = "INSERT INTO polled DEFAULT VALUES";
            let proxy = cluster.inventory().written_to();
            every(BEAT, &over, || {
                Some(answer(cluster.on("mon", &["psql", "-XAtqc", write, &proxy])).is_some())
            })
        });
        let writable = scope.spawn(|| every(LOOKS, &over, || writable(cluster)));
        let done = then_over(&over, work);
        let seen = PolledStates {
            first_hit: first_hit.join().unwrap().into_iter().map(|(_, hit)| hit).min(),
            holders: holders.join().unwrap(),
            writes: writes.join().unwrap(),
            writable: writable.join().unwrap(),
        };
        (done, seen)
    })
}

impl PolledStates {
    /// Returns when the old leader no longer held the key, and when another node first held it, in seconds after the first hit.
    pub(crate) fn leader_lost_and_new(&self) -> (Polled, Polled) {
        let zero = self.first_hit.expect("a hit");
        let old = self.holders.iter().rfind(|(at, _)| *at < zero).and_then(|(_, holder)| holder.clone());
        let is_other = |(at, holder): &(BootInstant, Option<String>)| *at >= zero && *holder != old;
        let lost = self.holders.iter().position(is_other).expect("a leader that is lost");
        let new =
            self.holders.iter().position(|look| is_other(look) && look.1.is_some()).expect("a new leader");
        let polled = |look: usize| Polled {
            seconds: self.holders[look].0.seconds_after(zero),
            error: error_of(&self.holders, look),
        };
        (polled(lost), polled(new))
    }

    /// Returns when the last write before the long pause was acknowledged, and the first one after it, in seconds after the
    /// first hit.
    pub(crate) fn writes_stopped_and_back(&self) -> (Polled, Polled) {
        let zero = self.first_hit.expect("a hit");
        let at = |write: usize| self.writes[write].0;
        let acknowledged: Vec<_> = (0..self.writes.len()).filter(|write| self.writes[*write].1).collect();
        let pause =
            acknowledged.windows(2).max_by_key(|pair| at(pair[1]).since(at(pair[0]))).expect("two writes");
        let polled =
            |write| Polled { seconds: at(write).seconds_after(zero), error: error_of(&self.writes, write) };
        (polled(pause[0]), polled(pause[1]))
    }

    /// Returns for how long two nodes or more were writable.
    pub(crate) fn two_writable(&self) -> Polled {
        let looks = &self.writable;
        let pairs = looks.windows(2).filter(|pair| pair[0].1 >= 2);
        // The poller sees the beginning and the end late, so their errors do not add up.
        let changes = (1..looks.len()).filter(|look| (looks[look - 1].1 >= 2) != (looks[*look].1 >= 2));
        Polled {
            seconds: pairs.map(|pair| pair[1].0.seconds_after(pair[0].0)).sum(),
            error: changes.map(|look| error_of(looks, look)).fold(0.0, f64::max),
        }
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
    let ask = |host: Machine| {
        let socket = format!("host={} port=5432", cluster.layout().socket_dir(host).display());
        in_time(cluster.on(host.name, &["psql", "-XAtqc", "SELECT NOT pg_is_in_recovery()", &socket]))
    };
    let answers: Option<Vec<_>> = Machine::POSTGRES.into_iter().map(ask).collect();
    Some(answers?.iter().filter(|said| said.stdout.trim_ascii() == b"t").count())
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
        Self { cluster, etcd: SocketAddr::new(Machine::DCS.address.into(), 2379), request: head + &body }
    }

    fn holder(&self) -> io::Result<Option<String>> {
        let mut stream = within(&self.cluster.layout().target(Machine::MON), || {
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
