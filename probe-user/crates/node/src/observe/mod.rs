//! Observers: each watches one thing from one place, and sends an event when it changes. This crate has what all of them share,
//! and those of a system that commands describe. A kind of system adds its own by [`Observed`]. The table lists all.
//!
//! | Observer | Watches | From | Period | Timeout |
//! |---|---|---|---|---|
//! | `patroni` | each node's `GET /patroni` | outside | 400 ms | 1 s; 5 s if it is slow |
//! | | `GET /cluster` of any node; without etcd 3, also the leader and the members | outside | 1 s | 1 s |
//! | `etcd` | the leader key, the members' keys, and `patronictl list`, which is computed from them | outside | watch | 1 s |
//! | | the same by `GET /cluster` of every node, while no member of etcd answers | outside | 500 ms | 10 s |
//! | | the remaining lifetime of the leader key, only for a live view | outside | 1 s | 1 s |
//! | | the term of Raft, and after an election who leads etcd | outside | 1 s | 1 s |
//! | | whether each member leads, follows or has no leader | outside | 1 s | 1 s |
//! | | each member's election timeout | its process | once | – |
//! | `postgres_port` | each node's PostgreSQL port | outside | 1 s; 250 ms while it serves no client | 1 s |
//! | `open_session` | a session with each PostgreSQL that is kept open | outside | 1 s | never |
//! | `postgres_inside` | each PostgreSQL's own state, whether it streams, and the standbys that stream from it | Unix socket | 200 ms | 1 s; then it is unseen |
//! | `process` | the first process of each server on each node | the kernel | 500 ms | – |
//! | `peers` | the ports of the nodes on other hosts | each host of a cluster of several | 1 s | 1 s |
//! | `haproxy` | `HAProxy`'s view of its servers | Unix socket, or its statistics page | 200 ms | 1 s; then a gap |
//! | | the nodes that each `HAProxy` has up | the same, on its machine | 200 ms | 1 s; then `null` |
//! | `pgbouncer` | the clients of each pgbouncer that wait | Unix socket | 1 s | 1 s; then a trouble |
//! | `log` | what Patroni writes to its log on each node | the file | 250 ms | – |
//! | `kernel` | the hits of a cut's rules | the datapath's maps | 50 ms | – |
//! | `address` | the virtual addresses that each machine holds | the kernel | 500 ms | – |
//! | `commands` | each node's `role` and `ready`, and the commands of a scenario | the node | 200 ms to 1 s | 2 s or more; then unknown |
//! | `clients` | numbered writes and reads, as applications send them | each client's place | 100 ms to 2 s | each client's own |
//! | `application` | the probe of a user's application; its sockets | its place | 200 or 250 ms; 1 s | its own |
//! | `stall` | whether the agent itself runs | each thread of a watch | 100 ms | 500 ms; then a gap of all |
//!
//! "Outside" is the place that the inventory names as observer. Cuts do not affect Unix sockets. An event has the time
//! at which the answer, or the lack of one, was certain: it is late by at most the period and the timeout. Repeated
//! states are no events, except the clients' operations and log entries. An answer that makes no sense becomes a
//! [`Trouble`](netsplit_protocol::events::Trouble) event, never a panic.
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
pub mod application;
mod client;
mod commands;
// Shared by path, because a crate does not export its test code.
pub mod connections;
#[cfg(test)]
mod fakes;
mod gaps;
mod http;
mod observers;
mod process;
mod stall;
mod subject;
mod system;
pub mod tcp;
mod tls_error;
mod watch;

pub use client::{Client, ENDED_FIRST, Operations, limit, milliseconds, unless_stopped, work};
pub use commands::SLOW_COMMAND;
pub use commands::{Commands, examine_commands, node_role, read_ids};
pub use gaps::Sight;
pub use http::{crypto_provider, http_client};
pub use observers::{ObserveError, Observers, StopSignal};
pub use stall::timeout;
pub use subject::{Reporter, Subject, poll};
pub use system::{Examined, Identity, Observed};
pub use tls_error::tls_error;
pub use watch::{InsideObservers, Watcher};
