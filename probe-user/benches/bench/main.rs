//! `cargo xtask bench` measures what netsplit costs and what other tools cost, in one run.

mod against;
mod agents;
mod cuts;
mod datapaths;
mod failure;
mod far;
mod flood;
mod kernel;
mod load;
mod night;
mod observers;
mod packet;
mod reaction;
mod report;
mod sandbox;
mod statistics;
mod unconcerned;
mod world;
mod xdp_filter;

#[path = "../../tests/harness/mod.rs"]
mod harness;

use std::{
    env, fs,
    io::Write as _,
    path::PathBuf,
    process::{Command, ExitCode},
    time::Instant,
};

use clap::{Parser, ValueEnum};
use failure::{Explain, Failure};
use report::{Environment, Report};

/// What to measure, and how long.
#[derive(Debug, Parser)]
struct Args {
    /// Where `bench.json` and `bench.md` go.
    #[arg(long, value_name = "DIR", default_value = "target/bench")]
    out: PathBuf,
    /// A smoke run of a minute or so: fewer sizes and rounds, rough figures.
    #[arg(long)]
    quick: bool,
    /// Only these.
    #[arg(long, value_enum, num_args = 1..)]
    only: Vec<Name>,
    /// Instead of the usual measurements, compare packets and applies with those of this other `netsplit` program.
    #[arg(long, value_name = "PROGRAM")]
    against: Option<PathBuf>,
    /// Run as the controller of this many hosts and print the samples. The measurement of agents starts such processes.
    #[arg(long, hide = true, value_name = "HOSTS")]
    controller: Option<usize>,
    /// Run this command as if it were far away. The stand-in for ssh starts such processes.
    #[arg(last = true, hide = true)]
    far: Vec<String>,
    /// What `cargo bench` says to every bench.
    #[arg(long, hide = true)]
    bench: bool,
}

/// The measurements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Name {
    /// Nanoseconds a packet, of the programs alone.
    Packet,
    /// Packets a second over veth, past the same cuts by different hands.
    Flood,
    /// From the call of apply or revert to the first packet that notices.
    Reaction,
    /// Traffic that no rule concerns, with and without netsplit on its way.
    Unconcerned,
    /// How long a datapath takes to load, and how much memory it takes.
    Load,
    /// A cut over several hosts, and what it costs the controller.
    Agents,
    /// What observers and clients cost a cluster. It starts a lab, so a quick run leaves it out.
    Observers,
    /// What a simulated run of eight hours costs the controller. Its report stays in `night`.
    Night,
    /// The same for a recording.
    Recording,
    /// The start of a sandbox, and a change of its partition from Python.
    Sandbox,
}

fn main() -> ExitCode {
    let args = Args::parse();
    if let [program, arguments @ ..] = &args.far[..] {
        return far::run(program, arguments).map_or(ExitCode::FAILURE, ExitCode::from);
    }
    if let Some(hosts) = args.controller {
        return finish(agents::control(hosts, args.quick));
    }
    let Ok(ssh) = stand_in_for_ssh() else {
        eprintln!("bench: no folder for temporary files");
        return ExitCode::from(3);
    };
    if let Err(error) = world::enter_private() {
        eprintln!("bench: no mount namespace of its own ({error}): it needs root");
        return ExitCode::from(3);
    }
    let done = run(&args);
    drop(ssh);
    finish(done)
}

/// Prints the result, or why there is none.
fn finish(done: Result<String, Failure>) -> ExitCode {
    match done {
        Ok(text) => {
            // The reader may have closed the pipe.
            let _ = writeln!(std::io::stdout(), "{text}");
            ExitCode::SUCCESS
        }
        Err(failure) => {
            eprintln!("bench: {failure}");
            ExitCode::FAILURE
        }
    }
}

/// Makes this process use the stand-in for ssh, and the agent that was built with the bench.
fn stand_in_for_ssh() -> std::io::Result<tempfile::TempDir> {
    let folder = tempfile::tempdir()?;
    agents::install_ssh(folder.path())?;
    let path = env::var_os("PATH").unwrap_or_default();
    let path = env::join_paths(std::iter::once(folder.path().to_owned()).chain(env::split_paths(&path)));
    // SAFETY: this process has only one thread, so no other thread reads the environment meanwhile.
    unsafe {
        env::set_var("PATH", path.map_err(std::io::Error::other)?);
        env::set_var("NETSPLIT_AGENT", env!("CARGO_BIN_EXE_netsplit-agent"));
    }
    Ok(folder)
}

fn run(args: &Args) -> Result<String, Failure> {
    let mut environment = environment();
    let (mut measurements, mut goals, mut failed) = (Vec::new(), Vec::new(), Vec::new());
    if let Some(other) = &args.against {
        measurements.push(against::measure(other, args.quick)?);
    }
    let has_all = args.only.is_empty() && args.against.is_none();
    let is_usual = |name: &Name| has_all && !(args.quick && *name == Name::Observers);
    for name in Name::value_variants().iter().filter(|name| is_usual(name) || args.only.contains(name)) {
        let began = Instant::now();
        eprintln!("bench: {name:?} …");
        let measured = match name {
            Name::Packet => packet::measure(args.quick),
            Name::Flood => Ok(flood::measure(args.quick)),
            Name::Reaction => reaction::measure(args.quick),
            Name::Unconcerned => unconcerned::measure(args.quick),
            Name::Load => load::measure(args.quick),
            Name::Agents => agents::measure(args.quick),
            Name::Night => night::measure(&night::RUN, args.quick, &args.out),
            Name::Recording => night::measure(&night::RECORDING, args.quick, &args.out),
            Name::Sandbox => sandbox::measure(args.quick),
            Name::Observers => observers::measure(),
        };
        eprintln!("bench: {name:?} took {:.0} s", began.elapsed().as_secs_f64());
        match measured {
            Ok((measurement, reached)) => {
                measurements.push(measurement);
                goals.extend(reached);
            }
            Err(failure) => failed.push(format!("{name:?}: {failure}")),
        }
    }
    environment.load = load();
    let report = Report { schema: Report::SCHEMA, quick: args.quick, environment, goals, measurements };
    let table = report::write(&report, &args.out)?;
    // The bench fails only now, so that the report contains the figures of the other measurements.
    if failed.is_empty() { Ok(table) } else { Err(Failure::new(failed.join("; "))) }
}

fn environment() -> Environment {
    let cpus = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpus.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    // Some programs print their version and then fail, so the exit code is ignored.
    let version = |(program, arguments): (&str, &[&str])| {
        let output = Command::new(program).args(arguments).output().ok()?;
        String::from_utf8_lossy(&output.stdout).lines().next().map(str::to_owned)
    };
    let others =
        [("iptables", &["--version"][..]), ("nft", &["--version"]), ("xdp-filter", &["load", "--version"])];
    Environment {
        began: jiff::Timestamp::now(),
        kernel: fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default().trim().to_owned(),
        processor: model.map_or("unknown", |(_, model)| model).to_owned(),
        processors: std::thread::available_parallelism().map_or(0, Into::into),
        load: 0.0,
        versions: others.into_iter().filter_map(version).collect(),
    }
}

/// Returns the load average of the last minute (`proc_loadavg(5)`).
fn load() -> f64 {
    let text = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    text.split_whitespace().next().and_then(|first| first.parse().ok()).unwrap_or(0.0)
}
