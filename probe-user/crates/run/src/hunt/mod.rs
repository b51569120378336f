//! A hunt: many short runs that look for the cuts that hurt a cluster most.
//!
//! [`HuntSearch`] chooses a [`Recipe`], a run tries it, and [`WorstHarm`] describes the result. The hunt runs a harmful recipe again, and shrinks it
//! as long as it does the same harm. Everything except the runs themselves is a function of the journal.

mod described;
mod harm;
mod journal;
mod patroni;
mod recipe;
mod refusal;
mod result;
mod runner;
mod scenario;
mod search;
mod stored_harm;
pub(crate) mod system;

pub use described::{ServerAction, ServerVerb};
pub use harm::{WorstHarm, kind_in_words};
pub use journal::{HuntJournalEntry, HuntSettings, HuntTrial, JOURNAL, TrialOutcome, read_journal};
pub use recipe::{
    CutAction, DIRECTIONS, Disruption, NodeRole, PeerGroup, Recipe, RecipeCut, RecipeStep, Wait,
};
pub(crate) use refusal::check_sight;
pub use refusal::{Refusal, check};
pub use result::{CutSummary, Find, HuntResult, SimilarFind};
pub use runner::{HuntListener, HuntNotice, run};
pub(crate) use scenario::sentence;
pub use search::{HarmTrials, HuntSearch, finds};
pub use system::{ActionKind, Ports, RecipeAction, Space};
