//! Reads on a node what a twin copies.

use std::{
    fs,
    net::{IpAddr, SocketAddr, TcpStream},
    path::Path,
    time::{Duration, Instant},
};

use serde_json::Value;

use super::{
    configured::{KEYS, kept, of_postgres},
    rest::answer,
};
use crate::{access::Access, observe::postgres::inside::first_column};
use netsplit_host::{PatroniConfig, path_on};
use netsplit_protocol::agent::Survey;
use netsplit_spec::cluster::Node;

const TAGS: [&str; 6] =
    ["clonefrom", "failover_priority", "nofailover", "noloadbalance", "nosync", "sync_priority"];

/// The keys of a node's own file that netsplit reads elsewhere, that only name places and logins, or that a running
/// Patroni ignores there. All others are copied or named.
const UNDERSTOOD: [(&str, &str); 4] = [
    (
        "",
        "bootstrap ctl etcd etcd3 log loop_wait name namespace postgresql restapi retry_timeout scope tags ttl watchdog",
    ),
    (
        "postgresql.",
        "authentication bin_dir config_dir connect_address data_dir listen parameters pg_hba pg_ident pgpass \
         callbacks recovery_conf use_slots use_unix_socket use_unix_socket_repl",
    ),
    ("postgresql.parameters.", "logging_collector unix_socket_directories"),
    ("watchdog.", "device mode"),
];

const COMMIT: &str = "postgresql.parameters.synchronous_commit";

/// Lists the settings of databases and roles as `NAME=VALUE=OWNER`. Only `synchronous_commit` has its value.
const OF_DATABASES_AND_ROLES: &str = "SELECT name || '=' \
    || CASE name WHEN 'synchronous_commit' THEN split_part(entry, '=', 2) ELSE '' END || '=' \
    || coalesce(nullif(concat_ws(' in ', 'the role ' || rolname, 'the database ' || datname), ''), 'all roles') \
    FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase LEFT JOIN pg_roles r ON r.oid = setrole, \
    unnest(setconfig) entry, lower(split_part(entry, '=', 1)) name";

/// Reads the server's own value, which that of netsplit's role or database hides in `pg_settings`.
const COMMIT_OF_THE_SERVER: &str =
    "SELECT setting FROM pg_file_settings WHERE applied AND lower(name) = 'synchronous_commit'";

const OF_ALTER_SYSTEM: &str =
    "SELECT 'postgresql.parameters.' || name FROM pg_settings WHERE sourcefile LIKE '%postgresql.auto.conf'";

/// Names what the other files set, such as `postgresql.base.conf`. It leaves out defaults, logs, locales and paths.
const OF_OTHER_FILES: &str = "SELECT name || ' in ' || regexp_replace(sourcefile, '.*/', '') FROM pg_settings \
    WHERE sourcefile !~ '/postgresql(.auto)?.conf$' AND setting IS DISTINCT FROM boot_val \
    AND category !~ 'Logging|Locale|File Locations|SSL' AND name <> 'synchronous_commit'";

/// Returns `None` if the node's Patroni does not answer.
pub(crate) async fn survey(node: &Node, access: &Access, servers: &[SocketAddr]) -> Option<Survey> {
    let api = access.rest(node);
    let (dynamic, cluster) = (answer(&api, "/config").await?, answer(&api, "/cluster").await?);
    let mut survey = sorted(&dynamic.into(), &cluster.into());
    if let Ok(file) = PatroniConfig::of(node) {
        add_file(&mut survey, &file);
        let hosts = path_on(&node.transport, Path::new("/etc/hosts"))
            .ok()
            .and_then(|path| fs::read_to_string(path).ok());
        let address = file.text("postgresql.connect_address").unwrap_or_default();
        survey.needs_dns = needs_dns(&address, &hosts.unwrap_or_default());
    }
    let version = answer(&api, "/patroni").await.and_then(|own| own.get("server_version")?.as_u64());
    survey.postgres_major = version.and_then(|number| (number / 10_000).try_into().ok());
    survey.settings.extend(of_postgres(node, access).await);
    survey.withheld.extend(first_column(node, access, OF_ALTER_SYSTEM).await.unwrap_or_default());
    survey.withheld.extend(first_column(node, access, OF_OTHER_FILES).await.unwrap_or_default());
    for value in first_column(node, access, COMMIT_OF_THE_SERVER).await.unwrap_or_default() {
        weaken_commit(&mut survey, &value);
    }
    // Without a socket, `first_column` sends no query and returns no rows.
    if node.socket_dir.is_some()
        && let Ok(rows) = first_column(node, access, OF_DATABASES_AND_ROLES).await
    {
        add_databases_and_roles(&mut survey, &rows);
    } else {
        survey
            .withheld
            .insert(format!("synchronous_commit of databases and roles (unknown on {})", node.name));
    }
    survey.withheld.retain(|key| !survey.settings.contains_key(key));
    survey.round_trips = servers.iter().map(round_trip).collect();
    Some(survey)
}

/// Returns whether only DNS knows the host of `HOST:PORT`. `hosts` is the text of `/etc/hosts`.
fn needs_dns(address: &str, hosts: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let mut known = hosts.lines().filter_map(|line| line.split('#').next()).flat_map(str::split_whitespace);
    let is_name = !host.is_empty() && !host.starts_with('[') && host.parse::<IpAddr>().is_err();
    is_name && !known.any(|name| name.eq_ignore_ascii_case(host))
}

/// Copies the switches for which a node's own file takes precedence, and names the keys that are not understood.
fn add_file(survey: &mut Survey, file: &PatroniConfig) {
    for key in KEYS {
        if key.matches('.').count() == 1 && key != "postgresql.use_slots" && file.text(key).is_some() {
            survey.settings.insert(key.to_owned(), file.flag(key).to_string());
        }
    }
    let wholly_named = [("postgresql.callbacks.", ""), ("postgresql.recovery_conf.", "")];
    for (above, understood) in UNDERSTOOD.into_iter().chain(wholly_named) {
        for key in file.keys(above.trim_end_matches('.')) {
            if !key.starts_with("log_") && !understood.split(' ').any(|it| it == key) {
                survey.withheld.insert(format!("{above}{key}"));
            }
        }
    }
}

/// Reads the rows of [`OF_DATABASES_AND_ROLES`]. All count, because netsplit does not know what applications use.
fn add_databases_and_roles(survey: &mut Survey, rows: &[String]) {
    for row in rows {
        let [name, value, owner] = *row.splitn(3, '=').collect::<Vec<_>>() else { continue };
        if name == "synchronous_commit" {
            weaken_commit(survey, value);
            survey.withheld.insert(format!("{name}={value} only for {owner}"));
        } else {
            survey.withheld.insert(format!("{name} of a database or role"));
        }
    }
}

/// Takes this value of `synchronous_commit` if it can lose more writes than the known one.
fn weaken_commit(survey: &mut Survey, value: &str) {
    const WEAKEST_FIRST: [&str; 6] = ["off", "false", "no", "0", "local", "remote_write"];
    let strength = |word: &str| WEAKEST_FIRST.iter().take_while(|it| !it.eq_ignore_ascii_case(word)).count();
    if strength(value) < strength(survey.settings.get(COMMIT).map_or("on", String::as_str)) {
        survey.settings.insert(COMMIT.to_owned(), value.to_ascii_lowercase());
    }
}

/// Divides the answers to `GET /config` and `GET /cluster` into harmless values, and the names of the rest.
fn sorted(dynamic: &Value, cluster: &Value) -> Survey {
    let keys = |table: &Value| -> Vec<String> {
        table.as_object().into_iter().flat_map(|it| it.keys().cloned()).collect()
    };
    let mut survey = Survey { settings: kept(dynamic, &KEYS), ..Survey::default() };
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
        let (name, mut tags) = (member["name"].as_str().unwrap_or_default(), kept(&member["tags"], &TAGS));
        let others = keys(&member["tags"]).into_iter().filter(|tag| !tags.contains_key(tag));
        survey.withheld.extend(others.map(|tag| format!("tags.{tag}")));
        // A twin copies neither of these, but they tell the nodes of a map apart.
        tags.extend(kept(&member["tags"], &["nostream"]));
        if let Some(source) = member["tags"]["replicatefrom"].as_str()
            && cluster["members"].as_array().into_iter().flatten().any(|other| other["name"] == source)
        {
            tags.insert("replicatefrom".to_owned(), source.to_owned());
        }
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
    fn only_a_name_outside_the_hosts_file_needs_dns() {
        let hosts = "10.0.0.1 DB1 db1.example.org\n# 10.0.0.2 db2";
        for (address, needs) in [
            ("db2:5432", true),
            ("db2", true),
            ("db1:5432", false),
            ("10.0.0.2:5432", false),
            ("[fd00::2]:5432", false),
            ("", false),
        ] {
            assert_eq!(needs_dns(address, hosts), needs, "{address}");
        }
    }

    #[test]
    fn a_twin_gets_the_weakest_commit_of_all_databases_and_roles() {
        let mut survey = Survey::default();
        let rows = ["Local=the role a", "OFF=the database shop", "on=the role b"];
        add_databases_and_roles(&mut survey, &rows.map(|it| format!("synchronous_commit={it}")));
        assert_eq!(survey.settings[COMMIT], "off");
        assert!(survey.withheld.contains("synchronous_commit=OFF only for the database shop"));
    }

    #[test]
    fn a_twin_names_unknown_keys_of_the_file_and_ignores_its_use_slots() {
        let mut survey = Survey::default();
        let text = "name: a\nnovel: 1\npostgresql: {use_slots: false, pg_ctl_timeout: 9}";
        add_file(&mut survey, &PatroniConfig::parsed(text, &[]));
        assert_eq!(
            json!([survey.settings, survey.withheld]),
            json!([{}, ["novel", "postgresql.pg_ctl_timeout"]])
        );
    }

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
        let cascade = json!({"members": [{"name": "a", "tags": {"replicatefrom": "b"}}, {"name": "b"}]});
        assert_eq!(sorted(&dynamic, &cascade).tags["a"]["replicatefrom"], "b");
    }
}
