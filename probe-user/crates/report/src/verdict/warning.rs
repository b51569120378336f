//! The sentences of a run's warnings, for all verbs and formats.

use crate::text::capitalised;
use netsplit_history::{Figures, Warning};

/// The number of the warnings of one run that get a sentence. JSON has all.
const MOST_WARNINGS: usize = 3;

/// Returns each warning with its next step.
pub fn warnings_in_words<'w>(warnings: impl IntoIterator<Item = &'w Warning>) -> Vec<String> {
    let mut sentences: Vec<_> = warnings
        .into_iter()
        .map(|warning| format!("{} {}.", fact(warning), capitalised(warning.next_step())))
        .collect();
    if sentences.len() > MOST_WARNINGS + 1 {
        let more = sentences.drain(MOST_WARNINGS..).count();
        sentences.push(format!("There are {more} more warnings."));
    }
    sentences
}

/// Does the same without the warning that the reason of a verdict has just given.
pub fn warnings_beside<'w>(
    reason: Option<&str>,
    warnings: impl IntoIterator<Item = &'w Warning>,
) -> Vec<String> {
    let reason = reason.unwrap_or_default();
    warnings_in_words(warnings.into_iter().filter(|warning| !reason.contains(&warning.fact())))
}

/// Sums up the warnings of many runs, each of which comes with its directory.
#[derive(Debug)]
pub(crate) struct WarnedRuns<'r> {
    directory: String,
    first: &'r Warning,
    warned: usize,
    all: usize,
}

impl<'r> WarnedRuns<'r> {
    /// Returns `None` if no run has a warning.
    pub(crate) fn among(runs: impl IntoIterator<Item = (String, &'r Figures)>) -> Option<Self> {
        let mut runs: Vec<_> = runs.into_iter().collect();
        let all = runs.len();
        runs.retain(|(_, figures)| !figures.warnings.is_empty());
        let (directory, figures) = runs.first()?;
        Some(Self { directory: directory.clone(), first: &figures.warnings[0], warned: runs.len(), all })
    }

    /// Returns the line for runs whose scenarios netsplit has made, so that the user has no file to correct.
    pub(crate) fn in_words(&self) -> String {
        let Self { directory, first, warned, all } = self;
        format!("WARNING  in {warned} of {all} runs, such as {directory}: {}", fact(first))
    }

    pub(crate) fn with_next_step(&self) -> String {
        format!("{} {}.", self.in_words(), capitalised(self.first.next_step()))
    }
}

fn fact(warning: &Warning) -> String {
    format!("{}.", capitalised(&warning.fact()))
}
