//! The record of a run: events as observers saw them, and the transitions that follow from them.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! A module uses only those that stand before it here, also through the names that this file exports:
//!
//! 1. Single facts: `zero`, `harm`, `marks`, `operations`, `spans`, `overlap`, `rules`, `transition`, `patroni`, `group_names`.
//! 2. The cluster at one moment: `claims`, `kubernetes`, `view`.
//! 3. What was seen over time: `digest`, `coverage`, `writes`, `reads`, `wal`, `clients`, `moves`, `copies`, `acknowledged`, `primaries`, `holders`.
//! 4. The whole run: `transitions`, `history`.
//! 5. What follows from it: `health`, `members`, `figures`, `groups`, `pair`, `queries`.

mod acknowledged;
mod claims;
mod clients;
mod copies;
mod coverage;
mod dependents;
mod digest;
mod fencing;
mod figures;
mod group_names;
mod groups;
mod harm;
mod health;
mod history;
mod holders;
mod kubernetes;
mod marks;
mod members;
mod moves;
mod operations;
mod overlap;
mod pair;
pub mod patroni;
mod primaries;
mod queries;
mod reads;
mod rules;
mod spans;
#[cfg(test)]
mod tests;
mod transition;
mod transitions;
mod view;
mod wal;
mod warning;
mod writes;
mod zero;

pub use claims::Claims;
pub use clients::ClientsMet;
pub use coverage::{Coverage, RESOLUTION, Unseen, app, sources_of_lead, watched_by};
pub use digest::Digest;
pub use figures::{
    Accepted, AllClients, ClientResult, Course, CutOff, Figure, Figures, Speed, Speeds, TwoHolders, TwoPods,
    TwoWritable, Uncounted, at_most, longest_wait, stale_reads,
};
pub use group_names::named_by_group;
pub use groups::{Group, by_group, in_any_group, leaders_of_groups, role_in_groups, transitions_of_all};
pub use harm::Harm;
pub use health::{Checkup, Health, Hopeless, health, lacks_for_a_fault, lacks_now};
pub use history::{ClientHistory, History, RoleHistory, blind_spots, rows_found_events, unseen};
pub use holders::{AddressHolders, HANDOVER, two_holders};
pub use kubernetes::{KubernetesView, MarkedTwice, PrimaryMark};
pub(crate) use marks::clean_up;
pub use marks::{checkpoint, end_of_steps, put_back};
pub use members::{member_back, touched};
pub use moves::outdated_cuts;
pub use operations::{Read, WRITE_PAUSE, Write};
pub use overlap::TwoPrimaries;
pub use patroni::traceback::{Traceback, traceback};
pub use primaries::two_primaries;
pub use queries::{course, longest_wait_before, outages};
pub use transition::{Transition, TransitionKind};
pub use transitions::{FLAP, Follower, transitions};
pub use view::{View, new_leader, setup};
pub use writes::{Outage, writing};
pub use zero::{Zero, ZeroFrom, before, cut_ends, first_action, hits, in_order, milliseconds, zero};
pub use {
    copies::nodes_behind,
    dependents::outside_standbys,
    fencing::{Fencing, FencingReport, fencing_reports, fencings},
    figures::{ApplicationResult, EarlyExit, FigureKind, FigureRow, FigureUnit, PlaceResult, WritesAtRisk},
    health::{ClusterLack, WorkInWords, replays},
    history::{
        ActionDone, ApplicationHistory, CutByHand, Intervention, LONGEST_PROOF, Layout, LinksCut, OutageEnd,
        Place, STEADY, Stops,
    },
    history::{
        Defect, HARMFUL_WAIT, RecoveryDoubt, Replication, UnreplicatedTime, WaitEnd, WriteWait,
        went_down_with_its_node,
    },
    marks::recording,
    members::MemberReturn,
    pair::{
        LostParts, PairResult, Rebuilt, RebuiltNode, SiteAtEnd, SiteMove, SiteRole, leaders_of_sites,
        paired_sites, record_of_site,
    },
    reads::Reader,
    rules::rules_in_words,
    wal::{Stall, Wal},
    warning::{EntryName, RuleName, Warning},
    zero::{first_fault, fixed_zero},
};
