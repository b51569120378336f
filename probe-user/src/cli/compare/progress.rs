//! Shows the progress of a comparison on stderr.

use std::path::Path;

use crate::cli::run::ProgressOutput;
use netsplit_judge::{
    compare::ComparisonSettings,
    crew::{CrewListener, CrewNotice, LabWork, about},
    verdict::RunVerdict,
};
use netsplit_report::compare::each;

/// A line for each finished run. On a terminal, a progress bar is below the lines.
pub(super) struct ComparisonProgress {
    output: ProgressOutput,
}

impl ComparisonProgress {
    pub(super) fn begin(settings: &ComparisonSettings, directory: &Path) -> Self {
        let of = settings.cells.len() as u64 * u64::from(settings.repeat);
        let output = ProgressOutput::begin("{spinner} {bar:20} {pos}/{len} {elapsed} {wide_msg}", Some(of));
        output.say(&format!("{}: {}", settings.scenario, settings.title));
        output.say(&format!("  {} combinations, {}", settings.cells.len(), each(settings.repeat)));
        output.say(&format!("  recorded in {}", directory.display()));
        Self { output }
    }
}

impl CrewListener for ComparisonProgress {
    fn notice(&mut self, notice: CrewNotice<'_>) {
        match notice {
            CrewNotice::LabBegins(LabWork { lab, makes: true, .. }) => {
                self.output.say(&format!("making the lab {lab}"));
            }
            CrewNotice::LabEnds(LabWork { lab, makes: true, .. }, took, None) => {
                self.output.say(&format!("the lab {lab} is up, after {:.0} s", took.as_secs_f64()));
            }
            CrewNotice::LabEnds(LabWork { lab, makes: true, .. }, _, Some(why)) => {
                self.output.say(&format!("the lab {lab} cannot be made: {why}"));
            }
            CrewNotice::LabEnds(LabWork { lab, makes: false, .. }, _, Some(error)) => {
                self.output.say(&format!(
                    "the lab {lab} cannot be removed: {error}; `netsplit lab down --name {lab}` tries again"
                ));
            }
            CrewNotice::Begins { job, .. } => self.output.message(&job.directory),
            CrewNotice::Over { number, of, job, run, took, left, .. } => {
                let word = match run.ok().map(|run| run.verdict) {
                    Some(RunVerdict::Pass) => "as expected",
                    Some(RunVerdict::Unknown) => "as expected; acceptable is UNKNOWN",
                    Some(RunVerdict::NotAcceptable) => "as expected, NOT ACCEPTABLE",
                    Some(RunVerdict::Fail) => "not as expected",
                    Some(RunVerdict::Invalid) => "INVALID",
                    Some(RunVerdict::Error) | None => "ERROR",
                };
                let reason = run.map_or_else(Some, |run| run.reason.as_deref());
                let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
                let (name, seconds, left) = (&job.directory, took.as_secs_f64(), about(left));
                self.output
                    .say(&format!("[{number}/{of}] {name}  {word}, {seconds:.0} s; still {left}{reason}"));
                if let Some(bar) = self.output.bar() {
                    bar.inc(1);
                }
            }
            _ => {}
        }
    }
}
