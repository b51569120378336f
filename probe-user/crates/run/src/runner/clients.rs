//! What a run waits for of the clients that join `app`.

use std::time::Duration;

use netsplit_history::{ClientHistory, History, View, in_order, zero};
use netsplit_protocol::{
    agent::ClientsOrder,
    events::{ClientRead, ClientReady, ClientTrouble, Event, NodeRole, WriteOutcome},
};
use netsplit_spec::{
    clients::{APP, ClientOrder, ClientPlan, Counts, Does, READER},
    cluster::Inventory,
};

/// How long the clients may take for their first operations. A client of `[[clients]]` may have to make a table first.
pub(super) const FIRST_OPERATION: Duration = Duration::from_secs(10);

/// How long a step waits for the other clients that count, when `app` writes again. One of them may just have begun an attempt that has to
/// time out. If the next step were a revert or the end, its outage would be only a lower bound.
pub(super) const CATCH_UP: Duration = Duration::from_secs(5);

/// Returns the order for all clients except `app`. There is none before `app` has made its table.
pub(crate) fn order(clients: &[ClientOrder], events: &[Event]) -> Option<ClientsOrder> {
    let app = events.iter().filter_map(Event::after::<ClientReady>).find(|ready| ready.client == APP)?;
    let clients = clients.iter().filter(|client| client.plan.name != APP).cloned().collect();
    Some(ClientsOrder { clients, app: app.clone(), restarts: 0 })
}

/// Returns the clients that have not written or read yet. A client beside a node has to do so only if the node is one of `writable`.
///
/// A cut must not meet a client before that: a client without a session is another one than a client with a session.
pub(super) fn not_working(events: &[Event], writable: &[String]) -> Vec<String> {
    let Some(zero) = zero(events) else { return Vec::new() };
    let history = History::of(&in_order(events), zero);
    let works = |client: &ClientHistory| {
        let Some(plan) = &client.plan else { return true };
        match plan.does {
            Does::Read if client.name == READER => has_tried(events, READER),
            Does::Read => client.reads.iter().any(|read| !read.rows.0.is_empty()),
            Does::Write
                if client.is_beside() && plan.machine.as_ref().is_none_or(|it| !writable.contains(it)) =>
            {
                true
            }
            Does::Write => plan
                .sessions
                .iter()
                .all(|session| client.acknowledged().any(|write| write.session == *session)),
        }
    };
    history.clients.iter().filter(|client| !works(client)).map(|client| client.name.clone()).collect()
}

fn has_tried(events: &[Event], reader: &str) -> bool {
    events.iter().filter_map(Event::after::<ClientRead>).any(|read| read.client == reader)
}

/// Returns why the run cannot begin, if one of these clients is one of `[[clients]]`. The run goes on without the others.
pub(super) fn refusal(not_working: &[String], inventory: &Inventory, events: &[Event]) -> Option<String> {
    let client =
        inventory.declared_clients().into_iter().find(|client| not_working.contains(&client.name))?;
    let name = &client.name;
    let why = events.iter().rev().find_map(|event| {
        let write = event.write_by(name).and_then(|it| it.error.clone());
        let read =
            event.after::<ClientRead>().filter(|it| it.client == *name).and_then(|it| it.error.clone());
        let trouble =
            event.after::<ClientTrouble>().filter(|it| it.client == *name).map(|it| it.words.clone());
        write.or(read).or(trouble)
    });
    let why = why.unwrap_or_else(|| match client.does {
        Does::Write => "it got no answer".to_owned(),
        Does::Read => "it got no answer, or no client writes to its database".to_owned(),
    });
    Some(format!(
        "the client `{name}` does not work on the healthy cluster, so the run did not start: {why}. Correct its `connect` or `from` in \
         [[clients]], or in its site"
    ))
}

/// Returns whether the other clients that count write as `app` does, as far as it was seen.
pub(super) fn have_caught_up(events: &[Event]) -> bool {
    let mut counted = events
        .iter()
        .filter_map(Event::after::<ClientPlan>)
        .filter(|plan| plan.counts == Counts::Always && plan.name != APP);
    counted.all(|plan| {
        let last = events.iter().rev().find_map(|event| event.write_by(&plan.name));
        last.is_none_or(|last| last.outcome == WriteOutcome::Acknowledged)
    })
}

/// Returns the nodes beside which a client has to write before the first step.
pub(super) fn must_be_writable(view: &View) -> Vec<String> {
    if view.kind.profile().is_probed_by_writes {
        let is_meant =
            |node: &&str| view.holder() == Some(node) || view.roles.of(node) == Some(&NodeRole::Peer);
        view.roles.iter().map(|(node, _)| node).filter(is_meant).map(str::to_owned).collect()
    } else {
        view.writable()
    }
}

/// Returns whether the clients beside the nodes have shown which nodes are writable, if only they can.
pub(super) fn show_who_is_writable(events: &[Event]) -> bool {
    let view = View::after(in_order(events));
    !view.kind.profile().is_probed_by_writes || view.accepts.len() == view.roles.iter().count()
}
