//! The columns of a system whose nodes say their roles.

use super::{Cell, CellData, Column, words::width};
use crate::Tone;
use netsplit_history::role_in_groups;
use netsplit_protocol::events::{EventKind, NodeRole};
use netsplit_spec::cluster::{Inventory, Server};

/// Returns the role, then the system's `own` columns, a column for each server's process, and the reason for a role that is down or
/// unknown. Without roles, the node's address stands in their place.
pub(crate) fn columns(cluster: &Inventory, own: Vec<Column>) -> Vec<Column> {
    let has_roles = cluster.why_no_roles().is_none();
    // A node can have a role in each group.
    let of_two: usize =
        cluster.groups().iter().take(2).map(|group| width(&format!("follower of {group}, "))).sum();
    let room = of_two.saturating_sub(2).max(12);
    let mut columns = vec![if has_roles { Column::new("role", room, 8, role) } else { addresses(cluster) }];
    columns.extend(own);
    let mut servers = Vec::new();
    for server in cluster.nodes.iter().flat_map(|node| cluster.described_servers(node)) {
        if !servers.contains(&server) {
            servers.push(server);
            columns.push(Column::new(server.word(), width(server.word()).max(8), 2, move |at| {
                process(at, server)
            }));
        }
    }
    columns.extend(has_roles.then(|| Column::new("why", 12, 1, why).growing()));
    columns
}

fn addresses(cluster: &Inventory) -> Column {
    let longest = cluster.nodes.iter().map(|node| node.address.to_string().len()).max().unwrap_or(0);
    Column::new("address", longest.max(7), 1, |at| {
        at.data
            .seen
            .cluster()
            .node(at.node)
            .map_or_else(|| at.nothing(), |node| (node.address.to_string(), None))
    })
}

fn role(at: &CellData<'_>) -> Cell {
    let view = at.data.seen.view();
    let groups = at.data.seen.cluster().groups();
    match view.roles.of(at.node) {
        Some(role) if role.is_up() && groups.len() > 1 => {
            let views = at.data.seen.views().map(|(_, view)| view);
            role_in_groups(at.node, groups, views).map_or_else(CellData::unknown, |roles| (roles, None))
        }
        None => CellData::unknown(),
        Some(NodeRole::Down(_)) => at.ill(EventKind::Role, "down"),
        Some(NodeRole::Unknown(_)) => at.ill(EventKind::Role, "unknown"),
        Some(role @ NodeRole::Leader) => {
            let leaders = view.roles.leaders().len();
            (role.to_string(), (leaders > 1).then_some(Tone::Alarm))
        }
        Some(role) => (role.to_string(), None),
    }
}

fn why(at: &CellData<'_>) -> Cell {
    match at.data.seen.view().roles.of(at.node) {
        Some(NodeRole::Down(why) | NodeRole::Unknown(why)) => (why.clone(), None),
        _ => (String::new(), None),
    }
}

fn process(at: &CellData<'_>, server: Server) -> Cell {
    let seen = at.data.seen;
    match seen.view().processes.get(&(at.node.to_owned(), server)) {
        Some(Some(_)) => ("runs".to_owned(), None),
        Some(None) => ("gone".to_owned(), Some(Tone::Bad)),
        None if seen.cluster().servers_on(at.node).contains(&server) => CellData::unknown(),
        None => at.nothing(),
    }
}
