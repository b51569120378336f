//! Lists the connections that a cluster needs under any leader.

mod clients;
mod entries;
mod links;
mod nodes;
mod own;
pub(crate) mod proxies;
mod store;

use std::{collections::BTreeMap, time::Duration};

use crate::{
    cluster::KnownCluster,
    failed_logins::guard,
    finding::Finding,
    logins::with_logins,
    need::{Need, Purpose},
    settings::Settings,
};

/// The time between the connections of two machines to one port.
const SPACING: Duration = Duration::from_millis(30);

pub fn needs(cluster: &KnownCluster) -> Vec<Need> {
    let mut all = own_needs(cluster);
    for (_, site) in cluster.sites() {
        all.extend(own_needs(&site));
    }
    all
}

/// Of a pair, each site has the needs of its servers, and the whole those of proxies and clients.
fn own_needs(cluster: &KnownCluster) -> Vec<Need> {
    let settings = Settings::of(cluster);
    let mut all = Vec::new();
    if !cluster.inventory.is_pair() {
        all.extend(of_servers(cluster, &settings));
    }
    if !cluster.is_a_site() {
        all.extend(proxies::needs(cluster, &settings));
        all.extend(clients::needs(cluster, &settings));
    }
    let mut all = with_logins(cluster, &settings, &all);

    let mut delays: BTreeMap<(String, u16), BTreeMap<String, Duration>> = BTreeMap::new();
    for need in &mut all {
        if let Some(why) = cluster.why_not_entered(&need.from) {
            (need.attempt, need.finding) = (None, Some(Finding::NotEntered(why.clone())));
        } else if cluster.machine(&need.from).is_none() {
            need.attempt = None;
            need.finding.get_or_insert(Finding::StoreWithoutTransport);
        }
        need.is_of_a_site = cluster.is_a_site();
        guard(cluster, need);
        let Some(attempt) = &mut need.attempt else { continue };
        if need.to != need.from && cluster.machine(&need.to).is_some() {
            attempt.allowed = Some(cluster.addresses_of(&need.to));
        }
        let of_port = delays.entry((need.to.clone(), need.port)).or_default();
        let next = of_port.values().max().map_or(Duration::ZERO, |last| *last + SPACING);
        attempt.delay = *of_port.entry(need.from.clone()).or_insert(next);
    }
    all
}

fn of_servers(cluster: &KnownCluster, settings: &Settings) -> Vec<Need> {
    let mut all = nodes::of_system(cluster);
    for link in links::needs(cluster) {
        let is_same = |need: &Need| (&need.from, &need.to, need.port) == (&link.from, &link.to, link.port);
        all.retain(|need| !(matches!(need.purpose, Purpose::SystemPort(_)) && is_same(need)));
        all.push(link);
    }
    if cluster.has_patroni() {
        all.extend(nodes::of_patroni(cluster, settings));
        all.extend(store::needs(cluster, settings));
    }
    all.extend(cluster.inventory.nodes.iter().flat_map(|node| own::needs(cluster, settings, node)));
    all
}
