//! The observers and clients of PostgreSQL and Patroni. `netsplit_node::observe` has the table of all observers.

pub(crate) mod denial;
#[cfg(test)]
pub(crate) mod fakes;
pub(crate) mod observers;
pub(crate) mod patroni;
pub(crate) mod postgres;
pub(crate) mod reach;
