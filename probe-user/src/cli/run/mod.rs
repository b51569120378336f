//! `netsplit run`.

pub(super) mod applications;
mod briefing;
mod cluster;
mod dependents;
mod inspect;
mod installed;
mod list;
mod policy;
mod progress;
mod reserve;
mod settings;
mod show;
mod slots;
mod suite_progress;

use std::{
    io::{self, IsTerminal},
    path::{Path, PathBuf},
};

use jiff::Timestamp;
use progress::RunProgress;

use super::{
    ExitCode,
    cluster::report,
    output::{Format, say},
};
use crate::{
    agents::{HostConnector, this_machine, why_nft},
    pool::{Labs, pools, standing_lab, write_reports},
};
use netsplit_base::visible::visible;
use netsplit_check::verdict::RunResult;
use netsplit_protocol::{agent::Agent, cut::BackendChoice};
use netsplit_report::{Paint, before_summary, details, main_timeline, suite::write as write_suite};
use netsplit_run::{
    crew::{ClusterPool, GoOn},
    policy_run::with_a_crash,
    runner::{Cluster, run as run_scenario},
    suite::{SUITE_FILE, Suite, SuiteOptions, run as run_suite},
};
use netsplit_scenario::{PreparedScenario, Scenario};
use netsplit_spec::{cluster::Inventory, document::FileKind};

pub(super) use briefing::DryRun;
use briefing::{dry_run, refuse_unmet};
pub(super) use cluster::RunClusterArgs;
pub(super) use dependents::refuse_harm_to_dependents;
use netsplit_run::folder::{ResultKind, Taken};
pub(super) use policy::{PolicyArgs, PolicyFile};
pub(super) use progress::ProgressOutput;
pub(super) use reserve::reserve;
pub(super) use settings::complete;
pub(super) use show::{exit_code, name_reports, print_closing, show, show_suite, suite_exit_code};
pub(super) use slots::{refuse_loss_of_slots_by_search, slots_at_risk};
use suite_progress::SuiteProgress;

/// Partition a cluster, and report RTO, RPO and split brain.
///
/// A policy is held long enough for a failover, and reverted; the run then waits for the recovery. A scenario has its own steps.
///
/// One file is one run. A folder, or several files, are a suite: all of them on one cluster, which is brought back to
/// health between them, with a summary at the end. A folder's suite.toml gives them an order and headings.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    netsplit run policies/cuts/primary-5432-drop.toml --lab fast\n  \
    netsplit run policies/cuts/replica-8008-drop.toml --lab fast --then switchover\n  \
    netsplit run policies/cuts/primary-5432-drop.toml --lab fast --survive 2s --repeat 5\n  \
    netsplit run policies/scenarios/primary-5432-drop.toml\n  \
    netsplit run policies/patroni-ha --lab fast --labs 4\n  \
    netsplit run policies/failovers --lab fast --app shop.toml\n  \
    netsplit run policies/patroni-ha --only 'standby-*' --repeat 5")]
pub(super) struct Args {
    /// Policies, scenarios, or a folder of scenarios.
    #[arg(value_name = "DIR|FILE", required = true)]
    paths: Vec<PathBuf>,
    #[command(flatten)]
    policy: PolicyArgs,
    #[command(flatten)]
    cluster: RunClusterArgs,
    /// The run directory, or the suite's; it must have no run yet, and no file that the run would replace. If not given, runs/TIME-NAME.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// What to print at the end: the summary (with -v, all details), or result.json.
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
    /// The backend that enforces the cuts.
    #[arg(long, value_enum, default_value_t)]
    backend: BackendChoice,
    #[command(flatten)]
    preview: Preview,
    /// Run only these scenarios, in the suite's order; `*` stands for any text.
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    only: Vec<String>,
    /// Run everything this many times, and report how many runs of each scenario passed.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
    repeat: u32,
    /// How many labs to use in parallel; each runs one scenario at a time.
    #[arg(long, value_name = "N", default_value_t = 1, requires = "own_lab", value_parser = clap::value_parser!(u32).range(1..=64))]
    labs: u32,
    /// End the suite after the first scenario that does not pass.
    #[arg(long)]
    fail_fast: bool,
    /// Continue even if a lab cannot be made, or if your own cluster is not ready for a run: each scenario tries again. By default,
    /// those two cases end a suite. A failed scenario, an error or a replaced lab does not.
    #[arg(long, conflicts_with = "fail_fast")]
    keep_going: bool,
}

/// What is printed instead of a run.
#[derive(Debug, clap::Args)]
struct Preview {
    /// Print what would run, and change nothing.
    #[arg(long)]
    list: bool,
    /// Print what would be done on each host, and change nothing.
    #[arg(long, conflicts_with_all = ["own_lab", "list"])]
    dry_run: bool,
}

impl Args {
    /// Reads the scenarios, and makes one of each policy.
    fn suite(&self) -> miette::Result<Suite> {
        for folder in self.paths.iter().filter(|path| path.is_dir() || path.ends_with(SUITE_FILE)) {
            self.policy.refuse_for(folder)?;
        }
        Suite::load_with(&self.paths, |path, text| match FileKind::of(text) {
            Some(FileKind::Policy) => {
                let file = PolicyFile::read(path, text)?;
                let is_up = self.cluster.options("run")?.is_none();
                self.policy.scenario(&file, &self.cluster.planned()?, is_up).map(Some)
            }
            Some(FileKind::Scenario) if self.policy.adds_only_a_crash() => {
                let scenario = Scenario::of_file(path, text)?;
                Ok(Some(with_a_crash(&scenario, &self.cluster.planned()?)))
            }
            Some(FileKind::Scenario) => self.policy.refuse_for(path).map(|()| None),
            // A mistyped `[[rules]]` gets the errors of a policy.
            None if text.contains("[[rule") || text.contains("[[topolog") => {
                PolicyFile::read(path, text).map(|_| None)
            }
            _ => Ok(None),
        })
    }

    fn is_one_run(&self, suite: &Suite) -> bool {
        self.single() && suite.sections.iter().all(|one| one.title.is_none())
    }

    fn refuse_taken_directory(&self, suite: &Suite) -> Result<(), Taken> {
        let Some(directory) = &self.out else { return Ok(()) };
        if self.is_one_run(suite) {
            return ResultKind::Run.refuse_taken(directory);
        }
        ResultKind::Suite.refuse_taken(directory)?;
        for prepared in suite.scenarios() {
            ResultKind::Run.refuse_taken(&directory.join(&prepared.scenario().id))?;
        }
        Ok(())
    }

    fn go_on(&self) -> GoOn {
        match (self.fail_fast, self.keep_going) {
            (true, _) => GoOn::UntilFailure,
            (_, true) => GoOn::Always,
            _ => GoOn::default(),
        }
    }

    /// Returns whether this is a single run: one file, without options for suites.
    fn single(&self) -> bool {
        matches!(self.paths.as_slice(), [path] if !path.is_dir())
            && self.repeat == 1
            && self.only.is_empty()
            && !self.preview.list
    }
}

/// Returns the directory for the record of a run, a suite, a comparison or a hunt: `out`, or a new one below `runs`.
pub(super) fn directory(out: Option<&Path>, name: &str) -> PathBuf {
    if let Some(out) = out {
        return out.to_owned();
    }
    let time = Timestamp::now().strftime("%Y%m%dT%H%M%SZ");
    Path::new("runs").join(format!("{time}-{}", visible(name)))
}

/// Fails if a result cannot go into the directory that `--out` names.
pub(super) fn refuse_taken(out: Option<&Path>, kind: ResultKind) -> Result<(), Taken> {
    out.map_or(Ok(()), |directory| kind.refuse_taken(directory))
}

pub(super) fn run(args: &Args, verbose: u8) -> miette::Result<ExitCode> {
    // All files are read before anything is touched.
    let mut suite = args.suite()?.only(&args.only)?;
    args.cluster.applications.all()?;
    if args.preview.list {
        return list::list(&suite, args.format);
    }
    args.cluster.refuse_mistakes(suite.scenarios())?;
    args.refuse_taken_directory(&suite)?;
    for scenario in suite.scenarios().map(PreparedScenario::scenario) {
        scenario.warnings().for_each(|warning| say(&format!("warning: in `{}`, {warning}", scenario.id)));
    }
    if args.preview.dry_run {
        let mut cluster = args.cluster.inventory()?;
        if cluster.lab.is_none() {
            fit(&mut suite, &mut cluster, None)?;
        } else {
            refuse_unmet(suite.scenarios(), &cluster, args.single())?;
            if !args.single()
                && let Some(lab) = standing_lab(&cluster)
            {
                installed::keep_runnable(&mut suite, &lab.options())?;
            }
        }
        let applications = args.cluster.applications.all()?.to_vec();
        applications::reach(&applications)?;
        return dry_run(
            suite.scenarios(),
            &cluster,
            &HostConnector { applications, ..HostConnector::default() },
            &args.cluster.cutting(args.backend)?,
            args.format,
        );
    }
    let interrupt = args.cluster.begin()?;
    let stop = || interrupt.came();
    let numbered = (args.labs > 1).then_some(args.labs);
    let (mut labs, _occupied) = args.cluster.labs("run", numbered, args.backend, &stop)?;
    let reserved = reserve(&mut labs, false)?;
    if !labs[0].is_lab()
        && let Some(cluster) = &mut labs[0].given
    {
        fit(&mut suite, cluster, reserved.as_deref())?;
    }
    let is_one_run = args.is_one_run(&suite);
    if let Some(main) = labs[0].options() {
        if is_one_run {
            main.check_installed().map_err(report)?;
        } else {
            installed::keep_runnable(&mut suite, main)?;
        }
    }
    if !args.cluster.agrees(suite.scenarios(), &labs, reserved.as_deref())? {
        return Ok(ExitCode::Interrupted);
    }
    let is_here = |labs: &Labs<'_>| {
        labs.main().is_none_or(|cluster| cluster.machines().iter().any(|machine| machine.transport.is_here()))
    };
    if labs.iter().any(is_here)
        && let Some(why) = why_nft(&*this_machine(), args.backend)?
    {
        say(&format!("nft enforces the cuts: {why}"));
    }
    match suite.scenarios().next() {
        Some(prepared) if is_one_run => one(args, prepared, &mut labs[0], &stop, verbose > 0),
        _ => several(args, &suite, &mut labs, &stop, verbose),
    }
}

/// Leaves out the scenarios that are not for this cluster, which is no lab. Fails if none is left. `reserved` is the cluster's agent, if
/// there is one already.
fn fit(suite: &mut Suite, cluster: &mut Inventory, reserved: Option<&dyn Agent>) -> miette::Result<()> {
    complete(suite.scenarios(), cluster, reserved)?;
    for left_out in suite.fitting(cluster) {
        say(&left_out);
    }
    let (unmet, fitted) = (super::pods::unmet_in_pods(cluster)?, !suite.sections.is_empty());
    for left_out in suite.without(|prepared| Vec::from_iter(unmet(prepared))) {
        say(&left_out);
    }
    if fitted && suite.sections.is_empty() {
        let why = "no scenario can run with NET_ADMIN alone".to_owned();
        return Err(crate::error::HostCannot::new(why, Some("add `--capabilities ebpf`".to_owned())).into());
    }
    miette::ensure!(
        !suite.sections.is_empty(),
        help = "`--lab fast` makes the clusters that they need, and `netsplit lab hosts --standby` a standby cluster",
        "no scenario is for this cluster"
    );
    Ok(())
}

fn one(
    args: &Args,
    prepared: &PreparedScenario,
    labs: &mut Labs<'_>,
    stop: &(dyn Fn() -> bool + Sync),
    verbose: bool,
) -> miette::Result<ExitCode> {
    prepared.notices().for_each(|notice| say(&notice));
    if labs.main().is_none() {
        say("making a lab for this run");
        labs.set(&prepared.scenario().lab.set);
        match labs.make_main() {
            Err(error) if stop() => {
                say(&error.to_string());
                return Ok(ExitCode::Interrupted);
            }
            made => made.map_err(report)?,
        }
    }
    let Some(inventory) = labs.main() else { return Ok(ExitCode::HostCannot) };
    let directory = directory(args.out.as_deref(), &prepared.scenario().id);
    let mut progress = RunProgress::begin(prepared.scenario(), inventory.kind(), &directory, verbose);
    let connect = &HostConnector { applications: labs.applications.clone(), logs: labs.logs() };
    let cluster = Cluster { inventory, connect, cutting: &labs.cutting };
    let result = run_scenario(prepared, &cluster, &directory, write_reports, stop, &mut progress)?;
    drop(progress);
    labs.clear().map_err(report)?;
    // stderr has had the timeline. It stands on stdout only if that is a file, which would lack what the terminal has shown.
    let draw: fn(&RunResult, Paint) -> String =
        match (io::stderr().is_terminal() && !io::stdout().is_terminal(), verbose) {
            (true, true) => before_summary,
            (true, false) => main_timeline,
            (false, true) => details,
            (false, false) => |_, _| String::new(),
        };
    show(&result, &directory, args.format, draw, verbose)?;
    Ok(exit_code(&result))
}

fn several(
    args: &Args,
    suite: &Suite,
    labs: &mut [Labs<'_>],
    stop: &(dyn Fn() -> bool + Sync),
    verbose: u8,
) -> miette::Result<ExitCode> {
    let directory = directory(args.out.as_deref(), &suite.id);
    let options = SuiteOptions { repeat: args.repeat, go_on: args.go_on() };
    let kind = labs[0].kind();
    let mut progress = SuiteProgress::begin(suite, kind, &directory, verbose > 0);
    let (result, runs) = run_suite(suite, options, &directory, &mut pools(labs), stop, &mut progress)?;
    write_suite(&directory, &result, &runs)?;
    drop(progress);
    show_suite(&result, &runs, &directory, args.format, verbose > 0)?;
    Ok(suite_exit_code(&result))
}
