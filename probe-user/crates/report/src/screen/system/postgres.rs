//! What the live screen shows of PostgreSQL and `HAProxy`.

use std::collections::BTreeMap;

use super::wal::{Positions, lag};
use crate::{
    Tone,
    screen::{
        Cell, CellData, ClusterState, Column, ScreenData,
        words::{bytes, short},
    },
};
use netsplit_base::clock::BootInstant;
use netsplit_history::View;
use netsplit_protocol::events::{Event, EventKind, Observation, PortState, Source};

/// What the screen keeps beside the cluster's view.
#[derive(Debug, Default)]
pub(crate) struct Watched {
    positions: BTreeMap<String, Positions>,
    /// Since when `HAProxy` does not answer.
    silent: Option<BootInstant>,
}

impl Watched {
    pub(crate) fn take(&mut self, event: &Event) {
        match &event.observation {
            Observation::Lsn(position) => {
                let node = event.node.clone().unwrap_or_default();
                self.positions.entry(node).or_default().take(event.boot_ns, &position.after.0);
            }
            Observation::Trouble(_) if event.source == Source::Haproxy => {
                self.silent = self.silent.or(Some(event.boot_ns));
            }
            Observation::Server(_) => self.silent = None,
            _ => {}
        }
    }

    /// Says that `HAProxy` does not answer, if that is so.
    pub(crate) fn silence(&self, now: BootInstant) -> Option<String> {
        Some(format!(
            "HAProxy: no answer for {}; its servers are as last seen",
            short(now.since(self.silent?))
        ))
    }
}

/// Returns whether an event shows that something is ill, or `None` if it does not show that. `view` has taken the event.
pub(crate) fn is_ill(view: &View, event: &Event) -> Option<bool> {
    let node = event.node.as_deref().unwrap_or_default();
    Some(match &event.observation {
        Observation::Port(port) => port.after != PortState::Accepts,
        Observation::Inside(_) => view.inside_now(node).is_some_and(Option::is_none),
        Observation::Server(_) => !view.up_somewhere(node),
        _ => return None,
    })
}

impl ClusterState {
    /// Returns the node that standbys are compared with: the leader if it is writable, else the only writable node. In a standby cluster,
    /// it is the leader, too.
    pub(crate) fn primary(&self) -> Option<String> {
        let view = self.view();
        if view.standby_cluster {
            return view.holder().map(str::to_owned);
        }
        let writable = view.writable();
        let leads = |node: &&String| view.holder() == Some(node.as_str());
        match (writable.iter().find(leads), writable.as_slice()) {
            (Some(leader), _) => Some(leader.clone()),
            (None, [only]) => Some(only.clone()),
            _ => None,
        }
    }

    /// Returns the bytes of WAL that a standby lacks; `None` if this is unknown, or if standbys are compared with this node.
    pub(crate) fn lag(&self, node: &str, now: BootInstant) -> Option<u64> {
        self.view().inside_now(node)?.as_ref().filter(|inside| inside.in_recovery)?;
        let primary = self.primary().filter(|primary| primary != node)?;
        lag(self.own.postgres.positions.get(&primary)?, self.own.postgres.positions.get(node)?, now)
    }
}

/// Returns the columns of PostgreSQL itself.
pub(crate) fn columns() -> Vec<Column> {
    vec![
        Column::new("TL", 3, 0, timeline),
        Column::new("lag", 8, 7, behind),
        Column::new("PostgreSQL", 10, 6, inside),
        Column::new("PG port", 13, 3, port),
    ]
}

pub(crate) fn haproxy_column() -> Column {
    Column::new("HAProxy", 10, 5, |at| {
        let is_watched = at.data.seen.cluster().haproxy.is_some();
        haproxy(at.data, at.node)
            .unwrap_or_else(|| if is_watched { CellData::unknown() } else { at.nothing() })
    })
}

fn timeline(at: &CellData<'_>) -> Cell {
    match at.data.seen.view().inside_now(at.node) {
        Some(Some(inside)) => (inside.timeline.to_string(), None),
        _ => at.nothing(),
    }
}

fn behind(at: &CellData<'_>) -> Cell {
    let seen = at.data.seen;
    match (seen.view().inside_now(at.node), seen.lag(at.node, at.data.now.boot)) {
        // A writable node is not a standby, so it has no lag. The leader of a standby cluster has none within its cluster.
        (Some(Some(inside)), _) if !inside.in_recovery || seen.primary().as_deref() == Some(at.node) => {
            at.nothing()
        }
        (_, Some(lag)) => (bytes(lag), None),
        _ => CellData::unknown(),
    }
}

fn inside(at: &CellData<'_>) -> Cell {
    let view = at.data.seen.view();
    match view.inside_now(at.node) {
        None => CellData::unknown(),
        Some(None) => at.ill(EventKind::Inside, "silent"),
        // Raise an alarm if another node is writable, too.
        Some(Some(inside)) if inside.writable() => {
            ("writable".to_owned(), (view.writable().len() > 1).then_some(Tone::Alarm))
        }
        Some(Some(_)) => ("read-only".to_owned(), None),
    }
}

fn port(at: &CellData<'_>) -> Cell {
    match at.data.seen.view().ports.get(at.node) {
        None => CellData::unknown(),
        Some(PortState::Accepts) => ("accepts".to_owned(), None),
        Some(port) => at.ill(EventKind::Port, &port.to_string()),
    }
}

/// Lists the proxies in which a node is UP; `None` if the node is not in `HAProxy`.
fn haproxy(data: &ScreenData<'_>, node: &str) -> Option<Cell> {
    let (seen, now) = (data.seen, data.now.boot);
    let of_node = || seen.view().servers.iter().filter(|((name, _), _)| name == node);
    of_node().next()?;
    let up: Vec<_> = of_node().filter(|(_, server)| server.is_up()).map(|((_, proxy), _)| proxy).collect();
    Some(match up.as_slice() {
        [] => {
            let since = seen.ill_for(EventKind::Server, node, now).map_or_default(short);
            (format!("DOWN {since}").trim_end().to_owned(), Some(Tone::Bad))
        }
        [proxy] => (format!("{proxy} UP"), None),
        [_, _] => ("both UP".to_owned(), None),
        several => (format!("{} UP", several.len()), None),
    })
}
