//! A system that commands describe, or an inventory that has only nodes.

use std::collections::BTreeMap;

use std::iter::repeat_n;

use futures_util::future::join_all;

use super::{CommandClient, Group, examine::dependents, node_roles, run_app};
use crate::observe::{Identity, InsideObservers, ObserveError, Observed, Operations, Watcher};
use netsplit_base::threads::at_once;
use netsplit_host::is_here;
use netsplit_protocol::{
    agent::{CheckResult, ClientsOrder, Watching},
    events::{NodeRole, roles_said_by},
};
use netsplit_spec::{
    clients::{APP, ClientOrder},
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
        let orders = self.0.built_in_clients().map_err(ObserveError::Client)?;
        let Some(order) = orders.first() else { return Ok(()) };
        let apps = self.in_each_group(watcher, order, (RunNumber::random(), 0));
        watcher.groups().iter().for_each(|group| Operations::await_app(&group.reporter));
        watcher.join(APP);
        Self::spawn_apps(watcher, apps)
    }

    fn spawn_apps(watcher: &mut Watcher, apps: Vec<CommandClient>) -> Result<(), ObserveError> {
        let (stop, runs) = watcher.client_thread();
        watcher.spawn(&Target::Local, async move |end| {
            let run = |(app, runs)| run_app(app, stop.clone(), || drop(runs), end.clone());
            let count = apps.len();
            join_all(apps.into_iter().zip(repeat_n(runs, count)).map(run)).await;
        })
    }

    /// Returns a client once for each group.
    fn in_each_group(
        &self,
        watcher: &Watcher,
        order: &ClientOrder,
        (run, restarts): (RunNumber, u64),
    ) -> Vec<CommandClient> {
        let new = |(place, Group { cluster, reporter, roles }): (usize, &Group)| {
            let run = if self.0.groups().is_empty() { run } else { run.of_group(place) };
            CommandClient::new(order, (run, restarts), reporter, cluster, roles)
        };
        watcher.groups().iter().enumerate().filter_map(new).collect()
    }
}

impl Observed for Commands<'_> {
    fn dependents(&self, _: Identity<'_>) -> Vec<CheckResult> {
        // The first node asks for all.
        let first = self.0.nodes.first().filter(|node| is_here(&node.transport));
        self.0.by_group().iter().filter_map(|group| dependents(group, first?)).collect()
    }

    fn node_roles(&self) -> BTreeMap<String, NodeRole> {
        node_roles(self.0)
    }

    fn roles(&self) -> Result<Roles, ObserveError> {
        let answers = at_once(self.0.by_group(), |group| node_roles(&group));
        let mut roles = answers.first().map_or_default(roles_said_by);
        for (group, answer) in self.0.groups().iter().zip(answers) {
            if let Some(leader) = roles_said_by(&answer).leader {
                roles.of_groups.insert(*group, leader);
            }
            for (node, role) in answer {
                if matches!(role, NodeRole::Leader | NodeRole::Follower | NodeRole::Peer) {
                    roles.groups_on.entry(node).or_default().insert(*group);
                }
            }
        }
        Ok(roles)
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
        let new = |client| self.in_each_group(watcher, client, (run, order.restarts));
        let [apps, mut clients] = [true, false].map(|is_app| -> Vec<_> {
            order.clients.iter().filter(|it| (it.plan.name == APP) == is_app).flat_map(new).collect()
        });
        if !apps.is_empty() {
            Self::spawn_apps(watcher, apps)?;
        }
        let (stop, runs) = watcher.client_thread();
        watcher.spawn(&Target::Local, async move |_| {
            join_all(clients.iter_mut().map(|client| client.work(stop.clone()))).await;
            drop(runs);
        })
    }
}
