//! A system that commands describe, or an inventory that has only nodes.

use futures_util::future::join_all;

use super::{CommandClient, node_roles, run_app};
use crate::{Identity, InsideObservers, ObserveError, Observed, Operations, Watcher};
use netsplit_model::{
    agent::Watching,
    clients::{APP, ClientsOrder},
    cluster::{Inventory, Target},
    policy::Roles,
    system::RunNumber,
};

/// A cluster that netsplit watches, and writes to, only by the commands of its `[system]`.
pub struct Commands<'c>(&'c Inventory);

impl<'c> Commands<'c> {
    pub fn of(cluster: &'c Inventory) -> Self {
        Self(cluster)
    }

    /// Starts `app`. It stops with the other clients, because the controller reads the rows back.
    fn start_app(&self, watcher: &mut Watcher) -> Result<(), ObserveError> {
        let alone = Inventory { clients: Vec::new(), ..self.0.clone() };
        let orders = alone.clients_of_run(&Roles::default()).map_err(ObserveError::Client)?;
        let new = |app| {
            CommandClient::new(app, (RunNumber::random(), 0), watcher.reporter(), self.0, watcher.roles())
        };
        let Some(app) = orders.first().and_then(new) else { return Ok(()) };
        Operations::await_app(watcher.reporter());
        watcher.join(APP);
        let (stop, runs) = watcher.client_thread();
        watcher.spawn(&Target::Local, |end| run_app(app, stop, || drop(runs), end))
    }
}

impl Observed for Commands<'_> {
    fn roles(&self) -> Result<Roles, ObserveError> {
        Ok(Roles::said_by(&node_roles(self.0)))
    }

    fn start(
        &self,
        watcher: &mut Watcher,
        watching: Watching,
        _: Identity<'_>,
    ) -> Result<InsideObservers, ObserveError> {
        if Watcher::runs_app(self.0, watching) {
            self.start_app(watcher)?;
        }
        Ok(InsideObservers::default())
    }

    fn start_clients(&self, watcher: &mut Watcher, order: &ClientsOrder) -> Result<(), ObserveError> {
        let no_number = |_| ObserveError::Client("`app` has no run number".to_owned());
        let run = order.app.table.parse().map_err(no_number)?;
        let new = |client| {
            CommandClient::new(client, (run, order.restarts), watcher.reporter(), self.0, watcher.roles())
        };
        let mut clients: Vec<_> = order.clients.iter().filter_map(new).collect();
        let (stop, runs) = watcher.client_thread();
        watcher.spawn(&Target::Local, async move |_| {
            join_all(clients.iter_mut().map(|client| client.work(stop.clone()))).await;
            drop(runs);
        })
    }
}
