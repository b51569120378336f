//! `netsplit watch`.

mod feed;
mod hosts;
pub(super) mod lines;
mod live;
mod terminal;

use std::{
    env,
    io::{self, IsTerminal},
};

use feed::Feed;
use lines::Format;
use miette::IntoDiagnostic;
use terminal::Suspend;

use super::{
    ExitCode,
    cluster::{ClusterArgs, report},
    interrupt::Interrupt,
};
use netsplit_report::screen::ScreenLook;

/// Watch a cluster live: who leads, who lags, what is cut, and what changes.
///
/// On a terminal, shows a screen; q or Esc ends it, arrows scroll, Ctrl-Z stops it until `fg`. Elsewhere, and if the terminal
/// cannot move its cursor (TERM=dumb), prints a line for each change, until the reader closes the pipe or a signal arrives.
/// Nothing is written to the cluster, unless --writes asks for it.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    netsplit watch\n  \
    netsplit watch --writes\n  \
    netsplit watch --format json | jq -r 'select(.what == \"leader-elected\").to'\n\n\
    why      what `role` of [system] printed, if a node is down or its role is unknown\n\
    lag      WAL that the primary had written 2 s ago and that the standby has not received\n\
    key      the leader key's time to live in etcd, asked for once a second; Patroni renews it every loop_wait\n\
    HAProxy  the proxies that have the node UP\n\n\
    NO_COLOR=1 turns colours off, and LC_ALL=C uses only ASCII characters.")]
pub(super) struct Args {
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Also write ten small rows a second, as `netsplit run` does, into a table that is removed at the end; with kind = "commands", ids by `write`.
    #[arg(long)]
    writes: bool,
    /// How changes are printed.
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let can_place = env::var("TERM").is_ok_and(|terminal| !terminal.is_empty() && terminal != "dumb");
    let screen = args.format == Format::Table && io::stdout().is_terminal() && can_place;
    // This must come before any other thread starts.
    let suspend = screen.then(Suspend::catch).transpose().into_diagnostic()?;
    let interrupt = Interrupt::catch().into_diagnostic()?;
    let feed = Feed::begin(args.cluster.inventory().map_err(report)?, args.writes)?;
    let look = ScreenLook::of(|name| env::var(name).ok());
    match suspend {
        Some(suspend) => live::show(feed, look, &interrupt, &suspend),
        None => lines::print(feed, look, args.format, &interrupt),
    }
}
