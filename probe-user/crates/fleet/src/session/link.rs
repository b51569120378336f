//! The messages to an agent, and the wait for its answers.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write,
    process::ChildStdin,
    sync::{
        Mutex, MutexGuard,
        mpsc::{self, Receiver, RecvTimeoutError, Sender},
    },
    thread,
    time::{Duration, Instant},
};

use super::{FEW, GLANCE, Order, SOON, listener::Inbox, state::State};
use crate::clock::{Ahead, Exchange, best};
use netsplit_base::{
    clock::{BootInstant, on_clock_ahead},
    threads::lock,
};
use netsplit_protocol::{
    agent::{Answer, RefusalReason, Refused, Request, StopCheck},
    events::{EventSink, Watched},
    wire::ToAgent,
};
use netsplit_spec::{cluster::Inventory, system::SystemFacts};

/// How often the clocks are compared. It also shows that both ends still hear each other.
const PACE: Duration = Duration::from_secs(2);

/// After this silence a host counts as unreachable, and requests to it fail.
const SILENCE: Duration = Duration::from_secs(20);

/// How long before a cut starts a host must have confirmed it. Otherwise there is still time to abandon the cut on all hosts. A cut that
/// starts soon has half of its time for that.
const LAST_CALL: Duration = Duration::from_millis(50);

/// What the threads of a session share.
pub(super) struct Link {
    pub(super) host: String,
    pub(super) is_pod: bool,
    pub(super) events: EventSink,
    /// The nodes on the host.
    pub(super) nodes: Vec<String>,
    /// Whether the client writes from the host.
    pub(super) has_client: bool,
    /// The system, if Patroni does not manage the cluster.
    pub(super) system: Option<SystemFacts>,
    /// The machines of which the agent watches the virtual addresses.
    pub(super) with_addresses: Mutex<BTreeSet<String>>,
    /// The machines of which the agent has reported an `HAProxy`.
    pub(super) with_proxy: Mutex<BTreeSet<String>>,
    /// What the agent watches for the record of a run.
    pub(super) watched: Mutex<BTreeSet<Watched>>,
    /// The number of the newest connection, from 1. It is locked while a connection begins or ends.
    pub(super) newest: Mutex<usize>,
    /// The input of the newest connection, until that has ended.
    pub(super) input: Mutex<Option<ChildStdin>>,
    pub(super) inbox: Mutex<Inbox>,
    waiting: Mutex<Waiting>,
    pub(super) ahead: Mutex<Ahead>,
    pub(super) last_message: Mutex<BootInstant>,
    /// When the host was told to go down.
    pub(super) told_to_go_down: Mutex<BootInstant>,
    pub(super) state: Mutex<State>,
    /// Since when the host is not watched, if the connection ended by itself, and the record does not say why yet.
    pub(super) lost: Mutex<Option<BootInstant>>,
}

/// The answers that are waited for.
#[derive(Default)]
pub(super) struct Waiting {
    last: u64,
    pub(super) answers: BTreeMap<u64, Asked>,
    pub(super) times: BTreeMap<u64, (BootInstant, Sender<Exchange>)>,
    /// When all of them were last asked for again.
    repeated: BootInstant,
}

/// A request without an answer.
pub(super) struct Asked {
    /// What was sent for it.
    messages: Vec<ToAgent>,
    pub(super) answered: Sender<Result<Answer, Refused>>,
}

impl Waiting {
    /// Returns the number for the next request or question for the time.
    fn next_number(&mut self) -> u64 {
        self.last += 1;
        self.last
    }
}

impl Link {
    pub(super) fn new(order: &Order) -> Self {
        let Order { host, cluster, events, .. } = order;
        let own = cluster.iter().flat_map(|cluster| &cluster.nodes).filter(|node| node.transport == *host);
        Self {
            host: host.host_name(),
            is_pod: host.pod().is_some(),
            events: events.clone(),
            nodes: own.map(|node| node.name.clone()).collect(),
            system: cluster.as_ref().and_then(Inventory::system_facts),
            has_client: cluster.as_ref().is_some_and(|cluster| cluster.is_written_from(host)),
            with_addresses: Mutex::default(),
            with_proxy: Mutex::default(),
            watched: Mutex::default(),
            newest: Mutex::default(),
            input: Mutex::default(),
            inbox: Mutex::default(),
            waiting: Mutex::default(),
            ahead: Mutex::new(Ahead::UNKNOWN),
            last_message: Mutex::new(BootInstant::now()),
            told_to_go_down: Mutex::default(),
            state: Mutex::default(),
            lost: Mutex::default(),
        }
    }

    pub(super) fn waiting(&self) -> MutexGuard<'_, Waiting> {
        lock(&self.waiting)
    }

    /// Takes the input of a new connection. Returns its number, and the input of the one before it.
    pub(super) fn connect(&self, input: ChildStdin) -> (usize, Option<ChildStdin>) {
        let mut newest = lock(&self.newest);
        *newest += 1;
        *lock(&self.last_message) = BootInstant::now();
        *lock(&self.lost) = None;
        (*newest, lock(&self.input).replace(input))
    }

    /// Sends again what the agent has not answered. The first line makes it leave its earlier connection, so there is always one.
    pub(super) fn repeat(&self) {
        let mut all = vec![ToAgent::Got(lock(&self.inbox).sign)];
        let mut waiting = self.waiting();
        all.extend(waiting.answers.values().flat_map(|asked| asked.messages.clone()));
        all.extend(waiting.times.keys().copied().map(ToAgent::Time));
        waiting.repeated = BootInstant::now();
        drop(waiting);
        // If that fails, the end of the connection follows.
        let _ = all.iter().try_for_each(|message| self.send(message));
    }

    pub(super) fn is_given_up(&self) -> bool {
        lock(&self.state).is_given_up()
    }

    /// Returns whether a question for the time is overdue, and not because old events fill a slow connection.
    pub(super) fn is_stuck(&self) -> bool {
        let is_old = |moment| BootInstant::now().since(moment) > PACE;
        let waiting = self.waiting();
        let is_overdue = waiting.times.values().any(|(sent, _)| is_old(waiting.repeated.max(*sent)));
        drop(waiting);
        let last_message = *lock(&self.last_message);
        let alive = lock(&self.inbox).alive;
        is_overdue && (is_old(last_message) || !is_old(alive))
    }

    pub(super) fn is_silent(&self) -> bool {
        BootInstant::now().since(*lock(&self.last_message)) > SILENCE
    }

    /// Returns by when the next message arrives if the host still runs.
    pub(super) fn overdue(&self) -> BootInstant {
        *lock(&self.last_message) + 2 * PACE
    }

    /// Returns until when the host can have run. A later message would have arrived.
    pub(super) fn last(&self) -> BootInstant {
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

    /// Sends a request, and waits for the answer.
    pub(super) fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let number = self.waiting().next_number();
        let start = if let Request::Arm { at, .. } = &request { Some(*at) } else { None };
        self.exchange(number, &ToAgent::Ask(number, Box::new(request)), start, stop)
    }

    /// Sends a message, and waits for the answer with this number.
    pub(super) fn exchange(
        &self,
        number: u64,
        message: &ToAgent,
        start: Option<BootInstant>,
        stop: &StopCheck<'_>,
    ) -> Result<Answer, Refused> {
        let (answered, answer) = mpsc::channel();
        self.waiting().answers.insert(number, Asked { messages: Vec::new(), answered });
        let outcome = self
            .send_for(number, message)
            .and_then(|()| self.wait_for(number, message, &answer, start, stop));
        self.waiting().answers.remove(&number);
        outcome
    }

    /// Sends a message about a request, and keeps it for the next connection.
    fn send_for(&self, number: u64, message: &ToAgent) -> Result<(), Refused> {
        if let Some(asked) = self.waiting().answers.get_mut(&number) {
            asked.messages.push(message.clone());
        }
        self.send(message)
    }

    /// Waits for an answer. If the request was about a cut that starts at a moment, waits only until shortly before it.
    fn wait_for(
        &self,
        number: u64,
        message: &ToAgent,
        answer: &Receiver<Result<Answer, Refused>>,
        start: Option<BootInstant>,
        stop: &StopCheck<'_>,
    ) -> Result<Answer, Refused> {
        let (mut stopped, mut silent_since) = (false, None);
        let due = start.map(|start| start - LAST_CALL.min(start.since(BootInstant::now()) / 2));
        loop {
            let left = due.map_or(GLANCE, |due| due.since(BootInstant::now()));
            match answer.recv_timeout(left.min(GLANCE)) {
                Ok(answer) => return answer,
                Err(RecvTimeoutError::Disconnected) => return Err(self.lost()),
                Err(RecvTimeoutError::Timeout) if left.is_zero() => {
                    let said = format!("{} has not confirmed the cut in time", self.host);
                    return Err(Refused::of(RefusalReason::Host, said));
                }
                Err(RecvTimeoutError::Timeout) => {}
            }
            if self.is_silent() {
                // If this process itself was stopped, the host can still answer.
                if silent_since.get_or_insert_with(Instant::now).elapsed() > SOON {
                    let said = format!("{} has not answered for {} s", self.host, SILENCE.as_secs());
                    return Err(Refused::of(RefusalReason::Host, said));
                }
            } else {
                silent_since = None;
            }
            if !stopped && stop() {
                stopped = true;
                self.send_for(number, &ToAgent::Stop(number))?;
                // A look-up changes nothing, so its end does not matter.
                if matches!(message, ToAgent::Ask(_, request) if matches!(**request, Request::LookUp(..))) {
                    return Err(Refused::of(RefusalReason::Interrupted, "interrupted".to_owned()));
                }
            }
        }
    }

    /// Asks for the time, and keeps the best estimate.
    pub(super) fn compare_clocks(&self, exchanges: usize) -> Result<(), Refused> {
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

    /// Compares the clocks and confirms the agent's lines, until the session is over.
    pub(super) fn keep_comparing(&self) {
        let mut due = Instant::now() + PACE;
        while !lock(&self.state).is_closed {
            if Instant::now() >= due {
                let sign = lock(&self.inbox).sign;
                // After a failure, the session may go on over another connection.
                let _ = self.send(&ToAgent::Got(sign)).and_then(|()| self.compare_clocks(FEW));
                due = Instant::now() + PACE;
            }
            thread::sleep(GLANCE);
        }
    }
}
