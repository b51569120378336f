//! Reads on a node what a twin copies.

use std::{
    net::{SocketAddr, TcpStream},
    time::{Duration, Instant},
};

use serde_json::Value;

use super::{
    configured::{KEYS, kept, of_postgres},
    rest::answer,
};
use crate::access::Access;
use netsplit_host::PatroniConfig;
use netsplit_model::{agent::Survey, cluster::Node};

const TAGS: [&str; 6] =
    ["clonefrom", "failover_priority", "nofailover", "noloadbalance", "nosync", "sync_priority"];

/// Keys of a node's own file that can change a failover, and that a twin lacks.
const OF_THE_FILE: [&str; 9] = [
    "postgresql.before_stop",
    "postgresql.pre_promote",
    "postgresql.callbacks.on_role_change",
    "postgresql.callbacks.on_start",
    "postgresql.callbacks.on_stop",
    "postgresql.parameters.archive_command",
    "postgresql.recovery_conf.recovery_min_apply_delay",
    "postgresql.recovery_conf.restore_command",
    "watchdog.safety_margin",
];

/// Returns `None` if the node's Patroni does not answer.
pub(crate) async fn survey(node: &Node, access: &Access, servers: &[SocketAddr]) -> Option<Survey> {
    let api = access.rest(node);
    let (dynamic, cluster) = (answer(&api, "/config").await?, answer(&api, "/cluster").await?);
    let mut survey = sorted(&dynamic.into(), &cluster.into());
    if let Ok(file) = PatroniConfig::of(node) {
        // The node's own file takes precedence for these switches.
        let switches =
            KEYS.into_iter().filter(|key| key.matches('.').count() == 1 && file.text(key).is_some());
        survey.settings.extend(switches.map(|key| (key.to_owned(), file.flag(key).to_string())));
        survey
            .withheld
            .extend(OF_THE_FILE.into_iter().filter(|key| file.text(key).is_some()).map(str::to_owned));
    }
    survey.settings.extend(of_postgres(node, access).await);
    survey.withheld.retain(|key| !survey.settings.contains_key(key));
    survey.round_trips = servers.iter().map(round_trip).collect();
    Some(survey)
}

/// Divides the answers to `GET /config` and `GET /cluster` into harmless values, and the names of the rest.
fn sorted(dynamic: &Value, cluster: &Value) -> Survey {
    let keys = |table: &Value| -> Vec<String> {
        table.as_object().into_iter().flat_map(|it| it.keys().cloned()).collect()
    };
    let mut survey = Survey::default();
    survey.settings = kept(dynamic, &KEYS);
    let postgres = &dynamic["postgresql"];
    let tables =
        [("", dynamic), ("postgresql.", postgres), ("postgresql.parameters.", &postgres["parameters"])];
    let all = tables
        .into_iter()
        .flat_map(|(above, table)| keys(table).into_iter().map(move |key| format!("{above}{key}")));
    let read_otherwise = ["postgresql", "postgresql.parameters", "postgresql.use_unix_socket"];
    survey.withheld = all
        .filter(|key| !survey.settings.contains_key(key) && !read_otherwise.contains(&key.as_str()))
        .collect();
    for member in cluster["members"].as_array().into_iter().flatten() {
        let (name, tags) = (member["name"].as_str().unwrap_or_default(), kept(&member["tags"], &TAGS));
        let others = keys(&member["tags"]).into_iter().filter(|tag| !tags.contains_key(tag));
        survey.withheld.extend(others.map(|tag| format!("tags.{tag}")));
        survey.tags.insert(name.to_owned(), tags);
    }
    survey
}

/// Returns the shortest of three TCP handshakes.
fn round_trip(server: &SocketAddr) -> Option<Duration> {
    let once = |_| {
        let began = Instant::now();
        TcpStream::connect_timeout(server, Duration::from_secs(1)).ok().map(|_| began.elapsed())
    };
    (0..3).map_while(once).min()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn nothing_that_leads_to_production_leaves_the_host() {
        let dynamic = json!({
            "ttl": "45",
            "standby_cluster": {"host": "prod"},
            "postgresql": {
                "callbacks": {"on_role_change": "/prod/move-address"},
                "use_slots": {"host": "prod"},
                "parameters": {"archive_command": "push prod", "synchronous_commit": "on'\narchive_command='prod"},
            },
        });
        let cluster = json!({"members": [{"name": "a", "tags": {"nosync": true, "replicatefrom": "prod"}}]});
        let survey = sorted(&dynamic, &cluster);
        assert!(!json!(survey).to_string().contains("prod"), "{survey:?}");
        assert_eq!(json!([survey.settings, survey.tags]), json!([{"ttl": "45"}, {"a": {"nosync": "true"}}]));
        assert_eq!(survey.withheld.len(), 6, "{:?}", survey.withheld);
    }
}
