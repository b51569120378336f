//! The seam between the verdict and the kinds of system: what a system adds to a scenario's expectations, and to the account of a run.

pub(crate) use super::patroni::answers::is_as_expected;
pub(super) use super::patroni::answers::judged;
use netsplit_causes::{BY_ROLES, Explained};
use netsplit_model::{events::Environment, system::SystemKind};
use netsplit_patroni::PATRONI;

pub(super) fn explained(on: &Environment) -> &'static dyn Explained {
    if on.kind() == SystemKind::Patroni { PATRONI } else { BY_ROLES }
}
