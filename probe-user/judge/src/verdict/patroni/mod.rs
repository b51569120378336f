//! The judgements that only Patroni has.

pub(super) mod answers;
