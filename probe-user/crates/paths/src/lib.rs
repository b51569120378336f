//! The connections that a cluster needs under any leader, and what it costs if one is closed. Pure.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! A `KnownCluster` has the inventory, and what agents have read on the machines. `needs` lists the connections from that, agents try them, and
//! `judge` makes the result. For `--login`, `whole_logins` adds the logins that follow from the first outcomes.

mod access;
mod addresses;
mod cluster;
mod cost;
mod drill;
mod failed_logins;
mod finding;
mod health;
mod hops;
mod in_a_run;
mod judge;
mod list;
mod logins;
mod need;
mod poolers;
mod remarks;
mod result;
mod settings;
mod store_peers;
mod takeover;
#[cfg(test)]
mod tests;
mod unchecked;
mod warning;

pub use {
    cluster::KnownCluster,
    drill::Drill,
    in_a_run::of_inventory,
    judge::judge,
    list::needs,
    logins::{as_first_try, whole_logins},
    need::{Need, Purpose},
    result::{Cause, PathResult, PathState, PathsResult},
    unchecked::{Unchecked, UncheckedKind},
    warning::{Warning, WarningKind},
};
