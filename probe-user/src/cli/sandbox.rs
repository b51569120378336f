//! `netsplit sandbox`, and what the other verbs do in one.

use std::{
    env, ffi::OsString, fs, os::unix::process::CommandExt, path::Path, process::Command, time::Duration,
};

use miette::{IntoDiagnostic, WrapErr};
use serde::de::IgnoredAny;

use super::{ExitCode, child, output::say};
use crate::{
    agents::{refused, this_machine},
    error::HostCannot,
};
use netsplit_base::clock::wait_until;
use netsplit_host::{arguments, isolation, pids};
use netsplit_protocol::cut::CutId;
use netsplit_sandbox::{Described, SandboxClient, SandboxRequest, SandboxServer};
use netsplit_spec::{cluster::Inventory, policy::Policy};

/// How long a cut waits for nodes that are starting.
const LONGEST_START: Duration = Duration::from_secs(30);

/// Let a test partition its own processes on 127.0.0.1, without root.
///
/// It runs a command in a private network. In there, `netsplit node` starts programs as nodes. They keep 127.0.0.1 and their ports. `apply`, `status`, `revert` and `explain`
/// take these nodes as their cluster, and see only this sandbox. Root's cuts use eBPF, and those of other users nftables.
///
/// The command keeps your user, folder, variables and terminal, and reaches no network outside. When it ends, all other processes of
/// the sandbox are killed, and nothing is left. The exit code is the command's.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit sandbox -- bash
  netsplit sandbox -- pytest
  netsplit sandbox -- ./test-partitions.sh")]
pub(super) struct Args {
    /// The command, such as a shell or a test runner
    #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
    command: Vec<OsString>,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let Some(mut command) = child::command(&args.command, "started")? else { return Ok(ExitCode::Usage) };
    isolate()?;
    let server = SandboxServer::open().map_err(refused)?;
    let cannot_start = |error| HostCannot::new(error, None);
    isolation::start_in_background(move || server.serve(this_machine)).map_err(cannot_start)?;
    isolation::continue_as_child().map_err(cannot_start)?;
    become_program(command.env(isolation::SANDBOX_VARIABLE, SandboxServer::socket()))
}

/// Returns in the first process of new namespaces.
pub(super) fn isolate() -> miette::Result<()> {
    isolation::enter().map_err(|error| {
        let fix = error.fix().map(str::to_owned);
        HostCannot::new(error, fix).into()
    })
}

/// Returns only if the program cannot start.
pub(super) fn become_program(command: &mut Command) -> miette::Result<ExitCode> {
    let error = command.exec();
    Err(error)
        .into_diagnostic()
        .wrap_err_with(|| format!("`{}` cannot start", command.get_program().display()))
}

/// Returns the nodes of the sandbox, or `None` if it has none, and the policy needs none.
pub(super) fn inventory(file: &Path, policy: &Policy) -> miette::Result<Option<Inventory>> {
    miette::ensure!(
        !policy.needs_roles(),
        help = "write a node's name in place of the role, as in `--topology isolate a --action drop`",
        "the policy names a role, such as `@leader`, but the nodes of a sandbox have none"
    );
    wait_until(LONGEST_START, Duration::from_millis(5), || !is_a_node_starting());
    if file.exists() {
        return Ok(Some(Inventory::load(file)?));
    }
    miette::ensure!(
        !policy.needs_cluster(),
        help = "start the nodes first, as in `netsplit node a --ports 7001 -- PROGRAM &`, and wait until they answer",
        "the sandbox has no node yet"
    );
    Ok(None)
}

/// Returns whether a `netsplit node` has not started its program yet. A script may cut right after `netsplit node … &`, and a topology must
/// not leave that node out.
fn is_a_node_starting() -> bool {
    let own = env::current_exe().ok();
    let is_node = |pid: u32| {
        arguments(pid).iter().skip(1).find(|word| !word.starts_with('-')).is_some_and(|verb| verb == "node")
    };
    pids().any(|pid| fs::read_link(format!("/proc/{pid}/exe")).ok() == own && is_node(pid))
}

/// Tells the sandbox if a cut is meant for all its nodes, so that no new node gets around it.
pub(super) fn note_cut(policy: &Policy, cut: &CutId) -> miette::Result<()> {
    let Some(sandbox) = SandboxClient::of_this_process().filter(|_| policy.covers_all_nodes()) else {
        return Ok(());
    };
    sandbox
        .send::<IgnoredAny>(&SandboxRequest::CoversAllNodes { cut: cut.clone() })
        .map(drop)
        .map_err(refused)
}

/// In a sandbox, names each server that the other nodes do not reach.
pub(super) fn say_unreachable_servers() -> miette::Result<()> {
    let Some(sandbox) = SandboxClient::of_this_process() else { return Ok(()) };
    let described: Described = sandbox.send(&SandboxRequest::Describe).map_err(refused)?;
    for node in &described.nodes {
        for server in &node.unreachable {
            say(&format!("{}: {}", node.name, server.message));
        }
    }
    Ok(())
}
