//! Finds a cluster from some of its machines, and returns its inventory.

mod client;
mod comments;
mod compose;
mod context;
mod described;
mod haproxy;
mod inventory;
mod merge;
mod named;
mod pair;
mod places;
mod pods;
mod search;
#[cfg(test)]
mod tests;
mod unlisted;

use std::{collections::BTreeSet, path::PathBuf};

use context::Notify;
pub(crate) use context::{Context, RealHosts};
pub(crate) use haproxy::known_as;
pub(crate) use merge::{Merged, OldInventory};
use netsplit_spec::{
    cluster::{Inventory, Target},
    system::System,
};
pub(crate) use pods::Named;
use pods::PodSearch;
use search::DiscoveredCluster;

/// The fix for targets without Patroni.
const WITHOUT_PATRONI: &str =
    "for hosts that you only want to cut, add `--plain`; for another system, add `--system FILE`";

/// Where the search begins, and what it takes if there is a choice.
#[derive(Default)]
pub(crate) struct Query {
    pub targets: Vec<Named>,
    /// The Patroni to take if a host has several.
    pub patroni: Option<String>,
    /// The sections of `haproxy.cfg` to take if several fit.
    pub haproxy: Vec<String>,
    /// The system to look for, in place of PostgreSQL.
    pub system: Option<DescribedSystem>,
    /// Whether each target is a node, whatever runs there.
    pub is_plain: bool,
    /// The container of each pod in which the database runs.
    pub container: Option<String>,
}

/// A system, and the file that describes it.
pub(crate) struct DescribedSystem {
    pub file: PathBuf,
    pub system: System,
}

/// The result of a search.
#[derive(Debug)]
pub(crate) struct Discovery {
    /// The text of an inventory, without the old keys that only [`Discovery::merged`] keeps.
    pub inventory: String,
    pub cluster: Option<Inventory>,
    /// The cluster in one line.
    pub summary: String,
    /// What netsplit could not find out.
    pub unknown: Vec<String>,
}

/// Finds the cluster. The search takes the operator's choices from the `old` inventory, if that is about the same cluster.
pub(crate) fn find(
    query: &Query,
    old: Option<Inventory>,
    context: &Context<'_>,
) -> miette::Result<Discovery> {
    let old_sites = old.as_ref().map_or_default(|old| old.sites.clone());
    let mut found = match &query.system {
        Some(system) => described::find(query, system, old, context)?,
        None if query.is_plain => described::find_plain(query, old, context)?,
        None => find_postgres(query, old, context)?,
    };
    found.describe_shared_hosts(context.notify);
    found.describe_store(context.notify);
    let summary = found.in_words();
    found.keep_sites(old_sites)?;
    let inventory = found.written(&query.targets)?;
    found.unknown.extend(found.unasked.drain(..).map(|node| node.unknown));
    // netsplit may have asked a host twice.
    let mut distinct = BTreeSet::new();
    found.unknown.retain(|unknown| distinct.insert(unknown.clone()));
    Ok(Discovery { inventory, summary, cluster: found.cluster, unknown: found.unknown })
}

fn find_postgres(
    query: &Query,
    old: Option<Inventory>,
    context: &Context<'_>,
) -> miette::Result<DiscoveredCluster> {
    let mut found = DiscoveredCluster::default();
    let mut pods = PodSearch::of(query, old.as_ref(), context.notify)?;
    if let Some(pods) = &mut pods {
        pods.ask(context)?;
        pods.add_to(&mut found)?;
    }
    let mut hosts: Vec<Target> = query.targets.iter().filter_map(Named::without_kubectl).cloned().collect();
    for project in query.targets.iter().filter_map(Named::project) {
        hosts.extend(compose::with_patroni(project, &mut found.unknown, context.notify)?);
    }
    let of_store = found.ask_named(&hosts, query.patroni.as_deref(), old.as_ref(), context)?;
    if let Some(pods) = &pods {
        pods.complete(&mut found, context.notify);
        found.readdress_servers();
        found.look_for_unlisted(context);
    } else {
        found.look_for_nodes(context);
    }
    if let Some(other) = found.other_cluster(context)? {
        if query.patroni.is_none() {
            return pair::join([found, other], query, old, context);
        }
        found.forget_nodes_of(&other);
    }
    found.look_for_etcd(context);
    if let Some(cluster) = &mut found.cluster {
        inventory::add_store_machines(cluster, &of_store);
    }
    found.readdress_servers();
    found.describe_haproxy(&query.haproxy, context.notify)?;
    if let Some(pods) = &pods {
        pods.describe_kubernetes(&mut found, context.notify);
    }
    if let Some(old) = old {
        found.keep_old_tables(old, context.notify);
    }
    if let Some(pods) = &pods {
        pods.describe_login(&mut found, context.notify);
    }
    found.describe_client(context.notify);
    found.describe_refusals();
    Ok(found)
}
