//! The NAT of a network namespace, and the connections that it leads around a rule.
//!
//! A rule sees packets as the wire does: arrivals before NAT, and departures after it.

mod detour;
mod rules;
#[cfg(test)]
mod tests;

mod node;

pub(super) use node::NodeWithNat;
pub(super) use rules::Nat;
