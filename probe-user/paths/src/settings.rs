//! The settings and tags on which paths depend. What Patroni says comes before the inventory.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::cluster::KnownCluster;
use netsplit_model::{
    cluster::{PatroniSetup, replayed_hosts},
    paths::Endpoint,
};

const USUAL_MAXIMUM_LAG: u64 = 1 << 20;

pub(crate) struct Settings {
    pub(crate) setup: PatroniSetup,
    /// The nodes with data.
    pub(crate) nodes: Vec<String>,
    pub(crate) primary: Option<String>,
    pub(crate) has_quorum_commit: bool,
    pub(crate) synchronous_node_count: usize,
    /// `maximum_lag_on_failover`, in bytes.
    pub(crate) maximum_lag: u64,
    pub(crate) nosync: BTreeSet<String>,
    /// The node that each standby with the tag `replicatefrom` streams from.
    pub(crate) upstream: BTreeMap<String, String>,
    /// The servers that a standby cluster replays.
    pub(crate) sources: Vec<Endpoint>,
}

impl Settings {
    pub(crate) fn of(cluster: &KnownCluster) -> Self {
        let nodes: Vec<String> = cluster.inventory.nodes_with_data().map(|node| node.name.clone()).collect();
        let leads = |node: &&String| {
            cluster.member(node).any(|member| member.is_leader)
                || cluster.postgres(node).is_some_and(|postgres| postgres.is_primary)
        };
        let primary = match nodes.iter().filter(leads).collect::<Vec<_>>()[..] {
            [only] => Some(only.clone()),
            _ => None,
        };
        let mut patronis = primary.iter().filter_map(|node| cluster.patroni(node)).chain(cluster.patronis());
        let dynamic = patronis.find_map(|patroni| patroni.dynamic.as_ref());
        let mut setup = cluster.inventory.setup();
        if let Some(dynamic) = dynamic {
            setup = setup.configured(dynamic);
        }
        setup.store = cluster.patronis().find_map(|patroni| patroni.store.kind).or(setup.store);

        let (mut nosync, mut upstream) = (BTreeSet::new(), BTreeMap::new());
        for node in &nodes {
            let Some(tags) = cluster.member(node).find_map(|member| member.tags.clone()) else { continue };
            let tags = Value::from(tags);
            setup.tag(node, &tags);
            if PatroniSetup::is_nosync(&tags) {
                nosync.insert(node.clone());
            }
            let source = word(&tags["replicatefrom"]);
            if source != *node && nodes.contains(&source) {
                upstream.insert(node.clone(), source);
            }
        }

        let value = |key: &str| dynamic.and_then(|dynamic| dynamic.get(key)).unwrap_or(&Value::Null);
        let ports: Vec<u16> = word(&value("standby_cluster")["port"])
            .split(',')
            .filter_map(|port| port.trim().parse().ok())
            .collect();
        let hosts = dynamic.and_then(replayed_hosts).unwrap_or_default().into_iter().enumerate();
        let sources = hosts
            .map(|(place, host)| Endpoint::new(host, *ports.get(place).or(ports.first()).unwrap_or(&5432)));
        Self {
            has_quorum_commit: word(value("synchronous_mode")).eq_ignore_ascii_case("quorum"),
            synchronous_node_count: word(value("synchronous_node_count")).parse().unwrap_or(1).max(1),
            maximum_lag: word(value("maximum_lag_on_failover")).parse().unwrap_or(USUAL_MAXIMUM_LAG),
            sources: sources.collect(),
            setup,
            nodes,
            primary,
            nosync,
            upstream,
        }
    }

    pub(crate) fn is_primary(&self, node: &str) -> bool {
        self.primary.as_deref() == Some(node)
    }

    /// Returns whether a node leads, or may take over.
    pub(crate) fn can_lead(&self, node: &str) -> bool {
        self.is_primary(node)
            || self.nodes.iter().any(|own| own == node) && !self.setup.nofailover.contains(node)
    }

    /// Patroni ignores `synchronous_mode` in a standby cluster.
    pub(crate) fn is_synchronous(&self) -> bool {
        self.setup.synchronous == Some(true)
            && self.sources.is_empty()
            && self.setup.standby_cluster.is_none()
    }

    pub(crate) fn has_failsafe(&self) -> bool {
        self.setup.failsafe == Some(true)
    }

    /// Returns the standbys that can be synchronous under a primary.
    pub(crate) fn synchronous_under(&self, primary: &str) -> Vec<&str> {
        let is_able = |node: &&str| {
            *node != primary
                && !self.nosync.contains(*node)
                && !self.setup.nostream.contains(*node)
                && self.upstream.get(*node).is_none_or(|source| source == primary || self.is_primary(source))
        };
        self.nodes.iter().map(String::as_str).filter(is_able).collect()
    }
}

/// People write numbers in quotes, and Patroni accepts them.
fn word(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
