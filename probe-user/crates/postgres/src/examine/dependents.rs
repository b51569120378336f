//! Looks for what depends on the databases of the clients, and would meet their table and their rows.

use std::collections::BTreeSet;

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
use netsplit_node::observe::Identity;
use netsplit_protocol::agent::{Ability, CheckResult};
use netsplit_spec::{
    clients::{APP, DEPENDENTS, Does},
    cluster::Inventory,
    document::in_a_row,
};

/// Asks by the route of each client that writes from this host. Says nothing of one that cannot log in: it asks again before it makes a table.
pub(crate) fn dependents(cluster: &Inventory, access: &Access, identity: Identity<'_>) -> Vec<CheckResult> {
    let usual = cluster.written_from();
    let clients = cluster.declared_clients();
    let declared = clients.iter().filter(|it| it.does == Does::Write).filter_map(|it| {
        Some((&*it.name, it.connect.clone()?, it.target().unwrap_or_else(|| usual.clone())))
    });
    let all = [(APP, cluster.written_to(), usual.clone())].into_iter().chain(declared);
    let found = all.filter(|(.., from)| is_here(from)).filter_map(|(client, connect, from)| {
        let own = OwnCluster::new(cluster, access, identity());
        within(&from, || block_on(of_client(cluster, access, &own, client, &connect))).ok()?.ok()?
    });
    found.collect()
}

async fn of_client(
    cluster: &Inventory,
    access: &Access,
    own: &OwnCluster,
    client: &str,
    connect: &str,
) -> Option<CheckResult> {
    let (mut to, _) = access.client(connect).ok()?;
    to.patience.take_if(|patience| patience.0.is_none());
    let session = PostgresSession::open_to(&to).await.ok()?;
    let database = own.prove(&session, ANSWER_TIMEOUT).await.ok()?.database;
    let owner = column(&session, "SELECT quote_ident(current_user)").await?.pop_first()?;
    let mut reached = column(&session, DEPENDENTS).await?;
    session.close();

    // Each node has slots of its own. Since PostgreSQL 16, a program can decode a standby's WAL.
    let mut nodes = Leader::new(cluster, access, own, to.login_elsewhere()).ok()?;
    nodes.use_database(&database);
    let answers = join_all(cluster.names().into_iter().map(async |node| {
        let session = nodes.session_with(node).await.ok()?;
        let answer = column(&session, DEPENDENTS).await?;
        session.close();
        Some(answer)
    }));
    reached.extend(answers.await.into_iter().flatten().flatten());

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
    Some(found)
}

pub(super) async fn column(session: &PostgresSession, sql: &str) -> Option<BTreeSet<String>> {
    Some(session.first_column(ANSWER_TIMEOUT, sql).await.ok()?.into_iter().collect())
}
