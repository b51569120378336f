//! Cuts: their names, the requests for them, and their status.

mod backend;
mod hidden;
mod id;
mod lapse;
mod replace;
mod request;
mod status;

pub use backend::{Backend, HookKind, UnsupportedRule};
pub use hidden::{CutPlace, hidden_in_words, hiding_all, mark_hidden, overriding_cuts};
pub use id::CutId;
pub use lapse::Lapse;
pub use replace::nodes_in_force;
pub use request::{
    BackendChoice, Cut, CutRehearsal, CutRequest, DEFAULT_LEASE, InForce, PlannedHooks, TcFlavour,
};
pub use status::{CutStatus, HookStatus, RuleStatus};
