//! The verdicts of a run, of its expectations and of its edges. `facts` decides what to say, and `words` says it.

mod clients;
mod facts;
mod opening;
mod short_cut;
mod signs;
#[cfg(test)]
mod tests;
mod validity;
mod warning;
mod words;

pub(crate) use clients::{client_by_name, end_for_clients};
pub(crate) use facts::{
    end_in_the_verdict, end_with_help, has_applications_in_the_verdict, has_open_outage,
    has_risk_in_the_verdict, needed_help,
};
pub(crate) use opening::{is_noticed, opening};
pub(crate) use short_cut::{is_ended_too_early, survivals};
pub(crate) use signs::{edge_tone, expectation_sign, tone_of_pass, verdict_in_title, verdict_word, word_of};
pub(crate) use validity::{grave_harms, harm_without_results, has_results, has_results_in_a_suite, is_grave};
pub(crate) use warning::WarnedRuns;
pub use warning::{warnings_beside, warnings_in_words};
pub(crate) use words::{
    ABOUT_INCONCLUSIVE_RUNS, NO_LIMIT, left_behind, sentence, sentences_after_the_opening, unmet,
};
