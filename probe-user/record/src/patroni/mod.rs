//! What follows from Patroni's own events.

mod decision;
mod health;
pub(crate) mod traceback;

pub(crate) use decision::is_settled;
pub use decision::{Decision, Demotion, Refusal, decision, renews_the_key};
pub(crate) use health::{Patroni, Postgres};
