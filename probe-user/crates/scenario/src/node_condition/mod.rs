//! Node conditions: conditions on a node at one moment, the same for expectations and for `until`.
//!
//! A new condition needs an arm of [`ExpectedState`] and an entry in `CONDITIONS` in `model`, and its check of a
//! [`View`](netsplit_history::View) in `look`. Log entries are not a state, so they have their own file.

mod command;
mod look;
mod model;
mod patroni;

pub use command::ExpectedCommand;
pub(crate) use model::{ConditionSpec, node, node_or_every, words};
pub use model::{ExpectedRole, ExpectedState, Meets, NodeCondition, ProcessState, Rest};
pub(crate) use patroni::log::{LEVELS, entries};
pub use patroni::{listed::Listed, log::Logged};
