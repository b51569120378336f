//! The record of a run: events as observers saw them, and the transitions that follow from them.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.

mod baseline;
mod claims;
mod clients;
mod copies;
mod coverage;
mod digest;
mod figures;
mod groups;
mod health;
mod history;
mod holders;
mod kubernetes;
mod metrics;
mod moves;
pub mod patroni;
mod primaries;
mod rules;
mod spans;
#[cfg(any(test, feature = "made-up"))]
pub mod story;
#[cfg(any(test, feature = "made-up"))]
mod story_of_applications;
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

pub use baseline::lacks_for_a_fault;
pub use claims::Claims;
pub use clients::ClientsMet;
pub use coverage::{Coverage, RESOLUTION, Unseen, app, sources_of_lead, watched_by};
pub use digest::Digest;
pub use figures::{
    Accepted, ClientResult, CutOff, Figure, Figures, Speed, Speeds, Uncounted, at_most, longest_wait,
    stale_reads,
};
pub use groups::{
    Group, by_group, in_any_group, leaders_of_groups, named_by_group, role_in_groups, transitions_of_all,
};
pub use health::{Health, checkpoint, clean_up, end_of_steps, health, put_back};
pub use history::{ClientHistory, History, Read, RoleHistory, Write, as_app, blind_spots, unseen};
pub use holders::{AddressHolders, HANDOVER, two_holders};
pub use kubernetes::{KubernetesView, MarkedTwice, PrimaryMark};
pub use metrics::{
    AllClients, Metrics, TwoHolders, TwoPods, TwoWritable, before, member_back, metrics, touched,
};
pub use moves::outdated_cuts;
pub use patroni::traceback::{Traceback, traceback};
pub use primaries::{TwoPrimaries, two_primaries};
pub use system::{Hopeless, lacks_now};
pub use transition::{Transition, TransitionKind};
pub use transitions::{FLAP, Follower, transitions};
pub use view::{View, new_leader, setup};
pub use writes::{Outage, WRITE_PAUSE, longest_wait_before, outages, stops, writing};
pub use zero::{Zero, ZeroFrom, cut_ends, first_action, hits, in_order, milliseconds, own_probes, zero};
#[doc(hidden)]
pub use {
    figures::{ApplicationResult, EarlyExit, Intervention, OutageEnd, PlaceResult},
    history::{ActionDone, ApplicationHistory, LONGEST_PROOF, Layout, LinksCut, Place, STEADY},
    rules::rules_in_words,
};
