//! `netsplit map`.

use std::{
    num::NonZero,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::Duration,
};

use super::run::refuse_taken;
use super::{
    ExitCode,
    apply::span,
    hunt::check_may_destroy,
    output::{Format, say, say_reports, width},
    run::{ProgressOutput, RunClusterArgs, applications, directory, refuse_loss_of_slots_by_search, reserve},
};
use crate::{
    error::HostCannot,
    pool::{Room, WatchedBy},
};
use netsplit_base::{consequence::Consequence, shell};
use netsplit_protocol::cut::BackendChoice;
use netsplit_report::map::{details, listing, run_in_words, terminal, write};
use netsplit_run::{
    crew::{ClusterPool, about},
    folder::ResultKind,
    map::{
        self, LeaderLoss, MapError, MapFinding, MapListener, MapNotice, MapPool, MapResult, MapSettings,
        Shape, Tier, action_name,
    },
    policy_run::RunTimes,
};
use netsplit_setup::priority::Raised;

/// The labs that one processor carries: if netsplit watches them by commands, and if it does not.
const BUSY_LABS: u32 = 2;
const CALM_LABS: u32 = 3;

/// Without `--labs`, a map uses no more labs than this.
const MOST_USUAL_LABS: u32 = 16;

/// The time between two writes of a client that starts a command for each, if all processors carry their labs. With fewer labs, it is shorter.
const BUSY_PACE: Duration = Duration::from_millis(700);

/// Block each connection in turn, and show which partitions hurt.
///
/// netsplit watches who connects to whose port, in calm times and through a failover. Then it tries each kind of connection by drop,
/// reject and reset, and it partitions each machine from each combination of the others. On labs, it also lets the leader fail under each cut that the cluster has
/// survived. The map's directory has a page, a scenario for each cut, and the directory of each run.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    netsplit map --lab fast\n  \
    netsplit map --system etcd --out runs/etcd\n  \
    netsplit map --cluster staging.toml --list\n  \
    netsplit map --cluster staging.toml --may-destroy pg-staging --for 8h\n\n\
    Exit codes: 0 no cut hurts, 1 one hurts now or at the next failover, 3 one is unknown or was not tried, 130 interrupted")]
pub(super) struct Args {
    /// Print the flows, the cuts and the expected time, and make no fault. netsplit's clients write for some seconds. Nothing is stored.
    #[arg(long)]
    list: bool,
    /// Begin no run after this time. If not given, the map ends when its tiers are complete.
    #[arg(long = "for", value_name = "SPAN", value_parser = span)]
    time: Option<Duration>,
    /// Which groups of tests to run; a resumed map keeps its own. By default flows and links, and on labs also failovers. `all` is added with --for, or if it has no more tests than links.
    #[arg(long, value_enum, value_name = "TIER", value_delimiter = ',')]
    tiers: Vec<TierName>,
    /// Changes nothing: a cut that is unknown or was not tried always gives the exit code 3.
    #[arg(long, conflicts_with = "list")]
    require_complete: bool,
    /// Let each cut last longer, to see harm that comes late. A cut is never shorter than the limit of an outage.
    #[arg(long, value_name = "SPAN", value_parser = span)]
    hold: Option<Duration>,
    /// How many labs to use in parallel. A run waits while the processors are full. If not given, two or three for each processor.
    #[arg(long, value_name = "N", requires = "own_lab", value_parser = clap::value_parser!(u32).range(1..=64))]
    labs: Option<u32>,
    /// Allow the map of a cluster that netsplit did not make. It can lose data there and leave it broken. To confirm, give Patroni's `scope`, or the name in [system].
    #[arg(long, value_name = "SCOPE", conflicts_with = "own_lab")]
    may_destroy: Option<String>,
    #[command(flatten)]
    cluster: RunClusterArgs,
    /// The backend that enforces the cuts.
    #[arg(long, value_enum, default_value_t)]
    backend: BackendChoice,
    /// The map's directory; an earlier map there is resumed. If not given, runs/TIME-map.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// What to print at the end: the summary, or result.json.
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum TierName {
    /// Each kind of connection, and each of their ports blocked for all sources: by drop, reject and reset.
    Flows,
    /// One machine partitioned from each combination of the others, each site, and each link between two sites.
    Links,
    /// All remaining partitions.
    All,
    /// The loss of the leader, under each drop of flows and links that the cluster has survived.
    Failovers,
}

impl From<TierName> for Tier {
    fn from(name: TierName) -> Self {
        match name {
            TierName::Flows => Self::Flows,
            TierName::Links => Self::Links,
            TierName::All => Self::All,
            TierName::Failovers => Self::Failovers,
        }
    }
}

pub(super) fn run(args: &Args, verbose: bool) -> miette::Result<ExitCode> {
    let out = if args.list { None } else { args.out.as_deref() };
    refuse_taken(out, ResultKind::Map)?;
    let interrupt = args.cluster.begin()?;
    let stop = || interrupt.came();
    let processors = u32::try_from(thread::available_parallelism().map_or(1, NonZero::get)).unwrap_or(1);
    let cluster = args.cluster.planned()?;
    let is_busy = cluster.system.as_ref().is_some_and(|system| system.role.is_some());
    let count =
        args.labs.unwrap_or((if is_busy { BUSY_LABS } else { CALM_LABS } * processors).min(MOST_USUAL_LABS));
    let (mut labs, _occupied) = args.cluster.labs("map", Some(count), args.backend, &stop)?;
    let is_lab = labs[0].is_lab();
    let directory = directory(out, "map");
    applications::refuse_mistakes(&labs[0].applications, &cluster)?;
    map::check(&cluster, is_lab, &directory)?;
    if !args.list {
        check_may_destroy("map", &cluster, is_lab, args.may_destroy.as_deref())?;
    }
    let reserved = reserve(&mut labs, true)?;
    if !args.list
        && let Some(cluster) = labs[0].main()
    {
        refuse_loss_of_slots_by_search("map", cluster, reserved.as_deref())?;
    }
    let count = u32::try_from(labs.len()).unwrap_or(count);
    let settings = MapSettings {
        cluster: MapSettings::checksum(&cluster),
        for_s: args.time.map(|time| time.as_secs()),
        tiers: args.tiers.iter().copied().map(Tier::from).collect(),
        labs: count,
        // The cluster's own settings can differ from those in its inventory.
        times: RunTimes::of(labs[0].main().unwrap_or(&cluster), args.hold),
        leader_loss: Some(if is_lab { LeaderLoss::PowerOff } else { LeaderLoss::Isolation }),
    };
    let _priority = if is_lab { Raised::for_labs() } else { None };
    if count > 1 {
        let pace = (BUSY_PACE * count / (BUSY_LABS * processors)).min(BUSY_PACE);
        let room = Arc::new(Room::new(if is_busy { WatchedBy::Commands } else { WatchedBy::Connections }));
        for lab in &mut labs {
            (lab.pace, lab.room) = (pace, Some(Arc::clone(&room)));
        }
    }
    let mut progress = MapProgress { output: ProgressOutput::begin("{spinner} {elapsed} {wide_msg}", None) };
    if args.list {
        let listed = map::list(&settings, &mut labs[0], &mut progress);
        drop(progress);
        if interrupt.came() {
            return Ok(ExitCode::Interrupted);
        }
        let result = listed.map_err(failed)?;
        args.format.print(&result, |_| listing(&result, true))?;
        return Ok(ExitCode::Success);
    }
    applications::keep(&labs[0].applications, &directory, map::JOURNAL)?;
    progress.output.say(&format!("recorded in {}", directory.display()));
    let mut pools: Vec<_> = labs.iter_mut().map(|labs| labs as &mut dyn MapPool).collect();
    let result = map::run(&settings, &directory, &mut pools, &stop, &mut progress).map_err(failed)?;
    write(&directory, &result)?;
    drop(progress);
    show(&result, &directory, args.format, verbose)?;
    applications::say_how_to_repeat(&labs[0].applications);
    if result.tiers.iter().any(|tier| tier.is_wanted && !result.complete.contains(&tier.tier)) {
        say(&format!("to go on, repeat the command with `--out {}`", shell::word(&directory)));
    }
    Ok(if interrupt.came() { ExitCode::Interrupted } else { ExitCode::of_findings([result.consequence()]) })
}

fn failed(error: MapError) -> miette::Report {
    match error {
        MapError::Survey(_) => HostCannot::new(error.to_string(), None).into(),
        MapError::Journal(error) => error.into(),
    }
}

pub(super) fn show(
    result: &MapResult,
    directory: &Path,
    format: Format,
    verbose: bool,
) -> miette::Result<()> {
    format.print_wrapped(result, |paint| {
        let summary = terminal(result, paint, width());
        if verbose { details(result, paint, width()) + &summary } else { summary }
    })?;
    say_reports(directory, &["report.html", "report.md", "result.json", "cuts"]);
    // Beside harm, the summary says enough.
    if result.consequence() == Consequence::Unknown {
        for finding in result.findings() {
            if let MapFinding::Incomplete(tier) = finding {
                say(&format!("the tier `{}` has cuts without a result", tier.name()));
            }
        }
    }
    Ok(())
}

/// Shows the result of each run, how many cuts are done, and the time left.
struct MapProgress {
    output: ProgressOutput,
}

impl MapListener for MapProgress {
    fn notice(&mut self, notice: MapNotice<'_>) {
        match notice {
            MapNotice::Cluster(text) => self.output.say(text),
            MapNotice::Planned(result) => self.output.say(listing(result, false).trim_end()),
            MapNotice::Tried { trial, survey, done, all, left } => {
                let mut cut = trial.shape.in_words(survey);
                if let Shape::Flow(_, action) = trial.shape {
                    cut = format!("{cut}, {}", action_name(action));
                }
                if trial.tier == Tier::Failovers {
                    cut += ", then the leader fails";
                }
                let state = format!("{done} of {all} cuts, {} left", about(left));
                self.output.say(&format!("{} {cut}: {} [{state}]", trial.directory, run_in_words(trial)));
                self.output.message(&state);
            }
        }
    }
}
