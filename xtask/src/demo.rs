//! `cargo xtask demo`.

use std::process::Stdio;

use crate::{command, failure::Failure, needs::Group, netsplit, setup};

/// Cut a real primary's PostgreSQL port, and watch the cluster fail over. The lab is always removed
/// afterwards.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {}

/// The name of the demo's own lab. Other labs are left alone.
const LAB: &str = "demo";

const SCENARIO: &str = "policies/scenarios/primary-5432-drop.toml";

pub(crate) fn run(_args: &Args) -> Result<(), Failure> {
    if !command::is_root() {
        return Err(Failure::HostCannot(format!(
            "the demo creates network namespaces and loads eBPF programs: run it {}, or in a virtual machine",
            command::AS_ROOT
        )));
    }
    setup::ensure(&[Group::Demo])?;
    eprintln!("building netsplit, as target/debug/netsplit …");
    netsplit::build()?;

    // An earlier demo may have been killed.
    command::run_quietly(netsplit::call()?.args(["lab", "down", "--name", LAB]))?;
    let shown = show();
    say("3/3", "the cluster is removed", "lab down");
    let down = command::tidy(netsplit::call()?.args(["lab", "down", "--name", LAB]));
    shown.and(down)
}

fn show() -> Result<(), Failure> {
    say("1/3", "a PostgreSQL cluster under Patroni, in network namespaces", "lab up --timings fast");
    command::run(
        netsplit::call()?.args(["lab", "up", "--timings", "fast", "--name", LAB]).stdout(Stdio::null()),
    )?;
    let inventory = format!("/var/lib/netsplit/lab/{LAB}/inventory.toml");
    say("2/3", "the primary's port 5432 is cut; this takes about two minutes", &format!("run {SCENARIO}"));
    command::run(netsplit::call()?.args(["run", SCENARIO, "--cluster", &inventory]))
}

/// Prints what comes next, and the command that does the same by hand.
fn say(part: &str, what: &str, by_hand: &str) {
    eprintln!("\n── {part}  {what}\n         netsplit {by_hand}");
}
