//! `netsplit compare`.

mod policy;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use clap::ValueEnum;
use miette::WrapErr;

use super::run::refuse_taken;
use super::{
    ExitCode,
    cluster::report,
    lab::warnings::warnings,
    output::{not_removed, print, print_json, print_lines, print_wide_summary, say, say_reports, width},
    run::{PolicyArgs, ProgressOutput, RunClusterArgs, applications, complete, directory, reserve},
};
use crate::{
    pool::{like, pools},
    words::listed,
};
use netsplit_base::consequence::Consequence;
use netsplit_check::verdict::RunVerdict;
use netsplit_lab::Options;
use netsplit_protocol::cut::BackendChoice;
use netsplit_report::compare::{closing, each, markdown, runs_csv, terminal, write};
use netsplit_run::{
    compare::{
        self, Comparison, ComparisonSettings, Factor, Variant, check_factors, variants, variants_of_text,
    },
    crew::{CrewListener, CrewNotice, LabWork, about},
    folder::ResultKind,
    suite::Suite,
};
use netsplit_spec::{
    application::Application,
    cluster::Inventory,
    document::{self, FileKind},
};

/// Compare DROP with REJECT, or one setting with another.
///
/// It runs a policy or a scenario in several variants, many times over, and says what differs by more than the noise.
///
/// Without --vary, a policy runs by drop, by reject and by reset.
///
/// A KEY is `action`, `ports`, `node` or any other field of the scenario's rules; `ttl`, `loop_wait`, `retry_timeout`,
/// `local`, `patroni`, `watchdog` or `etcd_members` of the cluster, with `timings` for the first three at once (fast, default);
/// any setting that `netsplit lab up --set` takes, such as `failsafe_mode`, with `set.` before it if netsplit does not know it;
/// `set.NAME` for a variable in `env` of a `[system]`, which has none of Patroni's keys;
/// `app` for the file of an application, as `--app` takes it; `backend`; or the path of a field, such as `step.2.wait`, counted from 1. The tables show the values of the first KEY side by
/// side. An expectation that fails is reported, and the comparison still succeeds.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    netsplit compare policies/cuts/primary-5432-drop.toml --lab fast --labs 3\n  \
    netsplit compare policies/comparisons/one-port.toml --vary action=drop,reject,reset --lab fast\n  \
    netsplit compare policies/comparisons/drop-reject-reset.toml --vary action=drop,reject,reset --system policies/systems/etcd.toml\n  \
    netsplit compare policies/scenarios/primary-5432-drop.toml --vary timings=fast,default --lab fast --labs 2\n  \
    netsplit compare policies/scenarios/primary-5432-drop.toml --vary synchronous_mode=false,true --lab fast\n  \
    netsplit compare policies/partitions --vary haproxy.inter=1s,3s --lab fast --labs 2\n  \
    netsplit compare policies/scenarios/primary-5432-drop.toml --vary step.4.wait=5s,30s --repeat 8\n\n\
    Exit codes: 0 all runs count, 3 some could not be made, 4 some are invalid (their cut hit nothing, or let traffic through), \
    130 interrupted")]
pub(super) struct Args {
    /// The policy, the scenario, or a folder of scenarios. A folder gives one table of settings against scenarios.
    #[arg(value_name = "FILE|DIR")]
    scenario: PathBuf,
    #[command(flatten)]
    policy: PolicyArgs,
    /// Compare only these scenarios of the folder; `*` stands for any text.
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    only: Vec<String>,
    /// What to vary, and its values. Can be repeated: then every combination runs.
    #[arg(long, value_name = "KEY=A,B")]
    vary: Vec<Factor>,
    /// How often each combination runs. With three values, run each at least five times: fewer runs cannot show a difference.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=1000))]
    repeat: u32,
    /// How many labs to use in parallel; each does one run at a time.
    #[arg(long, value_name = "N", default_value_t = 1, requires = "own_lab", value_parser = clap::value_parser!(u32).range(1..=64))]
    labs: u32,
    /// The seed for the random order of the runs; if not given, one is chosen.
    #[arg(long, value_name = "NUMBER")]
    seed: Option<u64>,
    #[command(flatten)]
    cluster: RunClusterArgs,
    /// The backend that enforces the cuts, if it is not varied.
    #[arg(long, value_enum, default_value_t)]
    backend: BackendChoice,
    /// The comparison's directory; must not contain one yet. If not given, runs/TIME-compare-NAME.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// What to print at the end.
    #[arg(long, value_enum, default_value_t)]
    format: Format,
    /// Print the combinations, and change nothing.
    #[arg(long)]
    list: bool,
}

impl Args {
    fn check_for_scenarios(&self) -> miette::Result<()> {
        self.policy.refuse_for(&self.scenario)?;
        miette::ensure!(
            !self.vary.is_empty(),
            help = "say what to compare, as in `--vary action=drop,reject,reset`",
            "a comparison of scenarios needs `--vary`"
        );
        Ok(())
    }
}

/// How a comparison is printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    /// For people.
    #[default]
    Table,
    /// As `report.md`.
    Markdown,
    /// One line for each run, as `runs.csv`.
    Csv,
    /// As `result.json`.
    Json,
}

pub(super) fn run(args: &Args, verbose: bool) -> miette::Result<ExitCode> {
    refuse_taken(args.out.as_deref(), ResultKind::Comparison)?;
    for (index, Factor { key, .. }) in args.vary.iter().enumerate() {
        let is_new = args.vary[..index].iter().all(|earlier| earlier.key != *key);
        miette::ensure!(is_new, help = "name all its values in one --vary", "`{key}` is varied twice");
    }
    // A cluster that cannot be read is reported below, after the mistakes in the scenario.
    let cluster = (!args.list).then(|| args.cluster.planned());
    if let Some(Ok(cluster)) = &cluster {
        check_factors(&args.vary, cluster)?;
    }
    // All files are read before anything is touched.
    let (settings, variants) = plan(args)?;
    cluster.transpose()?;
    if args.list {
        print_lines(variants.iter().map(|variant| &variant.name))?;
        return Ok(ExitCode::Success);
    }
    args.cluster.refuse_mistakes(variants.iter().map(|variant| &variant.prepared))?;
    let varied = varied_applications(args, &variants)?;
    if let Some(main) = args.cluster.options("compare")? {
        check_labs(&main, &settings.factors, &variants)?;
    }
    let interrupt = args.cluster.begin()?;
    let stop = || interrupt.came();
    let (mut labs, _occupied) = args.cluster.labs("compare", Some(args.labs), args.backend, &stop)?;
    for lab in &mut labs {
        lab.varied.clone_from(&varied);
    }
    let scenarios = variants.iter().map(|variant| &variant.prepared);
    let reserved = reserve(&mut labs, true)?;
    if let Some(standing) = &mut labs[0].given {
        complete(scenarios.clone(), standing, reserved.as_deref())?;
        check_needs(&variants, standing)?;
        if let Some(why) = scenarios.clone().find_map(super::pods::unmet_in_pods(standing)?) {
            return Err(
                crate::error::HostCannot::new(format!("the comparison cannot run: {why}"), None).into()
            );
        }
    }
    if !args.cluster.agrees(scenarios, &labs, reserved.as_deref())? {
        return Ok(ExitCode::Interrupted);
    }
    let directory = directory(args.out.as_deref(), &format!("compare-{}", settings.scenario));
    let mut progress = ComparisonProgress::begin(&settings, &directory);
    let comparison =
        compare::run(&settings, &variants, &directory, &mut pools(&mut labs), &stop, &mut progress)?;
    write(&directory, &comparison)?;
    drop(progress);
    show(&comparison, &directory, args.format, verbose)
}

/// Reads the files of `--vary app=…`, and refuses their mistakes. Returns the application of each variant, by the variant's name.
fn varied_applications(args: &Args, variants: &[Variant]) -> miette::Result<BTreeMap<String, Application>> {
    let mut varied = BTreeMap::new();
    let Some(place) = args.vary.iter().position(|factor| factor.key == Factor::APP) else {
        return Ok(varied);
    };
    let clients = variants.iter().map(|variant| &variant.prepared.scenario().clients);
    let cluster = clients.fold(args.cluster.planned()?, |cluster, clients| cluster.with_clients(clients));
    for level in &args.vary[place].levels {
        let application = Application::load(level.trim_matches(['"', '\'']))?;
        let own = std::slice::from_ref(&application);
        applications::refuse_mistakes(&[args.cluster.applications.all()?, own].concat(), &cluster)?;
        applications::reach(own)?;
        for variant in variants.iter().filter(|variant| variant.levels[place] == *level) {
            varied.insert(variant.name.clone(), application.clone());
        }
    }
    Ok(varied)
}

/// Fails if a variant cannot run on the existing cluster.
fn check_needs(variants: &[Variant], standing: &Inventory) -> miette::Result<()> {
    for variant in variants {
        let unmet = variant.prepared.unmet(standing);
        miette::ensure!(
            unmet.is_empty(),
            help = format!("`{}` makes the lab that each combination needs", standing.profile().lab_option),
            "`{}` needs another cluster: {}",
            variant.name,
            unmet.join("; ")
        );
    }
    Ok(())
}

/// Reads the scenario or the folder, and makes a variant for each combination.
fn plan(args: &Args) -> miette::Result<(ComparisonSettings, Vec<Variant>)> {
    let mut factors = args.vary.clone();
    let (scenario, title, description, all) = if args.scenario.is_dir() {
        let suite = Suite::load(std::slice::from_ref(&args.scenario))?.only(&args.only)?;
        args.check_for_scenarios()?;
        let all = variants_of_suite(&suite, &factors)?;
        let levels = suite.scenarios().map(|it| it.scenario().id.clone()).collect();
        factors.push(Factor { key: Factor::SCENARIO.to_owned(), levels });
        let title =
            if suite.title == suite.id { "Settings against scenarios".to_owned() } else { suite.title };
        (suite.id, title, suite.description, all)
    } else {
        miette::ensure!(
            args.only.is_empty(),
            help = "name a folder, or leave it out",
            "`--only` chooses among the scenarios of a folder"
        );
        let text = document::load(&args.scenario)?;
        let all;
        if FileKind::of(&text) == Some(FileKind::Policy) {
            (factors, all) = policy::plan(args, &text)?;
        } else {
            all = variants_of_text(&args.scenario, text, &factors)?;
            args.check_for_scenarios()?;
        }
        let first = all[0].prepared.scenario().clone();
        (first.id, first.title, first.description, all)
    };
    let cells = all.iter().map(|variant| variant.levels.clone()).collect();
    let seed = args.seed.unwrap_or_else(|| fastrand::u32(..).into());
    Ok((
        ComparisonSettings {
            scenario,
            title,
            description,
            factors,
            cells,
            repeat: args.repeat,
            seed,
            labs: args.labs,
        },
        all,
    ))
}

fn variants_of_suite(suite: &Suite, factors: &[Factor]) -> miette::Result<Vec<Variant>> {
    let mut all = Vec::new();
    for in_suite in suite.scenarios() {
        let scenario = in_suite.scenario();
        let (id, file) = (&scenario.id, Path::new(scenario.file.as_deref().unwrap_or_default()));
        let of_one = variants(file, factors)
            .wrap_err_with(|| format!("`{id}` cannot be compared; `--only` chooses other scenarios"))?;
        all.extend(of_one.into_iter().map(|Variant { levels, name, prepared, backend }| Variant {
            levels: [levels, vec![id.clone()]].concat(),
            name: format!("{id}-{name}"),
            // The folder's `suite.toml` can have limits.
            prepared: prepared.accepting(in_suite.outer_limits()),
            backend,
        }));
    }
    Ok(all)
}

/// Refuses a combination whose lab cannot be made, and warns of one that Patroni would change.
fn check_labs(main: &Options, factors: &[Factor], variants: &[Variant]) -> miette::Result<()> {
    let mut said = warnings(main);
    for variant in variants {
        let lab = like(main, &variant.prepared.scenario().lab);
        lab.check().map_err(report)?;
        for warning in warnings(&lab) {
            if !said.contains(&warning) {
                let levels = factors
                    .iter()
                    .zip(&variant.levels)
                    .filter(|(it, _)| it.key != Factor::SCENARIO)
                    .map(|(it, level)| format!("{}={level}", it.key));
                say(&format!("warning: with {}, {warning}", listed(levels, " and ")));
                said.push(warning);
            }
        }
    }
    Ok(())
}

pub(super) fn show(
    comparison: &Comparison,
    directory: &Path,
    format: Format,
    verbose: bool,
) -> miette::Result<ExitCode> {
    match format {
        Format::Table if verbose => print_wide_summary(|paint| terminal(comparison, paint, width()))?,
        Format::Table => print_wide_summary(|paint| closing(comparison, paint, width()))?,
        Format::Markdown => print(&markdown(comparison))?,
        Format::Csv => print(&runs_csv(comparison)?)?,
        Format::Json => print_json(comparison)?,
    }
    say_reports(directory, &["report.html", "report.md", "result.json", "runs.csv", "summary.csv"]);
    Ok(exit_code(comparison))
}

fn exit_code(comparison: &Comparison) -> ExitCode {
    let mut runs = comparison.cells.iter().flat_map(|cell| &cell.runs);
    let (counted, _) = comparison.counted();
    let planned = comparison.cells.len() * comparison.repeat as usize;
    if comparison.interrupted {
        return ExitCode::Interrupted;
    }
    // A comparison asks how its variants differ, so harm in a run is an answer.
    let mut findings = Vec::new();
    if runs.any(|run| run.verdict == Some(RunVerdict::Invalid)) {
        findings.push(Consequence::Invalid);
    }
    if counted < planned {
        findings.push(Consequence::Unknown);
    }
    ExitCode::of_findings(findings)
}

/// A line for each finished run. On a terminal, a progress bar is below the lines.
struct ComparisonProgress {
    output: ProgressOutput,
}

impl ComparisonProgress {
    fn begin(settings: &ComparisonSettings, directory: &Path) -> Self {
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
                self.output.say(&not_removed(lab, error));
            }
            CrewNotice::Begins { job, .. } => self.output.message(&job.directory),
            CrewNotice::Over { number, of, job, run, took, left, .. } => {
                let word = in_words(run.ok().map(|run| run.verdict));
                let reason = run.map_or_else(Some, |run| run.reason.as_deref());
                let reason = reason.map_or_default(|reason| format!(": {reason}"));
                let (name, seconds, left) = (&job.directory, took.as_secs_f64(), about(left));
                self.output
                    .say(&format!("[{number}/{of}] {name}  {word}, {seconds:.0} s; still {left}{reason}"));
                self.output.say_warnings(run.ok());
                if let Some(bar) = self.output.bar() {
                    bar.inc(1);
                }
            }
            _ => {}
        }
    }
}

pub(super) fn in_words(verdict: Option<RunVerdict>) -> &'static str {
    match verdict {
        Some(RunVerdict::Pass) => "as expected",
        Some(RunVerdict::Unknown) => "as expected; acceptable is UNKNOWN",
        Some(RunVerdict::NotAcceptable) => "as expected, NOT ACCEPTABLE",
        Some(RunVerdict::Fail) => "not as expected",
        Some(RunVerdict::Invalid) => "INVALID",
        Some(RunVerdict::Error) | None => "ERROR",
    }
}
