//! The command line: one file for each verb.
//!
//! Data goes to stdout, messages go to stderr; scripts read the [`ExitCode`].

mod apply;
mod check;
mod child;
mod client;
mod cluster;
mod compare;
mod completions;
mod consent;
mod discover;
mod doctor;
mod examples;
mod exit;
mod explain;
mod help;
mod hidden;
mod hunt;
mod interrupt;
mod lab;
mod log;
mod logs;
mod man;
mod map;
mod node;
mod output;
mod paths;
mod planned;
mod pods;
mod protect;
mod report;
mod revert;
mod run;
mod sandbox;
mod schema;
mod status;
mod tune;
mod typed;
mod watch;
mod wrap;

use std::{env, ffi::OsString, io, process};

use clap::{Parser, Subcommand};

use netsplit_base::visible::visible;
use netsplit_cut::backend::datapath;
use netsplit_spec::secrets::KNOWN;

pub use examples::say_where_examples_are;
pub use exit::ExitCode;
pub use log::log_filter;
pub use output::say_error;

/// Tests how a cluster survives network partitions: downtime (RTO), lost writes (RPO) and split brain.
///
/// netsplit drops, rejects or resets packets in the kernel, for a limited time: that is a cut. A policy is a file that says which
/// packets. An inventory is a file that describes your cluster. A lab is a test cluster on this machine.
#[derive(Debug, Parser)]
#[command(name = "netsplit", version, propagate_version = true)]
#[command(after_help = "Examples:
  netsplit examples policies
  netsplit lab setup
  netsplit run policies/cuts/primary-5432-drop.toml --lab fast
  netsplit discover ssh:db1
  netsplit paths --cluster inventory.toml
  netsplit apply --ports 5432 --action drop --for 30s
  netsplit revert --all

Exit codes:
  0    netsplit saw all that the command asks about, and it is good
  1    something is not as expected, is not acceptable, or would break a failover
  2    bad usage or a bad file
  3    netsplit could not see it, a host cannot do it, or a run could not begin or be completed
  4    the fault was not as written: a rule hit no traffic, or a cut leaked or ended too early
  130  interrupted, and reverted; or you did not answer `yes`

`netsplit VERB --help` explains each verb, with examples. The manual begins with a tutorial.
It is in the folder docs of the source, and a package has it in /usr/share/doc/netsplit.")]
pub struct Cli {
    /// Print more; give it twice to print everything.
    #[arg(short, long, global = true, action = clap::ArgAction::Count)]
    pub verbose: u8,
    #[command(flatten)]
    pods: pods::PodArgs,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    Run(run::Args),
    Paths(paths::Args),
    Map(map::Args),
    Compare(compare::Args),
    Hunt(hunt::Args),
    Tune(tune::Args),
    Apply(Box<apply::Args>),
    Status(status::Args),
    Revert(revert::Args),
    Sandbox(sandbox::Args),
    Node(node::Args),
    Client(client::Args),
    Watch(watch::Args),
    Report(report::Args),
    Explain(explain::Args),
    Check(check::Args),
    Discover(discover::Args),
    Doctor(doctor::Args),
    Lab(lab::Args),
    Examples(examples::Args),
    Schema(schema::Args),
    Man(man::Args),
    Completions(completions::Args),
    /// Hold the packets of rules that delay. `netsplit apply` starts it, and tells it what to do.
    #[command(hide = true)]
    Hold,
    /// Keep a link down, and bring it up again. The step `link` starts it, and tells it what to do.
    #[command(hide = true)]
    KeepLink,
    /// Run one case. `netsplit client` starts it, and tells it what to do.
    #[command(hide = true)]
    ClientCase,
}

impl Cli {
    /// Reads the command line. Ends the process if the operator asks for help, or if the arguments are invalid.
    pub fn read() -> Self {
        let text = |word: OsString| word.to_string_lossy().into_owned();
        let arguments: Vec<_> = env::args_os().map(text).collect();
        let variables = env::vars_os().map(|(name, value)| (text(name), text(value)));
        KNOWN.learn(|secrets| secrets.add_invocation(&arguments, variables));
        typed::parse(env::args_os()).unwrap_or_else(|error| {
            // clap repeats arguments as they are, escape sequences included.
            let shown = env::args_os().map(|word| visible(&word.to_string_lossy()).into_owned());
            let error = typed::parse(shown.map(Into::into)).err().unwrap_or(error);
            let said = error.to_string();
            if error.use_stderr() && KNOWN.now().in_message(&said) != said {
                output::say(said.trim_end());
                process::exit(error.exit_code());
            }
            error.exit()
        })
    }

    pub fn run(self) -> miette::Result<ExitCode> {
        self.pods.install();
        match self.verb {
            Verb::Client(args) => client::run(&args),
            Verb::ClientCase => {
                Ok(crate::client::inside::serve().map_or(ExitCode::HostCannot, |()| ExitCode::Success))
            }
            Verb::Sandbox(args) => sandbox::run(&args),
            Verb::Node(args) => node::run(&args),
            Verb::Check(args) => check::run(&args),
            Verb::Explain(args) => explain::run(&args),
            Verb::Apply(args) => apply::run(&args),
            Verb::Revert(args) => revert::run(&args),
            Verb::Status(args) => status::run(&args, self.verbose > 0),
            Verb::Run(args) => run::run(&args, self.verbose),
            Verb::Compare(args) => compare::run(&args, self.verbose > 0),
            Verb::Tune(args) => tune::run(&args, self.verbose > 0),
            Verb::Map(args) => map::run(&args, self.verbose > 0),
            Verb::Hunt(args) => hunt::run(&args, self.verbose > 0),
            Verb::Watch(args) => watch::run(&args, self.verbose > 0),
            Verb::Report(args) => report::run(&args),
            Verb::Lab(args) => lab::run(&args),
            Verb::Discover(args) => discover::run(&args),
            Verb::Paths(args) => paths::run(&args, self.verbose),
            Verb::Doctor(args) => doctor::run(&args, self.verbose > 0),
            Verb::Examples(args) => examples::run(&args),
            Verb::Schema(args) => schema::run(&args),
            Verb::Man(args) => man::run(&args, help::command()),
            Verb::Completions(args) => completions::run(&args, &mut help::command()),
            Verb::KeepLink => {
                Ok(netsplit_node::act::keep_link().map_or(ExitCode::HostCannot, |()| ExitCode::Success))
            }
            Verb::Hold => match datapath::serve(io::stdin().lock(), io::stdout().lock()) {
                Ok(()) => Ok(ExitCode::Success),
                // The process that started this one has already received the error.
                Err(_) => Ok(ExitCode::HostCannot),
            },
        }
    }
}
