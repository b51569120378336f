//! Policies: the file, its meaning, and the plan that it becomes.

mod amount;
mod cable;
mod delay;
mod except;
mod iptables;
mod model;
pub mod narrow;
mod parse;
mod plan;
mod reject;
mod resolve;
mod role;
mod show;
mod span;
mod surroundings;
mod terms;
#[cfg(test)]
pub(crate) mod tests;
mod topology;
mod words;
mod written;

pub use delay::{Delay, Throttle};
pub use except::addresses_without;
pub use except::{Exception, Exceptions, SparedInterfaces};
pub use except::{Obstacle, stopping_cuts};
pub use iptables::iptables_as_toml;
pub(crate) use model::LOOPBACK;
pub use model::{Action, Direction, Flows, Peer, Policy, Port, PortRange, Protocol};
#[cfg(feature = "clap")]
pub use parse::RuleOptions;
pub use parse::{parse, part, read_parts, reject_part, schema};
pub use plan::{NodePlan, Plan, part_of};
pub use reject::RejectWith;
pub use resolve::AddressSurvey;
pub use resolve::{Found, Lookup, ResolveError, Targets, Way, resolve, resolve_asking, too_large};
pub use role::{Namer, Role, Roles};
pub use show::{PrintedPlan, rule_in_words};
pub use surroundings::{NamedPeer, RuleSurroundings};
pub use terms::{PlannedRule, Rule, Terms};
pub use topology::{Member, Shape, ShapeKind, Topology};
pub(crate) use written::{CLIENT_PORTS, names_ports};
pub use written::{EntryKey, WrittenCut, WrittenEntry, WrittenRule};
