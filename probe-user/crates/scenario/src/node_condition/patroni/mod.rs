//! The conditions that only Patroni has.

pub(super) mod listed;
pub(super) mod log;
