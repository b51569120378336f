//! Whom the rules of a cut have hit, and which of their ports and peers met no real traffic.
//!
//! The kernel counts the hits of each rule by peer and port ([`RuleTraffic`]). A policy says which ports and peers its author has written
//! ([`WrittenRule`](netsplit_spec::policy::WrittenRule)). [`EntryUse`] is the comparison of the two.

mod hits;
#[cfg(test)]
mod tests;
mod usage;

pub use hits::{CutTraffic, PeerHits, RuleTraffic, SentProbe};
pub use usage::{CutUsage, EntryUse, mark_other_roles};
