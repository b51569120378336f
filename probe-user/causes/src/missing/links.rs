//! Which links the cuts stop at one moment.

use netsplit_model::events::CutLink;

/// The traffic that a cut has to stop to count. A cut of all traffic always does.
#[derive(Clone, Copy)]
pub(super) enum Traffic {
    All,
    /// The record has no ports of servers. So this is a default, and a cut of a server on another port is not recognised.
    Port(u16),
    Any,
}

pub(super) const POSTGRES: Traffic = Traffic::Port(5432);
pub(super) const PGBOUNCER: Traffic = Traffic::Port(6432);
pub(super) const ETCD_CLIENTS: Traffic = Traffic::Port(2379);
pub(super) const ETCD_PEERS: Traffic = Traffic::Port(2380);

/// Returns whether one of these links stops that traffic between two machines, in one direction at least. A port is that of `other`.
pub(super) fn is_cut(links: &[&CutLink], one: &str, other: &str, traffic: Traffic) -> bool {
    links.iter().any(|link| {
        let has_the_traffic = match (&link.traffic, traffic) {
            (None, _) | (_, Traffic::Any) => true,
            (Some(_), Traffic::All) => false,
            (Some(_), Traffic::Port(port)) => link.to == other && link.has_tcp_port(port),
        };
        let is_between = [(one, other), (other, one)].contains(&(&link.from, &link.to));
        is_between && has_the_traffic && link.action.stops() && !link.partly
    })
}
