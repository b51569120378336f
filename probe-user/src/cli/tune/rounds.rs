//! Makes the comparisons of a tuning: one for each set of settings, side by side.

use std::path::Path;

use crate::{
    cli::{compare::in_words, output::not_removed, run::ProgressOutput},
    error::HostCannot,
    pool::{Labs, pools},
};
use netsplit_base::{clock::in_seconds, threads::at_once};
use netsplit_history::Figures;
use netsplit_lab::Options;
use netsplit_report::tune::row::{name_of, outage_in_words};
use netsplit_run::{
    compare::{self, Comparison, ComparisonSettings},
    crew::{CrewListener, CrewNotice, LabWork},
    journal::Journal,
    runner::{Cutting, Logs},
    tune::{
        TuningJournalEntry, TuningQuestion,
        faults::{TuningCase, outcomes},
        model::{Candidate, real},
        search::{Next, TuningSearch},
    },
};

/// After so many rounds in a row without a decided run, another one would not help.
const IN_VAIN: u32 = 2;

pub(super) struct Rounds<'r> {
    pub twin: &'r Options,
    pub labs: usize,
    pub logs: Logs,
    pub directory: &'r Path,
    pub stop: &'r (dyn Fn() -> bool + Sync),
}

/// One comparison of a round.
struct Share {
    settings: Candidate,
    cases: Vec<TuningCase>,
    folder: String,
    /// The numbers of its labs.
    labs: Vec<u32>,
}

impl Rounds<'_> {
    /// Measures until the search has ended, or `stop` says so.
    pub(super) fn run(
        &self,
        search: &mut TuningSearch,
        journal: &mut Journal<TuningJournalEntry>,
    ) -> miette::Result<()> {
        let mut in_vain = 0;
        while let Next::Measure(mut wanted) = search.next()
            && !(self.stop)()
        {
            if in_vain == IN_VAIN {
                let help =
                    "their reports say why; on a busy machine, use fewer labs, as in `--labs 2`".to_owned();
                return Err(HostCannot::new("the last runs decided nothing".to_owned(), Some(help)).into());
            }
            wanted.truncate(self.labs);
            let mut shares = Vec::new();
            for (settings, cases) in wanted {
                let timings = settings.timings;
                let earlier =
                    journal.entries().iter().filter(|it| matches!(it, TuningJournalEntry::Comparison { .. }));
                let folder = format!("{:02}-ttl{}", earlier.count() + 1, timings.ttl);
                journal.append(TuningJournalEntry::Comparison { directory: folder.clone(), settings })?;
                shares.push(Share { settings, cases, folder, labs: Vec::new() });
            }
            for number in (1..).take(self.labs) {
                let open = shares.iter_mut().filter(|it| it.labs.len() < it.cases.len());
                if let Some(neediest) = open.min_by_key(|it| 100 * it.labs.len() / it.cases.len()) {
                    neediest.labs.push(number);
                }
            }
            let runs = shares.iter().map(|it| it.cases.len() as u64).sum();
            let output = ProgressOutput::begin(
                "{spinner} {bar:20} {pos}/{len} runs of this round, {elapsed}",
                Some(runs),
            );
            let done = at_once(&shares, |share| self.compare(&search.question, share, &output));
            let mut stopped = None;
            in_vain += 1;
            for (share, comparison) in shares.iter().zip(done) {
                let comparison = comparison?;
                let runs = outcomes(&comparison);
                if runs.iter().any(|run| run.met.is_some()) {
                    in_vain = 0;
                }
                search.add(share.settings, runs);
                stopped = stopped.or(comparison.stopped);
            }
            if let Some(why) = stopped.filter(|_| in_vain > 0) {
                return Err(HostCannot::new(why, None).into());
            }
        }
        Ok(())
    }

    fn compare(
        &self,
        question: &TuningQuestion,
        share: &Share,
        output: &ProgressOutput,
    ) -> miette::Result<Comparison> {
        let changes = share.settings.changes(&question.today);
        let name = name_of(&changes);
        output.say(&format!("measuring {name}: runs {}, labs {}", share.cases.len(), share.labs.len()));
        let mut options = self.twin.clone();
        options.set_timings(share.settings.timings);
        // The old primary must come back for the next run. That is after the outage.
        let set = changes.iter().map(String::as_str).chain(["postgresql.use_pg_rewind=true"]);
        options.settings.dynamic.extend(set.filter_map(|it| it.parse().ok()));
        let variants = share.cases.iter().map(|case| case.variant(&question.goal, &share.settings));
        let variants = variants.collect::<miette::Result<Vec<_>>>()?;
        let settings = ComparisonSettings {
            scenario: "tuning".to_owned(),
            title: format!("Faults of the primary, with the settings: {name}"),
            description: None,
            factors: TuningCase::factors(),
            cells: variants.iter().map(|it| it.levels.clone()).collect(),
            repeat: 1,
            seed: fastrand::u32(..).into(),
            labs: share.labs.len().try_into().unwrap_or(u32::MAX),
        };
        let mut labs: Vec<_> = share
            .labs
            .iter()
            .map(|it| Labs::of(options.numbered(*it), Cutting::default(), self.stop))
            .collect();
        for lab in &mut labs {
            lab.chosen_logs = self.logs;
            lab.joins_leaders = question.leaders_together;
        }
        let (directory, mut progress) = (self.directory.join(&share.folder), Progress { name, output });
        let comparison =
            compare::run(&settings, &variants, &directory, &mut pools(&mut labs), self.stop, &mut progress)?;
        netsplit_report::compare::write(&directory, &comparison)?;
        Ok(comparison)
    }
}

fn in_short(figures: &Figures) -> String {
    let mut parts =
        vec![format!("outage {}", outage_in_words(figures.outage.value, figures.outage.at_least))];
    let lost = figures.lost_writes.value.unwrap_or_default()
        + real(figures.uncounted.iter().map(|it| it.lost_writes).sum());
    parts.extend((lost > 0.0).then(|| format!("{lost} lost")));
    parts.extend(
        figures
            .split_brain
            .value
            .filter(|it| *it > 0.0)
            .map(|it| format!("split brain for {}", in_seconds(it))),
    );
    parts.join(", ")
}

struct Progress<'p> {
    name: String,
    output: &'p ProgressOutput,
}

impl CrewListener for Progress<'_> {
    fn notice(&mut self, notice: CrewNotice<'_>) {
        match notice {
            CrewNotice::LabEnds(LabWork { lab, makes: false, .. }, _, Some(error)) => {
                self.output.say(&not_removed(lab, error));
            }
            CrewNotice::Over { job, run, .. } => {
                let words = run.map_or_else(str::to_owned, |run| {
                    format!("{}; {}", in_words(Some(run.verdict)), in_short(&run.figures))
                });
                self.output.say(&format!("  {}, {}: {words}", self.name, job.id));
                self.output.say_warnings(run.ok());
                if let Some(bar) = self.output.bar() {
                    bar.inc(1);
                }
            }
            _ => {}
        }
    }
}
