//! How older results differ from today's. `verdict/defaults.rs` has the old defaults of a single run.
//!
//! A record has its cuts as they were enforced. So only a hunt needs the old meaning of topologies.

mod answers;
mod iptables;
mod revisions;
mod topologies;

pub use answers::{of_stored_hunt, of_stored_map, of_stored_tuning};
pub(crate) use iptables::without_lines_of_iptables;
pub use revisions::{revision_of_comparisons, revision_of_map};
pub(crate) use topologies::with_topologies_of;
