//! All observers of a cluster, started and stopped together.

use std::{
    io,
    sync::mpsc,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use futures_util::future::join_all;
use tokio::{sync::watch::Sender, task::LocalSet};

use super::{
    commands::{CommandClient, Repeated, SharedRoles, run_app},
    observers::{ObserveError, Observers, StopSignal},
    pace::WRITES,
    patroni::log::{NodeLog, follow},
    postgres::clients::{App, Neighbours, OwnCluster},
    stall::Stalls,
    subject::Reporter,
    system::{inside, outside_of},
};
use crate::{
    access::Access,
    backend::run_on_time,
    host::{block_on, is_here, own_name, within},
};
use netsplit_model::{
    agent::{RepeatedCommand, Watching},
    clients::{APP, ClientsOrder, ClusterIdentity},
    cluster::{Inventory, Target},
    events::{EventSink, Source, Trouble, Watched},
    policy::Roles,
    system::RunNumber,
};

/// The running observers of a cluster. They end with [`Watch::stop`], or when this is dropped.
///
/// They use two threads. One is in the observer's network namespace, for everything that uses the network. The other
/// uses Unix sockets and files on this machine: cuts do not affect it, and the first thread cannot delay it. The client `app` has a thread
/// of its own, and the other clients have one for each namespace.
#[derive(Debug)]
pub struct Watch {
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
    roles: SharedRoles,
    threads: Vec<JoinHandle<()>>,
    begun: Instant,
}

impl Watch {
    /// Starts every observer for which the inventory has data, and the client if it is to write.
    pub fn start(inventory: &Inventory, sink: EventSink, watching: Watching) -> Result<Self, ObserveError> {
        Self::start_for(inventory, sink, watching, || None)
    }

    /// Does the same. If a client is to write, `identity` says which cluster it may use. Without an answer, the client asks for that itself.
    pub(crate) fn start_for(
        inventory: &Inventory,
        sink: EventSink,
        watching: Watching,
        identity: impl FnOnce() -> Option<ClusterIdentity>,
    ) -> Result<Self, ObserveError> {
        let inventory = &inventory.clone().spelled_out();
        let (reporter, access) = (Reporter::new(sink), Access::of(inventory));
        let writes = watching != Watching::Live { writes: false }
            && is_here(inventory.written_from())
            && inventory.why_no_client().is_none();
        let by_sql = inventory.kind().has_sql();
        let own = (writes && by_sql).then(|| OwnCluster::new(inventory, &access, identity()));
        let app = own.map(|own| App::new(&reporter, inventory, &access, &own, watching)).transpose()?;
        let mut watch = Self {
            stopper: Sender::new(None),
            clients_stopper: Sender::new(None),
            clients: Vec::new(),
            joined: Vec::new(),
            stalls: Stalls::new(&reporter, &own_name(inventory)),
            reporter,
            roles: SharedRoles::default(),
            threads: Vec::new(),
            begun: Instant::now(),
        };
        for trouble in &access.troubles {
            watch.reporter.send(None, Source::Agent, Trouble(trouble.clone()));
        }
        if by_sql && is_here(inventory.observed_from()) {
            let reporter = watch.reporter.clone();
            let observers = outside_of(&reporter, inventory, &access, watching != Watching::Run)?;
            watch.stalls.watch([Watched::Outside]);
            watch.spawn(inventory.observed_from(), async move |mut stop| {
                observers.attend(&reporter, stop.asked()).await;
            })?;
        }
        if let Some(app) = app {
            watch.stalls.watch([Watched::Client(APP.to_owned())]);
            watch.spawn(inventory.written_from(), |stop| app.run(stop))?;
        }
        if writes && !by_sql {
            watch.start_app_by_commands(inventory)?;
        }
        watch.look_inside(inventory, &access)?;
        Ok(watch)
    }

    /// Starts `app` of a system that commands describe. It stops with the other clients, because the controller reads the rows back.
    fn start_app_by_commands(&mut self, inventory: &Inventory) -> Result<(), ObserveError> {
        let alone = Inventory { clients: Vec::new(), ..inventory.clone() };
        let orders = alone.clients_of_run(&Roles::default()).map_err(ObserveError::Client)?;
        let new =
            |app| CommandClient::new(app, (RunNumber::random(), 0), &self.reporter, inventory, &self.roles);
        let Some(app) = orders.first().and_then(new) else { return Ok(()) };
        self.reporter.awaited().expect(WRITES);
        self.join(APP);
        let (stop, runs) = self.client_thread();
        self.spawn(&Target::Local, |end| run_app(app, stop, || drop(runs), end))
    }

    /// Adds a client that [`Watch::end_clients`] stops to the things that a stall hides.
    fn join(&mut self, client: &str) {
        let client = Watched::Client(client.to_owned());
        self.stalls.watch([client.clone()]);
        self.joined.push(client);
    }

    /// Returns the signal that stops the clients of a new thread, and what that thread drops when they have stopped.
    fn client_thread(&mut self) -> (StopSignal, mpsc::Sender<()>) {
        let (runs, has_stopped) = mpsc::channel();
        self.clients.push(has_stopped);
        (StopSignal(self.clients_stopper.subscribe()), runs)
    }

    /// Starts to run these commands again and again, on the nodes that this process can enter.
    pub(crate) fn repeat(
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

    /// Starts the clients that join `app`. This process must be able to enter their places.
    pub fn start_clients(&mut self, inventory: &Inventory, order: &ClientsOrder) -> Result<(), ObserveError> {
        for client in &order.clients {
            self.join(&client.plan.name);
        }
        if !inventory.kind().has_sql() {
            let run = order
                .app
                .table
                .parse()
                .map_err(|_| ObserveError::Client("`app` has no run number".to_owned()))?;
            let new = |client| {
                CommandClient::new(client, (run, order.restarts), &self.reporter, inventory, &self.roles)
            };
            let mut clients: Vec<_> = order.clients.iter().filter_map(new).collect();
            let (stop, runs) = self.client_thread();
            return self.spawn(&Target::Local, async move |_| {
                join_all(clients.iter_mut().map(|client| client.work(stop.clone()))).await;
                drop(runs);
            });
        }
        for (place, neighbours) in Neighbours::of(order, &self.reporter, inventory, &Access::of(inventory))? {
            let (stop, runs) = self.client_thread();
            self.spawn(&place, |end| neighbours.run(stop, || drop(runs), end))?;
        }
        Ok(())
    }

    /// Stops these clients in less than a second.
    pub fn end_clients(&mut self) {
        self.clients_stopper.send_replace(Some(Duration::ZERO));
        for has_stopped in self.clients.drain(..) {
            let _ = has_stopped.recv();
        }
        self.stalls.unwatch(self.joined.drain(..));
    }

    /// Starts the observers of the nodes that this process can enter.
    fn look_inside(&mut self, inventory: &Inventory, access: &Access) -> Result<(), ObserveError> {
        let reporter = self.reporter.clone();
        let (inside, watched) = inside(&reporter, inventory, access, &self.roles);
        let here = inventory.nodes.iter().filter(|node| is_here(&node.transport));
        let mut logs: Vec<_> = here.filter_map(|node| NodeLog::new(&reporter, node)).collect();
        self.stalls.watch(watched.into_iter().chain(logs.iter().map(NodeLog::watched)));
        self.spawn(&Target::Local, async move |mut stop| {
            let work = async {
                tokio::select! {
                    () = follow(&mut logs) => {}
                    () = stop.asked() => {}
                }
            };
            inside.attend(&reporter, work).await;
            logs.into_iter().for_each(NodeLog::end);
        })
    }

    /// Runs `work` on a thread of its own in the namespace of `place`. Returns when the thread is there.
    fn spawn<W: Future<Output = ()>>(
        &mut self,
        place: &Target,
        work: impl FnOnce(StopSignal) -> W + Send + 'static,
    ) -> Result<(), ObserveError> {
        let (place, stop) = (place.clone(), StopSignal(self.stopper.subscribe()));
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
            // A successful start was reported above. If the `Watch` no longer listens, it does not need the error.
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

impl Drop for Watch {
    fn drop(&mut self) {
        self.end(Duration::ZERO);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes;
    use netsplit_model::{
        cluster::{LogLocation, Node, Timings},
        events::GapCause,
    };

    #[test]
    fn a_stall_of_any_thread_hides_all_that_the_watch_sees() {
        let (closed, log) = (fakes::refuses().address, tempfile::NamedTempFile::new().unwrap());
        let node = Node {
            postgres_port: closed.port(),
            rest_port: closed.port(),
            patroni_log: Some(LogLocation::File(log.path().to_owned())),
            ..Node::new("db2", Target::Local, closed.ip())
        };
        let (sender, events) = mpsc::channel();
        let inventory = Inventory::new("main", Timings::DEFAULT, vec![node]);
        let mut watch = Watch::start(&inventory, EventSink::new(sender), Watching::Run).unwrap();
        watch.spawn(&Target::Local, async |_| thread::sleep(Duration::from_secs(1))).unwrap();
        drop(watch);
        let (_, gap) =
            fakes::gaps(&events).into_iter().rfind(|(_, gap)| gap.cause == GapCause::Stall).unwrap();
        let db2 = || "db2".to_owned();
        assert_eq!(
            gap.of,
            [Watched::Node(db2()), Watched::Log(db2()), Watched::Outside, Watched::Client(APP.to_owned())]
        );
        assert_eq!(gap.why, "netsplit stalled on db2");
    }
}
