//! A session with the agent of another host.
//!
//! Each host has its own boot clock. Instants are converted where messages are written and read, so all instants on this side are
//! of this host's clock.

mod listener;
mod loss;

use std::{
    collections::{BTreeMap, BTreeSet},
    env,
    io::Write,
    process::{Child, ChildStdin},
    sync::{
        Arc, LazyLock, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
        mpsc::{self, Receiver, RecvTimeoutError, Sender},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rustix::process::{Pid, Signal, kill_process};

use super::{
    clock::{Ahead, Exchange, best},
    kubernetes::{self, Duty},
    ssh::{self, Started},
};
use listener::Listener;
use netsplit_agent::backend::PRIVILEGE_FIX;
use netsplit_model::{
    agent::{Agent, Answer, RefusalReason, Refused, Request, Reservation, StopCheck},
    clock::{BootInstant, on_clock_ahead},
    cluster::{Inventory, SshHost, Target},
    events::{ClockOffset, EventSink},
    lock,
    system::SystemFacts,
    wire::{Hello, ToAgent},
};

/// How often the clocks are compared. It also shows that both ends still hear each other.
const PACE: Duration = Duration::from_secs(2);

/// How many questions for the time make an estimate.
const EXCHANGES: usize = 30;

/// How many of them are enough at the beginning, and between the steps of a run.
const FEW: usize = 4;

/// How often a wait checks whether it should end.
const GLANCE: Duration = Duration::from_millis(50);

/// After this silence a host counts as unreachable, and requests to it fail.
const SILENCE: Duration = Duration::from_secs(20);

/// How long before a cut starts a host must have confirmed it. Otherwise there is still time to abandon the cut on all hosts.
const LAST_CALL: Duration = Duration::from_millis(50);

/// How long the end of a session waits until the agent has undone everything.
const LAST_WORDS: Duration = Duration::from_mins(1);

/// How long a silent host may take to answer after all, and the end of a killed ssh to be seen.
const SOON: Duration = Duration::from_secs(1);

/// Returns how all hosts know this command: by its operator and machine, such as `me@laptop`, and the time of its first connection.
pub fn this_run() -> Reservation {
    static RUN: LazyLock<Reservation> = LazyLock::new(|| {
        let machine = rustix::system::uname().nodename().to_string_lossy().into_owned();
        let user = ["SUDO_USER", "USER", "LOGNAME"].into_iter().find_map(|name| env::var(name).ok());
        Reservation {
            by: user.map_or(machine.clone(), |user| format!("{user}@{machine}")),
            since: Timestamp::now(),
        }
    });
    RUN.clone()
}

/// What a session is opened for.
#[derive(Clone)]
pub(crate) struct Order {
    pub(crate) host: Target,
    /// Which of the agents of a pod is meant.
    pub(crate) duty: Option<Duty>,
    pub(crate) cluster: Option<Inventory>,
    pub(crate) runs: bool,
    pub(crate) events: EventSink,
}

/// A session with an agent. Dropping it waits until the agent has undone everything.
pub(crate) struct Session {
    link: Arc<Link>,
    pub(crate) hello: Hello,
    /// Why sudo has not started the agent, and the fix.
    no_sudo: Option<String>,
    child: Child,
    threads: Vec<JoinHandle<()>>,
}

/// What the threads of a connection share.
struct Link {
    host: String,
    events: EventSink,
    /// The nodes on the host.
    nodes: Vec<String>,
    /// Whether the client writes from the host.
    has_client: bool,
    /// The system, if Patroni does not manage the cluster.
    system: Option<SystemFacts>,
    /// The machines of which the agent watches the virtual addresses.
    with_addresses: Mutex<BTreeSet<String>>,
    input: Mutex<Option<ChildStdin>>,
    waiting: Mutex<Waiting>,
    ahead: Mutex<Ahead>,
    last_message: Mutex<BootInstant>,
    over: AtomicBool,
    /// Whether the agent was asked to watch. Otherwise the record lacks nothing if the connection ends.
    watches: AtomicBool,
    goes_down: AtomicBool,
    hung_up: AtomicBool,
    /// Since when the host is not watched, if the connection ended by itself, and the record does not say why yet.
    lost: Mutex<Option<BootInstant>>,
}

/// The answers that are waited for.
#[derive(Default)]
struct Waiting {
    last: u64,
    answers: BTreeMap<u64, Sender<Result<Answer, Refused>>>,
    times: BTreeMap<u64, (BootInstant, Sender<Exchange>)>,
}

impl Waiting {
    /// Returns the number for the next request or question for the time.
    fn next_number(&mut self) -> u64 {
        self.last += 1;
        self.last
    }
}

impl Session {
    /// Starts the agent of a host, and opens a session. `patience` limits the time in which the host must accept a connection.
    pub(crate) fn open(order: &Order, patience: Option<Duration>) -> Result<Self, Refused> {
        let (started, own) = match (&order.host, order.duty) {
            (Target::Ssh(host), _) => (ssh::start(host, patience)?, host.clone()),
            (Target::Pod(pod), Some(duty)) => {
                let own = SshHost { user: None, host: pod.name.clone(), port: None };
                (kubernetes::start(pod, duty, order.cluster.as_ref())?, own)
            }
            (here, _) => {
                return Err(Refused::of(RefusalReason::Request, format!("`{here}` is not another host")));
            }
        };
        let said = started.said.clone();
        let mut session = Self::listen_to(started, order);
        // The steps that need more compare again.
        session.link.compare_clocks(FEW)?;
        let (answered, answer) = mpsc::channel();
        session.link.waiting().answers.insert(0, answered);
        let Order { cluster, runs, .. } = order;
        let cluster = cluster.clone().map(Box::new);
        session.link.send(&ToAgent::Open { own, cluster, runs: *runs, controller: this_run() })?;
        session.link.wait_for(0, &answer, None, &|| false).map_err(|refused| {
            let why = Some(said.last()).filter(|_| refused.reason == RefusalReason::Host);
            let why = why.map(|why| format!(" ({why})")).unwrap_or_default();
            Refused { said: format!("{}{why}", refused.said), ..refused }
        })?;
        session.threads.push(thread::spawn({
            let link = Arc::clone(&session.link);
            move || link.keep_comparing()
        }));
        Ok(session)
    }

    /// Receives what a started agent sends.
    fn listen_to(started: Started, order: &Order) -> Self {
        let Started { child, input, output, hello, no_sudo, .. } = started;
        let link = Arc::new(Link::new(order, Some(input)));
        let listener = Listener::new(Arc::clone(&link));
        let listening = thread::spawn(move || listener.listen(output));
        Self { link, hello, no_sudo, child, threads: vec![listening] }
    }

    /// Compares the clocks again, more carefully than between the steps of a run.
    pub(crate) fn compare_clocks(&self) -> Result<ClockOffset, Refused> {
        self.link.compare_clocks(EXCHANGES)?;
        Ok((*lock(&self.link.ahead)).into())
    }

    /// Returns whether the connection has ended.
    pub(crate) fn has_ended(&self) -> bool {
        lock(&self.link.input).is_none()
    }

    /// Returns whether the connection lasts, and the host has sent a message lately.
    pub(crate) fn answers(&self) -> bool {
        !self.has_ended() && !self.link.is_silent()
    }

    /// Returns whether the host has not gone down yet, as far as this connection shows: it lasts, and no message is overdue.
    pub(crate) fn is_up(&self) -> bool {
        !self.has_ended() && BootInstant::now() < self.link.overdue()
    }

    /// Notes that the host goes down on purpose. The end of the connection then means the end of the host's servers.
    pub(crate) fn goes_down(&self) {
        self.link.goes_down.store(true, Ordering::Relaxed);
    }

    /// Returns whether the connection has ended by itself, and the record does not say why yet.
    pub(crate) fn is_lost(&self) -> bool {
        lock(&self.link.lost).is_some()
    }

    /// Returns since when the connection is lost, if the record does not say why yet.
    pub(crate) fn lost_since(&self) -> Option<BootInstant> {
        *lock(&self.link.lost)
    }

    /// Records that the host was reset: since its last message, it ran no server. Returns since when, or `None` if there is nothing to
    /// record.
    pub(crate) fn was_reset(&self) -> Option<BootInstant> {
        let since = self.link.take_loss()?;
        self.link.tell_silent(since);
        if self.link.has_client {
            self.link.tell_lost(since);
        }
        Some(since)
    }

    /// Records after that since when the container of a pod may have run again.
    pub(crate) fn may_run_since(&self, since: BootInstant) {
        self.link.tell_starting(since);
    }

    /// Records that netsplit no longer observes the host. Returns since when, or `None` if there is nothing to record.
    pub(crate) fn stays_lost(&self) -> Option<BootInstant> {
        let since = self.link.take_loss()?;
        self.link.tell_unseen(since);
        Some(since)
    }

    /// Ends the session while the value is kept, and waits until the agent has undone everything.
    pub(crate) fn hang_up(&self) {
        self.link.hung_up.store(true, Ordering::Relaxed);
        drop(lock(&self.link.input).take());
        let end = Instant::now() + LAST_WORDS;
        while self.listens() && Instant::now() < end && !self.link.is_silent() {
            thread::sleep(GLANCE);
        }
    }

    /// Ends the connection to an agent that does not answer, because another one has taken its place.
    pub(crate) fn give_up(&self) {
        let _ = kill_process(Pid::from_child(&self.child), Signal::KILL);
        let end = Instant::now() + SOON;
        while self.listens() && Instant::now() < end {
            thread::sleep(GLANCE);
        }
    }

    fn listens(&self) -> bool {
        self.threads.first().is_some_and(|listening| !listening.is_finished())
    }

    /// Returns what the agent lacks for cuts, with the fix; `None` if it lacks nothing.
    fn lacks(&self) -> Option<String> {
        let Hello { missing, uid, .. } = &self.hello;
        (!missing.is_empty()).then(|| {
            format!(
                "{}: the agent lacks {}, because it runs as user {uid}: {}",
                self.link.host,
                missing.join(", "),
                self.privilege_fix()
            )
        })
    }

    /// Returns how the agent gets the privileges that it lacks.
    fn privilege_fix(&self) -> String {
        let otherwise = || format!("give root on {} all capabilities, also below sudo", self.hello.host);
        self.no_sudo.clone().unwrap_or_else(otherwise)
    }

    /// Sends a request to the agent, and waits for the answer.
    fn exchange(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let (answered, answer) = mpsc::channel();
        let number = self.link.waiting().next_number();
        self.link.waiting().answers.insert(number, answered);
        let start = if let Request::Arm { at, .. } = &request { Some(*at) } else { None };
        self.link.send(&ToAgent::Ask(number, Box::new(request)))?;
        self.link.wait_for(number, &answer, start, stop)
    }
}

impl Agent for Session {
    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let removes_agent = matches!(request, Request::RevertAll { .. });
        let needs_privileges = matches!(
            request,
            Request::Prepare(_)
                | Request::PrepareIfFree(_)
                | Request::Revert(_)
                | Request::Reserve(_)
                | Request::Status
        );
        let may_need_privileges = matches!(request, Request::Discover(_));
        if (removes_agent || needs_privileges)
            && let Some(lacks) = self.lacks()
        {
            if removes_agent {
                // The agent cannot look for cuts, but it can remove its own file.
                let _ = self.exchange(request, stop);
            }
            return Err(Refused::of(RefusalReason::Host, lacks));
        }
        if matches!(request, Request::Watch(_)) {
            self.link.watches.store(true, Ordering::Relaxed);
        }
        let mut answer = self.exchange(request, stop).map_err(|refused| match &self.no_sudo {
            // Without privileges, the agent may not have seen the servers.
            Some(why) if may_need_privileges => {
                let said = format!("the agent has no privileges: {why}");
                Refused { reason: RefusalReason::Host, said, cause: Some(Box::new(refused)) }
            }
            _ => refused,
        })?;
        // The agent names the fix for a machine where netsplit is installed.
        if let Answer::Findings(found) = &mut answer {
            for one in found.iter_mut().filter(|one| one.fix.as_deref() == Some(PRIVILEGE_FIX)) {
                one.fix = Some(self.privilege_fix());
            }
        }
        Ok(answer)
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.link.over.store(true, Ordering::Relaxed);
        // The agent sees the end of its input, undoes everything, and ends. Its last events arrive before that.
        drop(lock(&self.link.input).take());
        let end = Instant::now() + LAST_WORDS;
        while self.child.try_wait().is_ok_and(|status| status.is_none()) {
            if Instant::now() > end || self.link.is_silent() {
                tracing::warn!(
                    "{} does not end its session; its leases end the cuts that are left",
                    self.link.host
                );
                // Its last events are missing, and the record has to say so.
                self.link.over.store(false, Ordering::Relaxed);
                let _ = self.child.kill();
                let _ = self.child.wait();
                break;
            }
            thread::sleep(Duration::from_millis(10));
        }
        // The first one listens.
        for thread in self.threads.drain(..) {
            let _ = thread.join();
            self.link.over.store(true, Ordering::Relaxed);
        }
        self.stays_lost();
    }
}

impl Link {
    fn new(order: &Order, input: Option<ChildStdin>) -> Self {
        let Order { host, cluster, events, .. } = order;
        let own = cluster.iter().flat_map(|cluster| &cluster.nodes).filter(|node| node.transport == *host);
        Self {
            host: host.host_name(),
            events: events.clone(),
            nodes: own.map(|node| node.name.clone()).collect(),
            system: cluster.as_ref().and_then(Inventory::system_facts),
            has_client: cluster.as_ref().is_some_and(|cluster| cluster.is_written_from(host)),
            with_addresses: Mutex::default(),
            input: Mutex::new(input),
            waiting: Mutex::default(),
            ahead: Mutex::new(Ahead::UNKNOWN),
            last_message: Mutex::new(BootInstant::now()),
            over: AtomicBool::new(false),
            watches: AtomicBool::new(false),
            goes_down: AtomicBool::new(false),
            hung_up: AtomicBool::new(false),
            lost: Mutex::default(),
        }
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        lock(&self.waiting)
    }

    fn is_silent(&self) -> bool {
        BootInstant::now().since(*lock(&self.last_message)) > SILENCE
    }

    /// Returns by when the next message arrives if the host still runs.
    fn overdue(&self) -> BootInstant {
        *lock(&self.last_message) + 2 * PACE
    }

    /// Returns until when the host can have run. A later message would have arrived.
    fn last(&self) -> BootInstant {
        BootInstant::now().min(self.overdue())
    }

    fn lost(&self) -> Refused {
        Refused::of(RefusalReason::Host, format!("{}: the connection to the agent has ended", self.host))
    }

    fn send(&self, message: &ToAgent) -> Result<(), Refused> {
        let ahead = lock(&self.ahead).boot;
        let line = on_clock_ahead(ahead, || serde_json::to_string(message));
        let line = line.map_err(|error| Refused::of(RefusalReason::Request, error.to_string()))?;
        let mut input = lock(&self.input);
        let input = input.as_mut().ok_or_else(|| self.lost())?;
        writeln!(input, "{line}").and_then(|()| input.flush()).map_err(|_| self.lost())
    }

    /// Waits for an answer. If the request was about a cut that starts at a moment, waits only until shortly before it.
    fn wait_for(
        &self,
        number: u64,
        answer: &Receiver<Result<Answer, Refused>>,
        start: Option<BootInstant>,
        stop: &StopCheck<'_>,
    ) -> Result<Answer, Refused> {
        let (mut stopped, mut silent_since) = (false, None);
        loop {
            let left = start.map_or(GLANCE, |start| start.since(BootInstant::now() + LAST_CALL));
            match answer.recv_timeout(left.min(GLANCE)) {
                Ok(answer) => return answer,
                Err(RecvTimeoutError::Disconnected) => return Err(self.lost()),
                Err(RecvTimeoutError::Timeout) if left.is_zero() => {
                    self.waiting().answers.remove(&number);
                    let said = format!("{} has not confirmed the cut in time", self.host);
                    return Err(Refused::of(RefusalReason::Host, said));
                }
                Err(RecvTimeoutError::Timeout) => {}
            }
            if self.is_silent() {
                // If this process itself was stopped, the host can still answer.
                if silent_since.get_or_insert_with(Instant::now).elapsed() > SOON {
                    self.waiting().answers.remove(&number);
                    let said = format!("{} has not answered for {} s", self.host, SILENCE.as_secs());
                    return Err(Refused::of(RefusalReason::Host, said));
                }
            } else {
                silent_since = None;
            }
            if !stopped && stop() {
                stopped = true;
                self.send(&ToAgent::Stop(number))?;
            }
        }
    }

    /// Asks for the time, and keeps the best estimate.
    fn compare_clocks(&self, exchanges: usize) -> Result<(), Refused> {
        let mut all = Vec::with_capacity(exchanges);
        for _ in 0..exchanges {
            let (answered, answer) = mpsc::channel();
            let number = self.waiting().next_number();
            self.waiting().times.insert(number, (BootInstant::now(), answered));
            self.send(&ToAgent::Time(number))?;
            all.push(answer.recv_timeout(SILENCE).map_err(|_| self.lost())?);
        }
        if let Some(newer) = best(&all) {
            let mut ahead = lock(&self.ahead);
            *ahead = ahead.or(newer);
        }
        Ok(())
    }

    fn keep_comparing(&self) {
        let mut due = Instant::now() + PACE;
        while !self.over.load(Ordering::Relaxed) {
            if Instant::now() >= due {
                if self.compare_clocks(FEW).is_err() && lock(&self.input).is_none() {
                    return;
                }
                due = Instant::now() + PACE;
            }
            thread::sleep(GLANCE);
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::{
        io::BufReader,
        process::{Command, Stdio},
    };

    use super::*;
    use crate::ssh::Said;
    use netsplit_model::events::{Event, LostAgent};
    use netsplit_model::{
        agent::{TO_THE_END, Watching},
        cluster::{Node, Timings},
        wire::{FromAgent, PROTOCOL},
    };

    /// Returns an order for db1, the host of pg1, and the receiver of the events.
    pub(crate) fn order() -> (Order, Receiver<Event>) {
        let node = Node::new("pg1", "ssh:db1".parse().unwrap(), [10, 0, 0, 1].into());
        let cluster = Some(Inventory::new("main", Timings::DEFAULT, vec![node]));
        let (events, recorded) = mpsc::channel();
        (
            Order {
                host: "ssh:db1".parse().unwrap(),
                duty: None,
                cluster,
                runs: true,
                events: EventSink::new(events),
            },
            recorded,
        )
    }

    /// Returns a session with an agent that gives these answers to its first messages, and ends when it gets another one.
    pub(crate) fn session(order: &Order, boot: &str, answers: Vec<Answer>) -> Session {
        let answers =
            (1..).zip(answers).map(|(number, answer)| FromAgent::Answer(number, Box::new(Ok(answer))));
        let mut command = Command::new("sh");
        command.args([
            "-c",
            r#"for line; do read -r message; printf '%s\n' "$line"; done; read -r message"#,
            "sh",
        ]);
        command.args(answers.map(|answer| serde_json::to_string(&answer).unwrap()));
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let (input, output) = (child.stdin.take().unwrap(), child.stdout.take().unwrap());
        let hello = Hello {
            protocol: PROTOCOL,
            version: String::new(),
            host: "db1".to_owned(),
            uid: 0,
            kernel: String::new(),
            boot: boot.to_owned(),
            process: (0, 0),
            way_in: Vec::new(),
            missing: Vec::new(),
        };
        let output = BufReader::new(output);
        Session::listen_to(
            Started { child, input, output, hello, said: Said::default(), no_sudo: None },
            order,
        )
    }

    #[test]
    fn a_connection_that_watched_nothing_records_no_loss() {
        for (request, expected) in [(Request::Describe, 0), (Request::Watch(Watching::Run), 1)] {
            let (order, recorded) = order();
            let session = session(&order, "", Vec::new());
            assert!(session.ask(request.clone(), TO_THE_END).is_err(), "the agent has ended");
            drop(session);
            let lost = recorded.try_iter().filter(|event| event.after::<LostAgent>().is_some());
            assert_eq!(lost.count(), expected, "{request:?}");
        }
    }
}
