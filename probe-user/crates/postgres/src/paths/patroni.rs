//! Reads what a node's Patroni publishes, and whom it connects to.

use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;
use serde_json::{Map, Value, json};
use tokio::time::{Instant, sleep};

use super::{passwords::configured_login, store};
use crate::{
    access::{self, Access, RestApi},
    examine::patroni::rewind,
    observe::{patroni::rest::cluster_view, reach::get_within},
};
use netsplit_base::errors::in_a_line;
use netsplit_host::PatroniConfig;
use netsplit_protocol::paths::{
    ClientCertificate, Endpoint, Fingerprint, HbaLogin, LocalLogin, MachineFacts, Member, NodeStatus,
    PATIENCE, PRIMARY_SLOTS, PatroniFacts, PatroniUser, RestAccess,
};
use netsplit_spec::{
    cluster::{Inventory, Node, StandbySection, Timings},
    endpoint::HttpEndpoint,
};

/// The pause before netsplit asks a Patroni again whether it has read its store.
const PAUSE: Duration = Duration::from_millis(500);

const SETTINGS: [&str; 6] = [
    "check_timeline",
    "failsafe_mode",
    "maximum_lag_on_failover",
    "synchronous_mode",
    "synchronous_mode_strict",
    "synchronous_node_count",
];

/// Adds the node's Patroni and the members of its store to the facts.
pub(super) async fn read(cluster: &Inventory, node: &Node, access: &Access, facts: &mut MachineFacts) {
    match PatroniConfig::of(node) {
        Ok(config) => {
            let api = access.rest(node);
            let (patroni, members, trouble) = tokio::join!(
                describe(cluster, node, &config, &api),
                store::members(cluster, node, &config),
                store::trouble(node, &config, PATIENCE)
            );
            facts.patroni = Some(Ok(patroni));
            facts.store_members = members;
            facts.store_trouble = trouble;
        }
        Err(error) => facts.patroni = Some(Err(in_a_line(&error))),
    }
}

async fn describe(cluster: &Inventory, node: &Node, config: &PatroniConfig, api: &RestApi) -> PatroniFacts {
    let mut dynamic =
        rewind::dynamic(&Node { data_dir: config.path_in("postgresql.data_dir"), ..node.clone() });
    let timings = dynamic
        .as_ref()
        .and_then(Value::as_object)
        .map_or(cluster.timings, |dynamic| cluster.timings.configured(dynamic));
    let answer = status_after_a_round(api, &timings).await;
    let own = own_member(node, config, answer.as_ref());
    let status = answer.as_ref().unwrap_or(&Value::Null);
    // Without its store, Patroni would log a traceback for the other requests.
    let has_store = has_just_seen_store(status, &timings);
    if has_store {
        // The file can be older than the configuration in force.
        dynamic = get(api, "/config").await.filter(Value::is_object).or(dynamic);
    }
    let listed = if has_store && own.is_leader { get(api, "/cluster").await } else { None };
    let logins = rewind::logins(config, dynamic.as_ref().unwrap_or(&Value::Null));
    let version = status["patroni"]["version"].as_str().or(cluster.patroni.version.as_deref());
    PatroniFacts {
        own,
        status: answer.as_ref().map(|answer| node_status(answer, timings.ttl)),
        members: listed.as_ref().map_or_default(members),
        list: listed.and_then(|listed| cluster_view(listed.to_string().as_bytes()).ok()),
        dynamic: dynamic.as_ref().map(|dynamic| settings(config, dynamic)),
        replication: rewind::login_of_replication(config),
        rewind: logins.into_iter().find(|login| login.database.is_some()),
        for_slots: dynamic.as_ref().and_then(|dynamic| login_for_slots(config, dynamic)),
        local_logins: dynamic.as_ref().map_or_default(|dynamic| local_logins(config, dynamic)),
        passwords: fingerprints(config),
        has_callback: has_callback(config, dynamic.as_ref()),
        rest: rest_access(config, version),
        store: store::client(node, config),
    }
}

/// Returns the answer to `GET /patroni`. A busy Patroni is late with its round, so netsplit waits for one that has read the store.
async fn status_after_a_round(api: &RestApi, timings: &Timings) -> Option<Value> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let status = get(api, "/patroni").await?;
        let is_late = has_seen_store(&status, timings.ttl) && !has_just_seen_store(&status, timings);
        if !is_late || Instant::now() >= deadline {
            return Some(status);
        }
        sleep(PAUSE).await;
    }
}

fn fingerprints(config: &PatroniConfig) -> BTreeMap<PatroniUser, Fingerprint> {
    let mut all = BTreeMap::new();
    for user in PatroniUser::ALL {
        if let Some(login) = configured_login(user, config) {
            all.insert(user, Fingerprint::of_text(&format!("{}:{}", login.user, login.password)));
        }
    }
    all
}

fn has_just_seen_store(status: &Value, timings: &Timings) -> bool {
    has_seen_store(status, timings.loop_wait + 2)
}

fn has_seen_store(status: &Value, within_seconds: u64) -> bool {
    let seen = status["dcs_last_seen"].as_i64();
    seen.is_some_and(|seen| Timestamp::now().as_second().abs_diff(seen) <= within_seconds)
}

fn node_status(status: &Value, ttl: u64) -> NodeStatus {
    let positions =
        ["location", "received_location", "replayed_location"].map(|key| status["xlog"][key].as_u64());
    NodeStatus {
        is_running: status["state"] == "running",
        is_paused: status["pause"] == true,
        has_failed_watchdog: status["watchdog_failed"] == true,
        has_store: has_seen_store(status, ttl),
        timeline: status["timeline"].as_u64(),
        position: positions.into_iter().flatten().max(),
    }
}

/// A standby copies each permanent logical slot from the primary, with the login that would rewind it.
pub(super) fn login_for_slots(config: &PatroniConfig, dynamic: &Value) -> Option<HbaLogin> {
    let is_logical = |slot: &Value| slot["type"] != "physical" && slot["plugin"].is_string();
    if !permanent_slots(dynamic)?.values().any(is_logical) {
        return None;
    }
    rewind::login_of_rewind(config, dynamic)
}

async fn get(api: &RestApi, path: &str) -> Option<Value> {
    let (_, body) = get_within(PATIENCE, api, path).await.ok()?;
    serde_json::from_slice(&body).ok()
}

fn own_member(node: &Node, config: &PatroniConfig, status: Option<&Value>) -> Member {
    let published = |section: &str, usual_port| {
        let named = config.text(&format!("{section}.connect_address"));
        let named = named.or_else(|| config.text(&format!("{section}.listen")))?;
        // With several addresses or `*`, only the store says which one Patroni took.
        if named.contains([',', '*']) { None } else { Endpoint::parse(&named, usual_port) }
    };
    let has_tls = config.has("restapi.certfile");
    let role = status.and_then(|status| status["role"].as_str());
    Member {
        postgres: published("postgresql", node.postgres_port),
        rest: published("restapi", node.rest_port).map(|endpoint| Endpoint { has_tls, ..endpoint }),
        tags: status.map(tags),
        is_leader: matches!(role, Some("primary" | "master" | "standby_leader")),
        is_synchronous: status
            .is_some_and(|status| status["sync_standby"] == true || status["quorum_standby"] == true),
    }
}

/// Reads the answer to `GET /cluster`.
fn members(answer: &Value) -> BTreeMap<String, Member> {
    let member = |listed: &Value| {
        let port = listed["port"].as_u64().and_then(|port| port.try_into().ok()).unwrap_or(5432);
        let url = listed["api_url"].as_str().unwrap_or_default();
        let member = Member {
            postgres: listed["host"].as_str().map(|host| Endpoint::new(host, port)),
            rest: Endpoint::parse(url, if HttpEndpoint::parse_configured(url).is_https() { 443 } else { 80 }),
            tags: Some(tags(listed)),
            is_leader: matches!(listed["role"].as_str(), Some("leader" | "standby_leader")),
            is_synchronous: matches!(listed["role"].as_str(), Some("sync_standby" | "quorum_standby")),
        };
        Some((listed["name"].as_str()?.to_owned(), member))
    };
    answer["members"].as_array().into_iter().flatten().filter_map(member).collect()
}

fn tags(member: &Value) -> Map<String, Value> {
    member["tags"].as_object().cloned().unwrap_or_default()
}

/// Leaves out all keys that can have a command or a secret.
fn settings(config: &PatroniConfig, dynamic: &Value) -> Map<String, Value> {
    let mut kept: Map<_, _> = SETTINGS.iter().map(|key| ((*key).to_owned(), dynamic[key].clone())).collect();
    let source = &dynamic["standby_cluster"];
    kept.insert("standby_cluster".to_owned(), json!({"host": source["host"], "port": source["port"], "primary_slot_name": source["primary_slot_name"]}));
    if let Some(former) = dynamic.get(StandbySection::FORMER) {
        kept.insert(StandbySection::FORMER.to_owned(), json!(StandbySection::read(former)));
    }
    kept.insert("use_pg_rewind".to_owned(), json!(rewind::is_on(config, dynamic, "use_pg_rewind")));
    kept.insert(PRIMARY_SLOTS.to_owned(), json!(slots_of_a_primary(dynamic)));
    kept
}

/// Returns the permanent physical slots that Patroni keeps while the cluster is a primary one.
fn slots_of_a_primary(dynamic: &Value) -> Vec<&String> {
    let is_physical =
        |slot: &Value| slot["type"] == "physical" || slot["type"].is_null() && slot["plugin"].is_null();
    let slots = permanent_slots(dynamic).into_iter().flatten();
    slots
        .filter(|(_, slot)| is_physical(slot) && slot["cluster_type"] != "standby")
        .map(|(name, _)| name)
        .collect()
}

fn permanent_slots(dynamic: &Value) -> Option<&Map<String, Value>> {
    let keys = ["permanent_replication_slots", "permanent_slots", "slots"];
    keys.iter()
        .find_map(|key| dynamic[key].as_object())
        .filter(|_| dynamic["postgresql"]["use_slots"] != false)
}

pub(super) fn rest_access(config: &PatroniConfig, version: Option<&str>) -> RestAccess {
    let has_tls = config.has("restapi.certfile");
    // Since 3.1, Patroni no longer shows its server's certificate as a client.
    let is_old =
        version.is_some_and(|version| ["1.", "2.", "3.0."].iter().any(|old| version.starts_with(old)));
    let login = |section: &str| {
        let text = login_in(config, &format!("{section}.authentication"))
            .or_else(|| config.text(&format!("{section}.auth")));
        text.as_deref().map(Fingerprint::of_text)
    };
    RestAccess {
        wants_login: login("restapi"),
        shows_login: login("ctl").or_else(|| login("restapi")),
        allowlist: config.list("restapi.allowlist"),
        wants_certificate: match config.text("restapi.verify_client").as_deref() {
            Some("required") if has_tls => ClientCertificate::Always,
            Some("optional") if has_tls => ClientCertificate::ForChanges,
            _ => ClientCertificate::Never,
        },
        shows_certificate: config.has("ctl.certfile") || is_old && has_tls,
    }
}

fn login_in(config: &PatroniConfig, section: &str) -> Option<String> {
    access::login(config, section).map(|login| format!("{}:{}", login.user, login.password))
}

/// The role changes with a promotion, and with a demotion.
fn has_callback(config: &PatroniConfig, dynamic: Option<&Value>) -> bool {
    config.text("postgresql.callbacks.on_role_change").is_some()
        || dynamic.is_some_and(|dynamic| dynamic["postgresql"]["callbacks"]["on_role_change"].is_string())
}

fn local_logins(config: &PatroniConfig, dynamic: &Value) -> Vec<LocalLogin> {
    let mut all = Vec::new();
    if let Some(user) = config.text("postgresql.authentication.superuser.username") {
        let login = HbaLogin { user, database: Some(rewind::database(config, dynamic)) };
        all.push(LocalLogin { login, sources: rewind::local_ways_by("use_unix_socket", config, dynamic) });
    }
    if let Some(login) = rewind::logins(config, dynamic).into_iter().find(|login| login.database.is_none()) {
        all.push(LocalLogin { login, sources: rewind::local_ways(config, dynamic) });
    }
    all
}
