//! `netsplit client`.

use std::{ffi::OsString, num::NonZeroUsize, time::Duration};

use miette::{IntoDiagnostic, Report, bail, miette};

use netsplit_base::consequence::Consequence;

use super::{
    ExitCode, apply,
    interrupt::Interrupt,
    output::{Format, say, width},
    run::ProgressOutput,
};
use crate::{
    client::{
        baseline,
        cases::{Choice, Plan},
        job::{Job, Trouble},
        result::Tried,
        runs::{run as run_once, run_all},
        servers::{Server, host_and_port},
        table::span,
    },
    error::HostCannot,
};

/// Show what one program does under DROP, REJECT and reset; no root.
///
/// The command runs many times against the real server, and so do its writes. First it runs without a fault. Then nine cases run side
/// by side: drop, reject and reset, each while it connects, when it sends, and while it waits for an answer. A case whose fault misses its request
/// runs up to twice more, so that makes 10 to 22 runs.
///
/// If those pass, netsplit goes on with up to eight cases for each of up to 40 turns (a request with its answer). They also cut in the middle of a long answer, and
/// show whether a request arrives twice. The first line of the output has the least and the most runs for your command.
/// `--jobs 1` runs one case at a time, and `--moment` with `--action` runs a single one.
///
/// Each run has a network of its own, with only the servers of `--to` and `--also`, and the name servers. Other programs notice nothing.
/// If the program hangs, netsplit computes when the kernel would give up, and says which timeout is missing.
///
/// The exit code is 0 if each case passed, 1 if one failed, 2 if the command does not work without a fault, and 4 if a case is unknown.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit client --to db1:5432 -- psql -h db1 -c 'select 1'
  netsplit client --to db1:5432 --moment wait --action drop -- python3 report.py
  netsplit client --to db1:5432 --also db2:5432 -- psql -h db1,db2 -c 'select 1'
  netsplit client --to localhost:6379 --after 5s -- node worker.js")]
pub(super) struct Args {
    /// The server to cut off, as the command names it
    #[arg(long, value_name = "HOST:PORT", value_parser = host_and_port)]
    to: String,
    /// Further servers, which stay reachable. netsplit names those that are missing
    #[arg(long, value_name = "HOST:PORT", value_parser = host_and_port, value_delimiter = ',')]
    also: Vec<String>,
    /// How long the program may wait after the fault has begun
    #[arg(long, value_name = "SPAN", value_parser = apply::span, default_value = "10s")]
    within: Duration,
    /// Cut only the open connections, as a NAT does that forgets them. New connections work
    #[arg(long)]
    only_open: bool,
    /// For a service that never ends: begin the fault this long after its start, end it after `--within`, and watch the service recover
    #[arg(long, value_name = "SPAN", value_parser = apply::span)]
    after: Option<Duration>,
    /// Fail if a server gets a request again after its answer was lost
    #[arg(long)]
    at_most_once: bool,
    /// How many cases run side by side. Of the further cases, at most 12 do
    #[arg(long, value_name = "N", default_value = "27")]
    jobs: NonZeroUsize,
    /// How to print it
    #[arg(long, value_enum, default_value_t)]
    format: Format,
    /// The command, after `--`
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<OsString>,
    #[command(flatten)]
    choice: Choice,
}

/// The run without a fault may take this much longer than `--within`.
const TO_START: Duration = Duration::from_secs(10);

/// The further cases are for programs with timeouts, which fire if too many start at once.
const MOST_FURTHER_JOBS: usize = 12;

const FIX_FOR_NAMESPACES: &str = "put `sudo` before this command; your program still runs as you. In a container, start that with \
    `--cap-add SYS_ADMIN --cap-add NET_ADMIN`. The settings that can forbid them are user.max_user_namespaces, \
    kernel.unprivileged_userns_clone and kernel.apparmor_restrict_unprivileged_userns";

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let job = args.job()?;
    let interrupt = Interrupt::catch().into_diagnostic()?;
    let tried = match args.try_all(job, &interrupt) {
        _ if interrupt.came() => return Ok(ExitCode::Interrupted),
        tried => tried?,
    };
    args.format.print_wrapped(&tried, |_| tried.text(width()))?;
    // A case is unknown if its fault did not meet the program as planned. That takes nothing from the failure of another case.
    let consequence = if tried.has_failed() {
        Consequence::Harm
    } else if tried.has_unknown() {
        Consequence::Invalid
    } else {
        Consequence::Note
    };
    Ok(ExitCode::of_findings([consequence]))
}

impl Args {
    fn job(&self) -> miette::Result<Job> {
        let find =
            |name: &String| Server::find(name).map_err(|error| unreachable(&format!("{name}: {error}")));
        let (to, mut also) = (find(&self.to)?, Vec::<Server>::new());
        for name in &self.also {
            let server = find(name)?;
            let is_it = |other: &&Server| other.addresses.iter().any(|it| server.addresses.contains(it));
            if let Some(same) = also.iter().chain([&to]).find(is_it) {
                bail!(
                    help = format!("leave out `--also {name}`"),
                    "{} and {name} are the same server",
                    same.name
                );
            }
            also.push(server);
        }
        Ok(Job {
            command: self.command.clone(),
            to,
            also,
            only_open: self.only_open,
            is_service: self.after.is_some(),
            at_most_once: self.at_most_once,
            patience: self.after.unwrap_or(self.within + TO_START),
            within: self.within,
            to_finish: Duration::ZERO,
            fault: None,
        })
    }

    fn try_all(&self, mut job: Job, interrupt: &Interrupt) -> miette::Result<Tried> {
        let stop = || interrupt.came();
        let spinner = ProgressOutput::begin("{spinner} running the command without a fault", None);
        let baseline = run_once(&job, &stop).map_err(explained)?;
        drop(spinner);
        if let Some(why) = &baseline.unreachable {
            return Err(unreachable(why));
        }
        if let Some(unfit) = baseline::check(&job, &baseline) {
            bail!(help = unfit.help, "{}", unfit.problem);
        }
        let plan = self.choice.plan(&job, &baseline).map_err(Report::msg)?;
        say(&number_of_runs(&plan));
        let jobs = self.jobs.get().min(plan.first.len());
        let further_jobs = self.jobs.get().min(plan.further.len()).min(MOST_FURTHER_JOBS);
        if !job.is_service {
            // The cases share the processors and the server.
            job.patience += baseline.took * u32::try_from(jobs.max(further_jobs)).into_diagnostic()?;
        }
        say(&format!(
            "running {}; a fault lasts {}",
            cases(plan.first.len(), jobs),
            span(self.within.as_secs_f64())
        ));
        let first = run_all(&job, &baseline, &plan.first, jobs, &stop).map_err(explained)?;
        let mut tried = Tried::new(&job, &baseline, first);
        if !tried.has_failed() && !tried.has_unknown() && !plan.further.is_empty() {
            say(&format!("no case has failed; going on with {}", cases(plan.further.len(), further_jobs)));
            job.to_finish = 2 * baseline.took;
            let further = run_all(&job, &baseline, &plan.further, further_jobs, &stop).map_err(explained)?;
            tried.add_further(&job, &baseline, &plan, further);
        }
        Ok(tried)
    }
}

fn number_of_runs(plan: &Plan) -> String {
    let (first, further) = (plan.first.len(), plan.further.len());
    let repeats: usize = plan.first.iter().chain(&plan.further).map(|case| case.repeats).sum();
    let (least, most) = (1 + first, 1 + first + further + repeats);
    let mut parts = vec![format!("1 without a fault (done), {first} with one")];
    if further > 0 {
        parts.push(format!("{further} more if those pass"));
    }
    if repeats > 0 {
        parts.push(format!("up to {repeats} if cases miss their turn"));
    }
    let range = if least == most { least.to_string() } else { format!("{least} to {most}") };
    format!("the command has {range} runs: {}", parts.join(", "))
}

fn cases(all: usize, jobs: usize) -> String {
    match all {
        1 => "1 case".to_owned(),
        _ if all == jobs => format!("{all} cases side by side"),
        _ => format!("{all} cases, {jobs} at a time"),
    }
}

fn unreachable(why: &str) -> Report {
    let help = "the command has to work without a fault first: check the name and the port, and that the server runs";
    miette!(help = help, "netsplit cannot reach {why}")
}

fn explained(trouble: Trouble) -> Report {
    match trouble {
        Trouble::Command(_) => miette!(
            help = "write the program after `--`, and a line of the shell as `sh -c '…'`",
            "{trouble}"
        ),
        Trouble::Forbidden(_) => HostCannot::new(trouble, Some(FIX_FOR_NAMESPACES.to_owned())).into(),
        Trouble::Host(_) | Trouble::Interrupted => HostCannot::new(trouble, None).into(),
    }
}
