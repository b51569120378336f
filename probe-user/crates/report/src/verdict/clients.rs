//! Names the clients that a sentence is about.

use std::collections::BTreeSet;

use crate::text::capitalised;
use netsplit_check::verdict::{OutageRecord, RunResult};
use netsplit_history::OutageEnd;
use netsplit_spec::{
    clients::{ANY_SITE, client_in_words},
    document::in_a_row,
};

/// Returns the words for one of netsplit's clients.
pub(crate) fn client_by_name(result: &RunResult, client: &str) -> String {
    // netsplit does not know whether a system's commands keep a connection.
    let has_commands = result.environment.as_ref().is_some_and(|on| on.kind().profile().is_probed_by_writes);
    if (has_commands || !result.figures.applications.is_empty()) && !client.starts_with(ANY_SITE) {
        return format!("the test client {client}");
    }
    client_in_words(client)
}

/// Says for which clients these outages of a recording had this end. Returns `None` if they had it for none.
pub(crate) fn end_for_clients(
    result: &RunResult,
    outages: &[OutageRecord],
    end: &OutageEnd,
) -> Option<String> {
    let ends = outages.iter().flat_map(|outage| &outage.end_by_client);
    let names: BTreeSet<_> = ends.filter(|(_, of_client)| *of_client == end).map(|(name, _)| name).collect();
    if names.is_empty() {
        return None;
    }
    let clients = in_a_row(names.into_iter().map(|name| client_by_name(result, name)), "and");
    Some(match end {
        OutageEnd::Nothing => {
            capitalised(&format!("{clients} still could not write when the recording ended."))
        }
        _ => format!("For {clients}, {end}."),
    })
}
