//! Looks for what depends on the databases of the clients, and would meet their table and their rows.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;

use super::ANSWER_TIMEOUT;
use crate::{
    access::Access,
    observe::postgres::{
        clients::{Leader, OwnCluster},
        session::PostgresSession,
    },
};
use netsplit_host::{block_on, is_here, within};
use netsplit_model::{
    agent::{Ability, CheckResult},
    clients::{APP, DEPENDENTS, Does},
    cluster::Inventory,
    document::in_a_row,
};
use netsplit_observe::Identity;

const LOGICAL_SLOTS: &str =
    "SELECT slot_name FROM pg_catalog.pg_replication_slots WHERE slot_type = 'logical' AND NOT temporary";

/// Asks by the route of each client that writes from this host. Says nothing of one that cannot log in: it asks again before it makes a table.
pub(crate) fn dependents(cluster: &Inventory, access: &Access, identity: Identity<'_>) -> Vec<CheckResult> {
    let usual = cluster.written_from();
    let declared = cluster.clients.iter().filter(|it| it.does == Does::Write).filter_map(|it| {
        Some((&*it.name, it.connect.clone()?, it.target().unwrap_or_else(|| usual.clone())))
    });
    let all = [(APP, cluster.written_to(), usual.clone())].into_iter().chain(declared);
    let found = all.filter(|(.., from)| is_here(from)).filter_map(|(client, connect, from)| {
        let own = OwnCluster::new(cluster, access, identity());
        within(&from, || block_on(of_client(cluster, access, &own, client, &connect))).ok()?.ok()?
    });
    found.flatten().collect()
}

async fn of_client(
    cluster: &Inventory,
    access: &Access,
    own: &OwnCluster,
    client: &str,
    connect: &str,
) -> Option<Vec<CheckResult>> {
    let (mut to, _) = access.client(connect).ok()?;
    to.patience.take_if(|patience| patience.0.is_none());
    let session = PostgresSession::open_to(&to).await.ok()?;
    let database = own.prove(&session, ANSWER_TIMEOUT).await.ok()?.database;
    let owner = column(&session, "SELECT quote_ident(current_user)").await?.pop_first()?;
    let mut reached = column(&session, DEPENDENTS).await?;
    let slots = column(&session, LOGICAL_SLOTS).await?;
    session.close();

    // Each node has slots of its own. Since PostgreSQL 16, a program can decode a standby's WAL.
    let mut nodes = Leader::new(cluster, access, own, (to.login_elsewhere(), to.connector)).ok()?;
    nodes.use_database(&database);
    let answers = join_all(cluster.names().into_iter().map(async |node| {
        let session = nodes.session_with(node).await.ok()?;
        let answer = (node, column(&session, DEPENDENTS).await?, column(&session, LOGICAL_SLOTS).await?);
        session.close();
        Some(answer)
    }));
    let mut lacking = BTreeMap::<&str, Vec<&str>>::new();
    for (node, more, own_slots) in answers.await.into_iter().flatten() {
        reached.extend(more);
        for slot in slots.iter().filter(|it| client == APP && !own_slots.contains(*it)) {
            lacking.entry(slot).or_default().push(node);
        }
    }

    let table = format!("the table of the client `{client}` in the database `{database}`");
    let found = if reached.is_empty() {
        CheckResult::works(
            CheckResult::DEPENDENTS,
            format!("{table} reaches no publication, logical slot or event trigger"),
        )
    } else {
        let seen = format!("{table} would reach {}", in_a_row(&reached, "and"));
        let other = if database == "netsplit" { "netsplit2" } else { "netsplit" };
        let change = match (client, &cluster.client) {
            (APP, None) => {
                format!("add [client] with `connect = \"{connect} dbname={other}\"` to the inventory")
            }
            (APP, _) => format!("write `dbname={other}` in `connect` of [client]"),
            _ => format!("write `dbname={other}` in the client's `connect`"),
        };
        let fix = format!(
            "give netsplit a database of its own: run `CREATE DATABASE {other} OWNER {owner} TEMPLATE template0`, and {change}"
        );
        CheckResult::fails(CheckResult::DEPENDENTS, Ability::Missing, seen, &fix)
    };
    Some(
        [found]
            .into_iter()
            .chain(lacking.iter().map(|(slot, nodes)| lost_in_a_failover(slot, nodes)))
            .collect(),
    )
}

fn lost_in_a_failover(slot: &str, nodes: &[&str]) -> CheckResult {
    let seen = format!(
        "`{slot}` is not on {}: if such a node takes over, the slot's reader stops",
        in_a_row(nodes.iter().copied(), "or")
    );
    let fix = "name the slot in `slots` of Patroni's dynamic configuration, or use the failover slots of PostgreSQL 17";
    CheckResult::fails("logical slot", Ability::Lacking, seen, fix)
}

async fn column(session: &PostgresSession, sql: &str) -> Option<BTreeSet<String>> {
    Some(session.first_column(ANSWER_TIMEOUT, sql).await.ok()?.into_iter().collect())
}
