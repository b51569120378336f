//! PostgreSQL and Patroni on the agent's side: logins, observers, clients, requests, the checks of `netsplit doctor`, and `netsplit discover`.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! It also has what stands around them: etcd, `HAProxy` and pgbouncer. [`Postgres`] is what the agent sees of it.

mod access;
mod act;
mod discover;
mod examine;
mod observe;
mod paths;
mod postmaster;
mod store_timeouts;
mod system;
#[cfg(test)]
mod tests_of_moves;
pub mod tls;

pub use access::probe_client;
pub use act::{PATRONI, end_maintenance_of_run};
pub use discover::machine::describe_machine;
pub use discover::{discover, discover_machine};
pub use examine::judge_log;
pub use observe::{
    patroni::log::{LogEntries, ServerLogs},
    postgres::refused_logins::remember_refused_logins,
};
pub use paths::{read_machine, try_paths};
pub use system::{Postgres, look_inside};
