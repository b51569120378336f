//! Observers: each watches one thing from one place, and sends an event when it changes.
//!
//! | Observer | Watches | From | Period | Timeout |
//! |---|---|---|---|---|
//! | `patroni` | each node's `GET /patroni` | outside | 400 ms | 1 s; 5 s if it is slow |
//! | | `GET /cluster` of any node; without etcd 3, also the leader and the members | outside | 1 s | 1 s |
//! | `etcd` | the leader key, the members' keys, and `patronictl list`, which is computed from them | outside | watch | 1 s |
//! | | the same by `GET /cluster` of every node, while no member of etcd answers | outside | 500 ms | 10 s |
//! | | the remaining lifetime of the leader key, only for a live view | outside | 1 s | 1 s |
//! | `postgres_port` | each node's PostgreSQL port | outside | 1 s; 250 ms while it serves no client | 1 s |
//! | `open_session` | a session with each PostgreSQL that is kept open | outside | 1 s | never |
//! | `postgres_inside` | each PostgreSQL's own state, whether it streams, and the standbys that stream from it | Unix socket | 200 ms | 1 s; then it is unseen |
//! | `process` | the first process of each server on each node | the kernel | 500 ms | – |
//! | `peers` | the ports of the nodes on other hosts | each host of a cluster of several | 1 s | 1 s |
//! | `haproxy` | `HAProxy`'s view of its servers | Unix socket, or its statistics page | 200 ms | 1 s; then a gap |
//! | `pgbouncer` | the clients of each pgbouncer that wait | Unix socket | 1 s | 1 s; then a trouble |
//! | `log` | what Patroni writes to its log on each node | the file | 250 ms | – |
//! | `kernel` | the hits of a cut's rules | the datapath's maps | 50 ms | – |
//! | `address` | the virtual addresses that each machine holds | the kernel | 500 ms | – |
//! | `commands` | each node's `role` and `ready`, and the commands of a scenario | the node | 200 ms to 1 s | 2 s or more; then unknown |
//! | `clients` | numbered writes and reads, as applications send them | each client's place | 100 ms to 2 s | each client's own |
//! | `stall` | whether the agent itself runs | each thread of a watch | 100 ms | 500 ms; then a gap of all |
//!
//! "Outside" is the place that the inventory names as observer. Cuts do not affect Unix sockets. An event has the time
//! at which the answer, or the lack of one, was certain: it is late by at most the period and the timeout. Repeated
//! states are no events, except the clients' operations and log entries. An answer that makes no sense becomes a
//! [`Trouble`](netsplit_model::events::Trouble) event, never a panic.
//!
//! **Invariant: only a timeout over the network is a state.** Cuts cause those. On a node, a look without an answer is a gap from its
//! beginning, unless a signal has stopped the server. A client's own trouble is a gap, too (`gaps`).
//!
//! **Invariant: a stall causes no timeout.** Observers and clients take their time limits from `stall::timeout`, never from a library.
//!
//! **Invariant: observers do not disturb the cluster.** Sessions and requests are few, short and idle in between. No
//! observer takes a lock, and only the clients write. `cargo xtask bench --only observers` measures what they
//! cost.

mod address;
mod commands;
#[cfg(test)]
pub(crate) mod fakes;
mod gaps;
mod kernel;
mod observers;
mod pace;
mod patroni;
mod postgres;
pub mod probe;
mod process;
mod reach;
mod stall;
mod subject;
mod system;
#[cfg(test)]
mod tests_of_moves;
mod watch;

pub(crate) use commands::{node_roles, read_ids};
pub use kernel::HitCount;
pub use observers::ObserveError;
pub(crate) use patroni::etcd::{EtcdMember, KeySpace, gateways};
pub use patroni::log::LogEntries;
pub(crate) use patroni::log::journal_has;
pub(crate) use patroni::roles::Roster;
pub(crate) use postgres::clients::{Leader, OwnCluster, Unproven, identity_now};
pub(crate) use postgres::haproxy::inspect_haproxy;
pub(crate) use postgres::inside::{physical_slots, replication_peers};
pub(crate) use postgres::members::Members;
pub(crate) use postgres::pgbouncer::pgbouncer_of;
pub(crate) use postgres::session::{OpenError, PostgresSession};
pub(crate) use reach::get_within;
pub(crate) use system::roles_now;
pub use watch::Watch;

use netsplit_model::cluster::Node;

/// Finds what the observers need to know of a node and Patroni's configuration does not say. `process` is any process of the node.
pub(crate) async fn find(node: &mut Node, process: u32) {
    node.pgbouncer = postgres::pgbouncer::find(node, process).await;
}
