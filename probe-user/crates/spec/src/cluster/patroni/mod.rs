//! What an inventory says of Patroni: its settings, its timings, and the commented file that `netsplit discover` writes.

pub(super) mod dynamic;
pub(super) mod setup;
mod store;
mod tables;
pub(super) mod written;
