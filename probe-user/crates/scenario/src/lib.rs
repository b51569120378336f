//! Reads scenarios, and decides from the events of a run whether their expectations were met.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.

mod act;
mod briefing;
mod conflict;
pub mod draft;
mod expectation;
mod expression;
mod lexer;
mod mistakes;
mod model;
mod names;
mod needs;
mod node_condition;
mod outage;
mod patroni;
mod pods;
mod prepared;
mod read;
mod sites;
mod step;
#[cfg(test)]
mod tests;
mod when;

pub use act::{ActionStep, ClusterAction, StepContext};
pub use briefing::{BriefAction, BriefStep, Briefing};
pub(crate) use expectation::uninterrupted;
pub use expectation::{
    Amount, Benign, Check, Evaluation, Evidence, Expectation, ExpectationVerdict, ExpectedFencing, Judgement,
    Stretch, StretchEnd, TimeOrigin, Timing, Window,
};
pub use expression::{Expression, NotYetKnown, Scope};
pub use lexer::ExpressionError;
pub use mistakes::Impossible;
pub use model::{Deviation, Row, Scenario};
pub use needs::Needs;
pub use node_condition::{
    ExpectedCommand, ExpectedRole, ExpectedState, Listed, Logged, Meets, NodeCondition, ProcessState, Rest,
};
pub use outage::LEASE_MARGIN;
pub use patroni::LabNeeds;
pub use prepared::{PreparedScenario, UnusablePolicy};
pub use read::schema;
pub use step::{ApplyStep, Condition, CutSource, Step, StepKind, UntilStep};
pub use when::When;

/// The file in a run's directory with the scenario's text at the time of the run.
pub const SCENARIO: &str = "scenario.toml";
