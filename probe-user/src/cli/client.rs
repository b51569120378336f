//! `netsplit client`.

use std::{ffi::OsString, num::NonZeroUsize, time::Duration};

use miette::{IntoDiagnostic, Report, bail, miette};

use super::{
    ExitCode, HostCannot, apply,
    interrupt::Interrupt,
    output::{Format, say, width},
};
use crate::client::{
    cases::Choice,
    job::{Job, Seen, Trouble},
    result::Tried,
    runs::{run as run_once, run_all},
    servers::{Server, host_and_port},
    table::span,
};

/// Show what a program does when its server's packets are dropped, rejected or reset. Needs no root.
///
/// The command runs ten times against the real server, so its writes can happen ten times. First it runs without a fault. Then nine
/// cases run side by side: drop, reject and reset, each while it connects, when it sends, and while it waits for an answer.
/// `--jobs 1` runs one case at a time, and `--moment` with `--action` runs a single one.
///
/// Each run has a network of its own, with only the servers of `--to` and `--also`, and the name servers. Other programs notice nothing.
/// If the program hangs, netsplit computes when the kernel would give up, and says which timeout is missing.
///
/// The exit code is 0 if the command ended in time in each case, 1 if not, 2 if it does not work without a fault, and 4 if a case is unknown.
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
    /// Further servers, which stay reachable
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
    /// How many cases run side by side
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
    args.format.print(&tried, |_| tried.text(width()))?;
    Ok(if tried.has_failed() {
        ExitCode::ExpectationFailed
    } else if tried.has_unknown() {
        ExitCode::RunInvalid
    } else {
        ExitCode::Success
    })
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
        let patience = self.after.unwrap_or(self.within + TO_START);
        let (command, only_open, within) = (self.command.clone(), self.only_open, self.within);
        Ok(Job { command, to, also, only_open, patience, within, fault: None })
    }

    fn try_all(&self, mut job: Job, interrupt: &Interrupt) -> miette::Result<Tried> {
        let stop = || interrupt.came();
        say("running the command without a fault");
        let baseline = run_once(&job, &stop).map_err(explained)?;
        self.check(&baseline)?;
        let cases = self.choice.cases(&job, &baseline, self.after.is_some()).map_err(Report::msg)?;
        let jobs = self.jobs.get().min(cases.len());
        if self.after.is_none() {
            // The cases share the processors and the server.
            job.patience += baseline.took * u32::try_from(jobs).into_diagnostic()?;
        }
        let which = match cases.len() {
            1 => "1 case".to_owned(),
            all if all == jobs => format!("{all} cases side by side"),
            all => format!("{all} cases, {jobs} at a time"),
        };
        say(&format!("running {which}; a fault lasts {}", span(self.within.as_secs_f64())));
        Ok(Tried::new(&job, &baseline, run_all(&job, &cases, jobs, &stop).map_err(explained)?))
    }

    /// Refuses a command that does not work without a fault.
    fn check(&self, baseline: &Seen) -> miette::Result<()> {
        if let Some(why) = &baseline.unreachable {
            return Err(unreachable(why));
        }
        let (to, took) = (&self.to, span(baseline.took.as_secs_f64()));
        let servers = "the command reaches only the servers of `--to` and `--also`, so name each host and port that it uses";
        let (problem, help) = match (baseline.exit_code, baseline.connections, self.after) {
            (Some(code @ 1..), 0, _) => (
                format!(
                    "the command fails without a fault, with exit code {code}, and never connected to {to}"
                ),
                servers,
            ),
            (Some(code @ 1..), ..) => (
                format!("the command fails without a fault, with exit code {code}"),
                "make it work without netsplit, and without a terminal; if it needs further servers, name them with `--also`",
            ),
            (None, 0, Some(_)) => (
                format!("the command never connected to {to} in {took}"),
                "check `--to`, or give it more time with `--after`",
            ),
            (_, 0, _) => (
                format!("the command never connected to {to}"),
                "give `--to` the host and port that it uses; netsplit cuts TCP, and no Unix socket",
            ),
            (None, _, None) => (
                format!("the command still ran after {took} without a fault"),
                "for a service that never ends, add `--after 5s`; for a slow command, raise `--within`",
            ),
            (Some(_), _, Some(_)) => (
                format!("the command ended after {took}, before the fault would begin"),
                "leave out `--after`, or shorten it",
            ),
            (Some(_), _, None) | (None, _, Some(_)) => return Ok(()),
        };
        let words = baseline
            .last_words
            .as_ref()
            .map_or_else(String::new, |words| format!("\nits last words: {words}"));
        bail!(help = help, "{problem}{words}")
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
