//! What follows from Patroni's own events.

mod decision;

pub(crate) use decision::{Decision, Demotion, Refusal, decision, is_settled};
mod health;
pub(super) mod traceback;
