//! The observers and clients of a cluster of any kind.

use std::time::Duration;

use crate::system::observed;
use netsplit_node::observe::ObserveError;
use netsplit_node::observe::{
    Identity, Watcher,
    application::{Route, Starting},
};
use netsplit_postgres::{ServerLogs, look_inside, probe_client};
use netsplit_protocol::{
    agent::{ClientsOrder, RepeatedCommand, Watching},
    events::EventSink,
};
use netsplit_spec::{
    application::{ApplicationOrder, ProbeBy},
    cluster::Inventory,
};

/// The running observers of a cluster. They end with [`Watch::stop`], or when this is dropped.
#[derive(Debug)]
pub struct Watch(Watcher, #[expect(dead_code, reason = "it works until it is dropped")] Option<ServerLogs>);

impl Watch {
    /// Starts every observer for which the inventory has data, and the client if it is to write.
    pub fn start(
        inventory: &Inventory,
        sink: EventSink,
        watching: Watching,
        identity: Identity<'_>,
    ) -> Result<Self, ObserveError> {
        let inventory = &inventory.clone().spelled_out();
        let logs = (watching == Watching::Run).then(|| ServerLogs::follow(inventory, sink.clone()));
        let mut watcher = Watcher::new(inventory, sink);
        let inside = observed(inventory).start(&mut watcher, watching, identity)?;
        look_inside(&mut watcher, inventory, inside)?;
        Ok(Self(watcher, logs))
    }

    pub(crate) fn repeat(
        &mut self,
        inventory: &Inventory,
        commands: &[RepeatedCommand],
    ) -> Result<(), ObserveError> {
        self.0.repeat(inventory, commands)
    }

    /// Starts the clients that join `app`. This process must be able to enter their places.
    pub fn start_clients(&mut self, inventory: &Inventory, order: &ClientsOrder) -> Result<(), ObserveError> {
        for client in &order.clients {
            self.0.join(&client.plan.name);
        }
        observed(inventory).start_clients(&mut self.0, order)
    }

    pub(crate) fn start_application(
        &mut self,
        inventory: &Inventory,
        order: &ApplicationOrder,
    ) -> Result<Starting, ObserveError> {
        let application = &order.application;
        let has_commands = matches!(application.probe, Some(ProbeBy::Command(_)))
            || [&application.setup, &application.start, &application.load].into_iter().any(Option::is_some);
        // A URL alone works on a host that lacks the route's files.
        let route = if has_commands { observed(inventory).route()? } else { Route::default() };
        Starting::begin(
            &mut self.0,
            inventory,
            order,
            route,
            probe_client(inventory, application.probe.as_ref())?,
        )
    }

    pub(crate) fn send_rounds(&mut self, application: &str) {
        self.0.send_rounds(application);
    }

    pub(crate) fn leave_out(&self, without_data: &[Vec<String>]) {
        self.0.leave_out(without_data);
    }

    pub(crate) fn hand_over(self) {
        self.0.hand_over();
    }

    /// Stops these clients in less than a second.
    pub fn end_clients(&mut self) {
        self.0.end_clients();
    }

    /// Waits until every observer has seen its subject once, the client has its table, and one of its writes has completed.
    pub fn ready(&self, timeout: Duration) -> Result<(), ObserveError> {
        self.0.ready(timeout)
    }

    /// Ends all observers, and reads the rest of the logs. Reads the client's rows back within `last_check`. If that is zero, it stays unknown
    /// whether rows were lost.
    pub fn stop(self, last_check: Duration) {
        self.0.stop(last_check);
    }
}
