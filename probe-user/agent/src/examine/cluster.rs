//! Tries once what a run needs of a cluster, for `netsplit doctor --cluster`. Nothing is stopped or cut.

use std::{sync::Arc, time::Duration};

use serde_json::{Map, Value};
use tokio::time::{Instant, sleep};
use tokio_postgres::Config;
use tokio_postgres_rustls::MakeRustlsConnect;

use super::{
    commands::commands,
    patroni::{log::log, settings::settings, streaming::streaming},
};
use crate::{
    access::{self, Access, RestApi},
    act::{ServiceManager, left_behind, manager_of},
    host::{NamespaceError, Process, ProcessError, block_on, is_here, path_on, within},
    observe::{
        KeySpace, Leader, Members, ObserveError, OpenError, OwnCluster, PostgresSession, Roster, Unproven,
        gateways, get_within, inspect_haproxy,
    },
};
use netsplit_model::{
    agent::{Ability, CheckResult},
    at_once,
    causes::in_a_line,
    clients::ClusterIdentity,
    cluster::{Client, Inventory, Node, PatroniSetup, Server, Store, Target},
    events::LeftBehind,
    system::SystemKind,
};

const PATIENCE: Duration = Duration::from_secs(2);

/// How long Patroni's REST API may take to answer. A run waits as long for a slow one.
const SLOW: Duration = Duration::from_secs(5);

/// How long netsplit tries again if its client does not reach the primary. After a switchover, a load balancer needs some seconds.
const REACHING: Duration = Duration::from_secs(5);

/// Tries everything that this process can: the nodes that it can enter, and the views from outside that start here. `identity` says which
/// cluster the client has to reach.
pub(crate) fn inspect(
    cluster: &Inventory,
    services: Option<&Arc<dyn ServiceManager>>,
    identity: impl FnOnce() -> Option<ClusterIdentity>,
) -> Result<Vec<CheckResult>, ObserveError> {
    let access = Access::of(cluster);
    // This also removes the notes of what an operator has undone by hand. Every run begins with it.
    let left = left_behind(false).failed;
    let mut findings = Vec::new();
    for machine in cluster.machines().into_iter().filter(|machine| is_here(&machine.transport)) {
        let (mut found, mut has_session) = (Vec::new(), false);
        if let Some(node) = cluster.node(&machine.name).filter(|_| cluster.kind().has_sql()) {
            let inside = block_on(from_inside(node, &access))?;
            has_session = inside.verdict == Ability::Works;
            found.push(inside);
            found.extend((cluster.kind() == SystemKind::Patroni).then(|| log(cluster, node)));
        }
        let servers = cluster.servers_on(&machine.name);
        if !servers.is_empty() {
            found.push(processes(machine, &servers, &left, has_session));
            found.push(service_manager(machine, services));
        }
        findings.extend(found.into_iter().map(|finding| finding.of(&machine.name)));
    }
    findings.extend(commands(cluster));
    if !cluster.kind().has_sql() {
        return Ok(findings);
    }
    findings.extend(block_on(inspect_haproxy(cluster))?);
    // Without `[observer]`, a run watches from a node that its scenario does not touch, so each node must be able to.
    let views: Vec<_> = match &cluster.observer {
        Some(observer) => vec![(observer.transport.to_string(), &observer.transport)],
        None => cluster.nodes.iter().map(|node| (node.name.clone(), &node.transport)).collect(),
    };
    // A node's container may be stopped.
    let not_entered = |what, table, error: NamespaceError| {
        let fix = match error {
            NamespaceError::Enter { .. } => "run netsplit as root".to_owned(),
            _ => format!("start it, or name another place in [{table}]"),
        };
        vec![CheckResult::fails(what, Ability::Missing, in_a_line(&error), &fix)]
    };
    let views = views.into_iter().filter(|(_, place)| is_here(place));
    let seen = at_once(views, |(name, place)| {
        let seen = within(place, || block_on(from_outside(cluster, &access))?);
        let seen = seen.unwrap_or_else(|error| Ok(not_entered(CheckResult::REST, "observer", error)))?;
        Ok::<Vec<_>, ObserveError>(seen.into_iter().map(|finding| finding.of(&name)).collect())
    });
    for seen in seen {
        findings.extend(seen?);
    }
    if is_here(cluster.written_from()) {
        let own = OwnCluster::new(cluster, &access, identity());
        let client = within(cluster.written_from(), || block_on(client(cluster, &access, &own))?);
        findings
            .extend(client.unwrap_or_else(|error| Ok(not_entered(CheckResult::CLIENT, "client", error)))?);
    }
    if findings.iter().any(|finding| finding.verdict != Ability::Works) {
        let fix = "correct the inventory, or let netsplit read Patroni's configuration on the host";
        let trouble =
            |why: &String| CheckResult::fails("logins and certificates", Ability::Lacking, why.clone(), fix);
        findings.extend(access.troubles.iter().map(trouble));
    }
    Ok(findings)
}

/// Without this view, it stays unknown whether two nodes are writable at the same time.
async fn from_inside(node: &Node, access: &Access) -> CheckResult {
    const WHAT: &str = "PostgreSQL from inside";
    let lacks = |why: String| {
        let fix = "correct `socket_dir`, or the login in [postgres]; otherwise, split brain is not measured";
        CheckResult::fails(WHAT, Ability::Lacking, why, fix)
    };
    let Some(folder) = &node.socket_dir else {
        return lacks("the inventory names no `socket_dir`".to_owned());
    };
    let socket = folder.join(format!(".s.PGSQL.{}", node.postgres_port));
    let socket = match path_on(&node.transport, &socket) {
        Ok(socket) => socket,
        Err(error) => return lacks(error.to_string()),
    };
    match PostgresSession::open_inside(&access.postgres(), &socket, PATIENCE).await {
        Ok(session) => match recovery(&session).await {
            Ok(true) => CheckResult::works(WHAT, "a standby".to_owned()),
            Ok(false) => CheckResult::works(WHAT, "the primary".to_owned()),
            Err(why) => lacks(why),
        },
        Err(why) => lacks(format!("{}: {}", socket.display(), String::from(why))),
    }
}

async fn recovery(session: &PostgresSession) -> Result<bool, String> {
    Ok(first_value(session, "SELECT pg_is_in_recovery()").await? == "t")
}

async fn first_value(session: &PostgresSession, sql: &str) -> Result<String, String> {
    let rows = session.run_within(PATIENCE, sql).await?;
    Ok(rows.first().and_then(|row| row.get(0)).unwrap_or_default().to_owned())
}

/// No run can begin while a node's Patroni or PostgreSQL is down, because the cluster is not healthy then. `has_session` says whether
/// PostgreSQL accepted a session. Then it runs, even if its process is not found, for example because `data_dir` is out of date.
fn processes(machine: &Node, servers: &[Server], left: &[LeftBehind], has_session: bool) -> CheckResult {
    const WHAT: &str = CheckResult::PROCESSES;
    let (mut verdict, mut missing) = (Ability::Lacking, Vec::new());
    for server in servers {
        let (is_down, why) = match Process::of(*server, machine) {
            Ok(process) if process.is_paused() => (true, format!("{server} on {} is paused", machine.name)),
            Ok(_) => continue,
            // After any other error, the server may run.
            Err(error) => (matches!(error, ProcessError::NotRunning { .. }), in_a_line(&error)),
        };
        if is_down && (*server == Server::Patroni || *server == Server::Postgres && !has_session) {
            verdict = Ability::Missing;
        }
        missing.push(why);
    }
    if missing.is_empty() {
        let names: Vec<_> = servers.iter().map(ToString::to_string).collect();
        let run = if names.len() == 1 { "runs" } else { "run" };
        return CheckResult::works(WHAT, format!("{} {run}", names.join(" and ")));
    }
    let left = left.iter().find(|left| left.node.as_ref() == Some(&machine.name));
    let fix = left.map_or_else(
        || {
            let keys = if machine.server.is_empty() {
                "`data_dir` and `transport`"
            } else {
                "`unit` or `program` in [system.server]"
            };
            format!("start or resume them; if they run, correct {keys}")
        },
        |left| format!("a killed run had stopped them: `{}` lets them run again", left.command),
    );
    CheckResult::fails(WHAT, verdict, missing.join("; "), &fix)
}

fn service_manager(node: &Node, services: Option<&Arc<dyn ServiceManager>>) -> CheckResult {
    const WHAT: &str = "stop and start";
    match manager_of(node, services) {
        Some(_) => CheckResult::works(WHAT, "netsplit can stop and start its servers".to_owned()),
        None => CheckResult::fails(
            WHAT,
            Ability::Lacking,
            "neither systemd nor a container engine runs its servers".to_owned(),
            "scenarios that stop, start or reboot cannot run; cuts can",
        ),
    }
}

/// The fix for a REST API that cannot be asked.
pub(super) const NO_REST: &str = "start Patroni; if it runs, correct `address`, `rest_address`, `rest_port` and `https`, or name another \
     [observer]";

/// Tries the views over the network. No run can begin if one of them is missing.
async fn from_outside(cluster: &Inventory, access: &Access) -> Result<Vec<CheckResult>, ObserveError> {
    const WHAT: &str = CheckResult::REST;
    if let Some(members) = Members::of(cluster, access) {
        return Ok(roles_by_sql(&members).await);
    }
    let mut findings = Vec::new();
    let (mut versions, mut current, mut answers) = (Vec::new(), None, Vec::new());
    for node in &cluster.nodes {
        let api = access.rest(node);
        let asked = format!("{} at {}", node.name, api.url("/patroni"));
        let why = match get_within(SLOW, &api, "/patroni").await {
            Ok((200, about)) => {
                findings.push(CheckResult::works(WHAT, format!("{asked} answers")));
                let about: Map<String, Value> = serde_json::from_slice(&about).unwrap_or_default();
                versions.extend(PatroniSetup::version_in(&about).map(str::to_owned));
                answers.push((node.name.as_str(), Some(about)));
                if current.is_none() {
                    current = answer(&api, "/config").await.zip(answer(&api, "/cluster").await);
                }
                continue;
            }
            Ok((status, _)) => format!("status {status}"),
            Err(why) => why,
        };
        answers.push((node.name.as_str(), None));
        let fix = fix(&why, NO_REST);
        findings.push(CheckResult::fails(WHAT, Ability::Missing, format!("{asked}: {why}"), fix));
    }
    findings.extend(streaming(&answers));
    findings.extend(settings(cluster, &versions, current.as_ref()));
    findings.push(store(cluster, access).await?);
    Ok(findings)
}

/// The fix for a node that does not answer a query over the network.
const NO_SQL: &str = "start PostgreSQL; if it runs, correct `address` and `postgres_port`, or write a login into [postgres] that \
    pg_hba.conf accepts from there";

async fn roles_by_sql(members: &Members) -> Vec<CheckResult> {
    let judged = |(name, answer): (String, Result<Option<u32>, String>)| match answer {
        Ok(Some(_)) => CheckResult::works(CheckResult::ROLE, format!("{name} is the primary")),
        Ok(None) => CheckResult::works(CheckResult::ROLE, format!("{name} is a standby")),
        Err(why) => CheckResult::fails(CheckResult::ROLE, Ability::Missing, format!("{name}: {why}"), NO_SQL),
    };
    members
        .ask()
        .await
        .into_iter()
        .map(|(name, answer)| judged((name, answer.map(|member| member.timeline))))
        .collect()
}

/// Returns what a Patroni answers, or `None` if it refuses or is silent.
async fn answer(api: &RestApi, path: &str) -> Option<Map<String, Value>> {
    let (status, body) = get_within(PATIENCE, api, path).await.ok()?;
    if status == 200 { serde_json::from_slice(&body).ok() } else { None }
}

/// Returns the fix for a server that cannot be asked. A server refuses an unknown certificate by an alert of TLS.
fn fix<'a>(why: &str, otherwise: &'a str) -> &'a str {
    if why.contains("fatal alert") {
        "the server refuses the certificate of the host that asks: correct it or [tls], or name another [observer]"
    } else if why.contains("invalid peer certificate") {
        "correct the server's certificate, or the CA file of the host that asks: `cacert` in [tls], or without [tls] the \
         one in Patroni's configuration"
    } else if why.contains("user name is empty") {
        "etcd asks for a login: add login = { user = \"…\", password = \"…\" } to [etcd], or leave out that table"
    } else {
        otherwise
    }
}

/// Without a leader key, no run can begin.
async fn store(cluster: &Inventory, access: &Access) -> Result<CheckResult, ObserveError> {
    const WHAT: &str = CheckResult::LEADER_KEY;
    let key = KeySpace::new(cluster).leader();
    let roles = Roster::new(cluster, access)?.roles().await;
    let by_patroni = cluster.etcd.endpoints.is_empty();
    let by = if by_patroni {
        let why = match cluster.setup().store {
            None | Some(Store::Etcd3) => "the inventory has no [etcd]".to_owned(),
            Some(store) => format!("it cannot watch {store} itself"),
        };
        format!(
            "Patroni's REST API. When the leader or a member changes, netsplit knows the time only to about a second, \
             because {why}"
        )
    } else {
        // Each member is asked, because a cut may leave only one.
        let mut silent = Vec::new();
        for etcd in gateways(cluster, access)? {
            silent.extend(etcd.value(&key).await.err().map(|why| why.to_string()));
        }
        if silent.is_empty() { "etcd".to_owned() } else { format!("etcd, without {}", silent.join("; ")) }
    };
    Ok(match roles.map(|roles| roles.leader) {
        Ok(Some(leader)) => CheckResult::works(WHAT, format!("{leader} leads, seen by {by}")),
        Ok(None) if by_patroni => CheckResult::fails(
            WHAT,
            Ability::Missing,
            "no member leads".to_owned(),
            "let Patroni elect a leader",
        ),
        Ok(None) => {
            let seen = format!("there is no {key}");
            CheckResult::fails(
                WHAT,
                Ability::Missing,
                seen,
                "correct `scope` and `namespace`, or let Patroni elect a leader",
            )
        }
        Err(why) => {
            let no_etcd = "correct [etcd]; without that table, Patroni's REST API is asked";
            let fix = fix(&why, if by_patroni { NO_REST } else { no_etcd });
            CheckResult::fails(WHAT, Ability::Missing, why, fix)
        }
    })
}

/// The query for the statement that lets the session's user create the client's schema and table. The answer is `NULL` if the user already
/// may. PostgreSQL asks for the privilege on the database even if the schema exists.
const MISSING_GRANT: &str = "SELECT CASE
    WHEN NOT has_database_privilege(current_database(), 'CREATE')
        THEN format('GRANT CREATE ON DATABASE %I TO %I', current_database(), current_user)
    WHEN NOT has_schema_privilege(to_regnamespace('netsplit')::oid, 'CREATE')
        THEN format('GRANT CREATE ON SCHEMA netsplit TO %I', current_user)
    END";

/// The fix for a client that cannot write.
const NO_CLIENT: &str = "write into [client] how an application logs in (`connect`) and from which host (`from`); without a client \
    (`connect = \"\"`), RTO and RPO are unknown";

/// The fix for a client whose route leads to another cluster.
const OTHER_CLUSTER: &str =
    "correct `connect` in [client], or `primary` in [haproxy]; netsplit has written nothing there";

/// The fix for a client that may not read the system identifier.
const NO_IDENTITY: &str = "`GRANT EXECUTE ON FUNCTION pg_control_system() TO` the client's user; without a client, RTO and RPO are \
    unknown";

/// Returns whether an operator wrote `[client]`. `netsplit discover` writes it only for `HAProxy`, and only with `host` and `port`.
fn is_by_hand(cluster: &Inventory) -> bool {
    let is_found = |client: &Client| {
        let settings = client.connect.split(' ').filter_map(|setting| setting.split_once('='));
        settings.map(|(name, _)| name).eq(["host", "port"])
    };
    cluster.client.as_ref().is_some_and(|client| cluster.haproxy.is_none() || !is_found(client))
}

/// Logs in as the client does, and returns the name of its database. Runs can do without the client only if its login is refused or a grant
/// is missing. Everything else may be a fault of the cluster. An error also says whether it may pass, for example after a failover.
async fn reach(
    config: &Config,
    tls: &MakeRustlsConnect,
    own: &OwnCluster,
) -> Result<String, (CheckResult, bool)> {
    let fails = |verdict, seen| CheckResult::fails(CheckResult::CLIENT, verdict, seen, NO_CLIENT);
    let missing = |seen| (fails(Ability::Missing, seen), true);
    let session = PostgresSession::open(config, tls).await.map_err(|error| match error {
        OpenError::NoLogin(why) => (fails(Ability::Lacking, why), false),
        OpenError::NoLoginYet(why) => (fails(Ability::Lacking, why), true),
        OpenError::Down(why) | OpenError::Refused(why) => missing(why),
    })?;
    let reached = own.prove(&session, PATIENCE).await.map_err(|why| {
        let (verdict, fix) = match why {
            Unproven::Lost(why) => return missing(why),
            Unproven::Unknown(_) => (Ability::Missing, NO_REST),
            Unproven::NoMember(_) => (Ability::Missing, NO_SQL),
            Unproven::Foreign { .. } => (Ability::Missing, OTHER_CLUSTER),
            Unproven::Refused(_) => (Ability::Lacking, NO_IDENTITY),
        };
        (CheckResult::fails(CheckResult::CLIENT, verdict, why.to_string(), fix), false)
    })?;
    if recovery(&session).await.map_err(missing)? {
        return Err(missing("its connection string leads to a standby".to_owned()));
    }
    let grant = first_value(&session, MISSING_GRANT).await.map_err(missing)?;
    if grant.is_empty() {
        return Ok(reached.database);
    }
    let seen = "its user may not create the schema `netsplit` and a table there".to_owned();
    let fix =
        format!("`{grant}`, or name another `user` in [client]; without a client, RTO and RPO are unknown");
    Err((CheckResult::fails(CheckResult::CLIENT, Ability::Lacking, seen, &fix), false))
}

/// Without a client, runs measure neither RTO nor RPO. An operator who wrote `[client]` expects these figures, so no run begins without them.
async fn client(
    cluster: &Inventory,
    access: &Access,
    own: &OwnCluster,
) -> Result<Vec<CheckResult>, ObserveError> {
    const WHAT: &str = CheckResult::CLIENT;
    let view = Roster::new(cluster, access)?.view().await;
    let leader = view.iter().flat_map(|view| &view.members).find_map(|(name, member)| {
        let replays = member.role == "standby_leader";
        (replays || member.role == "leader").then_some((name.as_str(), replays))
    });
    if let Some(outcome) = replays_another(leader, cluster.patroni.standby_cluster.is_some()) {
        let again = "run `netsplit discover` again, which describes the cluster as it is now";
        return Ok(vec![match outcome {
            Ok(seen) => CheckResult::works(WHAT, seen),
            Err(seen) => CheckResult::fails(WHAT, Ability::Missing, seen, again),
        }]);
    }
    if let Some(why) = cluster.why_no_client() {
        return Ok(vec![CheckResult::fails(WHAT, Ability::Lacking, why.to_owned(), NO_CLIENT)]);
    }
    let (config, tls, no_password) = match access.client(&cluster.written_to()) {
        Ok(read) => read,
        Err(why) => return Ok(vec![CheckResult::fails(WHAT, Ability::Missing, why, NO_CLIENT)]),
    };
    let began = Instant::now();
    let database = loop {
        match reach(&config, &tls, own).await {
            Ok(database) => break database,
            Err((_, true)) if began.elapsed() < REACHING => {
                sleep(Duration::from_millis(500)).await;
            }
            Err((failed, _)) => {
                let verdict = if is_by_hand(cluster) { Ability::Missing } else { failed.verdict };
                let no_password = no_password.map(|why| format!("; {why}")).unwrap_or_default();
                return Ok(vec![CheckResult { verdict, seen: failed.seen + &no_password, ..failed }]);
            }
        }
    };
    let from = cluster.written_from();
    let mut leader = Leader::new(cluster, access, own, (access::without_hosts(&config), tls))?;
    leader.use_database(&database);
    Ok(vec![CheckResult::works(WHAT, format!("reaches the primary from {from}")), rows(&leader, from).await])
}

/// Explains why no client is needed, because this is a standby cluster, or how the inventory is wrong about that. Returns `None` if
/// clients can write. `leader` is the member that leads, and whether it only replays another cluster. `described` says whether the
/// inventory describes a standby cluster.
fn replays_another(leader: Option<(&str, bool)>, described: bool) -> Option<Result<String, String>> {
    let replays = |leader| format!("{leader} leads a standby cluster, which only replays another one");
    match (leader, described) {
        (Some((leader, true)), true) => Some(Ok(format!("none writes: {}", replays(leader)))),
        (None, true) => Some(Ok("none writes: the inventory describes a standby cluster".to_owned())),
        (Some((leader, true)), false) => {
            Some(Err(format!("{}, and the inventory does not say so", replays(leader))))
        }
        (Some((leader, false)), true) => Some(Err(format!(
            "the inventory describes a standby cluster, but {leader} leads a cluster to which clients can write"
        ))),
        (Some((_, false)) | None, false) => None,
    }
}

/// After a run, netsplit reads the client's rows back from the leader itself. If it cannot, RPO stays unknown.
async fn rows(leader: &Leader, from: &Target) -> CheckResult {
    const WHAT: &str = "client's rows";
    match leader.session().await {
        Ok((name, _)) => CheckResult::works(WHAT, format!("netsplit can log in to {name} to read them back")),
        Err(why) => {
            let seen = format!("netsplit cannot read them back from the leader: {why}");
            let fix = format!(
                "correct the inventory, or let {from} connect there (firewall, pg_hba.conf); without that, RPO is \
                 not measured"
            );
            CheckResult::fails(WHAT, Ability::Lacking, seen, &fix)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use serde_json::json;

    use super::*;
    use crate::{host::fakes::Postmaster, observe::fakes};
    use netsplit_model::cluster::{HaproxyEndpoints, Timings};

    #[test]
    fn an_operator_expects_the_figures_of_the_client_that_the_inventory_describes() {
        for (connect, has_haproxy, expected) in [
            (None, false, false),
            (None, true, false),
            // `netsplit discover` writes this.
            (Some("host=10.0.0.9 port=5000"), true, false),
            (Some("host=10.0.0.8,10.0.0.9 port=5000,5000"), true, false),
            (Some("host=10.0.0.9 port=6432 dbname=shop"), true, true),
            (Some("postgres://10.0.0.9:6432/shop"), true, true),
            (Some("host=10.0.0.9 port=5000 user=app"), true, true),
            (Some("host=10.0.0.9 port=6432 dbname=shop"), false, true),
        ] {
            let haproxy = has_haproxy.then(|| HaproxyEndpoints::at(([10, 0, 0, 9], 5000).into()));
            let client = connect.map(|connect| Client { connect: connect.to_owned(), from: None });
            let cluster =
                Inventory { haproxy, client, ..Inventory::new("main", Timings::DEFAULT, Vec::new()) };
            assert_eq!(is_by_hand(&cluster), expected, "{connect:?}");
        }
    }

    #[test]
    fn no_run_can_begin_without_postgresql() {
        let (postmaster, empty) = (Postmaster::start(), tempfile::tempdir().expect("a folder"));
        for (data_dir, has_session, verdict) in [
            (Some(postmaster.data_dir()), false, Ability::Works),
            (Some(empty.path()), false, Ability::Missing),
            (Some(empty.path()), true, Ability::Lacking),
            // It is unknown whether PostgreSQL runs.
            (None, false, Ability::Lacking),
        ] {
            let node = Node { data_dir: data_dir.map(Path::to_owned), ..postmaster.node() };
            let found = processes(&node, &[Server::Postgres], &[], has_session);
            assert_eq!(found.verdict, verdict, "{data_dir:?} {has_session}");
        }
    }

    #[test]
    fn a_wrong_certificate_is_named_in_the_fix() {
        let alert = rustls::Error::AlertReceived(rustls::AlertDescription::UnknownCA);
        let unknown = rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer);
        for (why, expected) in [
            (alert.to_string(), "certificate of the host that asks"),
            (unknown.to_string(), "`cacert` in [tls]"),
            ("Connection refused (os error 111)".to_owned(), NO_REST),
        ] {
            assert!(fix(&why, NO_REST).contains(expected), "{why}");
        }
    }

    #[tokio::test]
    async fn a_silent_patroni_a_changed_setting_and_maintenance_mode_prevent_a_run() {
        let at = fakes::patroni(|request| {
            let answer = match request.trim_end() {
                "GET /patroni" => {
                    json!({"state": "running", "patroni": {"version": "4.1.5", "scope": "main"}})
                }
                "GET /config" => json!({"ttl": 60, "pause": true}),
                _ => json!({"members": [
                    {"name": "pg1", "role": "leader", "state": "running", "tags": {"noloadbalance": true}}
                ]}),
            };
            ("200 OK", answer.to_string())
        });
        // No server listens on port 1.
        let nodes = [("pg1", at.port()), ("pg2", 1)]
            .map(|(name, rest_port)| Node { rest_port, ..Node::new(name, Target::Local, at.ip()) });
        let patroni = PatroniSetup { version: Some("3.0.2".to_owned()), ..PatroniSetup::default() };
        let cluster = Inventory { patroni, ..Inventory::new("main", Timings::DEFAULT, nodes.into()) };
        let findings = from_outside(&cluster, &Access::default()).await.expect("a client for HTTP");
        let missing = findings.iter().filter(|finding| finding.verdict == Ability::Missing);
        let missing: Vec<_> =
            missing.map(|finding| (&*finding.what, finding.fix.as_deref().unwrap_or_default())).collect();
        let lines = "write into the inventory: `ttl = 60` in [timings]; `version = \"4.1.5\"` in [patroni]; \
            `noloadbalance = [\"pg1\"]` in [patroni]";
        assert_eq!(
            missing,
            [
                (CheckResult::REST, NO_REST),
                ("Patroni's settings", lines),
                (CheckResult::MAINTENANCE, "`patronictl resume main` ends it")
            ],
            "{findings:?}"
        );
    }

    #[test]
    fn a_standby_cluster_needs_no_client_if_the_inventory_describes_one() {
        let (primary, standby) = (Some(("pg1", false)), Some(("pg1", true)));
        for (leader, described, expected) in [
            (
                standby,
                true,
                Some(Ok("none writes: pg1 leads a standby cluster, which only replays another one")),
            ),
            (None, true, Some(Ok("none writes: the inventory describes a standby cluster"))),
            (
                standby,
                false,
                Some(Err(
                    "pg1 leads a standby cluster, which only replays another one, and the inventory does not say so",
                )),
            ),
            (
                primary,
                true,
                Some(Err(
                    "the inventory describes a standby cluster, but pg1 leads a cluster to which clients can write",
                )),
            ),
            (primary, false, None),
            (None, false, None),
        ] {
            let expected = expected.map(|said| said.map(str::to_owned).map_err(str::to_owned));
            assert_eq!(replays_another(leader, described), expected);
        }
    }
}
