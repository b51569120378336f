//! How older results differ from today's. `netsplit_protocol::events::migrate` reads the record of a single run.
//!
//! A record has its cuts as they were enforced. So only a hunt needs the old meaning of topologies.

mod answers;
mod harms;
mod iptables;
mod revisions;
mod topologies;
mod tunings;

pub use answers::{of_stored_hunt, of_stored_map, of_stored_tuning};
pub use harms::story_for_people;
pub(crate) use harms::worst_first;
pub(crate) use iptables::without_lines_of_iptables;
pub use revisions::{revision_of_map, revision_of_tuning};
pub(crate) use topologies::as_meant_by_hunt;
pub use tunings::{gaps_of_tuning, is_same_tuning};
