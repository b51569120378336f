//! The seam between the screen and what only some systems show on it.

mod patroni;
mod postgres;
mod wal;

use ratatui::text::Span;

use super::{Column, ScreenData, roles};
use netsplit_base::clock::BootInstant;
use netsplit_history::{Follower, View};
use netsplit_protocol::events::{Event, Source};
use netsplit_spec::{cluster::Inventory, system::SystemKind};

/// Returns whether a live view has seen everything once.
pub(crate) fn is_seen(cluster: &Inventory, view: &View) -> bool {
    match cluster.kind() {
        SystemKind::Patroni => patroni::is_seen(cluster, view),
        SystemKind::Postgres | SystemKind::Commands | SystemKind::Nodes => {
            cluster.why_no_roles().is_some()
                || cluster.nodes.iter().all(|node| view.roles.of(&node.name).is_some())
        }
    }
}

/// Returns the columns after a node's name.
pub(crate) fn columns(cluster: &Inventory, is_wide: bool) -> Vec<Column> {
    match cluster.kind() {
        SystemKind::Patroni => patroni::columns(is_wide),
        SystemKind::Postgres => {
            let mut own = postgres::columns();
            if cluster.haproxy.is_some() {
                own.push(postgres::haproxy_column());
            }
            roles::columns(cluster, own)
        }
        SystemKind::Commands | SystemKind::Nodes => roles::columns(cluster, Vec::new()),
    }
}

/// What the live screen keeps for some systems.
#[derive(Debug, Default)]
pub(crate) struct Watched {
    patroni: patroni::Watched,
    postgres: postgres::Watched,
}

impl Watched {
    pub(crate) fn take(&mut self, event: &Event) {
        self.patroni.take(event);
        self.postgres.take(event);
    }

    /// Says that a service beside the nodes does not answer, if that is so.
    pub(crate) fn silence(&self, now: BootInstant) -> Option<String> {
        self.postgres.silence(now)
    }
}

/// Tells a live view what the inventory says of the system.
pub(crate) fn set_up(follower: &mut Follower, cluster: &Inventory) {
    follower.set_kind(cluster.kind());
    follower.set_up(&cluster.patroni);
}

/// Returns whether an event shows that something is ill, or `None` if it does not show that. `view` has taken the event.
pub(crate) fn is_ill(view: &View, event: &Event) -> Option<bool> {
    patroni::is_ill(event).or_else(|| postgres::is_ill(view, event))
}

/// Returns whether the service that says who leads does not answer.
pub(crate) fn is_leader_hidden(data: &ScreenData<'_>) -> bool {
    patroni::silence(data).is_some()
}

/// Returns what stands beside the leader's name on the screen, the most important part first.
pub(crate) fn beside_leader(data: &ScreenData<'_>) -> Vec<Span<'static>> {
    patroni::beside_leader(data)
}

/// Returns the name of the service whose observer has a problem.
pub(crate) fn observer(source: Source) -> Option<&'static str> {
    match source {
        Source::Etcd => Some("etcd"),
        Source::Haproxy => Some("haproxy"),
        _ => None,
    }
}
