//! Reads the operations of the clients.

use std::collections::BTreeSet;

use crate::{ClientHistory, Coverage, Read, Write, digest::follows_left_out, operations::began};
use netsplit_protocol::events::{Event, Observation, Watched};
use netsplit_spec::clients::ClientPlan;

/// Returns each client that has a plan or has written, with its operations and its gaps.
pub(super) fn read_clients(ordered: &[&Event], coverage: &Coverage) -> Vec<ClientHistory> {
    let mut clients = Vec::new();
    for plan in ordered.iter().filter_map(|event| event.after::<ClientPlan>()) {
        entry(&mut clients, &plan.name).plan = Some(plan.clone());
    }
    for event in ordered {
        take(&mut clients, event);
    }
    clients.retain(|client| client.plan.is_some() || !client.writes.is_empty());
    // A time whose writes a digest has left out is no pause.
    let after_left_out: BTreeSet<_> = ordered.iter().filter_map(|event| follows_left_out(event)).collect();
    for client in &mut clients {
        client.gaps = coverage.gaps(&[Watched::Client(client.name.clone())]).cloned().collect();
        if client.is_beside() {
            client.pauses = coverage.silences(&client.name, &client.writes);
            client.pauses.retain(|pause| pause.until.is_none_or(|until| !after_left_out.contains(&until)));
        }
    }
    clients
}

/// Reads one client, for a question about a part of a record. It has no operations if the record lacks it.
pub(crate) fn read_client(name: &str, ordered: &[&Event], coverage: &Coverage) -> ClientHistory {
    let found = read_clients(ordered, coverage).into_iter().find(|client| client.name == name);
    found.unwrap_or_else(|| ClientHistory::named(name))
}

fn take(clients: &mut Vec<ClientHistory>, event: &Event) {
    match &event.observation {
        Observation::ClientReady(ready) => {
            entry(clients, &ready.after.client).store = Some(ready.after.database.clone());
        }
        Observation::ClientRead(read) if let Some(rows) = &read.after.rows => {
            let (begin, end) = (began(event, read.after.took_ms), event.boot_ns);
            let seen = Read { begin, end, rows: rows.clone(), node: event.node.clone(), line: event.line };
            entry(clients, &read.after.client).reads.push(seen);
        }
        Observation::Write(recorded) if let Some((name, write)) = Write::read(event) => {
            let client = entry(clients, name);
            client.is_pooled |= recorded.after.pooled;
            client.errors.extend(recorded.after.error.clone().map(|error| ((write.end, write.id), error)));
            client.writes.push(write);
        }
        _ => {}
    }
}

fn entry<'c>(clients: &'c mut Vec<ClientHistory>, name: &str) -> &'c mut ClientHistory {
    let place = clients.iter().position(|client| client.name == name).unwrap_or_else(|| {
        clients.push(ClientHistory::named(name));
        clients.len() - 1
    });
    &mut clients[place]
}
