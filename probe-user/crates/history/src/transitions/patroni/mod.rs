//! The transitions that only Patroni has.

mod changes;
pub(super) mod log;
