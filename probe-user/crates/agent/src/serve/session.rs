//! The agent's end of the session with a controller.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    io::{self, BufRead, Write},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc, Condvar, Mutex, OnceLock,
        atomic::{AtomicBool, Ordering},
        mpsc::Sender,
    },
    thread,
    time::{Duration, Instant},
};

use super::{
    door::{self, Passage},
    outbox::Outbox,
};
use crate::Local;
use netsplit_base::threads::lock;
use netsplit_host::{Kubelet, ServiceManager, Systemd, call_this_host, check_whereabouts, is_own, pod};
use netsplit_node::act::Presence;
use netsplit_protocol::{
    agent::{Agent, Answer, RefusalReason, Refused, Request, Reservation, Watching},
    events::EventSink,
    wire::{FromAgent, GRACE, ToAgent},
};
use netsplit_spec::cluster::{Inventory, SshHost, Target};

/// How long the end of a session waits for requests that are under way, and for the controller to read.
const END_TIMEOUT: Duration = Duration::from_secs(10);

/// A controller that runs is never silent for this long.
const HEARTBEAT: Duration = Duration::from_secs(5);

/// How many numbers of requests the agent remembers. A controller repeats only requests for which it still waits.
const MOST_NUMBERS: usize = 10_000;

pub(super) struct Session {
    /// The process, as the agent's first line names it.
    process: (u32, u64),
    pub(super) outbox: Arc<Outbox>,
    agent: OnceLock<Local>,
    /// Set if the agent watches a cluster and acts on it.
    presence: OnceLock<Presence>,
    /// The numbers of the last requests.
    asked: Mutex<BTreeSet<u64>>,
    /// The requests that are under way, each with a flag that stops it.
    under_way: Mutex<BTreeMap<u64, Arc<AtomicBool>>>,
    one_done: Condvar,
    last_message: Mutex<Instant>,
    /// Gets a message when the newest connection has ended.
    end: Sender<()>,
    ends: AtomicBool,
    /// Whether its observers or clients work for the record of a run.
    records: AtomicBool,
    /// Held while the faults end.
    undoing: Mutex<()>,
}

impl Session {
    pub(super) fn new(process: (u32, u64), end: Sender<()>) -> Self {
        Self {
            process,
            outbox: Arc::default(),
            agent: OnceLock::new(),
            presence: OnceLock::new(),
            asked: Mutex::default(),
            under_way: Mutex::default(),
            one_done: Condvar::new(),
            last_message: Mutex::new(Instant::now()),
            end,
            ends: AtomicBool::new(false),
            records: AtomicBool::new(false),
            undoing: Mutex::default(),
        }
    }

    /// Speaks with the controller over this connection from now on. What arrives on earlier ones no longer counts, nor does their end.
    pub(super) fn attend(
        self: &Arc<Self>,
        input: impl BufRead + Send + 'static,
        mut output: impl Write + Send + 'static,
    ) {
        let connection = self.outbox.connect();
        let session = Arc::clone(self);
        thread::spawn(move || {
            if let Err(error) = session.outbox.write_to(connection, &mut output) {
                tracing::debug!(%error, "the controller no longer listens");
            }
            session.has_ended(connection);
        });
        let session = Arc::clone(self);
        thread::spawn(move || {
            if let Err(error) = session.listen(connection, input)
                && session.outbox.is_newest(connection)
            {
                tracing::error!("the session ends: {error}");
            }
            session.has_ended(connection);
        });
    }

    /// Ends the faults at once, because the controller may be dead. The observers and clients of a run wait for a new connection.
    fn has_ended(&self, connection: u64) {
        if self.outbox.is_newest(connection) && self.records.load(Ordering::Relaxed) {
            let undoing = lock(&self.undoing);
            // The reader and the writer both come here. The second must leave the faults of a new connection alone.
            if let Some(agent) = self.agent.get().filter(|_| self.outbox.is_newest(connection)) {
                self.stop_requests();
                agent.end_faults();
            }
            drop(undoing);
            thread::sleep(GRACE);
        }
        if self.outbox.is_newest(connection) {
            let _ = self.end.send(());
        }
    }

    /// Handles the controller's lines until its end closes, or a newer connection takes over.
    fn listen(self: &Arc<Self>, connection: u64, input: impl BufRead) -> io::Result<()> {
        let lines = input.lines().take_while(|_| self.outbox.is_newest(connection));
        let mut lines = lines.inspect(|_| *lock(&self.last_message) = Instant::now());
        while let Some(line) = lines.next() {
            match serde_json::from_str(&line?)? {
                ToAgent::Join(process) => match Passage::to(process) {
                    Ok((passage, joined)) => {
                        self.outbox.push(FromAgent::Join(joined));
                        // The earlier agent sends nothing before it has got a line, so no other line overtakes this one.
                        passage.pass_on(lines, io::stdout(), self.end.clone());
                        return Ok(());
                    }
                    Err(why) => self.outbox.push(FromAgent::Join(why)),
                },
                ToAgent::Time(number) => self.outbox.tell_time(number),
                ToAgent::Got(number) => self.outbox.forget(number),
                ToAgent::Open { own, cluster, runs, controller } => {
                    let opened = self.open(own, cluster.map(|cluster| *cluster), runs.then_some(controller));
                    self.outbox.push(FromAgent::Answer(0, Box::new(opened.map(|()| Answer::Done))));
                }
                ToAgent::Ask(number, request) => self.ask(number, *request),
                ToAgent::Stop(number) => {
                    if let Some(stop) = lock(&self.under_way).get(&number) {
                        stop.store(true, Ordering::Relaxed);
                    }
                }
            }
        }
        Ok(())
    }

    /// Opens the session. With a run, the agent watches the cluster and acts on it.
    fn open(
        self: &Arc<Self>,
        own: SshHost,
        cluster: Option<Inventory>,
        run: Option<Reservation>,
    ) -> Result<(), Refused> {
        let refuse = |said: String| Refused::of(RefusalReason::Request, said);
        // A pod has its name already, and the API server knows its address.
        if !pod::is_in_pod() {
            call_this_host(Target::Ssh(own))
                .map_err(|other| refuse(format!("the session has another name than {other}")))?;
            let nodes = cluster.iter().flat_map(Inventory::machines);
            check_whereabouts(nodes.filter(|node| is_own(&node.transport)))
                .map_err(|error| refuse(error.to_string()))?;
        }
        let outbox = Arc::clone(&self.outbox);
        let events = EventSink::to(move |event| outbox.push_event(event));
        let agent = match cluster.zip(run) {
            Some((cluster, run)) => {
                self.presence.get_or_init(|| Presence::new(run, &cluster));
                self.outlast_connections();
                let services: Option<Arc<dyn ServiceManager>> = if pod::is_in_pod() {
                    Some(Arc::new(Kubelet))
                } else {
                    Systemd::of_this_host().map(|services| Arc::new(services) as _)
                };
                Local::of(cluster, services, events)
            }
            None => Local::without_cluster(events),
        };
        self.agent.set(agent).map_err(|_| refuse("the session is open already".to_owned()))
    }

    /// Lets the session go on over each connection that a later agent of the controller passes on.
    pub(super) fn outlast_connections(self: &Arc<Self>) {
        self.outbox.keep_sent_lines();
        if let Err(error) = door::open(self.process, Arc::clone(self)) {
            tracing::warn!(%error, "if the connection is lost, the events that wait here are lost, too");
        }
    }

    /// Returns whether the session has begun to end.
    pub(super) fn ends(&self) -> bool {
        self.ends.load(Ordering::Relaxed)
    }

    /// Sends a sign of life, and notes for other commands how long the controller has been silent. Returns that time.
    pub(super) fn show_life(&self) -> Duration {
        self.outbox.tell_alive();
        let silence = lock(&self.last_message).elapsed();
        if let Some(presence) = self.presence.get() {
            presence.heard(silence);
        }
        silence
    }

    /// Carries out a request on a thread of its own, unless it has arrived before. A session that ends begins nothing more.
    fn ask(self: &Arc<Self>, number: u64, request: Request) {
        let mut asked = lock(&self.asked);
        if self.ends() || !asked.insert(number) {
            return;
        }
        if asked.len() > MOST_NUMBERS {
            asked.pop_first();
        }
        drop(asked);
        match request {
            Request::Watch(Watching::Run) | Request::StartClients(_) => {
                self.records.store(true, Ordering::Relaxed);
            }
            Request::EndWatch { .. } => self.records.store(false, Ordering::Relaxed),
            _ => {}
        }
        let stop = Arc::new(AtomicBool::new(false));
        lock(&self.under_way).insert(number, Arc::clone(&stop));
        let session = Arc::clone(self);
        thread::spawn(move || {
            let leave_nothing = matches!(request, Request::RevertAll { .. });
            let carried_out = catch_unwind(AssertUnwindSafe(|| session.carry_out(request, &stop)));
            let answer = carried_out.unwrap_or_else(|_| {
                Err(Refused::of(
                    RefusalReason::Host,
                    "the agent failed unexpectedly; its stderr says why".to_owned(),
                ))
            });
            if leave_nothing {
                remove_own_file();
            }
            session.outbox.push(FromAgent::Answer(number, Box::new(answer)));
            lock(&session.under_way).remove(&number);
            session.one_done.notify_all();
        });
    }

    fn carry_out(&self, request: Request, stop: &AtomicBool) -> Result<Answer, Refused> {
        let not_open = || Refused::of(RefusalReason::Request, "the session is not open yet".to_owned());
        let agent = self.agent.get().ok_or_else(not_open)?;
        if let (Request::Prepare(..) | Request::Act(_), Some(presence)) = (&request, self.presence.get()) {
            presence.may_change()?;
        }
        agent.ask(request, &|| stop.load(Ordering::Relaxed))
    }

    fn stop_requests(&self) {
        let under_way = lock(&self.under_way);
        under_way.values().for_each(|stop| stop.store(true, Ordering::Relaxed));
        let waited =
            self.one_done.wait_timeout_while(under_way, END_TIMEOUT, |under_way| !under_way.is_empty());
        drop(waited);
    }

    /// Stops what is under way, undoes what the session did, and sends the last lines.
    pub(super) fn end(&self) {
        self.ends.store(true, Ordering::Relaxed);
        let goes_on = self.records.load(Ordering::Relaxed) && lock(&self.last_message).elapsed() < HEARTBEAT;
        let _undoing = lock(&self.undoing);
        self.stop_requests();
        if let Some(agent) = self.agent.get() {
            agent.end(goes_on);
        }
        if let Some(presence) = self.presence.get() {
            presence.end();
        }
        // If the controller no longer reads, the last lines are lost.
        self.outbox.close(END_TIMEOUT);
    }
}

/// Removes this program's file if a controller copied it here. Part of `revert --all`, which leaves nothing behind.
fn remove_own_file() {
    let Ok(file) = env::current_exe() else { return };
    // The file of a package has the plain name.
    let is_copy = file.file_name().is_some_and(|name| name.to_string_lossy().starts_with("netsplit-agent-"));
    // In a pod, it ends with its ephemeral container.
    if is_copy && !pod::is_in_pod() && fs::remove_file(&file).is_ok() {
        // The folder is not removed if it has the file of another version.
        let _ = file.parent().map(fs::remove_dir);
    }
}
