//! `netsplit watch`.

mod feed;
mod findings;
mod hosts;
pub(super) mod lines;
mod live;
mod recording;
mod silence;
mod terminal;

use std::{
    env,
    ffi::OsString,
    io::{self, IsTerminal},
    path::PathBuf,
    process::{self, Command},
    time::{Duration, Instant},
};

use feed::Feed;
use findings::Finding;
use lines::Format;
use miette::{IntoDiagnostic, WrapErr};
use terminal::Suspend;

use super::{
    ExitCode,
    apply::span,
    child,
    cluster::{ClusterArgs, report},
    interrupt::Interrupt,
    output::say,
};
use netsplit_report::screen::ScreenLook;

/// Watch a cluster live, and record what you do to it by hand.
///
/// On a terminal, shows a screen; q or Esc ends it, arrows scroll, Ctrl-Z stops it until `fg`. Elsewhere, and if the terminal
/// cannot move its cursor (TERM=dumb), prints a line for each change, until the reader closes the pipe or a signal arrives.
/// Nothing is written to the cluster, unless --writes asks for it.
///
/// With --out, it also records, and at the end prints a summary and writes the reports of a run.
///
/// Exits with 1 if the cluster is not healthy at the end or has broken a limit, with 3 if netsplit could not see that, and else with
/// the command's code, or 0. Without --out, only the limits `split_brain` and `outage` are judged; any other written one gives 3.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    netsplit watch\n  \
    netsplit watch --writes --out drill\n  \
    netsplit watch --cluster inventory.toml --writes --out upgrade -- ansible-playbook upgrade.yml\n  \
    netsplit watch --format json | jq -r 'select(.what == \"leader-elected\").to'\n\n\
    why      what `role` of [system] printed, if a node is down or its role is unknown\n\
    lag      WAL that the primary had written 2 s ago and that the standby has not received\n\
    key      the leader key's time to live in etcd, asked for once a second; Patroni renews it every loop_wait\n\
    HAProxy  the proxies that have the node UP\n\
    cuts     those of `netsplit apply`; one of less than 0.2 s can be missed\n\n\
    NO_COLOR=1 turns colours off, and LC_ALL=C uses only ASCII characters.")]
#[command(mut_arg("logs", |logs| logs.requires("out")), mut_arg("no_logs", |logs| logs.requires("out")))]
pub(super) struct Args {
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Also write ten small rows a second, as `netsplit run` does, into a table that is removed at the end; with kind = "commands", run your command `write` instead.
    #[arg(long)]
    writes: bool,
    /// How changes are printed.
    #[arg(long, value_enum, default_value_t)]
    format: Format,
    /// Record into this directory, which must have no run yet, and no file that the recording would replace. RTO and RPO need --writes.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    #[command(flatten)]
    logs: super::logs::LogArgs,
    /// End after this time.
    #[arg(long = "for", value_name = "SPAN", value_parser = span)]
    time: Option<Duration>,
    /// With --out: run this command when the recording has begun, and end with it. Changes are then printed as lines.
    #[arg(last = true, value_name = "COMMAND", requires = "out", conflicts_with = "time")]
    command: Vec<OsString>,
}

pub(super) fn run(args: &Args, verbose: bool) -> miette::Result<ExitCode> {
    let mut view = View::new(args)?;
    let file = args.cluster.inventory().map_err(report)?;
    let Some(directory) = &args.out else { return without_recording(file, args.writes, &mut view) };
    match recording::record(args, &file, directory, &mut view, verbose)? {
        // The command can have any exit code, and `ExitCode` has only netsplit's own.
        ExitCode::Success if view.code_of_command != 0 => process::exit(view.code_of_command.into()),
        own => Ok(own),
    }
}

fn without_recording(file: PathBuf, writes: bool, view: &mut View) -> miette::Result<ExitCode> {
    let mut feed = Feed::begin(file, writes)?;
    if view.show(&mut feed, &|| false)? == Ending::Interrupted {
        return Ok(ExitCode::Interrupted);
    }
    let findings = feed.findings();
    for finding in &findings {
        say(&finding.to_string());
    }
    Ok(ExitCode::of_findings(findings.iter().map(Finding::consequence)))
}

/// Why the screen or the lines have ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    /// The operator has quit, the time or the command is over, or the reader has gone.
    Over,
    Interrupted,
}

/// The screen or the lines, and what ends them.
struct View {
    format: Format,
    /// `None` for lines.
    suspend: Option<Suspend>,
    interrupt: Interrupt,
    time: Option<Duration>,
    command: Option<Command>,
    code_of_command: u8,
}

impl View {
    fn new(args: &Args) -> miette::Result<Self> {
        let command = child::command(&args.command, "recorded")?;
        let can_place = env::var("TERM").is_ok_and(|terminal| !terminal.is_empty() && terminal != "dumb");
        let screen =
            args.format == Format::Table && io::stdout().is_terminal() && can_place && command.is_none();
        // This must come before any other thread starts.
        let suspend = screen.then(Suspend::catch).transpose().into_diagnostic()?;
        let interrupt = Interrupt::catch().into_diagnostic()?;
        Ok(Self { format: args.format, suspend, interrupt, time: args.time, command, code_of_command: 0 })
    }

    fn is_a_screen(&self) -> bool {
        self.suspend.is_some()
    }

    /// Runs the command, and shows the cluster until the end, or until the source of the feed `has_ended`.
    fn show(&mut self, feed: &mut Feed, has_ended: &dyn Fn() -> bool) -> miette::Result<Ending> {
        let (began, look) = (Instant::now(), ScreenLook::of(|name| env::var(name).ok()));
        if let Some(command) = &mut self.command
            && self.format == Format::Json
        {
            command.stdout(io::stderr());
        }
        let mut running = self
            .command
            .as_mut()
            .map(Command::spawn)
            .transpose()
            .into_diagnostic()
            .wrap_err("the command cannot start")?;
        let mut is_over = || {
            has_ended()
                || self.time.is_some_and(|time| began.elapsed() >= time)
                || running.as_mut().is_some_and(|command| !matches!(command.try_wait(), Ok(None)))
        };
        let shown = match &self.suspend {
            Some(suspend) => live::show(feed, look, &self.interrupt, suspend, &mut is_over),
            None => lines::print(feed, look, self.format, &self.interrupt, &mut is_over),
        };
        // The command may be an upgrade. Only the operator ends it early, and no closed pipe or full disk.
        if let Some(command) = &mut running {
            if child::wait(command, || self.interrupt.came()).is_none() {
                child::end(command);
            }
            self.code_of_command = command.wait().map_or(u8::MAX, child::code_of);
            say(&format!("the command ended with exit code {}", self.code_of_command));
        }
        shown
    }
}
