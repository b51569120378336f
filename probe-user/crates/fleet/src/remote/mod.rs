//! The agent of another host, also after a reboot of the host or the end of the agent.

mod absence;
mod cuts;
mod fencing;
mod keeper;
#[cfg(test)]
mod tests;
mod undo;
mod watched;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use super::{
    change::UndoableChange,
    members::{Connected, Ends},
    session::{Order, Session},
    ssh::{Path, Started},
};
use absence::Absence;
use cuts::HostCut;
use fencing::Fence;
use netsplit_base::{errors::in_a_line, threads::lock};
use netsplit_protocol::{
    agent::{
        Agent, Answer, ClientsOrder, CutNodes, Refused, Request, Reservation, StopCheck, TO_THE_END, Watching,
    },
    cut::CutId,
    events::{ClockOffset, EventSink, Watched},
};
use netsplit_spec::{
    cluster::{Inventory, Server, SshHost, Target},
    policy::{Found, Lookup},
};
use undo::SentScript;

/// How long a host that reboots may take to answer a connection.
const ATTEMPT: Duration = Duration::from_secs(3);

/// An event is in the record, and the runner has read it, within this time.
const TO_RECORD: Duration = Duration::from_secs(2);

/// Starts another agent on the host.
type Start = Box<dyn Fn(Path) -> Result<Started, Refused> + Send + Sync>;

/// The connection to the agent of another host. Dropping it ends the session, and waits until the agent has undone everything.
pub struct Remote {
    connection: Arc<Connection>,
    /// Connects again if the connection has ended or is silent.
    keeper: Option<JoinHandle<()>>,
    addresses: OnceLock<Vec<IpAddr>>,
}

struct Connection {
    order: Order,
    start: Start,
    session: Mutex<Arc<Session>>,
    /// Held while the session gets a new connection, or a new session takes its place.
    opening: Mutex<()>,
    /// The purpose of the agent's watch, if it watches.
    watching: Mutex<Option<Watching>>,
    /// The clients that a new agent has to start.
    clients: Mutex<Option<ClientsOrder>>,
    /// The requests that add to the watch, and that a new agent needs, too.
    additions: Mutex<Vec<Request>>,
    /// The last addresses of the pods, if one has moved.
    moved: Mutex<Option<Request>>,
    /// The run for which the host is reserved, if it is.
    reserved: Mutex<Option<Reservation>>,
    /// Whether the controller watches for a live view, not for the record of a run.
    is_live_view: AtomicBool,
    /// The cuts in force on the host.
    cuts: Mutex<BTreeMap<CutId, HostCut>>,
    /// What actions changed, and whether the agent that had to undo it has ended.
    changes: Mutex<BTreeMap<UndoableChange, bool>>,
    /// The `undo` of each step that still needs it.
    scripts: Mutex<Vec<SentScript>>,
    /// The things of which earlier agents have begun a gap, and have not ended it.
    open_gaps: Mutex<BTreeSet<Watched>>,
    absence: Mutex<Absence>,
    fence: Mutex<Fence>,
    /// When the session was last replaced, and how long the old one had been silent then.
    replaced: Mutex<Option<(Instant, Duration)>>,
    over: AtomicBool,
}

impl Remote {
    /// Starts the agent of a host, and opens a session.
    ///
    /// With `runs`, the agent watches the cluster and acts on it, and undoes everything at the end. Otherwise its cuts last as long as
    /// their lease.
    pub fn connect(
        host: &SshHost,
        cluster: Option<Inventory>,
        runs: bool,
        events: EventSink,
    ) -> Result<Self, Refused> {
        Self::open(Order { host: Target::Ssh(host.clone()), duty: None, cluster, runs, events }, None)
    }

    pub(crate) fn open(order: Order, patience: Option<Duration>) -> Result<Self, Refused> {
        let first = order.start(patience, Path::AsConfigured)?;
        let again = order.clone();
        Self::with(order, first, Box::new(move |path| again.start(Some(ATTEMPT), path)))
    }

    /// Opens a session with the first agent. `start` gives the later ones.
    fn with(order: Order, first: Started, start: Start) -> Result<Self, Refused> {
        let runs = order.runs;
        let session = Session::open(first, &order)?;
        let connection = Arc::new(Connection::new(order, session, start));
        let keeper = runs.then(|| {
            let connection = Arc::clone(&connection);
            thread::spawn(move || connection.keep())
        });
        Ok(Self { connection, keeper, addresses: OnceLock::new() })
    }

    fn look_up_addresses(&self) {
        let (agent, host): (&dyn Agent, _) = (self, &self.connection.order.host);
        match agent.call::<Vec<Found>>(Request::LookUp(host.clone(), Lookup::Addresses), TO_THE_END) {
            Ok(found) => {
                self.addresses.get_or_init(|| found.into_iter().flat_map(|found| found.addresses).collect());
            }
            Err(why) => tracing::warn!("it is unknown whether {host} is a jump host: {}", in_a_line(&why)),
        }
    }

    /// Returns whether the host answers, as far as this is known.
    pub fn answers(&self) -> bool {
        self.connection.session().answers()
    }
}

impl Connected for Remote {
    fn compare_clocks(&self) -> Result<ClockOffset, Refused> {
        self.connection.session().compare_clocks()
    }

    fn answers(&self) -> bool {
        Self::answers(self)
    }

    fn boot(&self) -> String {
        self.connection.session().hello.boot.clone()
    }

    fn way_in(&self) -> Vec<Ends> {
        self.connection.session().hello.way_in.clone()
    }

    fn addresses(&self) -> Vec<IpAddr> {
        if self.addresses.get().is_none() && self.answers() {
            self.look_up_addresses();
        }
        self.addresses.get().cloned().unwrap_or_default()
    }

    fn client_process(&self) -> Option<u32> {
        self.connection.session().process()
    }

    fn come_back(&self, limit: Duration, stop: &StopCheck<'_>) -> Result<Option<Duration>, Refused> {
        let before = self.connection.session();
        before.goes_down();
        self.connection.open_again(limit, stop, |session| session.hello.boot != before.hello.boot).map(Some)
    }

    fn hang_up(&self) {
        self.connection.session().hang_up();
    }

    fn reconnect(&self, limit: Duration, stop: &StopCheck<'_>) -> Result<(), Refused> {
        self.connection.open_again(limit, stop, |_| true).map(drop)
    }
}

impl Drop for Remote {
    fn drop(&mut self) {
        self.connection.over.store(true, Ordering::Relaxed);
        if let Some(keeper) = self.keeper.take() {
            keeper.thread().unpark();
            let _ = keeper.join();
        }
    }
}

impl Connection {
    fn new(order: Order, session: Session, start: Start) -> Self {
        Self {
            order,
            start,
            session: Mutex::new(Arc::new(session)),
            opening: Mutex::default(),
            watching: Mutex::default(),
            clients: Mutex::default(),
            additions: Mutex::default(),
            moved: Mutex::default(),
            reserved: Mutex::default(),
            is_live_view: AtomicBool::new(false),
            cuts: Mutex::default(),
            changes: Mutex::default(),
            scripts: Mutex::default(),
            open_gaps: Mutex::default(),
            absence: Mutex::default(),
            fence: Mutex::default(),
            replaced: Mutex::default(),
            over: AtomicBool::new(false),
        }
    }

    fn has_patroni(&self) -> bool {
        self.order
            .cluster
            .as_ref()
            .is_none_or(|cluster| cluster.profile().knows(Server::Patroni) || cluster.is_pair())
    }

    fn session(&self) -> Arc<Session> {
        Arc::clone(&lock(&self.session))
    }

    fn call<T>(&self, request: Request) -> Result<T, Refused>
    where
        Answer: TryInto<T>,
    {
        let session = self.session();
        let agent: &dyn Agent = &*session;
        agent.call(request, TO_THE_END)
    }

    /// Notes what a request makes the agent of a run watch, and returns it.
    fn cover(&self, request: &Request) -> Vec<Watched> {
        let is_run = !self.is_live_view.load(Ordering::Relaxed);
        let watched = if is_run { watched::by(request, &self.order) } else { Vec::new() };
        self.session().covers(&watched);
        watched
    }

    /// Asks the agent to revert or to undo something. If the connection fails, asks over another one, or asks another agent.
    fn insist<T>(&self, request: &Request) -> Result<T, Refused>
    where
        Answer: TryInto<T>,
    {
        self.insist_on(|_| request.clone())
    }

    /// Does the same with a request that depends on the agent that gets it.
    fn insist_on<T>(&self, request: impl Fn(&Session) -> Request) -> Result<T, Refused>
    where
        Answer: TryInto<T>,
    {
        self.find_again(true)?;
        let session = self.session();
        let connections = session.connections();
        <dyn Agent>::call(&*session, request(&session), TO_THE_END).or_else(|refused| {
            if session.answers() && session.connections() == connections {
                return Err(refused);
            }
            self.find_again(true)?;
            self.call(request(&self.session()))
        })
    }
}

impl Agent for Remote {
    fn silence_of(&self, _: &str) -> Duration {
        // The record may not have the end of the old session yet.
        let replaced = *lock(&self.connection.replaced);
        match replaced {
            Some((at, silence)) if at.elapsed() < TO_RECORD => silence + at.elapsed(),
            _ => self.connection.session().silence(),
        }
    }

    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let connection = &self.connection;
        match &request {
            Request::Watch(whom) => {
                connection.is_live_view.store(matches!(whom, Watching::Live { .. }), Ordering::Relaxed);
                *lock(&connection.watching) = Some(*whom);
            }
            Request::StartClients(order) => *lock(&connection.clients) = Some(order.clone()),
            Request::Repeat(_) | Request::WithoutData(_) | Request::WatchCuts => {
                lock(&connection.additions).push(request.clone());
            }
            Request::Moved(_) => *lock(&connection.moved) = Some(request.clone()),
            Request::EndClients => *lock(&connection.clients) = None,
            Request::EndWatch { .. } => *lock(&connection.watching) = None,
            Request::Reserve(run) => *lock(&connection.reserved) = Some(run.clone()),
            Request::Fenced { at, .. } => {
                connection.note_fencing(*at);
                return Ok(Answer::Done);
            }
            Request::PutBack => return Ok(Answer::PutBack(connection.put_back())),
            Request::Undo { script, .. } => return connection.undo_script(script).map(Answer::PutBack),
            Request::Revert(id, CutNodes::All) => return connection.revert(id).map(Answer::Parts),
            _ => {}
        }
        let needs_an_agent = matches!(
            request,
            Request::RevertAll { .. } | Request::Status | Request::Act(_) | Request::Prepare(..)
        );
        if needs_an_agent {
            connection.find_again(false)?;
        } else if matches!(request, Request::ReadIds { .. } | Request::EndWatch { .. }) {
            // If there is no agent, the session says so, and notes that the last events are missing.
            let _ = connection.find_again(false);
        }
        connection.cover(&request);
        if let Request::Follow { cut, .. } = &request {
            connection.is_in_force(cut);
        }
        let change = if let Request::Act(act) = &request {
            connection.remember_script(act);
            UndoableChange::of(act, connection.has_patroni())
        } else {
            None
        };
        if let Some((change, true)) = &change {
            lock(&connection.changes).entry(change.clone()).or_insert(false);
        }
        let ends_the_run = matches!(request, Request::EndClients | Request::EndWatch { .. });
        let answer = match connection.session().ask(request, stop) {
            // The record says that the host is down, or that it was not seen.
            Err(_) if ends_the_run && connection.may_be_fenced() && !self.answers() => {
                connection.session().give_up();
                connection.session().stays_lost();
                Answer::Done
            }
            answer => answer?,
        };
        if let Some((change, false)) = &change {
            lock(&connection.changes).remove(change);
        }
        if let Answer::Cut(cut) = &answer {
            lock(&connection.cuts).insert(cut.id.clone(), HostCut::of(cut));
        }
        Ok(answer)
    }
}
