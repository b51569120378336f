//! `netsplit lab`.

mod choice;
mod hosts;
mod like;
mod setup;
mod status;
pub(super) mod system;
mod up;
pub(super) mod warnings;

use std::ffi::OsString;

pub(super) use choice::{LabChoice, Preset};
use clap::Subcommand;
pub(super) use like::LikeArgs;
pub(super) use system::{SystemArgs, load_for_check as load_system};
use up::Name;

use super::{
    ExitCode,
    cluster::{LabArgs, report},
    output::{print, print_lines, say},
};
use netsplit_lab::Lab;

/// Start, stop or enter a test cluster on this machine.
///
/// Three PostgreSQL nodes under Patroni (pg1, pg2, pg3), etcd (dcs), HAProxy (ha) and an observer (mon), each in a network
/// namespace of its own. With `--system FILE`, the nodes (n1, n2, …) run the servers of that file. `netsplit lab setup`
/// installs what they need. Other commands use the running lab as their cluster.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit lab setup
  netsplit lab up --timings fast
  netsplit lab up --system redis-sentinel --name redis
  netsplit lab status
  netsplit lab exec mon -- patronictl list
  netsplit lab down")]
pub(super) struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    Setup(setup::Args),
    Up(up::Args),
    Down(Down),
    Status(status::Args),
    Exec(Exec),
    Hosts(hosts::Args),
    /// Print the names of the labs that are up, one a line.
    #[command(after_help = "Examples:\n  netsplit lab list")]
    List,
}

/// Take a lab down: its processes, its network namespaces and its files.
///
/// It is not an error if there is none.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit lab down
  netsplit lab down --name two")]
struct Down {
    #[command(flatten)]
    lab: Name,
}

/// Run a command on one of the lab's machines.
///
/// It replaces netsplit, so its exit code is the command's. On a PostgreSQL node `psql` reaches the node's own server. In the lab of
/// a system, the command has the variables of the file's commands, such as `NETSPLIT_DIR`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Examples:\n  netsplit lab exec pg1 -- psql\n  netsplit lab exec mon -- patronictl list\n  netsplit lab exec ha -- ss -tn"
)]
struct Exec {
    #[command(flatten)]
    lab: LabArgs,
    /// The machine: pg1, pg2, pg3, dcs, ha or mon; in the lab of a system n1, n2, … or mon.
    node: String,
    /// The command and its arguments; `psql`, `patronictl` and `etcdctl` need none.
    #[arg(last = true, required = true, value_name = "CMD")]
    command: Vec<OsString>,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    match &args.verb {
        Verb::Setup(args) => setup::run(args),
        Verb::Up(args) => up::run(args),
        Verb::Down(args) => down(&args.lab),
        Verb::Status(args) => status::run(args),
        Verb::Exec(args) => exec(args),
        Verb::Hosts(args) => hosts::run(args),
        Verb::List => list(),
    }
}

fn down(args: &Name) -> miette::Result<ExitCode> {
    if Lab::remove(&args.name).map_err(report)? {
        say(&format!("lab `{}` is down", args.name));
    } else {
        say(&format!("there was no lab `{}`", args.name));
    }
    Ok(ExitCode::Success)
}

fn exec(args: &Exec) -> miette::Result<ExitCode> {
    let lab = args.lab.chosen().and_then(|name| Lab::open(&name)).map_err(report)?;
    let Some((program, rest)) = args.command.split_first() else { return Ok(ExitCode::Usage) };
    Err(report(lab.exec(&args.node, program, rest)))
}

fn list() -> miette::Result<ExitCode> {
    print_lines(netsplit_lab::list())?;
    Ok(ExitCode::Success)
}
