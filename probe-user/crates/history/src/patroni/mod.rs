//! What follows from Patroni's own events.

mod decision;
pub(crate) mod traceback;

pub(crate) use decision::is_settled;
pub use decision::yields_to;
pub use decision::{Decision, Demotion, Refusal, decision, renews_the_key};
