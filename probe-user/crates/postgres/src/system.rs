//! PostgreSQL as a kind of system, under Patroni or under another manager.

use std::{borrow::Cow, cell::OnceCell, collections::BTreeMap, net::SocketAddr};

use crate::{
    access::{Access, only_host, route},
    examine,
    observe::{
        observers::{inside, outside_of, outside_of_site},
        patroni::{
            log::{NodeLog, follow, read_to_the_end},
            roles::{roles_now, store_leader},
        },
        postgres::{
            clients::{App, Neighbours, OwnCluster, identity_now},
            inside::role_of,
        },
    },
    store_timeouts,
};
use netsplit_host::{block_on, is_here, within};
use netsplit_node::observe::{
    Examined, Identity, InsideObservers, ObserveError, Observed, Watcher, application::Route,
};
use netsplit_protocol::{
    agent::{CheckResult, ClientsOrder, Slots, Survey, Watching},
    events::{Configured, NodeRole, Source, Trouble},
};
use netsplit_spec::{
    clients::ClusterIdentity,
    cluster::{Inventory, Node, Observer, Server, lab_setting},
    policy::Roles,
};

/// A cluster that netsplit watches, and writes to, by SQL.
pub struct Postgres<'c> {
    /// The cluster without its witnesses.
    cluster: Inventory,
    whole: &'c Inventory,
    access: OnceCell<Access>,
}

pub(crate) fn has_patroni(cluster: &Inventory) -> bool {
    cluster.profile().knows(Server::Patroni)
}

impl<'c> Postgres<'c> {
    pub fn of(cluster: &'c Inventory) -> Self {
        let mut with_data =
            Inventory { nodes: cluster.nodes_with_data().cloned().collect(), ..cluster.clone() };
        // The places of the observer and of `app` can follow from the order of the nodes.
        if !cluster.witnesses().is_empty() {
            with_data.observer = Some(Observer { transport: cluster.observed_from().clone() });
        }
        Self { cluster: with_data, whole: cluster, access: OnceCell::new() }
    }

    fn access(&self) -> &Access {
        self.access.get_or_init(|| Access::of(self.whole))
    }
}

/// Starts the observers inside the nodes. Under any kind of system, a node can name a `patroni_log`, and `[client]` a route in libpq's format.
pub fn look_inside(
    watcher: &mut Watcher,
    cluster: &Inventory,
    mut inside: InsideObservers,
) -> Result<(), ObserveError> {
    let here = cluster.nodes.iter().filter(|node| is_here(&node.transport));
    let mut logs: Vec<_> = here.filter_map(|node| NodeLog::new(watcher.reporter(), node)).collect();
    inside.watched.extend(logs.iter().map(NodeLog::watched));
    let route = only_host(&cluster.written_to());
    watcher.look_inside(cluster, inside, route.as_deref(), async move |mut stop| {
        tokio::select! {
            () = follow(&mut logs) => {}
            () = stop.asked() => {}
        }
        read_to_the_end(logs).await;
    })
}

impl Observed for Postgres<'_> {
    fn roles(&self) -> Result<Roles, ObserveError> {
        let mut roles = roles_now(self.whole)?;
        roles.store_leader = store_leader(self.whole, self.access());
        roles.without_data.extend(self.whole.witnesses().iter().cloned());
        Ok(roles)
    }

    fn node_roles(&self) -> BTreeMap<String, NodeRole> {
        let here =
            self.whole.nodes.iter().filter(|node| is_here(&node.transport) && !has_patroni(self.whole));
        let role = |node: &Node| match self.cluster.node(&node.name) {
            Some(_) => block_on(role_of(node, self.access()))
                .unwrap_or_else(|error| NodeRole::Unknown(error.to_string())),
            None => NodeRole::WithoutData,
        };
        here.map(|node| (node.name.clone(), role(node))).collect()
    }

    fn identity(&self) -> Option<ClusterIdentity> {
        is_here(self.whole.observed_from()).then(|| identity_now(self.whole).ok())?
    }

    fn settings(&self) -> Option<Configured> {
        let cluster = Some(&self.cluster).filter(|it| has_patroni(it))?;
        within(cluster.observed_from(), || block_on(examine::configured(cluster, &Access::of(cluster))))
            .ok()?
            .ok()?
    }

    fn survey(&self, node: &str, servers: &[SocketAddr]) -> Option<Survey> {
        let cluster = Some(&self.cluster).filter(|it| has_patroni(it))?;
        let mut survey = match cluster.node(node) {
            Some(node) => {
                within(&node.transport, || block_on(examine::survey(node, &Access::of(cluster), servers)))
                    .ok()?
                    .ok()??
            }
            None => Survey::default(),
        };
        if let Some(timeouts) = store_timeouts::of_member(cluster.machine(node)?) {
            survey
                .settings
                .insert(lab_setting::ELECTION_TIMEOUT.to_owned(), timeouts.election_ms.to_string());
            survey
                .settings
                .insert(lab_setting::HEARTBEAT_INTERVAL.to_owned(), timeouts.heartbeat_ms.to_string());
        }
        Some(survey)
    }

    fn has_known_servers(&self) -> bool {
        true
    }

    fn start(
        &self,
        watcher: &mut Watcher,
        watching: Watching,
        identity: Identity<'_>,
    ) -> Result<InsideObservers, ObserveError> {
        let (cluster, access, reporter) = (&self.cluster, self.access(), watcher.reporter().clone());
        let own = Watcher::runs_app(cluster, watching).then(|| OwnCluster::new(cluster, access, identity()));
        let app = own.map(|own| App::new(&reporter, cluster, access, &own, watching)).transpose()?;
        let is_witness =
            |node: &&Node| self.whole.witnesses().contains(&node.name) && is_here(&node.transport);
        for node in self.whole.nodes.iter().filter(is_witness) {
            reporter.send(Some(&node.name), Source::System, NodeRole::WithoutData);
        }
        for trouble in &access.troubles {
            reporter.send(None, Source::Agent, Trouble(trouble.clone()));
        }
        if is_here(cluster.observed_from()) {
            watcher.look_from_outside(
                cluster,
                outside_of(&reporter, cluster, access, watching != Watching::Run)?,
            )?;
        }
        for (name, site) in cluster.site_clusters().iter().filter(|(_, site)| is_here(site.observed_from())) {
            watcher.look_from(site.observed_from(), outside_of_site(&reporter.of_site(*name), site)?)?;
        }
        if let Some(app) = app {
            watcher.start_app(cluster, |stop| app.run(stop))?;
        }
        Ok(inside(&reporter, cluster, access))
    }

    fn start_clients(&self, watcher: &mut Watcher, order: &ClientsOrder) -> Result<(), ObserveError> {
        for (place, neighbours) in Neighbours::of(order, watcher.reporter(), &self.cluster, self.access())? {
            let (stop, runs) = watcher.client_thread();
            watcher.spawn(&place, |end| neighbours.run(stop, || drop(runs), end))?;
        }
        Ok(())
    }

    fn route(&self) -> Result<Route, ObserveError> {
        route(self.whole, self.access()).map_err(ObserveError::Client)
    }

    fn dependents(&self, identity: Identity<'_>) -> Vec<CheckResult> {
        examine::dependents(&self.cluster, self.access(), identity)
    }

    fn slots(&self, identity: Identity<'_>) -> Slots {
        examine::slots(&self.cluster, self.access(), identity)
    }

    fn examine_node(&self, node: &Node) -> Result<Examined, ObserveError> {
        if self.whole.witnesses().contains(&node.name) {
            return Ok(Examined::default());
        }
        match self.cluster.cluster_of(&node.name) {
            Cow::Owned(site) => examine::node(&site, node, &Access::of(&site)),
            Cow::Borrowed(cluster) => examine::node(cluster, node, self.access()),
        }
    }

    fn examine(&self, findings: &mut Vec<CheckResult>, identity: Identity<'_>) -> Result<(), ObserveError> {
        examine::cluster(&self.cluster, self.access(), findings, identity)
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, sync::mpsc, thread, time::Duration};

    use super::*;
    use crate::observe::{fakes, postgres::members::Members};
    use netsplit_agent::observe::Watch;
    use netsplit_protocol::events::{EventSink, GapCause, LogEntry, Watched};
    use netsplit_spec::{
        clients::APP,
        cluster::{LogLocation, Target, Timings},
    };

    #[test]
    fn a_system_of_commands_gets_no_login_and_is_not_asked_by_sql() {
        let cluster = fakes::system("role = 'true'");
        let access = Access::of(&cluster);
        assert_eq!(access.postgres().user(), None);
        assert!(Members::of(&cluster, &access).is_none());
    }

    #[test]
    fn the_log_of_a_node_is_followed_under_any_system() {
        let (mut cluster, log) = (fakes::system(""), tempfile::NamedTempFile::new().unwrap());
        cluster.nodes[0].patroni_log = Some(LogLocation::File(log.path().to_owned()));
        let (sender, events) = mpsc::channel();
        let watch = Watch::start(&cluster, EventSink::new(sender), Watching::Run, &|| None).unwrap();
        fs::write(log.path(), "2026-01-02 03:04:05,678 ERROR: no space left\n").unwrap();
        watch.stop(Duration::ZERO);
        assert!(
            events
                .try_iter()
                .any(|event| event.after::<LogEntry>().is_some_and(|it| it.text == "no space left"))
        );
    }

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
        let inventory = inventory.spelled_out();
        let mut watch = Watcher::new(&inventory, EventSink::new(sender));
        let inside = Postgres::of(&inventory).start(&mut watch, Watching::Run, &|| None).unwrap();
        look_inside(&mut watch, &inventory, inside).unwrap();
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
