//! The transitions that only Patroni has.

pub(super) mod log;
