//! Fills `[kubernetes]` and `[client]`, and says what the operator has to add.

use std::{collections::BTreeSet, net::SocketAddr};

use super::{
    DiscoveredCluster, PodSearch,
    objects::{cluster_label, has_label, target_of},
    services::{Route, Routes},
};
use crate::{discover::Notify, words::listed};
use netsplit_spec::cluster::{Client, Inventory, Kubernetes, Node, Store};

const SYSTEM: &str = "No Patroni runs in these pods, so netsplit asks each node by SQL which role it has. `failover` is assumed: write how \
    long a failover may take in your cluster.";

impl PodSearch {
    pub(in crate::discover) fn describe_kubernetes(&self, found: &mut DiscoveredCluster, notify: Notify<'_>) {
        let Some(cluster) = &mut found.cluster else { return };
        let mut unknown = Vec::new();
        let mut routes = self.routes(cluster);
        let primary_label = self.primary_label(&mut routes, &mut unknown);
        let of_patroni = cluster.scope_and_group().replace('/', "-");
        let is_store = cluster.patroni.store == Some(Store::Kubernetes);
        let writes = routes.to_primary(primary_label.as_deref(), is_store.then_some(&*of_patroni));
        let (writes, reads) =
            (first_of(writes, "the primary", notify), first_of(routes.to_standbys(), "the standbys", notify));
        if writes.is_none() {
            let why =
                self.around.refusal.as_deref().unwrap_or("none leads only there, and to PostgreSQL's port");
            unknown.push(format!(
                "the Service for the primary ({why}). If there is one, add `service` to [kubernetes], and its address as `connect` to [client]"
            ));
        }
        let own = self.nodes().flat_map(|(_, seen)| &seen.pod.api);
        let api: BTreeSet<&SocketAddr> = own.chain(&self.around.api).collect();
        if is_store {
            cluster.patroni.store_ports.extend(api.iter().map(|server| server.port()));
            if api.is_empty() {
                unknown.push(
                    "where Patroni reaches the API server: add its addresses as `api` to [kubernetes]"
                        .to_owned(),
                );
            }
        }
        if let Some(system) = &mut cluster.system {
            let pod = routes.nodes.first().map(|(pod, _)| *pod);
            let owner = || pod?.metadata.owner_references.first()?["name"].as_str().map(str::to_owned);
            system.name = pod.and_then(cluster_label).map(|(_, name)| name.clone()).or_else(owner);
            found.notes.push(("[system]".to_owned(), SYSTEM.to_owned()));
        }
        if let Some(writes) = writes.as_ref().filter(|_| cluster.client.is_none()) {
            cluster.client = Some(Client { connect: writes.connect.clone(), from: None });
        }
        let addresses: BTreeSet<_> = api.iter().map(|server| server.ip()).collect();
        let (replica_service, reads) = reads.map(|route| (route.service, route.connect)).unzip();
        cluster.kubernetes = Some(Kubernetes {
            container: routes.nodes.iter().find_map(|(pod, _)| self.unusual_container(pod)),
            primary_label,
            service: writes.map(|route| route.service),
            replica_service,
            reads,
            api: addresses.into_iter().collect(),
            ..self.table.clone()
        });
        found.notes.extend(
            unknown.iter().map(|what| ("[kubernetes]".to_owned(), format!("Not found out: {what}."))),
        );
        found.unknown.extend(unknown);
    }

    fn routes(&self, cluster: &Inventory) -> Routes<'_> {
        let pod_of = |node: &Node| {
            let pod = self.all.iter().find(|pod| target_of(pod) == node.transport)?;
            Some((pod, node.postgres_port))
        };
        let nodes: Vec<_> = cluster.nodes.iter().filter_map(pod_of).collect();
        let primaries = self.nodes().filter(|(_, seen)| seen.pod.is_primary);
        let primary = only(primaries).map(|(pod, _)| target_of(pod));
        Routes {
            primary: nodes.iter().map(|(pod, _)| *pod).find(|pod| Some(target_of(pod)) == primary),
            nodes,
            services: &self.around.services,
            slices: &self.around.slices,
        }
    }

    /// Returns the label of Patroni's configuration if the pods bear it out, or else one that they show.
    fn primary_label(&self, routes: &mut Routes<'_>, unknown: &mut Vec<String>) -> Option<String> {
        let configured = self.nodes().find_map(|(_, seen)| seen.pod.primary_label.clone());
        if let Some(label) = &configured {
            // The leader of a standby cluster is no primary, and netsplit may not have entered the leader's pod.
            let labelled = routes.nodes.iter().map(|(pod, _)| *pod).filter(|pod| has_label(pod, label));
            routes.primary = routes.primary.or(only(labelled));
        }
        let seen =
            configured.clone().filter(|label| routes.marks_primary(label)).or_else(|| routes.primary_label());
        let why = if routes.primary.is_some() {
            "its pod shows none"
        } else {
            "not exactly one pod is the primary now"
        };
        match (&seen, &configured) {
            (Some(_), _) => {}
            (None, Some(label)) => unknown.push(format!(
                "whether the primary's label is `{label}`, as Patroni's configuration says: it is not on the primary's pod alone now"
            )),
            (None, None) => {
                unknown.push(format!("the primary's label ({why}). If there is one, add `primary_label` to [kubernetes]"));
            }
        }
        seen.or(configured)
    }
}

fn only<T>(mut all: impl Iterator<Item = T>) -> Option<T> {
    all.next().filter(|_| all.next().is_none())
}

/// Returns the first route, and says which others there are.
fn first_of(routes: Vec<Route>, to: &str, notify: Notify<'_>) -> Option<Route> {
    if let [taken, others @ ..] = &routes[..]
        && !others.is_empty()
    {
        let others = listed(others.iter().map(|route| &route.service), " or ");
        notify(&format!("several Services lead to {to}: took {}, not {others}", taken.service));
    }
    routes.into_iter().next()
}

/// Keeps what the operator has added to the inventory of the same pods.
pub(in crate::discover) fn keep_old_keys(cluster: &mut Inventory, old: &Inventory) {
    let Some(table) = &mut cluster.kubernetes else { return };
    cluster.postgres.clone_from(&old.postgres);
    if let Some((system, before)) = cluster.system.as_mut().zip(old.system.as_ref()) {
        system.clone_from(before);
    }
    let Some(before) = old.kubernetes.clone() else { return };
    // netsplit writes only a host and a port.
    let is_edited = |connect: &String| {
        !connect.split(' ').map(|word| word.split('=').next()).eq([Some("host"), Some("port")])
    };
    table.reads = before.reads.clone().filter(is_edited).or(table.reads.take()).or(before.reads);
    table.primary_label = table.primary_label.take().or(before.primary_label);
    table.service = table.service.take().or(before.service);
    table.replica_service = table.replica_service.take().or(before.replica_service);
    // The operator may have added servers that netsplit cannot read.
    if table.api.iter().all(|address| before.api.contains(address)) {
        table.api = before.api;
        cluster.patroni.store_ports.extend(&old.patroni.store_ports);
    }
}
