//! `netsplit lab up`.

use std::{
    ops::ControlFlow,
    time::{Duration, Instant},
};

use miette::IntoDiagnostic;

use super::{ExitCode, LabChoice, LikeArgs, Preset, SystemArgs, print, report, say};
use crate::cli::{interrupt::Interrupt, run::ProgressOutput};
use netsplit_lab::{EtcdMembers, Lab, LabError, LabName, LabProgress, Settings};
use netsplit_spec::cluster::LocalConnection;

/// Start PostgreSQL nodes under Patroni, etcd and HAProxy, each in its own network namespace.
///
/// Returns when the cluster is healthy, some ten seconds later, and prints the leader and the inventory. The lab stays
/// until `netsplit lab down`. With `--system`, it starts the servers of that file instead.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit lab up
  netsplit lab up --timings fast --local socket
  netsplit lab up --name two --etcd 3
  netsplit lab up --nodes 5 --set cluster.round_trip=20ms
  netsplit lab up --sites 3 --round-trip 20ms
  netsplit lab up --like inventory.toml
  netsplit lab up --watchdog --patroni 3.0.2
  netsplit lab up --set synchronous_mode=true --tag pg3.nofailover=true
  netsplit lab up --system redis-sentinel --nodes 5 --set MIN_REPLICAS=1
  netsplit lab up --system policies/systems/etcd.toml")]
#[command(mut_arg("system", |system| system.conflicts_with_all(["tags", "like"])))]
pub(super) struct Args {
    #[command(flatten)]
    lab: Name,
    #[command(flatten)]
    system: SystemArgs,
    #[command(flatten)]
    like: LikeArgs,
    /// Patroni's timings, and HAProxy's checks.
    #[arg(long, value_enum, default_value = "default", conflicts_with_all = ["system", "like"])]
    timings: Preset,
    /// How Patroni reaches its own PostgreSQL; this decides whether a cut of port 5432 loses the leader. If not given, tcp.
    #[arg(long, value_enum, conflicts_with = "system")]
    local: Option<LocalConnection>,
    /// etcd members: one on a machine of its own, which is the default, or three beside PostgreSQL.
    #[arg(long, value_enum, conflicts_with = "system")]
    etcd: Option<EtcdMembers>,
    /// Reset a node whose leading Patroni hangs, as a hardware watchdog does.
    #[arg(long, conflicts_with = "system")]
    watchdog: bool,
    #[command(flatten)]
    settings: Settings,
    /// Patroni's version, as installed under /var/lib/netsplit/patroni; if not given, the newest that `netsplit lab setup` installs.
    #[arg(long, value_name = "VERSION", conflicts_with = "system")]
    patroni: Option<String>,
}

/// A lab to make, or to take down.
#[derive(Debug, clap::Args)]
pub(super) struct Name {
    /// The lab's name. Labs with different names do not touch each other.
    #[arg(long, default_value_t, value_name = "NAME")]
    pub(super) name: LabName,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let interrupt = Interrupt::catch().into_diagnostic()?;
    let settings =
        Settings { dynamic: args.system.with_sites(&args.settings.dynamic)?, ..args.settings.clone() };
    let choice = LabChoice {
        preset: Some(args.timings),
        twin: args.like.twin()?,
        system: args.system.options(&settings.dynamic)?,
        nodes: args.system.nodes,
        local: args.local,
        patroni: args.patroni.clone(),
        watchdog: args.watchdog,
        etcd: args.etcd,
        settings,
    };
    let options = choice.options(args.lab.name.clone())?;
    super::warnings::warn_of_settings(&options);
    let output = ProgressOutput::begin("{spinner} {msg} {elapsed:.dim}", None);
    let mut stages = Stages { started: Instant::now(), output, last: None };
    let made = Lab::up(&options, &mut |progress| {
        stages.show(progress);
        if interrupt.came() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    stages.end(made.is_ok());
    let lab = match made {
        Ok(lab) => lab,
        Err(error @ LabError::Interrupted) => {
            say(&error.to_string());
            return Ok(ExitCode::Interrupted);
        }
        Err(error) => return Err(report(error)),
    };
    let leader = lab.status().ok().and_then(|status| status.leader);
    let name = if args.lab.name.is_default() { String::new() } else { format!(" --name {}", args.lab.name) };
    say(&match options.system {
        Some(_) => format!("look: netsplit lab status{name}"),
        None => format!("look: netsplit lab exec{name} mon -- patronictl list"),
    });
    say(&format!("end:  netsplit lab down{name}"));
    print(&format!(
        "leader    {}\ninventory {}\n",
        leader.as_deref().unwrap_or("-"),
        lab.layout().inventory().display()
    ))?;
    Ok(ExitCode::Success)
}

/// The lab's progress on stderr: a spinner on a terminal, or one line for each stage in a log.
struct Stages {
    started: Instant,
    output: ProgressOutput,
    last: Option<LabProgress>,
}

impl Stages {
    fn show(&mut self, progress: LabProgress) {
        if self.last.map(|last| last.stage) != Some(progress.stage) {
            self.done(progress.elapsed);
            self.output.message(&format!("waiting for {}", progress.stage));
            self.last = Some(progress);
        }
    }

    /// Prints the stage that has just ended, with the time since the start.
    fn done(&self, elapsed: Duration) {
        if let Some(LabProgress { stage, .. }) = self.last {
            self.output.say(&format!("{:5.1} s  {stage}", elapsed.as_secs_f64()));
        }
    }

    /// Prints the last stage if the lab is up, and removes the spinner.
    fn end(self, well: bool) {
        if well {
            self.done(self.started.elapsed());
        }
    }
}
