//! A hunt: many short runs that look for the cuts that hurt a cluster most.
//!
//! [`Search`] chooses a [`Recipe`], a run tries it, and [`Harm`] describes the result. The hunt runs a harmful recipe again, and shrinks it
//! as long as it does the same harm. Everything except the runs themselves is a function of the journal.

mod harm;
mod journal;
#[cfg(any(test, feature = "made-up"))]
mod made_up;
mod recipe;
mod result;
mod runner;
mod scenario;
mod search;
#[cfg(test)]
mod tests;

pub use harm::{Harm, HarmKind, tolerable};
pub use journal::{HuntJournalEntry, HuntSettings, JOURNAL, Trial, TrialOutcome, read_journal};
#[cfg(any(test, feature = "made-up"))]
pub use made_up::sample;
pub use recipe::{
    ActionKind, CutAction, DIRECTIONS, Disruption, NodeRole, PeerGroup, Ports, Recipe, RecipeAction,
    RecipeCut, RecipeStep, Space, Wait,
};
pub use result::{CutSummary, Find, HuntResult, SimilarFind};
pub use runner::{HuntListener, HuntNotice, run};
pub use search::{HarmTrials, REPEATS, Search, finds};
