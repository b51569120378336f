//! Shows the progress of a suite on stderr.

use std::{collections::BTreeSet, path::Path, time::Duration};

use super::progress::ProgressOutput;
use crate::words::listed;
use netsplit_base::clock::BootInstant;
use netsplit_check::verdict::{RunVerdict, figures::in_a_line};
use netsplit_report::{Paint, Tone, suite::run_tone, warnings_beside};
use netsplit_run::{
    crew::{CrewListener, CrewNotice, Forecast, about},
    runner::RunNotice,
    suite::{Suite, judge},
};
use netsplit_spec::{cluster::Healed, system::SystemKind};

/// A line for each finished scenario. On a terminal, a bar below them shows the current step.
pub(super) struct SuiteProgress {
    /// Whether to print every transition, too.
    verbose: bool,
    kind: SystemKind,
    output: ProgressOutput,
    /// The scenarios that are running now, at most one on each lab.
    present: Vec<RunningScenario>,
    /// The unknown figures that were already reported.
    unknown: BTreeSet<String>,
}

struct RunningScenario {
    id: String,
    phase: String,
    since: BootInstant,
    forecast: Forecast,
}

impl SuiteProgress {
    pub(super) fn begin(suite: &Suite, kind: SystemKind, directory: &Path, verbose: bool) -> Self {
        let output = ProgressOutput::begin("{spinner} {bar:20} {pos}/{len} {wide_msg}", Some(0));
        output.say(&suite.title);
        output.say(&format!("  recorded in {}", directory.display()));
        Self { verbose, kind, output, present: Vec::new(), unknown: BTreeSet::new() }
    }

    fn phase(&mut self, phase: &str) {
        match &mut self.present[..] {
            [present] => phase.clone_into(&mut present.phase),
            [] => self.output.message(phase),
            _ => {}
        }
        self.refresh();
        if self.verbose && self.output.bar().is_none() {
            self.output.say(&format!("  {phase}"));
        }
    }

    /// Updates the bar: what is running, since when, and the remaining time of the suite.
    fn refresh(&self) {
        match &self.present[..] {
            [] => {}
            [present] => {
                let running = BootInstant::now().since(present.since);
                let left = about(present.forecast.left(running));
                let seconds = running.as_secs();
                self.output
                    .message(&format!("{} · {} · {seconds} s · still {left}", present.id, present.phase));
            }
            several => self.output.message(&listed(several.iter().map(|present| &present.id), ", ")),
        }
    }

    fn bad(&self, text: &str) {
        self.output.say_painted(|paint| paint.tone(text, Tone::Bad));
    }

    fn run(&mut self, notice: RunNotice<'_>) {
        match notice {
            RunNotice::Phase(phase) | RunNotice::Waiting(phase) => self.phase(phase),
            RunNotice::Change(transition) if self.verbose => {
                self.output.say_change("  ", self.present.first().map(|it| it.since), self.kind, transition);
            }
            RunNotice::Change(_) => {}
            RunNotice::Unknown(what) => {
                // The same message comes from every scenario on a cluster.
                if self.unknown.insert(what.to_owned()) {
                    self.output.say(&format!("not measured: {what}"));
                }
            }
            RunNotice::Tick => self.refresh(),
        }
    }
}

impl CrewListener for SuiteProgress {
    fn notice(&mut self, notice: CrewNotice<'_>) {
        match notice {
            CrewNotice::LabBegins(work) => self.phase(&format!("lab {}: {}", work.lab, work.why)),
            CrewNotice::LabEnds(work, took, error) => {
                let lab = format!("lab {} ({}), {:.1} s", work.lab, work.why, took.as_secs_f64());
                match error {
                    Some(error) => self.bad(&format!("{lab}: {error}")),
                    None => self.output.say(&lab),
                }
            }
            CrewNotice::Begins { number, of, job, forecast } => {
                if let Some(bar) = self.output.bar() {
                    bar.set_length(of as u64);
                    bar.set_position(number as u64 - 1);
                }
                let (id, title) = (job.id.to_owned(), &job.prepared.scenario().title);
                if number == 1 {
                    self.output.say(&format!("{of} to run, {}", about(forecast.left(Duration::ZERO))));
                }
                if self.verbose {
                    self.output.say(&format!("{number} of {of}: {id}: {title}"));
                }
                let (since, forecast) = (BootInstant::now(), forecast.clone());
                self.present.push(RunningScenario { id, phase: String::new(), since, forecast });
                self.phase(title);
            }
            CrewNotice::Run(notice) => self.run(notice),
            CrewNotice::HealingBegins => self.phase("bringing the cluster back to health"),
            CrewNotice::HealingEnds { after: None, healed: Ok(healed), .. }
                if !healed.repaired.is_empty() =>
            {
                self.output.say(&format!("before the first: {}", healed_in_words(healed)));
            }
            CrewNotice::HealingEnds { after: None, healed: Err(lost), .. } => {
                self.bad(&format!("the cluster is not healthy: {lost}"));
            }
            CrewNotice::Over { job, run, took, healed, left, .. } => {
                let (verdict, reason) = judge(run.ok(), run.err(), healed.and_then(Result::err));
                let figures = run
                    .ok()
                    .filter(|run| run.verdict != RunVerdict::Invalid)
                    .map(|run| in_a_line(&run.figures));
                let warnings =
                    warnings_beside(reason.as_deref(), run.iter().flat_map(|run| &run.figures.warnings));
                let tone = run_tone(verdict, run.ok().map(|run| &run.figures));
                let reason =
                    reason.into_iter().chain(warnings).chain(figures).collect::<Vec<_>>().join("\n     ");
                let reason = Some(reason.as_str()).filter(|reason| !reason.is_empty());
                let healed = healed.and_then(Result::ok);
                let word = |paint: Paint| paint.tone(&verdict.to_string(), tone);
                self.output.say_painted(|paint| over(job.id, &word(paint), reason, took, healed, left));
                self.present.retain(|present| present.id != job.id);
                self.refresh();
            }
            CrewNotice::Runs(_) | CrewNotice::Ran { .. } | CrewNotice::HealingEnds { .. } => {}
        }
    }
}

fn over(
    id: &str,
    word: &str,
    reason: Option<&str>,
    took: Duration,
    healed: Option<&Healed>,
    left: Duration,
) -> String {
    let healed = healed.filter(|healed| !healed.repaired.is_empty() || healed.took >= Duration::from_secs(1));
    let healed = healed.map_or_default(|healed| format!(", {}", healed_in_words(healed)));
    let left = if left.is_zero() { String::new() } else { format!(" (still {})", about(left)) };
    let reason = reason.map_or_default(|reason| format!("\n     {reason}"));
    format!("{word} {id} {:.1} s{healed}{left}{reason}", took.as_secs_f64())
}

fn healed_in_words(healed: &Healed) -> String {
    let after = format!("healthy again after {:.1} s", healed.took.as_secs_f64());
    if healed.repaired.is_empty() { after } else { format!("{after}: {}", healed.repaired.join(", ")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_at_the_end_of_each_scenario() {
        let line_of = |verdict, reason, repaired: &[&str], healing, left| {
            let repaired = repaired.iter().map(|word| (*word).to_owned()).collect();
            let healed = Healed { took: Duration::from_millis(healing), repaired };
            let took = Duration::from_millis(41_230);
            let left = Duration::from_secs(left);
            over("standby-isolation-2", verdict, reason, took, Some(&healed), left)
        };
        for (line, expected) in [
            (line_of("PASS", None, &[], 200, 725), "PASS standby-isolation-2 41.2 s (still about 12 min)"),
            (
                line_of("PASS", None, &["Patroni on pg1 started"], 3100, 0),
                "PASS standby-isolation-2 41.2 s, healthy again after 3.1 s: Patroni on pg1 started",
            ),
            (
                line_of("FAIL", Some("not as expected: new-leader"), &[], 1500, 30),
                "FAIL standby-isolation-2 41.2 s, healthy again after 1.5 s (still about 30 s)\n     \
                 not as expected: new-leader",
            ),
        ] {
            assert_eq!(line, expected);
        }
    }
}
