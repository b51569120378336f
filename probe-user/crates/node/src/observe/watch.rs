//! All observers of a cluster, started and stopped together.

use std::{
    io,
    sync::mpsc,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use tokio::{sync::watch::Sender, task::LocalSet};

use crate::observe::{
    address::Addresses,
    commands::{FencingObserver, Group, Repeated, RoleObserver},
    observers::{ObserveError, Observers, StopSignal},
    process::Processes,
    stall::Stalls,
    subject::Reporter,
};
use netsplit_base::threads::lock;
use netsplit_cut::backend::run_on_time;
use netsplit_host::{block_on, is_here, own_name, within};
use netsplit_protocol::{
    agent::{RepeatedCommand, Watching},
    events::{EventSink, NodeRole, Source, Trouble, Watched},
};
use netsplit_spec::{
    clients::APP,
    cluster::{Inventory, Target},
};

/// What a kind of system watches inside the nodes, beside their roles and their processes.
#[derive(Default)]
pub struct InsideObservers {
    pub observers: Observers,
    /// What these observers see beside the nodes themselves.
    pub watched: Vec<Watched>,
}

/// The running observers of a cluster. They end with [`Watcher::stop`], or when this is dropped.
///
/// They use two threads. One is in the observer's network namespace, for everything that uses the network. The other
/// uses Unix sockets and files on this machine: cuts do not affect it, and the first thread cannot delay it. The client `app` has a thread
/// of its own, and the other clients have one for each namespace.
#[derive(Debug)]
pub struct Watcher {
    /// Sends the [`StopSignal`].
    stopper: Sender<Option<Duration>>,
    /// Sends the [`StopSignal`] to the clients that joined `app`.
    clients_stopper: Sender<Option<Duration>>,
    /// One channel for each thread of these clients. It closes when they have stopped.
    clients: Vec<mpsc::Receiver<()>>,
    /// These clients.
    joined: Vec<Watched>,
    stalls: Stalls,
    reporter: Reporter,
    groups: Vec<Group>,
    threads: Vec<JoinHandle<()>>,
    begun: Instant,
    /// The applications that wait for [`Self::send_rounds`], by their names.
    pub(crate) rounds: std::collections::BTreeMap<String, tokio::sync::oneshot::Sender<()>>,
}

impl Watcher {
    /// Begins a watch without observers.
    pub fn new(inventory: &Inventory, sink: EventSink) -> Self {
        let reporter = Reporter::new(sink);
        Self {
            stopper: Sender::new(None),
            clients_stopper: Sender::new(None),
            clients: Vec::new(),
            joined: Vec::new(),
            stalls: Stalls::new(&reporter, &own_name(inventory)),
            groups: Group::all(inventory, &reporter),
            reporter,
            threads: Vec::new(),
            rounds: std::collections::BTreeMap::new(),
            begun: Instant::now(),
        }
    }

    pub fn reporter(&self) -> &Reporter {
        &self.reporter
    }

    pub(crate) fn groups(&self) -> &[Group] {
        &self.groups
    }

    /// Returns whether this process has to run the client `app`.
    pub fn runs_app(inventory: &Inventory, watching: Watching) -> bool {
        watching != Watching::Live { writes: false }
            && is_here(inventory.written_from())
            && inventory.why_no_client().is_none()
    }

    /// Starts the observers that use the network, in the observer's place.
    pub fn look_from_outside(
        &mut self,
        inventory: &Inventory,
        observers: Observers,
    ) -> Result<(), ObserveError> {
        self.stalls.watch([Watched::Outside]);
        self.look_from(inventory.observed_from(), observers)
    }

    /// Starts observers at a place.
    pub fn look_from(&mut self, place: &Target, observers: Observers) -> Result<(), ObserveError> {
        let reporter = self.reporter.clone();
        self.spawn(place, async move |mut stop| {
            observers.attend(&reporter, stop.asked()).await;
        })
    }

    /// Starts an `app` that writes until the watch ends.
    pub fn start_app<W: Future<Output = ()>>(
        &mut self,
        inventory: &Inventory,
        app: impl FnOnce(StopSignal) -> W + Send + 'static,
    ) -> Result<(), ObserveError> {
        self.stalls.watch([Watched::Client(APP.to_owned())]);
        self.spawn(inventory.written_from(), app)
    }

    /// Adds a client that [`Watcher::end_clients`] stops to the things that a stall hides.
    pub fn join(&mut self, client: &str) {
        let client = Watched::Client(client.to_owned());
        self.stalls.watch([client.clone()]);
        self.joined.push(client);
    }

    /// Adds an application, which is probed until the watch ends, to the things that a stall hides.
    pub(crate) fn add_to_stalls(&self, application: &str) {
        self.stalls.watch([Watched::Client(application.to_owned())]);
    }

    /// Returns the signal that stops the clients of a new thread, and what that thread drops when they have stopped.
    pub fn client_thread(&mut self) -> (StopSignal, mpsc::Sender<()>) {
        let (runs, has_stopped) = mpsc::channel();
        self.clients.push(has_stopped);
        (StopSignal::of(&self.clients_stopper), runs)
    }

    /// Starts to run these commands again and again, on the nodes that this process can enter.
    pub fn repeat(
        &mut self,
        inventory: &Inventory,
        commands: &[RepeatedCommand],
    ) -> Result<(), ObserveError> {
        let (reporter, mut observers) = (self.reporter.clone(), Observers::default());
        for order in commands {
            if let Some(node) = inventory.machine(&order.node).filter(|node| is_here(&node.transport)) {
                observers.add(Repeated::new(&reporter, inventory, node, order), Repeated::run);
            }
        }
        self.spawn(&Target::Local, async move |mut stop| observers.attend(&reporter, stop.asked()).await)
    }

    /// Stops the clients that joined `app`, in less than a second.
    pub fn end_clients(&mut self) {
        self.clients_stopper.send_replace(Some(Duration::ZERO));
        for has_stopped in self.clients.drain(..) {
            let _ = has_stopped.recv();
        }
        self.stalls.unwatch(self.joined.drain(..));
    }

    /// Starts the observers of the nodes that this process can enter. They run until `work` ends, which it must do when it is stopped. Cuts do
    /// not affect Unix sockets and processes. `route` is the only host of the applications' route, whose address may move between the machines.
    pub fn look_inside<W: Future<Output = ()>>(
        &mut self,
        inventory: &Inventory,
        InsideObservers { mut observers, watched }: InsideObservers,
        route: Option<&str>,
        work: impl FnOnce(StopSignal) -> W + Send + 'static,
    ) -> Result<(), ObserveError> {
        let reporter = self.reporter.clone();
        for node in inventory.nodes.iter().filter(|node| is_here(&node.transport)) {
            for Group { cluster, reporter, roles } in &self.groups {
                if let Some(role) = RoleObserver::new(reporter, cluster, node, roles) {
                    observers.add(role, RoleObserver::run);
                }
            }
            if let Some(ready) = Repeated::ready(&reporter, inventory, node) {
                observers.add(ready, Repeated::run);
            }
            if let Some(fencings) = FencingObserver::new(&reporter, inventory, node) {
                observers.add(fencings, FencingObserver::run);
            }
            for process in Processes::all(&reporter, &inventory.cluster_of(&node.name), node) {
                observers.add(process, Processes::run);
            }
        }
        for addresses in Addresses::all(&reporter, inventory, route) {
            observers.add(addresses, Addresses::run);
        }
        let here = inventory.machines().into_iter().filter(|machine| is_here(&machine.transport));
        self.stalls.watch(here.map(|machine| Watched::Node(machine.name.clone())).chain(watched));
        self.spawn(&Target::Local, async move |stop| observers.attend(&reporter, work(stop)).await)
    }

    /// Lets an application get its second rounds of concurrent requests.
    pub fn send_rounds(&mut self, application: &str) {
        if let Some(waiting) = self.rounds.remove(application) {
            let _ = waiting.send(());
        }
    }

    /// Runs `work` on a thread of its own in the namespace of `place`. Returns when the thread is there.
    pub fn spawn<W: Future<Output = ()>>(
        &mut self,
        place: &Target,
        work: impl FnOnce(StopSignal) -> W + Send + 'static,
    ) -> Result<(), ObserveError> {
        let (place, stop) = (place.clone(), StopSignal::of(&self.stopper));
        let (stalls, (there, arrival)) = (self.stalls.clone(), mpsc::channel());
        let thread = thread::Builder::new().name("netsplit-observe".to_owned()).spawn(move || {
            let entered = within(&place, || {
                // These threads sleep nearly all the time. A busy machine would delay them by seconds, and each delay is a gap.
                if let Err(error) = run_on_time() {
                    tracing::debug!(%error, "the observers have an ordinary priority");
                }
                block_on(async {
                    let work = async {
                        if there.send(Ok(())).is_ok() {
                            Box::pin(work(stop)).await;
                        }
                    };
                    LocalSet::new().run_until(stalls.during(work)).await;
                })
            });
            // A successful start was reported above. If the `Watcher` no longer listens, it does not need the error.
            if let Err(error) = entered.map_err(ObserveError::from).and_then(|started| Ok(started?)) {
                let _ = there.send(Err(error));
            }
        });
        self.threads.push(thread?);
        let lost = || ObserveError::Start(io::Error::other("an observer's thread ended at once"));
        arrival.recv().unwrap_or_else(|_| Err(lost()))
    }

    /// Waits until every observer has seen its subject once, the client has its table, and one of its writes has
    /// completed.
    pub fn ready(&self, timeout: Duration) -> Result<(), ObserveError> {
        let late = |missing| ObserveError::NotReady { missing, waited: self.begun.elapsed() };
        self.reporter.awaited().wait(timeout).map_err(late)
    }

    /// Ends all observers in less than a second, then reads the client's rows back within `last_check`. If that is zero, it stays
    /// unknown whether rows were lost.
    pub fn stop(mut self, last_check: Duration) {
        self.end(last_check);
    }

    /// Ends all observers, and leaves the clients' rows to the next agent.
    pub fn hand_over(self) {
        self.reporter.handed_over.get_or_init(|| ());
    }

    /// Tells the clients of each group which nodes on other hosts have no data.
    pub fn leave_out(&self, without_data: &[Vec<String>]) {
        for (group, nodes) in self.groups.iter().zip(without_data) {
            for node in nodes {
                lock(&group.roles).entry(node.clone()).or_insert(NodeRole::WithoutData);
            }
        }
    }

    fn end(&mut self, last_check: Duration) {
        // A write after the rows were read back would count as lost.
        self.end_clients();
        self.stopper.send_replace(Some(last_check));
        for thread in self.threads.drain(..) {
            if thread.join().is_err() {
                let words = "an observer's thread panicked; what it watched is not in the record".to_owned();
                self.reporter.send(None, Source::Client, Trouble(words));
            }
        }
        self.stalls.end();
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.end(Duration::ZERO);
    }
}
