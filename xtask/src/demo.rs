//! `cargo xtask demo`.

use std::{
    env,
    panic::resume_unwind,
    process::Stdio,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use crate::{command, failure::Failure, install, needs::Group, netsplit, setup};

/// Cut a real primary's PostgreSQL port, and watch the cluster fail over. The lab is always removed
/// afterwards.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {}

/// The name of the demo's own lab. Other labs are left alone.
const LAB: &str = "demo";

const SCENARIO: &str = "policies/scenarios/primary-5432-drop.toml";

/// How often the demo says that the build goes on.
const BEAT: Duration = Duration::from_secs(30);

pub(crate) fn run(_args: &Args) -> Result<(), Failure> {
    if !command::is_root() {
        return Err(Failure::HostCannot(format!(
            "the demo creates network namespaces and loads eBPF programs: run it {}, or in a virtual machine",
            command::AS_ROOT
        )));
    }
    say(
        1,
        "netsplit is built, and the servers are installed meanwhile",
        "the first time, up to eight minutes on two slow cores",
        "cargo build --bin netsplit; target/debug/netsplit lab setup",
    );
    prepare()?;

    // An earlier demo may have been killed.
    command::run_quietly(netsplit::call()?.args(["lab", "down", "--name", LAB]))?;
    let shown = show();
    say(4, "the cluster is removed", "a second", "netsplit lab down");
    let down = command::tidy(netsplit::call()?.args(["lab", "down", "--name", LAB]));
    shown.and(down)?;
    eprintln!("{}", next_steps(env::var_os("SUDO_USER").is_some()));
    Ok(())
}

/// Returns the demo's last lines. A user who has started the demo by `sudo` needs that again.
fn next_steps(has_used_sudo: bool) -> String {
    let (sudo_for_cargo, sudo) =
        if has_used_sudo { ("sudo -E env \"PATH=$PATH\" ", "sudo ") } else { ("", "") };
    format!(
        "
── next
Install the demo's own build, stripped, with its agent (some seconds):
        {sudo_for_cargo}cargo xtask install
Then run a whole HA procedure (about 15 minutes), or find your own cluster from one of its nodes:
        {sudo}netsplit run policies/patroni-ha --lab fast
        netsplit discover ssh:HOST
{}",
        install::OPTIMISED
    )
}

/// Installs the servers beside the build. Set-up mostly waits for the network and the disk.
fn prepare() -> Result<(), Failure> {
    thread::scope(|scope| {
        // A failed build does not end set-up, because an interrupted apt can leave packages half installed.
        let installing = scope.spawn(|| install().inspect_err(|_| command::ask_to_end()));
        let built = build();
        Failure::first([built, installing.join().unwrap_or_else(|panic| resume_unwind(panic))])
    })
}

fn install() -> Result<(), Failure> {
    setup::ensure(&[Group::Demo])?;
    // The demo does not need the older Patroni, which may not suit this machine's Python.
    match setup::ensure(&[Group::Procedure]) {
        Err(Failure::Interrupted) => return Err(Failure::Interrupted),
        Err(failure) => eprintln!(
            "{failure}\nthe demo goes on without that; `netsplit run policies/patroni-ha` will name the row that needs it"
        ),
        Ok(()) => {}
    }
    Ok(())
}

/// Builds netsplit, and shows that the build goes on. cargo's own lines would push the demo's off the screen.
fn build() -> Result<(), Failure> {
    let began = Instant::now();
    let (building, ended) = mpsc::channel::<()>();
    thread::scope(|scope| {
        scope.spawn(move || {
            while ended.recv_timeout(BEAT) == Err(RecvTimeoutError::Timeout) {
                eprintln!("still building, after {} s", began.elapsed().as_secs());
            }
        });
        let built = netsplit::build_quickly();
        drop(building);
        built
    })?;
    eprintln!("target/debug/netsplit is built, after {} s", began.elapsed().as_secs());
    Ok(())
}

fn show() -> Result<(), Failure> {
    say(
        2,
        "a PostgreSQL cluster under Patroni starts, in network namespaces",
        "about ten seconds",
        "netsplit lab up --timings fast",
    );
    command::run(
        netsplit::call()?.args(["lab", "up", "--timings", "fast", "--name", LAB]).stdout(Stdio::null()),
    )?;
    let inventory = format!("/var/lib/netsplit/lab/{LAB}/inventory.toml");
    say(3, "the primary's port 5432 is cut", "about two minutes", &format!("netsplit run {SCENARIO}"));
    command::run(netsplit::call()?.args(["run", SCENARIO, "--cluster", &inventory]))
}

/// Prints what comes next, how long it takes, and the command that does the same by hand.
fn say(part: u8, what: &str, time: &str, by_hand: &str) {
    eprintln!("\n── {part}/4  {what} ({time})\n        {by_hand}");
}
