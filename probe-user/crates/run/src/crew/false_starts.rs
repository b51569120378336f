//! Ends a series of runs whose application does not start. A new lab would not mend that.

use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::ZeroFrom;

/// How many runs in a row may fail so. A busy machine can cause one of them.
const MOST: usize = 3;

/// Returns whether a run had a healthy cluster, tried to start an application, and failed before any fault.
pub(super) fn is_false_start(run: &RunResult) -> bool {
    run.verdict == RunVerdict::Error
        && run.figures.course.zero == Some(ZeroFrom::Start)
        && !run.figures.applications.is_empty()
}

/// The number of a worker's last runs that were false starts.
#[derive(Default)]
pub(super) struct FalseStarts(usize);

impl FalseStarts {
    /// Counts a run, with its reason if it was a false start. Returns why no further run should begin.
    pub(super) fn count(&mut self, reason: Option<&str>) -> Option<String> {
        self.0 = if reason.is_some() { self.0 + 1 } else { 0 };
        if self.0 < MOST {
            return None;
        }
        Some(format!("the last {} runs with an application did not begin: {}", self.0, reason?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_false_starts_in_a_row_end_the_runs() {
        let (mut starts, failed) = (FalseStarts::default(), Some("no such program"));
        for reason in [failed, failed, None, failed, failed] {
            assert_eq!(starts.count(reason), None);
        }
        assert!(starts.count(failed).unwrap().ends_with("no such program"));
    }
}
