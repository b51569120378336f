//! The settings and tags on which paths depend. What Patroni says comes before the inventory.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use crate::cluster::KnownCluster;
use netsplit_protocol::paths::Endpoint;
use netsplit_spec::cluster::{PatroniSetup, replayed_hosts};

const USUAL_MAXIMUM_LAG: u64 = 1 << 20;

pub(crate) struct Settings {
    pub(crate) setup: PatroniSetup,
    /// The nodes with data.
    pub(crate) nodes: Vec<String>,
    pub(crate) primary: Option<String>,
    pub(crate) has_quorum_commit: bool,
    /// `check_timeline`, which Patroni ignores in a standby cluster.
    pub(crate) checks_timeline: bool,
    pub(crate) synchronous_node_count: usize,
    /// `maximum_lag_on_failover`, in bytes.
    pub(crate) maximum_lag: u64,
    pub(crate) nosync: BTreeSet<String>,
    /// The node that each standby with the tag `replicatefrom` streams from.
    pub(crate) upstream: BTreeMap<String, String>,
    /// The servers that a standby cluster replays.
    pub(crate) sources: Vec<Endpoint>,
    /// The servers that the primary site of a pair would replay after its demotion.
    pub(crate) way_back: Vec<Endpoint>,
}

impl Settings {
    pub(crate) fn of(cluster: &KnownCluster) -> Self {
        let nodes: Vec<String> = cluster.inventory.nodes_with_data().map(|node| node.name.clone()).collect();
        let primary = only_primary(cluster, &nodes);
        let dynamic = dynamic_configuration(cluster, primary.as_deref());
        let mut setup = cluster.inventory.setup();
        if let Some(dynamic) = dynamic {
            setup = setup.configured(dynamic);
        }
        setup.store = cluster.patronis().find_map(|patroni| patroni.store.kind).or(setup.store);

        let mut settings = Self {
            has_quorum_commit: word(setting(dynamic, "synchronous_mode")).eq_ignore_ascii_case("quorum"),
            checks_timeline: ["on", "true", "yes", "1"]
                .contains(&&*word(setting(dynamic, "check_timeline")).to_lowercase()),
            synchronous_node_count: word(setting(dynamic, "synchronous_node_count"))
                .parse()
                .unwrap_or(1)
                .max(1),
            maximum_lag: word(setting(dynamic, "maximum_lag_on_failover"))
                .parse()
                .unwrap_or(USUAL_MAXIMUM_LAG),
            sources: dynamic.map_or_default(replayed_servers),
            way_back: Vec::new(),
            setup,
            nodes,
            primary,
            nosync: BTreeSet::new(),
            upstream: BTreeMap::new(),
        };
        settings.checks_timeline &= !settings.is_standby_cluster();
        if let Some(section) = cluster.as_standby.as_ref().filter(|_| settings.sources.is_empty()) {
            settings.way_back =
                replayed_servers(&Map::from_iter([("standby_cluster".to_owned(), json!(section))]));
        }
        settings.add_tags(cluster);
        settings
    }

    /// Adds the tags that Patroni shows for each node. `replicatefrom` counts only if it names another node with data.
    fn add_tags(&mut self, cluster: &KnownCluster) {
        for node in &self.nodes {
            let Some(tags) = cluster.member(node).find_map(|member| member.tags.clone()) else { continue };
            let tags = Value::from(tags);
            self.setup.tag(node, &tags);
            if PatroniSetup::is_nosync(&tags) {
                self.nosync.insert(node.clone());
            }
            let source = word(&tags["replicatefrom"]);
            if source != *node && self.nodes.contains(&source) {
                self.upstream.insert(node.clone(), source);
            }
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

    pub(crate) fn is_standby_cluster(&self) -> bool {
        !self.sources.is_empty() || self.setup.standby_cluster.is_some()
    }

    /// Patroni ignores `synchronous_mode` in a standby cluster.
    pub(crate) fn is_synchronous(&self) -> bool {
        self.setup.synchronous == Some(true) && !self.is_standby_cluster()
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

/// Returns the node that Patroni or PostgreSQL calls the primary, if there is exactly one.
fn only_primary(cluster: &KnownCluster, nodes: &[String]) -> Option<String> {
    let mut primaries = nodes.iter().filter(|node| {
        cluster.has_patroni() && cluster.member(node).any(|member| member.is_leader)
            || cluster.postgres(node).is_some_and(|postgres| postgres.is_primary)
    });
    match (primaries.next(), primaries.next()) {
        (Some(only), None) => Some(only.clone()),
        _ => None,
    }
}

/// Returns the dynamic configuration as the primary has it, or else as the first node has it that could read it.
fn dynamic_configuration<'c>(
    cluster: &'c KnownCluster,
    primary: Option<&str>,
) -> Option<&'c Map<String, Value>> {
    let of_primary = primary.and_then(|primary| cluster.patroni(primary));
    of_primary.into_iter().chain(cluster.patronis()).find_map(|patroni| patroni.dynamic.as_ref())
}

/// Returns a value of the dynamic configuration, or `null` if it is unknown.
fn setting<'d>(dynamic: Option<&'d Map<String, Value>>, key: &str) -> &'d Value {
    dynamic.and_then(|dynamic| dynamic.get(key)).unwrap_or(&Value::Null)
}

/// Returns the servers that a standby cluster replays. `port` has a port for each host. A host without one gets the first port, or 5432.
fn replayed_servers(dynamic: &Map<String, Value>) -> Vec<Endpoint> {
    let ports = word(&setting(Some(dynamic), "standby_cluster")["port"]);
    let ports: Vec<u16> = ports.split(',').filter_map(|port| port.trim().parse().ok()).collect();
    let mut servers = Vec::new();
    for (index, host) in replayed_hosts(dynamic).unwrap_or_default().into_iter().enumerate() {
        let port = ports.get(index).or(ports.first()).unwrap_or(&5432);
        servers.push(Endpoint::new(host, *port));
    }
    servers
}

/// People write numbers in quotes, and Patroni accepts them.
fn word(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
