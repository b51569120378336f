//! Reads the logical replication slots of the nodes.

use std::collections::BTreeSet;

use futures_util::future::join_all;

use super::{ANSWER_TIMEOUT, dependents::column, postgres::session_inside};
use crate::{
    access::Access,
    observe::postgres::{
        clients::{Leader, OwnCluster},
        inside::USABLE_SLOTS,
        session::PostgresSession,
    },
};
use netsplit_host::{block_on, is_here, within};
use netsplit_node::observe::Identity;
use netsplit_protocol::agent::Slots;
use netsplit_spec::cluster::Inventory;

/// Asks the nodes of this host at their Unix sockets. If the client `app` is on this host, asks the other nodes with its login.
pub(crate) fn slots(cluster: &Inventory, access: &Access, identity: Identity<'_>) -> Slots {
    let mut slots = Slots { are_possible: true, ..Slots::default() };
    for node in cluster.nodes_with_data().filter(|node| is_here(&node.transport)) {
        let inside = async { usable_slots(session_inside(node, access).await.ok()?).await };
        if let Ok(Some(own)) = block_on(inside) {
            slots.by_node.insert(node.name.clone(), own);
        }
    }
    let from = cluster.written_from();
    let mut others: Vec<&str> = cluster.nodes_with_data().map(|node| node.name.as_str()).collect();
    others.retain(|node| !slots.by_node.contains_key(*node));
    if !others.is_empty() && cluster.why_no_client().is_none() && is_here(from) {
        let own = OwnCluster::new(cluster, access, identity());
        if let Ok(Ok(Some(seen))) = within(from, || block_on(as_client(cluster, access, &own, &others))) {
            slots.join(seen);
        }
    }
    slots
}

async fn as_client(cluster: &Inventory, access: &Access, own: &OwnCluster, nodes: &[&str]) -> Option<Slots> {
    let (mut to, _) = access.client(&cluster.written_to()).ok()?;
    to.patience.take_if(|patience| patience.0.is_none());
    let session = PostgresSession::open_to(&to).await.ok()?;
    let database = own.prove(&session, ANSWER_TIMEOUT).await.ok()?.database;
    let on_route = usable_slots(session).await?;

    let mut direct = Leader::new(cluster, access, own, to.login_elsewhere()).ok()?;
    direct.use_database(&database);
    let answers = join_all(nodes.iter().map(async |&node| {
        Some((node.to_owned(), usable_slots(direct.session_with(node).await.ok()?).await?))
    }));
    Some(Slots {
        are_possible: true,
        by_node: answers.await.into_iter().flatten().collect(),
        on_route: Some(on_route),
    })
}

async fn usable_slots(session: PostgresSession) -> Option<BTreeSet<String>> {
    let slots = column(&session, USABLE_SLOTS).await;
    session.close();
    slots
}
