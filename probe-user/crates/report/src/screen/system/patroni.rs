//! What the live screen shows of Patroni and its configuration store.

use std::time::Duration;

use ratatui::text::Span;

use super::postgres;
use crate::{
    Tone,
    screen::{
        Cell, CellData, Column, ScreenData,
        words::{short, width},
    },
};
use netsplit_history::View;
use netsplit_protocol::events::{EtcdState, Event, EventKind, LeaderLease, Observation, RestState};
use netsplit_spec::cluster::Inventory;

/// What the screen keeps beside the cluster's view.
#[derive(Debug, Default)]
pub(crate) struct Watched {
    lease: Option<LeaderLease>,
}

impl Watched {
    pub(crate) fn take(&mut self, event: &Event) {
        if let Observation::Lease(lease) = &event.observation {
            self.lease.clone_from(&lease.after);
        }
    }
}

/// Returns whether an event shows that something is ill, or `None` if it does not show that.
pub(crate) fn is_ill(event: &Event) -> Option<bool> {
    Some(match &event.observation {
        Observation::Rest(rest) => rest.after.status().is_none(),
        Observation::EtcdReachable(etcd) => etcd.after != EtcdState::Reachable,
        _ => return None,
    })
}

/// Returns whether each node and the configuration store have been checked. If netsplit cannot watch the store, it waits until it knows who
/// leads.
pub(crate) fn is_seen(cluster: &Inventory, view: &View) -> bool {
    let seen = |node: &str| view.rest.contains_key(node) && view.ports.contains_key(node);
    // Until the leader has listed its standbys, none of them seems to stream.
    let leader = view.holder().and_then(|name| cluster.node(name)).filter(|node| node.socket_dir.is_some());
    let has_listed =
        view.replication.is_empty() || leader.is_none_or(|node| view.replication.contains_key(&node.name));
    // While HAProxy checks a server, that server's state is unread, and the node can seem to be DOWN.
    let proxies = cluster.haproxy.as_ref().map_or(0, |haproxy| haproxy.proxies.len());
    let has_servers = view.servers.is_empty() || view.servers.len() >= proxies * cluster.nodes.len();
    (view.etcd.is_some() || view.leader.is_some())
        && has_listed
        && has_servers
        && cluster.names().into_iter().all(seen)
}

/// Returns how long etcd has not answered.
pub(crate) fn silence(data: &ScreenData<'_>) -> Option<Duration> {
    data.seen.ill_for(EventKind::EtcdReachable, "", data.now.boot)
}

/// Returns the lease of the leader key and the state of etcd, the most important part first.
pub(crate) fn beside_leader(data: &ScreenData<'_>) -> Vec<Span<'static>> {
    let (view, look, silent) = (data.seen.view(), data.look, silence(data));
    let lease = data.seen.own.patroni.lease.as_ref().filter(|lease| view.holder() == Some(&lease.holder));
    let mut parts = Vec::new();
    if let Some(silent) = silent {
        let words = format!("etcd: no answer for {}; the leader may have changed", short(silent));
        parts.push(Span::styled(words, look.tone(Tone::Bad)));
    } else if let Some(lease) = lease {
        parts.push(Span::raw(format!("key lives {} of {} s", lease.left_s, lease.granted_s)));
    }
    if view.list.as_ref().is_some_and(|list| list.paused) {
        parts.push(Span::styled("MAINTENANCE MODE", look.tone(Tone::Change)));
    }
    if silent.is_none() && view.etcd == Some(true) {
        parts.push(Span::raw("etcd answers"));
    }
    parts
}

/// Returns the columns after the node's name. A wide screen shows the REST API's answer in full.
pub(crate) fn columns(is_wide: bool) -> Vec<Column> {
    let mut columns = vec![Column::new("role", 8, 8, listed_role), Column::new("state", 10, 1, listed_state)];
    columns.extend(postgres::columns());
    columns.push(Column::new("REST API", if is_wide { 22 } else { 13 }, 4, rest));
    columns.push(postgres::haproxy_column());
    columns
}

fn listed_role(at: &CellData<'_>) -> Cell {
    let Some(list) = &at.data.seen.view().list else { return CellData::unknown() };
    list.members
        .get(at.node)
        .map_or_else(|| ("gone".to_owned(), Some(Tone::Bad)), |member| (role(&member.role), None))
}

fn listed_state(at: &CellData<'_>) -> Cell {
    match at.data.seen.view().list.as_ref().and_then(|list| list.members.get(at.node)) {
        Some(member) if ["running", "streaming"].contains(&member.state.as_str()) => {
            (member.state.clone(), None)
        }
        Some(member) => (member.state.clone(), Some(Tone::Bad)),
        None => at.nothing(),
    }
}

fn rest(at: &CellData<'_>) -> Cell {
    match at.data.seen.view().rest.get(at.node) {
        None => CellData::unknown(),
        Some(RestState::Silent(port)) => at.ill(EventKind::Rest, &port.to_string()),
        Some(rest @ RestState::Answers { status, role, .. }) => {
            let words = [rest.to_string(), format!("{status} {role}"), status.to_string()];
            let fits = words.iter().find(|words| width(words) <= at.room);
            (fits.unwrap_or(&words[2]).clone(), (*status != 200).then_some(Tone::Bad))
        }
    }
}

/// Shortens Patroni's roles to eight letters.
fn role(role: &str) -> String {
    match role {
        "sync_standby" => "sync",
        "quorum_standby" => "quorum",
        "standby_leader" => "st.lead",
        other => other,
    }
    .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_protocol::events::{PortState, RestState};
    use netsplit_spec::cluster::{Node, Target, Timings};

    #[test]
    fn the_first_look_lasts_until_the_leader_has_listed_its_standbys() {
        let node =
            Node { socket_dir: Some("/run".into()), ..Node::new("pg1", Target::Local, [10, 0, 0, 1].into()) };
        let cluster = Inventory::new("main", Timings::FAST, vec![node]);
        let mut view = View { leader: Some(Some("pg1".to_owned())), ..View::default() };
        view.ports.insert("pg1".to_owned(), PortState::Accepts);
        view.rest.insert("pg1".to_owned(), RestState::Silent(PortState::Accepts));
        for (node, is_complete) in [("pg2", false), ("pg1", true)] {
            view.replication.insert(node.to_owned(), None);
            assert_eq!(is_seen(&cluster, &view), is_complete, "{node}");
        }
    }
}
