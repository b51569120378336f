//! The clusters of a command with many runs: makes, repairs and removes labs, and shares the processors among them.

mod labs;
mod needs;
mod room;
#[cfg(test)]
mod tests;

pub(crate) use labs::{Labs, pools, standing_lab, with_help, write_reports};
pub(crate) use needs::{like, set_etcd};
pub(crate) use room::{Room, WatchedBy};
