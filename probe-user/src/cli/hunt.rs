//! `netsplit hunt`.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use super::run::refuse_taken;
use super::{
    ExitCode,
    apply::span,
    output::{Format, say_reports, width},
    run::{ProgressOutput, RunClusterArgs, applications, directory, refuse_loss_of_slots_by_search, reserve},
};
use crate::{pool::pools, words::listed};
use netsplit_check::verdict::figures::in_a_line;
use netsplit_protocol::cut::BackendChoice;
use netsplit_report::hunt::{closing, details, warned, write};
use netsplit_run::{
    crew::{ClusterPool, about},
    folder::ResultKind,
    hunt::{self, HuntListener, HuntNotice, HuntResult, HuntSettings, HuntTrial, finds, kind_in_words},
};
use netsplit_spec::cluster::Inventory;

/// Search for the combinations of faults that hurt most.
///
/// It makes many short runs, each with one to three faults.
///
/// A finding is a run in which acknowledged writes are lost, two nodes are writable at the same time, clients cannot write for longer
/// than the limit of an outage, or the cluster does not recover. So is one that breaks another limit of the inventory's `[accept]`.
/// Results that this table allows are not reported as findings. netsplit repeats a finding to rule out an accident, and looks for the smallest scenario that still shows it. The hunt's directory
/// has a report, a scenario for each finding and the directory of each run.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    netsplit hunt --lab fast --labs 4 --for 30m\n  \
    netsplit hunt --lab fast --patroni 3.0.2 --seed 7\n  \
    netsplit hunt --system policies/systems/redis-sentinel.toml --for 10m\n  \
    netsplit hunt --cluster staging.toml --may-destroy pg-staging\n  \
    netsplit hunt --lab fast --out runs/20261220T120000Z-hunt --for 1h\n\n\
    Exit codes: 0 no finding, 1 findings, 3 no finding, but a run could not be made or judged, 130 interrupted")]
pub(super) struct Args {
    /// How long to look.
    #[arg(long = "for", value_name = "SPAN", default_value = "30m", value_parser = span)]
    time: Duration,
    /// How many labs to use in parallel; each does one run at a time.
    #[arg(long, value_name = "N", default_value_t = 1, requires = "own_lab", value_parser = clap::value_parser!(u32).range(1..=64))]
    labs: u32,
    /// The seed for the random choices; if not given, one is chosen.
    #[arg(long, value_name = "NUMBER")]
    seed: Option<u64>,
    /// Choose every run at random: a cut, and at most one more event. This is a baseline for the guided search.
    #[arg(long)]
    by_chance: bool,
    /// Allow the hunt on a cluster that netsplit did not make. It can lose data there and leave it broken. To confirm, give Patroni's `scope`, or the name in [system].
    #[arg(long, value_name = "SCOPE", conflicts_with = "own_lab")]
    may_destroy: Option<String>,
    #[command(flatten)]
    cluster: RunClusterArgs,
    /// The backend that enforces the cuts.
    #[arg(long, value_enum, default_value_t)]
    backend: BackendChoice,
    /// The hunt's directory; an earlier hunt there is resumed. If not given, runs/TIME-hunt.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// What to print at the end: the findings, or result.json.
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
}

pub(super) fn run(args: &Args, verbose: bool) -> miette::Result<ExitCode> {
    refuse_taken(args.out.as_deref(), ResultKind::Hunt)?;
    let interrupt = args.cluster.begin()?;
    let stop = || interrupt.came();
    let (mut labs, _occupied) = args.cluster.labs("hunt", Some(args.labs), args.backend, &stop)?;
    let (cluster, is_lab) = (args.cluster.planned()?, labs[0].is_lab());
    let directory = directory(args.out.as_deref(), "hunt");
    applications::refuse_mistakes(&labs[0].applications, &cluster)?;
    hunt::check(&cluster, is_lab, &directory)?;
    check_may_destroy("hunt", &cluster, is_lab, args.may_destroy.as_deref())?;
    super::pods::check_hunt(&cluster)?;
    let reserved = reserve(&mut labs, true)?;
    if let Some(cluster) = labs[0].main() {
        refuse_loss_of_slots_by_search("hunt", cluster, reserved.as_deref())?;
    }
    applications::keep(&labs[0].applications, &directory, hunt::JOURNAL)?;
    let settings = HuntSettings {
        seed: args.seed.unwrap_or_else(|| fastrand::u32(..).into()),
        for_s: args.time.as_secs(),
        labs: args.labs,
        by_chance: args.by_chance,
    };
    let mut progress = HuntProgress::begin(&settings, &directory);
    let result = hunt::run(&settings, &directory, &mut pools(&mut labs), &stop, &mut progress)?;
    write(&directory, &result)?;
    drop(progress);
    show(&result, &directory, args.format, verbose)?;
    applications::say_how_to_repeat(&labs[0].applications);
    Ok(if interrupt.came() { ExitCode::Interrupted } else { ExitCode::of_findings([result.consequence()]) })
}

/// Refuses a search on a cluster that netsplit did not make, unless `--may-destroy` has its name. `what` names the search.
pub(super) fn check_may_destroy(
    what: &str,
    cluster: &Inventory,
    is_lab: bool,
    named: Option<&str>,
) -> miette::Result<()> {
    miette::ensure!(
        is_lab || named == Some(cluster.name()),
        help = format!(
            "a {what} loses data and can leave a cluster broken; if nothing on it is of value, add --may-destroy with its {}",
            if cluster.scope.is_empty() { "name" } else { "scope" }
        ),
        "netsplit did not make the cluster `{}`",
        cluster.name()
    );
    Ok(())
}

pub(super) fn show(
    result: &HuntResult,
    directory: &Path,
    format: Format,
    verbose: bool,
) -> miette::Result<()> {
    format.print_wrapped(result, |paint| {
        let summary = closing(result, directory, paint, width());
        if verbose { details(result, paint, width()) + &summary } else { summary }
    })?;
    // The JSON has only the runs of the findings.
    if format == Format::Json
        && let Some(line) = warned(directory)
    {
        super::output::say(&line);
    }
    say_reports(directory, &["report.html", "report.md", "result.json", "finds"]);
    Ok(())
}

/// Shows what is tried, the worst so far, and the time left.
struct HuntProgress {
    output: ProgressOutput,
}

impl HuntProgress {
    fn begin(settings: &HuntSettings, directory: &Path) -> Self {
        let output = ProgressOutput::begin("{spinner} {elapsed} {wide_msg}", None);
        let time = about(Duration::from_secs(settings.for_s));
        output.say(&format!("hunting for {time}, with seed {}", settings.seed));
        output.say(&format!("  recorded in {}", directory.display()));
        Self { output }
    }
}

impl HuntListener for HuntProgress {
    fn notice(&mut self, notice: HuntNotice<'_>) {
        match notice {
            HuntNotice::Lab(text) => self.output.say(text),
            HuntNotice::Trial { trial, all, left } => {
                if let Some(result) = result_of(trial) {
                    self.output.say(&format!("{} {}: {result}", trial.directory(), trial.recipe.in_words()));
                }
                let under_way = all.iter().filter(|trial| trial.outcome.is_none() && trial.error.is_none());
                let now = listed(under_way.map(|trial| trial.recipe.in_words()), " | ");
                let worst =
                    finds(all).first().map(|found| format!("worst: {}; ", kind_in_words(found.harm.kind)));
                self.output.message(&format!("{} left; {}{now}", about(left), worst.unwrap_or_default()));
            }
        }
    }
}

/// Describes what came of a run; `None` while it is under way.
fn result_of(trial: &HuntTrial) -> Option<String> {
    let Some(outcome) = &trial.outcome else { return Some(format!("unknown: {}", trial.error.as_ref()?)) };
    Some(match &outcome.harm {
        Some(harm) => {
            format!("{} ({})", kind_in_words(harm.kind).to_uppercase(), in_a_line(&outcome.figures))
        }
        None => "no harm".to_owned(),
    })
}
