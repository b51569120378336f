//! Cuts: their names, the requests for them, and their status.

mod backend;
mod id;
mod lapse;
pub mod random;
mod request;
mod status;

pub use backend::{Backend, HookKind, UnsupportedRule};
pub use id::CutId;
#[doc(hidden)]
pub use lapse::Lapse;
pub use request::{
    BackendChoice, Cut, CutRehearsal, CutRequest, DEFAULT_LEASE, InForce, PlannedHooks, TcFlavour,
};
pub use status::{CutStatus, HookStatus, RuleStatus};
