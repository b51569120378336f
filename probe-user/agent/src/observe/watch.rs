//! All observers of a cluster, started and stopped together.

use std::{
    io,
    sync::mpsc,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use tokio::{sync::watch::Sender, task::LocalSet};

use super::{
    client::Client,
    inside,
    log::{NodeLog, follow},
    observers::{ObserveError, StopSignal},
    outside_of,
    rows::ReadBack,
    subject::Reporter,
};
use crate::{
    access::{self, Access},
    host::{block_on, is_here, within},
};
use netsplit_model::{
    agent::Watching,
    cluster::{Inventory, Target},
    events::{EventSink, Source, Trouble},
};

/// The running observers of a cluster. They end with [`Watch::stop`], or when this is dropped.
///
/// They use two threads. One is in the observer's network namespace, for everything that uses the network. The other
/// uses Unix sockets and files on this machine: cuts do not affect it, and the first thread cannot delay it.
#[derive(Debug)]
pub struct Watch {
    /// Sends the [`StopSignal`].
    stopper: Sender<Option<Duration>>,
    reporter: Reporter,
    threads: Vec<JoinHandle<()>>,
    begun: Instant,
}

impl Watch {
    /// Starts every observer for which the inventory has data, and the client if it is to write.
    pub fn start(inventory: &Inventory, sink: EventSink, watching: Watching) -> Result<Self, ObserveError> {
        let (reporter, access) = (Reporter::new(sink), Access::of(inventory));
        let client = match watching {
            Watching::Run => client_here(&reporter, inventory, &access)?,
            Watching::Live { writes: true } => {
                client_here(&reporter, inventory, &access)?.map(Client::without_memory)
            }
            Watching::Live { writes: false } => None,
        };
        let mut watch =
            Self { stopper: Sender::new(None), reporter, threads: Vec::new(), begun: Instant::now() };
        for trouble in &access.troubles {
            watch.reporter.send(None, Source::Agent, Trouble(trouble.clone()));
        }
        if is_here(inventory.observed_from()) {
            let reporter = watch.reporter.clone();
            let observers = outside_of(&reporter, inventory, &access, watching != Watching::Run)?;
            watch.spawn(inventory.observed_from(), async move |mut stop| {
                observers.attend(&reporter, stop.asked()).await;
            })?;
        }
        if let Some(client) = client {
            let read_back = ReadBack::new(&watch.reporter, inventory, &access, &client)?;
            watch.spawn(inventory.written_from(), async move |mut stop| {
                let ledger = client.write(&mut stop).await;
                read_back.check(&ledger, stop.last_check()).await;
            })?;
        }
        watch.look_inside(inventory, &access)?;
        Ok(watch)
    }

    /// Starts the observers of the nodes that this process can enter.
    fn look_inside(&mut self, inventory: &Inventory, access: &Access) -> Result<(), ObserveError> {
        let reporter = self.reporter.clone();
        let inside = inside(&reporter, inventory, access);
        let here = inventory.nodes.iter().filter(|node| is_here(&node.transport));
        let mut logs: Vec<_> = here.filter_map(|node| NodeLog::new(&reporter, node)).collect();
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
        let (there, arrival) = mpsc::channel();
        let thread = thread::Builder::new().name("netsplit-observe".to_owned()).spawn(move || {
            let entered = within(&place, || {
                block_on(async {
                    if there.send(Ok(())).is_ok() {
                        LocalSet::new().run_until(work(stop)).await;
                    }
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
        self.stopper.send_replace(Some(last_check));
        for thread in self.threads.drain(..) {
            if thread.join().is_err() {
                let words = "an observer's thread panicked; what it watched is not in the record".to_owned();
                self.reporter.send(None, Source::Client, Trouble(words));
            }
        }
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.end(Duration::ZERO);
    }
}

/// Returns the client, if the cluster has one, and if it writes from a place that this process can enter.
fn client_here(
    reporter: &Reporter,
    inventory: &Inventory,
    access: &Access,
) -> Result<Option<Client>, ObserveError> {
    if !is_here(inventory.written_from()) || inventory.why_no_client().is_some() {
        return Ok(None);
    }
    let to = access::client(&inventory.written_to(), &access.postgres());
    let (config, tls, no_password) = to.map_err(ObserveError::Client)?;
    if let Some(why) = no_password {
        reporter.send(None, Source::Client, Trouble(why));
    }
    Ok(Some(Client::new(reporter, inventory, config, tls)))
}
