//! `cargo xtask demo`.

use std::{
    collections::BTreeSet,
    env, fs,
    panic::resume_unwind,
    path::PathBuf,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;

use crate::{command, failure::Failure, install, needs::Group, netsplit, setup};

/// Run the README's example: cut port 8008 of a real primary, and watch what the cluster does. The lab is always removed afterwards.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {}

/// The arguments of the README's command.
const EXAMPLE: [&str; 4] = ["run", "policies/cuts/primary-8008-drop.toml", "--lab", "fast"];

/// netsplit's exit code for a run that is not acceptable.
const NOT_ACCEPTABLE: u8 = 1;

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

    let outage_s = show()?;
    eprintln!(
        "
── The demo has worked.
NOT ACCEPTABLE is netsplit's verdict on the cluster, and the harm that it has found: without port 8008 of the primary,
there was no failover, and clients could not write for {outage_s:.1} s, until netsplit ended the cut."
    );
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

/// Runs the example, and returns the seconds of its outage. Fails unless its result has that harm.
fn show() -> Result<f64, Failure> {
    let what =
        "a PostgreSQL cluster under Patroni starts in network namespaces, and the primary's port 8008 is cut";
    say(2, what, "about a minute", &format!("netsplit {}", EXAMPLE.join(" ")));
    let earlier = runs();
    match command::run(netsplit::call()?.args(EXAMPLE)) {
        Ok(()) | Err(Failure::Ended { code: NOT_ACCEPTABLE, .. }) => {}
        Err(failure) => return Err(failure),
    }
    let Some(file) = runs().difference(&earlier).last().map(|run| run.join("result.json")) else {
        return Err(Failure::Failed(
            "the demo has failed: netsplit left no new directory in `runs`".to_owned(),
        ));
    };
    let text = fs::read_to_string(&file).map_err(Failure::io(format!("cannot read {}", file.display())))?;
    let result = serde_json::from_str(&text).unwrap_or_default();
    outage_without_failover(&result).ok_or_else(|| {
        Failure::Failed(format!(
            "the demo has failed: {} lacks the outage that the README shows",
            file.display()
        ))
    })
}

/// Returns the directories of the checkout's runs.
fn runs() -> BTreeSet<PathBuf> {
    let entries = fs::read_dir(crate::root().join("runs")).into_iter().flatten();
    entries.flatten().map(|entry| entry.path()).collect()
}

/// Returns the length of an outage that is not acceptable, that no failover has ended, and that lasted until the revert.
fn outage_without_failover(result: &Value) -> Option<f64> {
    let outage = &result["figures"]["outage"];
    let is_the_harm = result["verdict"] == "not-acceptable"
        && outage["accepted"] == "no"
        && result["figures"]["outage_end"]["by"] == "revert"
        && result["metrics"]["new_leader_s"].is_null();
    if is_the_harm { outage["value"].as_f64() } else { None }
}

/// Prints what comes next, how long it takes, and the command that does the same by hand.
fn say(part: u8, what: &str, time: &str, by_hand: &str) {
    eprintln!("\n── {part}/2  {what} ({time})\n        {by_hand}");
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_readme_has_the_command_and_the_rule_of_the_demo() {
        let read = |file| fs::read_to_string(crate::root().join(file)).unwrap();
        let (readme, policy) = (read("README.md"), read(EXAMPLE[1]));
        assert!(readme.contains(&format!("$ netsplit {}\n", EXAMPLE.join(" "))));
        let shown =
            readme.split("```toml").nth(1).unwrap().split_once('\n').unwrap().1.split("```").next().unwrap();
        let [shown, policy] = [shown, &policy].map(|text| text.parse::<toml::Table>().unwrap());
        // The README leaves out the keys that have their defaults.
        for (key, value) in shown["rule"][0].as_table().unwrap() {
            assert_eq!(&policy["rule"][0][key], value, "{key}");
        }
    }

    #[test]
    fn only_an_outage_that_the_revert_ended_is_the_harm_of_the_demo() {
        let result = |verdict, by, new_leader_s: Option<f64>| {
            let figures = json!({"outage": {"value": 30.0, "accepted": "no"}, "outage_end": {"by": by}});
            json!({"verdict": verdict, "figures": figures, "metrics": {"new_leader_s": new_leader_s}})
        };
        assert_eq!(outage_without_failover(&result("not-acceptable", "revert", None)), Some(30.0));
        for other in [
            result("invalid", "revert", None),
            result("not-acceptable", "cluster", None),
            result("not-acceptable", "revert", Some(22.0)),
            Value::Null,
        ] {
            assert_eq!(outage_without_failover(&other), None, "{other}");
        }
    }
}
