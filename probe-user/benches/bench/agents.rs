//! Measures a cut over many hosts: how long it takes, how far apart the hosts start it, and what it costs the controller.

use std::{
    env, fs,
    os::unix::fs::PermissionsExt,
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use netsplit_fleet::{Fleet, FleetMember, Remote};
use netsplit_protocol::{
    agent::{self, Agent, TO_THE_END},
    cut::{Cut, CutId, CutRequest, CutStatus},
    events::EventSink,
};
use netsplit_spec::{
    cluster::{SshHost, Target},
    policy::NodePlan,
};
use rustix::{
    process::{Signal, set_parent_process_death_signal},
    time::{ClockId, clock_gettime},
};

use crate::{
    Explain, Failure, harness,
    report::{Better, Goal, Measurement, Row},
    statistics::median,
};
use netsplit_protocol::agent::{CutNodes, WhenBusy};

const METHOD: &str = "Each host is an agent in network, mount and process namespaces of its own on this machine, started by the \
real code with a stand-in for ssh. The spread is from the last moment at which a kernel used the old rules to the first at which all used \
the new ones. The controller compares its clock with that of each host, as it does over a network. The true spread can be longer by up to \
twice the largest error of a clock. A commit includes the time for which it is armed ahead. Each number of hosts has a controller process \
of its own: its memory is the most that this process had resident. A far host's messages take 10 ms each way. All hosts share this \
machine's processors, and loading a datapath keeps one of them busy. Real hosts have their own.";

/// A script that stands in for ssh. It runs the command in new namespaces, as `ssh HOST COMMAND` runs it on a host. With
/// [`FAR`], the bench passes its messages on.
const SSH: &str = r#"#!/bin/sh
while [ "$1" != -- ]; do shift; done
HOME=$(dirname "$0")/$2; export HOME; mkdir -p "$HOME"
exec ${NETSPLIT_BENCH_FAR:+"$NETSPLIT_BENCH_FAR" --} unshare --net --pid --mount --fork --kill-child --mount-proc sh -c '
    mount -t bpf bpf /sys/fs/bpf; ip link set lo up; exec sh -c "$1"' sh "$3"
"#;

/// The variable with the bench's program, if the hosts are far away.
const FAR: &str = "NETSPLIT_BENCH_FAR";

/// The goal for three hosts on one machine, in microseconds. With more hosts, the goal is the largest error of a clock.
const SPREAD: f64 = 100.0;

/// Puts the stand-in for ssh into a folder, which has to come first in `PATH`.
pub(crate) fn install_ssh(folder: &Path) -> std::io::Result<()> {
    let file = folder.join("ssh");
    fs::write(&file, SSH)?;
    fs::set_permissions(file, fs::Permissions::from_mode(0o755))
}

pub(crate) fn measure(quick: bool) -> Result<(Measurement, Vec<Goal>), Failure> {
    let sizes: &[usize] = if quick { &[3] } else { &[3, 10, 30, 100] };
    let (mut rows, mut goals) = (Vec::new(), Vec::new());
    for &hosts in sizes {
        let measured = with_own_controller(hosts, false, quick)?;
        goals.extend(goal(hosts, &measured));
        rows.extend(rows_of(&measured, &format!("{hosts} hosts")));
    }
    let mut whole = Vec::new();
    for &hosts in if quick { &[3][..] } else { &[3, 30] } {
        let measured = with_own_controller(hosts, true, quick)?;
        whole.extend(median_of(&measured, PREPARE_CASE).zip(median_of(&measured, COMMIT_CASE)));
        rows.extend(rows_of(&measured, &format!("{hosts} far hosts")));
    }
    if let [few, many] = whole[..] {
        let (few, many) = (few.0 + few.1, many.0 + many.1);
        goals.push(Goal {
            what: "a cut of 30 far hosts is in force after at most twice the time of 3".to_owned(),
            figure: format!("{many:.0} ms against {few:.0} ms"),
            met: many <= 2.0 * few,
        });
    }
    let measurement = Measurement {
        name: "agents",
        title: "A cut over many hosts",
        unit: "as the case says",
        better: Better::Lower,
        method: METHOD,
        rows,
        missing: Vec::new(),
    };
    Ok((measurement, goals))
}

const PREPARE_CASE: &str = "prepare, ms";
const COMMIT_CASE: &str = "commit, ms";
const SPREAD_CASE: &str = "spread, µs";
const CLOCK_CASE: &str = "largest error of a clock, µs";

fn rows_of(measured: &[(String, Vec<f64>)], size: &str) -> Vec<Row> {
    measured.iter().filter_map(|(case, samples)| Row::of(case, "netsplit", size, samples)).collect()
}

fn median_of(measured: &[(String, Vec<f64>)], wanted: &str) -> Option<f64> {
    median(&measured.iter().find(|(case, _)| case == wanted)?.1)
}

/// Returns whether a cut of this many hosts starts on all of them soon enough, at the median.
fn goal(hosts: usize, measured: &[(String, Vec<f64>)]) -> Option<Goal> {
    let spread = median_of(measured, SPREAD_CASE)?;
    let (most, words) = if hosts == 3 {
        (SPREAD, "0.1 ms")
    } else {
        (median_of(measured, CLOCK_CASE)?, "the largest error of a clock")
    };
    Some(Goal {
        what: format!("a cut of {hosts} hosts starts on all of them within {words}"),
        figure: format!("{spread:.0} µs, of at most {most:.0} µs"),
        met: spread <= most,
    })
}

/// Runs [`control`] in a new process, because this one keeps memory of earlier measurements. Returns the samples of each case.
fn with_own_controller(hosts: usize, far: bool, quick: bool) -> Result<Vec<(String, Vec<f64>)>, Failure> {
    let bench = env::current_exe().explain("the program of the bench")?;
    let mut controller = Command::new(&bench);
    controller.envs(far.then_some((FAR, &bench)));
    controller.arg("--controller").arg(hosts.to_string()).args(quick.then_some("--quick"));
    let output = controller.stderr(Stdio::inherit()).output().explain("the controller")?;
    if !output.status.success() {
        return Err(Failure::new(format!("the controller of {hosts} hosts failed ({})", output.status)));
    }
    serde_json::from_slice(&output.stdout).explain("the figures of the controller")
}

/// Connects to this many hosts, then applies and reverts a cut of all of them in each round. Returns the samples of each case, as
/// JSON.
pub(crate) fn control(hosts: usize, quick: bool) -> Result<String, Failure> {
    // This process ends with the bench.
    set_parent_process_death_signal(Some(Signal::KILL)).explain("the signal at the end of the bench")?;
    let rounds = if quick { 2 } else { 10 };
    let names: Vec<_> =
        (1..=hosts).map(|number| SshHost { user: None, host: format!("host{number}"), port: None }).collect();
    let began = Instant::now();
    let connected = harness::at_once(&names, |host| Remote::connect(host, None, false, EventSink::discard()));
    let agents = connected.into_iter().collect::<Result<Vec<_>, _>>().explain("the agents")?;
    let connect = vec![milliseconds(began.elapsed())];
    let members =
        names.iter().zip(agents).map(|(host, agent)| FleetMember::on(host.clone(), agent)).collect();
    let fleet = Fleet::new(members, None, EventSink::discard());
    let fleet: &dyn Agent = &fleet;

    let (mut prepare, mut commit, mut work) = (Vec::new(), Vec::new(), Vec::new());
    let (mut spread, mut clock_error) = (Vec::new(), Vec::new());
    let microseconds = |us: Option<u64>| us.and_then(|us| u32::try_from(us).ok()).map(f64::from);
    for _ in 0..rounds {
        let node = |host: &SshHost| {
            let target = Target::Ssh(host.clone());
            NodePlan { node: host.to_string(), target, rules: vec![harness::rule()] }
        };
        let mut request: CutRequest = harness::request(Target::Local, Vec::new());
        request.plan.nodes = names.iter().map(node).collect();
        let (worked, began) = (processor_time(), Instant::now());
        let id: CutId = fleet
            .call(agent::Request::Prepare(Box::new(request), WhenBusy::Wait), TO_THE_END)
            .explain("prepare")?;
        prepare.push(milliseconds(began.elapsed()));
        let began = Instant::now();
        let cut: Cut = fleet.call(agent::Request::Commit(id), TO_THE_END).explain("commit")?;
        commit.push(milliseconds(began.elapsed()));
        work.push(milliseconds(processor_time().saturating_sub(worked)));
        spread.extend(microseconds(cut.within_us()));
        clock_error.extend(microseconds(cut.clock_error_us));
        let _: Vec<CutStatus> =
            fleet.call(agent::Request::Revert(cut.id, CutNodes::All), TO_THE_END).explain("revert")?;
    }
    let samples = [
        ("connect, ms", connect),
        (PREPARE_CASE, prepare),
        (COMMIT_CASE, commit),
        (SPREAD_CASE, spread),
        (CLOCK_CASE, clock_error),
        ("controller: processor time of a cut, ms", work),
        ("controller: peak memory, KiB", peak_memory().into_iter().collect()),
    ];
    serde_json::to_string(&samples).explain("the figures")
}

fn milliseconds(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}

/// Returns the processor time that this process has used.
fn processor_time() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    Duration::new(time.tv_sec.cast_unsigned(), u32::try_from(time.tv_nsec).unwrap_or_default())
}

/// Returns the most memory that this process had resident, in KiB (`proc_pid_status(5)`).
pub(crate) fn peak_memory() -> Option<f64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    peak.trim().strip_suffix(" kB")?.parse().ok()
}
