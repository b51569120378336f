//! Tries PostgreSQL under any manager: each node from inside and over the network, and the client.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::patroni::rest::NO_REST;
use crate::{
    access::{Access, Destination},
    examine::ANSWER_TIMEOUT,
    observe::{
        patroni::roles::Roster,
        postgres::{
            clients::{Leader, OwnCluster, Unproven},
            members::Members,
            session::{OpenError, PostgresSession},
        },
    },
};
use netsplit_node::observe::ObserveError;
use netsplit_protocol::agent::{Ability, CheckResult};
use netsplit_spec::cluster::{Client, Inventory, Node, Target};

/// How long netsplit tries again if its client does not reach the primary. After a switchover, a load balancer needs some seconds.
const REACHING: Duration = Duration::from_secs(5);

/// Without this view, it stays unknown whether two nodes are writable at the same time.
pub(super) async fn from_inside(node: &Node, access: &Access) -> CheckResult {
    const WHAT: &str = "PostgreSQL from inside";
    let lacks = |why: String| {
        let fix = "correct `socket_dir`, or the login in [postgres]; otherwise, split brain is not measured";
        CheckResult::fails(WHAT, Ability::Lacking, why, fix)
    };
    let role = async { recovery(&session_inside(node, access).await?).await };
    match role.await {
        Ok(true) => CheckResult::works(WHAT, "a standby".to_owned()),
        Ok(false) => CheckResult::works(WHAT, "the primary".to_owned()),
        Err(why) => lacks(why),
    }
}

/// Returns a warning if the node's PostgreSQL writes its log in another language than English.
pub(super) async fn language(node: &Node, access: &Access) -> Option<CheckResult> {
    let locale = first_value(&session_inside(node, access).await.ok()?, "SHOW lc_messages").await.ok()?;
    (!["", "C", "POSIX", "en"].contains(&locale.split(['_', '.']).next()?)).then(|| {
        let seen =
            format!("`lc_messages` is {locale}, so a report quotes only a PANIC or a refusal by pg_hba.conf");
        CheckResult::fails("PostgreSQL's log", Ability::Lacking, seen, "set `lc_messages` to `C`")
    })
}

/// Opens a session over a node's Unix socket.
pub(crate) async fn session_inside(node: &Node, access: &Access) -> Result<PostgresSession, String> {
    let socket = crate::postmaster::socket(node)?;
    let session = PostgresSession::open_inside(&access.postgres(), &socket, ANSWER_TIMEOUT).await;
    session.map_err(|why| format!("{}: {}", socket.display(), String::from(why)))
}

async fn recovery(session: &PostgresSession) -> Result<bool, String> {
    Ok(first_value(session, "SELECT pg_is_in_recovery()").await? == "t")
}

async fn first_value(session: &PostgresSession, sql: &str) -> Result<String, String> {
    let rows = session.run_within(ANSWER_TIMEOUT, sql).await?;
    Ok(rows.first().and_then(|row| row.get(0)).unwrap_or_default().to_owned())
}

/// The fix for a node that does not answer a query over the network.
const NO_SQL: &str = "start PostgreSQL; if it runs, correct `address` and `postgres_port`, or write a login into [postgres] that \
    pg_hba.conf accepts from there";

pub(super) async fn roles_by_sql(members: &Members) -> Vec<CheckResult> {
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

/// The query for the statement that lets the session's user create the client's schema and table. The answer is `NULL` if the user already
/// may. PostgreSQL asks for the privilege on the database even if the schema exists.
const MISSING_GRANT: &str = "SELECT CASE
    WHEN NOT has_database_privilege(current_database(), 'CREATE')
        THEN format('GRANT CREATE ON DATABASE %I TO %I', current_database(), current_user)
    WHEN NOT (has_schema_privilege(to_regnamespace('netsplit')::oid, 'CREATE')
            AND has_schema_privilege(to_regnamespace('netsplit')::oid, 'USAGE'))
        THEN format('GRANT USAGE, CREATE ON SCHEMA netsplit TO %I', current_user)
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
async fn reach(to: &Destination, own: &OwnCluster) -> Result<String, (CheckResult, bool)> {
    let fails = |verdict, seen| CheckResult::fails(CheckResult::CLIENT, verdict, seen, NO_CLIENT);
    let missing = |seen| (fails(Ability::Missing, seen), true);
    let session = PostgresSession::open_to(to).await.map_err(|error| match error {
        OpenError::NoLogin(why) => (fails(Ability::Lacking, why), false),
        OpenError::NoLoginYet(why) => (fails(Ability::Lacking, why), true),
        OpenError::Down(why) | OpenError::NoAddress(why) | OpenError::Refused(why) | OpenError::Own(why) => {
            missing(why)
        }
    })?;
    let reached = own.prove(&session, ANSWER_TIMEOUT).await.map_err(|why| {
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
pub(super) async fn client(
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
    let (mut to, no_password) = match access.client(&cluster.written_to()) {
        Ok(read) => read,
        Err(why) => return Ok(vec![CheckResult::fails(WHAT, Ability::Missing, why, NO_CLIENT)]),
    };
    // With `connect_timeout=0`, a silent host would hold this check up for ever.
    to.patience.take_if(|patience| patience.0.is_none());
    let began = Instant::now();
    let database = loop {
        match reach(&to, own).await {
            Ok(database) => break database,
            Err((_, true)) if began.elapsed() < REACHING => {
                sleep(Duration::from_millis(500)).await;
            }
            Err((failed, _)) => {
                let verdict = if is_by_hand(cluster) { Ability::Missing } else { failed.verdict };
                let no_password = no_password.map_or_default(|why| format!("; {why}"));
                return Ok(vec![CheckResult { verdict, seen: failed.seen + &no_password, ..failed }]);
            }
        }
    };
    let from = cluster.written_from();
    let mut leader = Leader::new(cluster, access, own, to.login_elsewhere())?;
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
    use super::*;
    use netsplit_spec::cluster::{HaproxyEndpoints, Timings};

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
