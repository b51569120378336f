//! The agent of another host, also after a reboot of the host or the end of the agent.

mod absence;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use super::{
    change::UndoableChange,
    kubernetes::Duty,
    members::Connected,
    session::{Order, Session},
};
use absence::Absence;
use netsplit_model::{
    agent::{
        ActionOutcome, ActionRequest, Agent, Answer, LinkChange, LinkRequest, Operation, PutBack,
        RefusalReason, Refused, Request, Reservation, StopCheck, TO_THE_END, Watching,
    },
    causes::in_a_line,
    clients::ClientsOrder,
    clock::BootInstant,
    cluster::{Inventory, Server, SshHost, Target},
    cut::{CutId, CutStatus},
    events::{ClockOffset, Event, EventSink, LeftBehind, Reverted, Source, Trouble},
    lock,
};

/// How long a host that reboots may take to answer a connection.
const ATTEMPT: Duration = Duration::from_secs(3);

/// How long the controller waits between two attempts.
const PAUSE: Duration = Duration::from_millis(500);

/// How long a server may take to start again at the end of a run.
const START: Duration = Duration::from_secs(20);

/// How long a host may take to boot after an unexpected reset. The firmware of a server may need ten minutes.
const LONGEST_BOOT: Duration = Duration::from_mins(15);

/// The connection to the agent of another host. Dropping it ends the session, and waits until the agent has undone everything.
pub struct Remote {
    connection: Arc<Connection>,
    /// Connects again after a reset of the host or the end of the agent.
    keeper: Option<JoinHandle<()>>,
}

struct Connection {
    order: Order,
    session: Mutex<Arc<Session>>,
    /// Held while a new session is opened after the old one was lost.
    opening: Mutex<()>,
    /// The purpose of the agent's watch, if it watches.
    watching: Mutex<Option<Watching>>,
    /// The clients that run on the host beside `app`, if any do.
    clients: Mutex<Option<ClientsOrder>>,
    /// The commands that the agent runs again and again, if there are any.
    repeated: Mutex<Option<Request>>,
    /// The last addresses of the pods, if one has moved.
    moved: Mutex<Option<Request>>,
    /// The run for which the host is reserved, if it is.
    reserved: Mutex<Option<Reservation>>,
    /// Whether the controller watches for a live view, not for the record of a run.
    is_live_view: AtomicBool,
    /// The cuts in force on the host, with the ends of their leases and their nodes.
    cuts: Mutex<BTreeMap<CutId, (BootInstant, Vec<String>)>>,
    /// What actions changed, and whether the agent that had to undo it has ended.
    changes: Mutex<BTreeMap<UndoableChange, bool>>,
    absence: Mutex<Absence>,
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

    /// Does the same, to watch the cluster if one is given. Gives up if the host does not accept the connection within `patience`.
    pub fn connect_within(
        patience: Duration,
        host: &SshHost,
        cluster: Option<Inventory>,
        events: EventSink,
    ) -> Result<Self, Refused> {
        let order =
            Order { host: Target::Ssh(host.clone()), duty: None, runs: cluster.is_some(), cluster, events };
        Self::open(order, Some(patience))
    }

    pub(crate) fn open(order: Order, patience: Option<Duration>) -> Result<Self, Refused> {
        let runs = order.runs;
        let session = Session::open(&order, patience)?;
        let connection = Arc::new(Connection::new(order, session));
        let keeper = runs.then(|| {
            let connection = Arc::clone(&connection);
            thread::spawn(move || connection.keep())
        });
        Ok(Self { connection, keeper })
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

    fn way_in(&self) -> Vec<(SocketAddr, SocketAddr)> {
        self.connection.session().hello.way_in.clone()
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
    fn new(order: Order, session: Session) -> Self {
        Self {
            order,
            session: Mutex::new(Arc::new(session)),
            opening: Mutex::default(),
            watching: Mutex::default(),
            clients: Mutex::default(),
            repeated: Mutex::default(),
            moved: Mutex::default(),
            reserved: Mutex::default(),
            is_live_view: AtomicBool::new(false),
            cuts: Mutex::default(),
            changes: Mutex::default(),
            absence: Mutex::default(),
            over: AtomicBool::new(false),
        }
    }

    fn has_patroni(&self) -> bool {
        self.order.cluster.as_ref().is_none_or(|cluster| cluster.system.is_none())
    }

    fn session(&self) -> Arc<Session> {
        Arc::clone(&lock(&self.session))
    }

    /// Replaces the session, and records why the old one ended. If the host has booted since, it was reset, and its servers ended.
    /// Otherwise only the agent has ended, and the host was not watched. Returns that in words.
    fn replace(&self, new: Session) -> String {
        let old = self.session();
        let was_reset = new.hello.boot != old.hello.boot;
        if !was_reset {
            // The old agent may be alive. At the end of its connection, it would revert the run's cuts and undo its actions.
            let _ = new.ask(Request::KillAgent(old.hello.process), TO_THE_END);
        }
        old.give_up();
        // While the API server was away, a pod's container may have run for any time.
        let absence = std::mem::take(&mut *lock(&self.absence));
        let is_known_down = was_reset && !absence.was_unreachable;
        let lost = old.lost_since();
        let since = if is_known_down { old.was_reset() } else { old.stays_lost() };
        if let Some(since) = since.filter(|_| is_known_down && self.order.duty.is_some()) {
            old.may_run_since(absence.down_until(since));
        }
        let why = was_reset.then(|| self.why_cuts_ended(&old, &new));
        *lock(&self.session) = Arc::new(new);
        self.end_cuts(why, since.or(lost).unwrap_or_else(BootInstant::now));
        let what = if let Some(why) = why {
            self.reset_in_words(why).to_owned()
        } else {
            let seconds = since.map(|since| BootInstant::now().since(since).as_secs_f64());
            let span = seconds.map(|seconds| format!(" for {seconds:.1} s")).unwrap_or_default();
            format!("was not watched{span}")
        };
        let mut changes = lock(&self.changes);
        if was_reset {
            // The host starts its servers when it boots, and so does a container.
            changes.retain(|change, _| *change == UndoableChange::Maintenance);
        }
        // The new agent does not know what the old one had to undo.
        changes.values_mut().for_each(|is_orphaned| *is_orphaned = true);
        what
    }

    fn call<T>(&self, request: Request) -> Result<T, Refused>
    where
        Answer: TryInto<T>,
    {
        let session = self.session();
        let agent: &dyn Agent = &*session;
        agent.call(request, TO_THE_END)
    }

    fn open_again(
        &self,
        limit: Duration,
        stop: &StopCheck<'_>,
        is_new: impl Fn(&Session) -> bool,
    ) -> Result<Duration, Refused> {
        let _opening = lock(&self.opening);
        let old = self.session();
        let began = Instant::now();
        loop {
            thread::sleep(PAUSE);
            if stop() {
                return Err(Refused::of(RefusalReason::Interrupted, "interrupted".to_owned()));
            }
            // While the old connection lasts, the host has not gone down. Later it may still go down, or not be up yet.
            let opened = (!old.is_up()).then(|| Session::open(&self.order, Some(ATTEMPT)));
            let why = match opened {
                Some(Ok(session)) if is_new(&session) => {
                    self.replace(session);
                    break;
                }
                Some(Err(refused)) => Some(Box::new(refused)),
                _ => None,
            };
            if began.elapsed() > limit {
                let said = format!(
                    "{} is not back after {} s: if it needs longer to boot, write a longer `timeout` in the step",
                    self.order.host.host_name(),
                    limit.as_secs()
                );
                return Err(Refused { reason: RefusalReason::Host, said, cause: why });
            }
        }
        self.watch_again()?;
        Ok(began.elapsed())
    }

    /// Lets a new agent watch the host as the old one did, and reserve it.
    fn watch_again(&self) -> Result<(), Refused> {
        let run = lock(&self.reserved).clone();
        if let Some(refused) = run.and_then(|run| self.session().ask(Request::Reserve(run), TO_THE_END).err())
        {
            // The other hosts are still reserved.
            tracing::debug!(refused = in_a_line(&refused), "{} is no longer reserved", self.order.host);
        }
        // The lock is held meanwhile, so that these addresses cannot overtake newer ones.
        if let Some(moved) = &*lock(&self.moved) {
            self.session().ask(moved.clone(), TO_THE_END)?;
        }
        let whom = *lock(&self.watching);
        let clients = lock(&self.clients).as_mut().map(|order| {
            order.restarts += 1;
            order.clone()
        });
        let repeated = whom.and(lock(&self.repeated).clone());
        let mut requests =
            whom.map(Request::Watch).into_iter().chain(clients.map(Request::StartClients)).chain(repeated);
        requests.try_for_each(|request| self.session().ask(request, TO_THE_END).map(drop))
    }

    /// Connects again whenever the connection has ended by itself, until the run is over. For example, a watchdog may have reset the host.
    fn keep(&self) {
        let mut lost_since = None;
        while !self.over.load(Ordering::Relaxed) {
            // The end of the run wakes it.
            thread::park_timeout(PAUSE);
            if !self.session().is_lost() {
                lost_since = None;
                continue;
            }
            if self.is_live_view.load(Ordering::Relaxed) {
                // A live view shows at once that the host is not seen, and itself asks for the host again. The record of a run waits until
                // it is known whether the host was reset.
                self.session().stays_lost();
                continue;
            }
            let since = *lost_since.get_or_insert_with(Instant::now);
            if self.find_again(false).is_err() && since.elapsed() > LONGEST_BOOT {
                self.session().stays_lost();
            }
        }
    }

    /// Opens a new session if the old one has ended or the host was reset, and watches the host again. The record says what happened.
    ///
    /// An agent that is only silent keeps its place, because it still watches the host. With `replaces_silent`, another agent takes its place,
    /// because its process may be stopped.
    fn find_again(&self, replaces_silent: bool) -> Result<(), Refused> {
        let _opening = lock(&self.opening);
        let old = self.session();
        if old.answers() {
            return Ok(());
        }
        let new =
            Session::open(&self.order, Some(ATTEMPT)).map_err(|refused| self.why_absent(&old, refused))?;
        // TCP may notice only minutes after a reset that the old connection has ended.
        let was_reset = new.hello.boot != old.hello.boot;
        if !was_reset && !old.has_ended() && !replaces_silent {
            return Ok(());
        }
        let what = self.replace(new);
        self.leave_out_client();
        let now = match self.watch_again() {
            Ok(()) => "it is watched again".to_owned(),
            Err(refused) => format!("it cannot be watched again: {}", in_a_line(&refused)),
        };
        // The agent that watches a pod says what has happened to it.
        if self.order.duty == Some(Duty::Cut) {
            return Ok(());
        }
        let (host, events) = (self.order.host.host_name(), &self.order.events);
        events.send(Event::now(None, Source::Agent, None, Trouble(format!("{host} {what}; {now}"))));
        Ok(())
    }

    /// If the client of a run wrote from this host, the next watch starts no client. A new client would have a table of its own, and the
    /// run would not look for the rows of the first one.
    fn leave_out_client(&self) {
        let mut watching = lock(&self.watching);
        if *watching == Some(Watching::Run)
            && self.order.cluster.as_ref().is_some_and(|cluster| cluster.is_written_from(&self.order.host))
        {
            *watching = Some(Watching::Live { writes: false });
            *lock(&self.clients) = None;
        }
    }

    /// Records which cuts on the host ended with the agent at this moment: all, if there is a reason such as a reset. Otherwise the agent has
    /// reverted them, unless it was killed. The runner records the ends of leases.
    fn end_cuts(&self, why: Option<&str>, at: BootInstant) {
        if lock(&self.cuts).is_empty() {
            return;
        }
        let left = if why.is_some() { Ok(Vec::new()) } else { self.call::<Vec<CutStatus>>(Request::Status) };
        let Ok(left) = left else { return };
        let is_gone = |id: &CutId| left.iter().all(|cut| cut.id != *id);
        let why = why.unwrap_or(Reverted::REVERT);
        let mut cuts = lock(&self.cuts);
        let gone = cuts.extract_if(.., |id, _| is_gone(id));
        for (id, (_, nodes)) in gone.filter(|(_, (deadline, _))| at < *deadline) {
            for node in nodes {
                let reverted = Reverted { cut: id.to_string(), why: why.to_owned(), rules: Vec::new() };
                self.order.events.send(Event::now(Some(&node), Source::Cut, None, reverted).seen_at(at));
            }
        }
    }

    /// Asks the agent to revert or to undo something. If it does not answer, asks another one.
    fn insist<T>(&self, request: &Request) -> Result<T, Refused>
    where
        Answer: TryInto<T>,
    {
        self.find_again(true)?;
        self.call(request.clone()).or_else(|refused| {
            if self.session().answers() {
                return Err(refused);
            }
            self.find_again(true)?;
            self.call(request.clone())
        })
    }

    /// Ends a cut on the host.
    fn revert(&self, id: &CutId) -> Result<Vec<CutStatus>, Refused> {
        let ended = self.insist(&Request::Revert(id.clone())).map_err(|refused| {
            let has_ended = lock(&self.absence).is_gone && !lock(&self.cuts).contains_key(id);
            if has_ended { Refused { reason: RefusalReason::NoSuchCut, ..refused } } else { refused }
        });
        if ended.as_ref().err().is_none_or(|refused| refused.reason == RefusalReason::NoSuchCut) {
            lock(&self.cuts).remove(id);
        }
        ended
    }

    /// Undoes what actions changed. If their agent has ended before it could do so, the present one does.
    fn put_back(&self) -> PutBack {
        let undone = self.insist::<PutBack>(&Request::PutBack);
        let mut changes = std::mem::take(&mut *lock(&self.changes));
        let mut all = match undone {
            Ok(undone) => {
                changes.retain(|_, is_orphaned| *is_orphaned);
                undone
            }
            Err(refused) if refused.reason == RefusalReason::Reset => {
                // If the host was reset, it starts its servers when it boots. Any host can switch maintenance mode off.
                let servers = changes.extract_if(.., |change, _| *change != UndoableChange::Maintenance);
                *lock(&self.changes) = servers.collect();
                PutBack { unknown: Some(refused), ..PutBack::default() }
            }
            Err(_) => PutBack::default(),
        };
        // Patroni needs its etcd, so it comes later.
        for change in changes.into_keys().rev() {
            match self.undo(change) {
                Ok(done) => all.done.push(done),
                Err(left) => all.failed.push(left),
            }
        }
        all
    }

    /// Undoes what another agent has done: brings a link up, makes a server go on, or starts it.
    fn undo(&self, change: UndoableChange) -> Result<String, LeftBehind> {
        let Order { host, cluster, .. } = &self.order;
        if let UndoableChange::Link(node, interface) = change {
            let operation =
                Operation::Link(LinkRequest { interface, change: LinkChange::Up, ssh: Vec::new() });
            let act = ActionRequest { node: Some(node.clone()), timeout: START, operation };
            let undone = self.call::<ActionOutcome>(Request::Act(act));
            return undone.map(|outcome| outcome.said).map_err(|refused| LeftBehind {
                what: format!("a link may still be down: {}", in_a_line(&refused)),
                node: Some(node),
                command: format!("netsplit revert --all --on {host}"),
            });
        }
        let UndoableChange::Server(node, server) = change else {
            // The whole cluster has this mode, so `Fleet` lets any host switch it off.
            let what = format!(
                "maintenance mode may still be on, because the connection to {} was lost",
                host.host_name()
            );
            let scope = cluster.as_ref().map(|cluster| cluster.scope.as_str()).unwrap_or_default();
            return Err(LeftBehind::in_maintenance(what, scope));
        };
        let ask = |operation| {
            let act = ActionRequest { node: Some(node.clone()), timeout: START, operation };
            self.call::<ActionOutcome>(Request::Act(act)).map(|outcome| outcome.said)
        };
        let undone = match ask(Operation::Resume(server)) {
            // Patroni starts PostgreSQL.
            Err(_) if server != Server::Postgres || !self.has_patroni() => ask(Operation::Start(server)),
            resumed => resumed,
        };
        undone.map_err(|refused| LeftBehind {
            what: format!("{server} may still be stopped: {}", in_a_line(&refused)),
            command: match cluster
                .clone()
                .map(Inventory::spelled_out)
                .as_ref()
                .and_then(|cluster| cluster.machine(&node))
            {
                Some(known) if !known.leaves_to_manager(server) => {
                    format!("systemctl restart {}", known.unit(server))
                }
                _ => "pkill -CONT postgres".to_owned(),
            },
            node: Some(node),
        })
    }
}

impl Agent for Remote {
    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let connection = &self.connection;
        match &request {
            Request::Watch(whom) => {
                connection.is_live_view.store(matches!(whom, Watching::Live { .. }), Ordering::Relaxed);
                *lock(&connection.watching) = Some(*whom);
            }
            Request::StartClients(order) => *lock(&connection.clients) = Some(order.clone()),
            Request::Repeat(_) => *lock(&connection.repeated) = Some(request.clone()),
            Request::Moved(_) => *lock(&connection.moved) = Some(request.clone()),
            Request::EndClients => *lock(&connection.clients) = None,
            Request::EndWatch { .. } => *lock(&connection.watching) = None,
            Request::Reserve(run) => *lock(&connection.reserved) = Some(run.clone()),
            Request::PutBack => return Ok(Answer::PutBack(connection.put_back())),
            Request::Revert(id) => return connection.revert(id).map(Answer::Parts),
            _ => {}
        }
        let needs_an_agent = matches!(
            request,
            Request::RevertAll { .. }
                | Request::Status
                | Request::Act(_)
                | Request::Prepare(_)
                | Request::PrepareIfFree(_)
        );
        if needs_an_agent {
            connection.find_again(false)?;
        }
        let change = if let Request::Act(act) = &request {
            UndoableChange::of(act, connection.has_patroni())
        } else {
            None
        };
        if let Some((change, true)) = &change {
            lock(&connection.changes).entry(change.clone()).or_insert(false);
        }
        let answer = connection.session().ask(request, stop)?;
        if let Some((change, false)) = &change {
            lock(&connection.changes).remove(change);
        }
        if let Answer::Cut(cut) = &answer {
            let nodes = cut.nodes.iter().map(|status| status.node.clone()).collect();
            lock(&connection.cuts).insert(cut.id.clone(), (cut.deadline, nodes));
        }
        Ok(answer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::session::tests::{order, session};
    use netsplit_model::events::InsideState;

    #[test]
    fn postgresql_ended_if_its_host_was_reset_and_is_unseen_if_only_the_connection_was_lost() {
        let unseen = || InsideState::Unseen { unseen: "the connection to db1 was lost".to_owned() };
        let (in_force, lease) = (CutStatus::sample(), Duration::from_mins(1));
        // The old agent is killed first.
        let left = |cuts| vec![Answer::Done, Answer::Parts(cuts)];
        for (boot, answers, lease, state, why) in [
            ("second", Vec::new(), lease, InsideState::Silent, Some(Reverted::RESET)),
            ("second", Vec::new(), Duration::ZERO, InsideState::Silent, None),
            // The old agent has reverted the cut, or has not.
            ("first", left(Vec::new()), lease, unseen(), Some(Reverted::REVERT)),
            ("first", left(vec![in_force.clone()]), lease, unseen(), None),
        ] {
            let (order, recorded) = order();
            let old = session(&order, "first", Vec::new());
            let connection = Connection::new(order, old);
            let cut = (BootInstant::now() + lease, vec!["pg1".to_owned()]);
            lock(&connection.cuts).insert(in_force.id.clone(), cut);
            let watch = connection.session().ask(Request::Watch(Watching::Run), TO_THE_END);
            assert!(watch.is_err(), "the agent has ended");
            let new = session(&connection.order, boot, answers);
            connection.replace(new);
            let events: Vec<_> = recorded.try_iter().collect();
            let seen: Vec<_> = events.iter().filter(|event| event.after::<InsideState>().is_some()).collect();
            assert!(seen.len() == 1 && seen[0].after() == Some(&state), "{seen:?}");
            let ended =
                events.iter().find_map(|event| Some((event.boot_ns, &*event.after::<Reverted>()?.why)));
            assert_eq!(ended, why.map(|why| (seen[0].boot_ns, why)), "the cut ended at the same moment");
        }
    }
}
