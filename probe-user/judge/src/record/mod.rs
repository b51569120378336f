//! The record of a run: events as observers saw them, and the transitions that follow from them.

mod baseline;
mod claims;
mod clients;
mod coverage;
mod figures;
mod health;
mod history;
mod holders;
mod kubernetes;
mod metrics;
mod moves;
pub(crate) mod patroni;
mod primaries;
#[cfg(any(test, feature = "made-up"))]
pub mod story;
#[cfg(any(test, feature = "made-up"))]
mod story_of_clients;
mod system;
#[cfg(test)]
mod tests;
mod transition;
mod transitions;
mod view;
mod writes;
mod zero;

pub(crate) use baseline::lacks_for_a_fault;
pub use claims::Claims;
pub use clients::ClientsMet;
pub(crate) use coverage::app;
pub use coverage::{Coverage, RESOLUTION, Unseen, sources_of_lead, watched_by};
pub use figures::{Accepted, ClientResult, CutOff, Figure, Figures, Speed, Speeds, Uncounted, stale_reads};
pub(crate) use figures::{at_most, longest_wait};
pub(crate) use health::{Health, checkpoint, health, put_back};
pub use history::{ClientHistory, History, Read, RoleHistory, Write};
pub(crate) use history::{as_app, blind_spots, unseen};
pub use holders::{AddressHolders, HANDOVER, two_holders};
pub use kubernetes::{KubernetesView, MarkedTwice, PrimaryMark};
pub use metrics::{AllClients, Metrics, TwoHolders, TwoPods, TwoWritable, metrics};
pub(crate) use metrics::{before, member_back, touched};
pub(crate) use moves::outdated_cuts;
pub use patroni::traceback::{Traceback, traceback};
pub use primaries::{TwoPrimaries, two_primaries};
pub(crate) use system::lacks_now;
pub use transition::{Transition, TransitionKind};
pub use transitions::{FLAP, Follower, transitions};
pub(crate) use view::new_leader;
pub use view::{View, setup};
pub use writes::{Outage, WRITE_PAUSE, outages};
pub(crate) use writes::{longest_wait_before, stops, writing};
pub use zero::{Zero, ZeroFrom, hits, in_order, zero};
pub(crate) use zero::{cut_ends, first_action, milliseconds, own_probes};
