//! What follows from Patroni's own events.

mod decision;

pub(crate) use decision::{Decision, Demotion, Refusal, decision, is_settled, renews_the_key};
mod health;
pub(super) mod traceback;
