//! The seam between the verdict and the kinds of system: the judgements that a system adds to a scenario's expectations.

pub(crate) use super::patroni::answers::is_as_expected;
pub(super) use super::patroni::answers::judged;
