//! The expectations that only Patroni has.

pub(super) mod log;
