//! Serves a controller on another host over standard input and output, as `netsplit_model::wire` says.
//!
//! **Invariant: what the agent did for a session ends with it.** A session ends when the controller's end closes, when the
//! agent is asked to end (SIGTERM, SIGINT, SIGHUP), or after a long silence. If the agent is killed, the kernel ends its cuts with
//! their leases.

mod outbox;

use std::{
    collections::BTreeMap,
    env, fs,
    io::{self, BufRead, Write},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc, Condvar, Mutex, OnceLock,
        atomic::{AtomicBool, Ordering},
        mpsc::{self, RecvTimeoutError, Sender},
    },
    thread,
    time::{Duration, Instant},
};

use tokio::signal::unix::{SignalKind, signal};

use crate::{
    Local, ServiceManager,
    act::{Kubelet, Presence, Systemd},
    backend::{HostId, drop_unneeded_capabilities, missing_capabilities},
    cut::own_connections,
    host::{begin_of, block_on, call_this_host, check_whereabouts, is_own, pod},
};
use netsplit_model::{
    agent::{Agent, Answer, RefusalReason, Refused, Request, Reservation},
    cluster::{Inventory, SshHost, Target},
    events::EventSink,
    lock,
    wire::{FromAgent, Hello, PROTOCOL, PodOrder, ToAgent},
};
use outbox::Outbox;

/// A controller asks for the time every few seconds. After this silence it is gone, even if no end of the connection has arrived.
const LONGEST_SILENCE: Duration = Duration::from_mins(10);

/// How often the agent looks whether the controller is silent, and notes that for other commands.
const GLANCE: Duration = Duration::from_millis(500);

/// How long the end of a session waits for requests that are under way.
const PATIENCE: Duration = Duration::from_secs(10);

/// Does what [`serve`] does, in an ephemeral container. `order` is a [`PodOrder`] in JSON.
pub fn serve_in_pod(order: &str) -> io::Result<()> {
    let order: PodOrder = serde_json::from_str(order)?;
    // The kernel lets root look at another process of root only if it has all capabilities of that process.
    if order.enters.is_none() {
        drop_unneeded_capabilities();
    }
    pod::settle(order)?;
    serve()
}

/// Serves one session, and returns after everything that it did has ended.
pub fn serve() -> io::Result<()> {
    // The agent of a pod has decided that before it started a thread.
    if !pod::is_in_pod() {
        drop_unneeded_capabilities();
    }
    writeln!(io::stdout(), "{}", serde_json::to_string(&hello())?)?;
    let session = Arc::new(Session::default());
    let (end, ended) = mpsc::channel();
    let (written, all_written) = mpsc::channel::<()>();
    thread::spawn({
        let (session, end) = (Arc::clone(&session), end.clone());
        move || {
            if let Err(error) = session.outbox.write_to(&mut io::stdout()) {
                tracing::debug!(%error, "the controller no longer listens");
            }
            drop(written);
            let _ = end.send(());
        }
    });
    thread::spawn({
        let (session, end) = (Arc::clone(&session), end.clone());
        move || {
            if let Err(error) = session.listen(io::stdin().lock()) {
                tracing::error!("the session ends: {error}");
            }
            let _ = end.send(());
        }
    });
    thread::spawn(move || wait_for_signal(&end));
    while ended.recv_timeout(GLANCE) == Err(RecvTimeoutError::Timeout) {
        let silence = lock(&session.last_message).elapsed();
        if let Some(presence) = session.presence.get() {
            presence.heard(silence);
        }
        if silence > LONGEST_SILENCE {
            tracing::error!("the controller has been silent for {} minutes", LONGEST_SILENCE.as_secs() / 60);
            break;
        }
    }
    session.end();
    session.outbox.close();
    // If the controller no longer reads, the last answers are lost.
    let _ = all_written.recv_timeout(PATIENCE);
    Ok(())
}

fn hello() -> Hello {
    let system = rustix::system::uname();
    let pid = std::process::id();
    Hello {
        protocol: PROTOCOL,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        host: system.nodename().to_string_lossy().into_owned(),
        uid: rustix::process::geteuid().as_raw(),
        kernel: system.release().to_string_lossy().into_owned(),
        boot: boot(),
        process: (pid, begin_of(pid).unwrap_or_default()),
        way_in: own_connections(),
        missing: missing_capabilities().into_iter().map(str::to_owned).collect(),
    }
}

/// Returns what distinguishes this boot of this host from all others: the random id of the kernel's boot, the PID namespace, and the start
/// time of the first process there. A container boots without its kernel.
pub fn boot() -> String {
    let kernel = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    // A pod keeps its network namespace when its containers end.
    let started =
        begin_of(1).filter(|_| !pod::is_in_pod()).map(|ticks| ticks.to_string()).unwrap_or_default();
    format!("{}/{}/{started}", kernel.trim(), HostId::own().0)
}

/// Waits until the process is asked to end.
fn wait_for_signal(end: &Sender<()>) {
    let asked = block_on(async {
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut hang_up = signal(SignalKind::hangup())?;
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
            _ = hang_up.recv() => {}
        }
        Ok(())
    });
    match asked.flatten() {
        Ok(()) => drop(end.send(())),
        Err(error) => tracing::warn!(%error, "if the agent is asked to end, only the leases end its cuts"),
    }
}

/// The agent's end of the session with a controller.
struct Session {
    outbox: Arc<Outbox>,
    agent: OnceLock<Local>,
    /// Set if the agent watches a cluster and acts on it.
    presence: OnceLock<Presence>,
    /// The requests that are under way, each with a flag that stops it.
    under_way: Mutex<BTreeMap<u64, Arc<AtomicBool>>>,
    one_done: Condvar,
    last_message: Mutex<Instant>,
}

impl Default for Session {
    fn default() -> Self {
        Self {
            outbox: Arc::default(),
            agent: OnceLock::new(),
            presence: OnceLock::new(),
            under_way: Mutex::default(),
            one_done: Condvar::new(),
            last_message: Mutex::new(Instant::now()),
        }
    }
}

impl Session {
    /// Handles the controller's lines until its end closes.
    fn listen(self: &Arc<Self>, input: impl BufRead) -> io::Result<()> {
        for line in input.lines() {
            let message = serde_json::from_str(&line?)?;
            *lock(&self.last_message) = Instant::now();
            match message {
                ToAgent::Time(number) => self.outbox.tell_time(number),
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
        &self,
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

    /// Carries out a request on a thread of its own.
    fn ask(self: &Arc<Self>, number: u64, request: Request) {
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
        if let (Request::Prepare(_) | Request::PrepareIfFree(_) | Request::Act(_), Some(presence)) =
            (&request, self.presence.get())
        {
            presence.may_change()?;
        }
        agent.ask(request, &|| stop.load(Ordering::Relaxed))
    }

    /// Stops what is under way, and undoes what the session did.
    fn end(&self) {
        let under_way = lock(&self.under_way);
        under_way.values().for_each(|stop| stop.store(true, Ordering::Relaxed));
        let waited = self.one_done.wait_timeout_while(under_way, PATIENCE, |under_way| !under_way.is_empty());
        drop(waited);
        if let Some(agent) = self.agent.get() {
            agent.end();
        }
        if let Some(presence) = self.presence.get() {
            presence.end();
        }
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
