//! The record of a run: events as observers saw them, and the transitions that follow from them.

mod clients;
mod figures;
mod health;
mod metrics;
mod primaries;
#[cfg(any(test, feature = "made-up"))]
pub mod story;
#[cfg(test)]
mod tests;
mod traceback;
mod transition;
mod transitions;
mod view;
mod writes;
mod zero;

pub use clients::ClientsMet;
pub use figures::{Accepted, Figure, Figures};
pub(crate) use figures::{blind_spots, unseen};
pub use metrics::{Metrics, TwoWritable, metrics};
pub(crate) use metrics::{before, member_back};
pub use primaries::{TwoPrimaries, two_primaries};
pub use traceback::{Traceback, traceback};
pub use transition::{Transition, TransitionKind};
pub use transitions::{FLAP, Follower, transitions};
pub(crate) use view::new_leader;
pub use view::{View, setup};
pub(crate) use writes::ends_in_outage;
pub(crate) use writes::longest_wait_before;
pub use writes::{Outage, WRITE_PAUSE, outages};
pub use zero::{Zero, ZeroFrom, hits, in_order, zero};
pub(crate) use zero::{cut_ends, first_action, milliseconds, own_probes};
