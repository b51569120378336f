//! Proves that a cut works: the edges of a plan, what a probe on each must meet, and what probes and counters prove.
//!
//! An edge is two ends and a port between which a rule cuts packets. `plan` finds the edges, and asks the compiled tables which
//! fault a probe on each must meet. `judge` compares that with what probes met and how often rules were hit. Both are pure; the
//! agent sends the probes.
//!
//! | Verdict | Means |
//! |---|---|
//! | CONFIRMED | a probe met exactly the fault that the policy names, and the rule was hit at least once for each probe; or no probe was made, but the rule was hit, sends no answer and has only this edge |
//! | NO-TRAFFIC | neither a probe nor a counter proves anything, or packets may have a way around the cut |
//! | LEAKED | a probe got through, or met another fault, or did not hit the rule that it had to hit |

mod doubt;
mod edge;
mod judge;
mod outside;
mod path;
mod plan;
mod power;
mod probe;

pub use doubt::{CutDoubt, DoubtKind};
pub use edge::{Edge, EdgeVerdict, PlannedEdge, PlannedProbe, ProbeKind, RuleHits};
pub use judge::{edges, edges_enforced};
pub use plan::{EVERYONE, edges_to_prove, planned_edges};
pub use probe::{EdgeProbe, ProbeMet, RuleId};
