//! Finds a `pg_hba.conf` that keeps an old primary from being rewound.
//!
//! The old primary's Patroni logs in to the new primary in two ways. Its user `rewind`, or else its superuser, connects to
//! `postgresql.database`: that login asks for the checkpoint, and runs `pg_rewind`. Its user `replication` reads the timeline's history over a
//! replication connection. A healthy cluster never uses the first login, and never the second from the primary's address.
//!
//! Before that, Patroni asks its own PostgreSQL for the timeline, over a local replication connection.

use std::{
    fs,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

use ipnet::IpNet;
use serde_json::Value;

use crate::{
    access::Access,
    examine::{ANSWER_TIMEOUT, postgres::session_inside},
};
use netsplit_host::{PatroniConfig, path_on};
use netsplit_protocol::{
    agent::{Ability, CheckResult, Risk},
    paths::{HbaLine, HbaLogin},
};
use netsplit_spec::cluster::{Inventory, Node, is_truthy};

/// The query for the lines, in the file's order. Only a superuser may read them.
const LINES: &str = "SELECT row_to_json(line) FROM pg_hba_file_rules line WHERE error IS NULL";

/// Returns a warning for each login of a rewind that this node is certain to refuse. Returns none if netsplit cannot read the lines or
/// Patroni's configuration.
pub(crate) async fn rewind(cluster: &Inventory, node: &Node, access: &Access) -> Vec<CheckResult> {
    let Ok(config) = PatroniConfig::of(node) else { return Vec::new() };
    let Some(lines) = lines(node, access).await else { return Vec::new() };
    let dynamic = dynamic(node).unwrap_or_default();
    let logins = logins(&config, &dynamic);
    let of_replication = logins.iter().find(|login| login.database.is_none());
    let local = of_replication.and_then(|login| local_warning(&lines, login, &local_ways(&config, &dynamic)));
    logins.iter().filter_map(|login| warning(cluster, node, &lines, login)).chain(local).collect()
}

async fn lines(node: &Node, access: &Access) -> Option<Vec<HbaLine>> {
    let rows = session_inside(node, access).await.ok()?.run_within(ANSWER_TIMEOUT, LINES).await.ok()?;
    rows.iter().map(|row| serde_json::from_str(row.get(0)?).ok()).collect()
}

/// Reads Patroni's copy of the dynamic configuration.
pub(crate) fn dynamic(node: &Node) -> Option<Value> {
    let file = path_on(&node.transport, &node.data_dir.as_ref()?.join("patroni.dynamic.json")).ok()?;
    serde_json::from_slice(&fs::read(file).ok()?).ok()
}

/// Returns the logins that Patroni needs to find out that a member has diverged, and to rewind it. There are none if it never does that.
pub(crate) fn logins(config: &PatroniConfig, dynamic: &Value) -> Vec<HbaLogin> {
    let is_on = |key| is_on(config, dynamic, key);
    if !is_on("use_pg_rewind") && !is_on("remove_data_directory_on_diverged_timelines") {
        return Vec::new();
    }
    [login_of_rewind(config, dynamic), login_of_replication(config)].into_iter().flatten().collect()
}

/// Without a user of its own, `pg_rewind` logs in as the superuser.
pub(crate) fn login_of_rewind(config: &PatroniConfig, dynamic: &Value) -> Option<HbaLogin> {
    let user = user(config, "rewind").or_else(|| user(config, "superuser"))?;
    Some(HbaLogin { user, database: Some(database(config, dynamic)) })
}

pub(crate) fn login_of_replication(config: &PatroniConfig) -> Option<HbaLogin> {
    Some(HbaLogin { user: user(config, "replication")?, database: None })
}

fn user(config: &PatroniConfig, section: &str) -> Option<String> {
    config.text(&format!("postgresql.authentication.{section}.username"))
}

pub(crate) fn database(config: &PatroniConfig, dynamic: &Value) -> String {
    let shared = || dynamic["postgresql"]["database"].as_str().map(str::to_owned);
    config.text("postgresql.database").or_else(shared).unwrap_or_else(|| "postgres".to_owned())
}

pub(crate) fn is_on(config: &PatroniConfig, dynamic: &Value, key: &str) -> bool {
    let own = format!("postgresql.{key}");
    if config.has(&own) { config.flag(&own) } else { is_truthy(&dynamic["postgresql"][key]) }
}

/// Returns the addresses from which Patroni's local replication connection may come. `None` stands for the Unix socket.
pub(crate) fn local_ways(config: &PatroniConfig, dynamic: &Value) -> Vec<Option<IpAddr>> {
    local_ways_by("use_unix_socket_repl", config, dynamic)
}

/// Does the same for the connection that this key moves to the Unix socket.
pub(crate) fn local_ways_by(key: &str, config: &PatroniConfig, dynamic: &Value) -> Vec<Option<IpAddr>> {
    if is_on(config, dynamic, key) {
        return vec![None];
    }
    let listen = config.text("postgresql.listen").unwrap_or_default();
    let hosts = listen.rsplit_once(':').map_or(&*listen, |(hosts, _)| hosts);
    let hosts: Vec<_> = hosts.split(',').map(|host| host.trim_matches([' ', '[', ']'])).collect();
    let has = |some: &[&str]| hosts.iter().any(|host| some.contains(host));
    let all: Vec<IpAddr> = if has(&["*", "localhost", "0.0.0.0", "127.0.0.1"]) {
        let by_ipv6 = has(&["*", "localhost", "::", "::1"]).then_some(Ipv6Addr::LOCALHOST.into());
        [Ipv4Addr::LOCALHOST.into()].into_iter().chain(by_ipv6).collect()
    } else {
        hosts[0].parse().into_iter().filter(|it: &IpAddr| !it.is_unspecified()).collect()
    };
    all.into_iter().map(Some).collect()
}

fn local_warning(lines: &[HbaLine], login: &HbaLogin, ways: &[Option<IpAddr>]) -> Option<CheckResult> {
    let user = &login.user;
    let line = |way: &Option<IpAddr>| match way {
        Some(address) => format!("`host replication {user} {} scram-sha-256`", IpNet::from(*address)),
        None => format!("`local replication {user} scram-sha-256`"),
    };
    (!ways.is_empty() && ways.iter().all(|way| login.is_refused(lines, *way))).then(|| {
        let seen = format!(
            "pg_hba.conf does not let `{user}` connect for replication from the node itself: Patroni cannot read the timeline of its running \
             PostgreSQL, and so does not rewind it"
        );
        let lines = ways.iter().map(line).collect::<Vec<_>>().join(" and ");
        let fix = format!("add {lines} to `pg_hba` of Patroni or to the file, before any line that rejects it");
        CheckResult::fails("pg_rewind", Ability::Lacking, seen, &fix).with_risk(Risk::BreaksFailover)
    })
}

fn warning(cluster: &Inventory, node: &Node, lines: &[HbaLine], login: &HbaLogin) -> Option<CheckResult> {
    let is_refused = |other: &&Node| other.addresses().all(|address| login.is_refused(lines, Some(address)));
    let refused: Vec<_> =
        cluster.nodes.iter().filter(|other| other.name != node.name).filter(is_refused).collect();
    let from = IpNet::from(refused.first()?.address);
    let names: Vec<_> = refused.iter().map(|other| format!("{} ({})", other.name, other.address)).collect();
    let HbaLogin { user, database } = login;
    let to =
        database.as_ref().map_or("for replication".to_owned(), |name| format!("to the database `{name}`"));
    let seen = format!(
        "pg_hba.conf does not let `{user}` connect {to} from {}: if {} takes over, an old primary there cannot be rewound",
        names.join(", "),
        node.name
    );
    let fix = format!(
        "add a line such as `host {} {user} {from} scram-sha-256` for each node to `pg_hba` of Patroni or to the file, before any line that rejects it",
        database.as_deref().unwrap_or("replication")
    );
    Some(CheckResult::fails("pg_rewind", Ability::Lacking, seen, &fix).with_risk(Risk::BreaksFailover))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use netsplit_spec::cluster::{Target, Timings};

    fn line(text: &str) -> HbaLine {
        let [kind, database, user, address, method] = text.split(' ').collect::<Vec<_>>()[..] else {
            panic!("{text}")
        };
        let network = address.parse::<IpNet>().ok();
        let list = |words: &str| words.split(',').map(str::to_owned).collect();
        HbaLine {
            kind: kind.to_owned(),
            database: list(database),
            user_name: list(user),
            address: (kind != "local")
                .then(|| network.map_or(address.to_owned(), |network| network.addr().to_string())),
            netmask: network.map(|network| network.netmask()),
            auth_method: method.to_owned(),
        }
    }

    fn login(user: &str, database: Option<&str>) -> HbaLogin {
        HbaLogin { user: user.to_owned(), database: database.map(str::to_owned) }
    }

    #[test]
    fn a_login_that_pg_hba_is_certain_to_refuse_is_a_warning() {
        let node = |n: u8| Node::new(&format!("pg{n}"), Target::Local, [10, 0, 0, n].into());
        let cluster = Inventory::new("main", Timings::DEFAULT, vec![node(1), node(2)]);
        let (rewinder, replicator) = (login("rewinder", Some("postgres")), login("replicator", None));
        for (lines, login, warns) in [
            ("host all all 10.0.0.0/24 md5", &rewinder, false),
            ("host shop,postgres app,rewinder all md5", &rewinder, false),
            ("host replication all 10.0.0.0/24 md5;host all all 127.0.0.1/32 md5", &rewinder, true),
            ("host shop all all md5;host all app all md5;host sameuser all all md5", &rewinder, true),
            ("host all rewinder all reject;host all all all md5", &rewinder, true),
            ("hostnossl all all all reject;hostssl all all all md5", &rewinder, false),
            ("host all +admins .example.com md5", &rewinder, false),
            ("host all all ::/0 md5", &rewinder, true),
            ("host all all all md5", &replicator, true),
            ("host replication replicator 10.0.0.2/32 md5", &replicator, false),
        ] {
            let parsed: Vec<_> = lines.split(';').map(line).collect();
            let found = warning(&cluster, &cluster.nodes[0], &parsed, login);
            assert_eq!(found.is_some(), warns, "{lines}");
            let Some(CheckResult { seen, fix: Some(fix), .. }) = found else { continue };
            assert!(seen.contains("from pg2 (10.0.0.2)"), "{seen}");
            let added = line(fix.split('`').nth(1).unwrap());
            assert_eq!(warning(&cluster, &cluster.nodes[0], &[added], login), None, "{fix}");
        }
    }

    #[test]
    fn patroni_also_connects_to_its_own_server() {
        for (settings, allowed, missing) in [
            ("listen: '0.0.0.0:5432'", "host replication all 10.0.0.0/24 md5", Some("rep 127.0.0.1/32 ")),
            ("listen: '0.0.0.0:5432'", "local replication all - md5", Some("rep 127.0.0.1/32 ")),
            ("listen: '*:5432'", "host replication all ::1/128 md5", None),
            ("listen: '10.0.0.1:5432'", "host replication all 10.0.0.0/24 md5", None),
            ("listen: '10.0.0.1:5432'", "host replication all 127.0.0.1/32 md5", Some("rep 10.0.0.1/32 ")),
            ("use_unix_socket_repl: true", "host replication all all md5", Some("`local replication rep ")),
            ("use_unix_socket_repl: true", "local replication all - md5", None),
        ] {
            let ways =
                local_ways(&PatroniConfig::parsed(&format!("postgresql: {{{settings}}}"), &[]), &Value::Null);
            let fix = local_warning(&[line(allowed)], &login("rep", None), &ways).and_then(|it| it.fix);
            assert_eq!(
                fix.map(|it| it.contains(missing.unwrap())),
                missing.map(|_| true),
                "{settings}: {allowed}"
            );
        }
    }

    #[test]
    fn the_logins_are_those_of_patronis_configuration() {
        let users = "authentication: {superuser: {username: boss}, replication: {username: rep}}";
        let of = |more: &str, variables: &[(&str, &str)], dynamic: &Value| {
            logins(&PatroniConfig::parsed(&format!("postgresql: {{{users}, {more}}}"), variables), dynamic)
        };
        let on = json!({"postgresql": {"use_pg_rewind": true}});
        assert_eq!(of("", &[], &on), [login("boss", Some("postgres")), login("rep", None)]);
        assert_eq!(of("database: db", &[("PATRONI_REWIND_USERNAME", "re")], &on)[0], login("re", Some("db")));
        assert_eq!(of("use_pg_rewind: false", &[], &on), []);
        assert_eq!(of("", &[], &Value::Null), []);
    }
}
