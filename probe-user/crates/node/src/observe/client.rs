//! What the clients of all systems share: their pace, their time limits, the numbers of their rows, and the record of their operations.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::time::{Interval, MissedTickBehavior, interval, sleep};

use crate::observe::{Reporter, StopSignal, Subject, gaps::OwnTrouble};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    ClientRead, ClientTrouble, ClientWrite, Rows, Source, Trouble, WriteOutcome,
};
use netsplit_spec::{
    clients::{APP, Session},
    document::Patience,
};

/// The watch is ready when this was seen: one completed write of `app`.
const WRITES: &str = "client write";

/// The error of a write that was in flight when its client was stopped.
pub const ENDED_FIRST: &str = "the run ended first";

/// How long a running operation may continue after its client is stopped.
const LAST_GRACE: Duration = Duration::from_millis(400);

/// The time limit of a client that has none.
const FOR_EVER: Duration = Duration::from_hours(24 * 365);

/// One session of a client, which writes or reads.
pub trait Client {
    /// Writes or reads once, and records that in its [`Operations`]. Returns the pause before the next operation, if it is not the usual one.
    fn operate(&mut self, stop: &StopSignal) -> impl Future<Output = Option<Duration>>;
}

/// Lets a client begin an operation in each `period`, until it is stopped.
pub async fn work(client: &mut impl Client, period: Duration, mut stop: StopSignal) {
    let mut pace = Pace::new(period);
    loop {
        let pause = client.operate(&stop).await;
        if !pace.next(pause, &mut stop).await {
            return;
        }
    }
}

/// Returns how long a client waits for an answer.
pub fn limit(patience: Patience) -> Duration {
    patience.0.unwrap_or(FOR_EVER)
}

/// The record of what one session of a client does.
pub struct Operations {
    client: String,
    session: Session,
    /// The last row that a session of this client has tried.
    last_row: Arc<AtomicU64>,
    reporter: Reporter,
    own_trouble: OwnTrouble,
    problem: Subject<Trouble>,
    own_problem: Subject<ClientTrouble>,
}

impl Operations {
    /// The sessions of one client share `last_row`.
    pub fn new(reporter: &Reporter, client: &str, session: Session, last_row: Arc<AtomicU64>) -> Self {
        Self {
            client: client.to_owned(),
            session,
            last_row,
            reporter: reporter.clone(),
            own_trouble: OwnTrouble::new(reporter, client),
            problem: reporter.trouble(None, Source::Client),
            own_problem: reporter.optional(None, Source::Client),
        }
    }

    /// Lets the watch wait for the first write of `app`.
    pub fn await_app(reporter: &Reporter) {
        reporter.awaited().expect(&reporter.own(WRITES));
    }

    pub fn client(&self) -> &str {
        &self.client
    }

    pub fn session(&self) -> Session {
        self.session
    }

    pub fn reporter(&self) -> &Reporter {
        &self.reporter
    }

    /// Returns the number of the next row.
    pub fn next_row(&self) -> u64 {
        self.last_row.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Makes a write of this session that ends now.
    pub fn write(&self, id: u64, outcome: WriteOutcome, began: BootInstant) -> ClientWrite {
        ClientWrite::new(&self.client, self.session, id, outcome, milliseconds(began))
    }

    /// Records a write. `node` has executed it.
    pub fn wrote(&self, node: Option<&str>, write: ClientWrite) {
        self.reporter.send(node, Source::Client, write);
        if self.client == APP {
            self.reporter.awaited().seen(&self.reporter.own(WRITES));
        }
    }

    /// Records a read that ends now, with its rows or its error.
    pub fn read(&self, node: Option<&str>, began: BootInstant, rows: Result<Rows, String>) {
        let (client, error) = (self.client.clone(), rows.as_ref().err().cloned());
        let read = ClientRead { client, took_ms: milliseconds(began), rows: rows.ok(), error };
        self.reporter.send(node, Source::Client, read);
    }

    /// Takes an attempt that ends now. The client's own trouble with it is a gap.
    pub fn attempted(&mut self, began: BootInstant, own_trouble: Option<&str>) {
        self.own_trouble.attempted(began, own_trouble);
    }

    pub(crate) fn own_trouble(&mut self) -> &mut OwnTrouble {
        &mut self.own_trouble
    }

    /// Reports a problem that says nothing about the cluster, unless it was the last one.
    pub fn complain(&mut self, what: &str) {
        let words = format!("the client `{}` {what}", self.client);
        self.problem.saw(words.clone());
        self.own_problem.saw(ClientTrouble { client: self.client.clone(), words });
    }
}

/// The pace of a client's operations.
struct Pace(Interval);

impl Pace {
    fn new(period: Duration) -> Self {
        let mut ticks = interval(period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        ticks.reset();
        Self(ticks)
    }

    /// Waits for the next period, or for `pause` after a failure. Returns `false` if the client is stopped.
    async fn next(&mut self, pause: Option<Duration>, stop: &mut StopSignal) -> bool {
        let due = async {
            match pause {
                Some(pause) => {
                    sleep(pause).await;
                    self.0.reset();
                }
                None => drop(self.0.tick().await),
            }
        };
        tokio::select! {
            biased;
            () = stop.asked() => false,
            () = due => true,
        }
    }
}

/// Waits for `work`, and only a little longer after the client is stopped.
pub async fn unless_stopped<T>(mut stop: StopSignal, work: impl Future<Output = T>) -> Option<T> {
    let stopped = async {
        stop.asked().await;
        sleep(LAST_GRACE).await;
    };
    tokio::select! {
        done = work => Some(done),
        () = stopped => None,
    }
}

/// Returns how long an operation has taken so far.
pub fn milliseconds(since: BootInstant) -> u64 {
    u64::try_from(BootInstant::now().since(since).as_millis()).unwrap_or(u64::MAX)
}
