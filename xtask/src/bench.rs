//! `cargo xtask bench`.

use std::path::PathBuf;

use crate::{command, failure::Failure, needs::Group, setup};

/// Measure the cost of netsplit and of other tools. Nothing is left behind.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The folder for `bench.json` and `bench.md`, instead of `target/bench`.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Only check that the bench works. This takes about a minute, and the figures are rough.
    #[arg(long)]
    quick: bool,
    /// Only these measurements. A wrong name prints the list of all.
    #[arg(long, value_name = "NAME", num_args = 1..)]
    only: Vec<String>,
    /// Compare packets and applies with those of another `netsplit` program, such as that of an earlier commit.
    #[arg(long, value_name = "PROGRAM")]
    against: Option<PathBuf>,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    if !command::is_root() {
        return Err(Failure::HostCannot(format!(
            "the bench creates network namespaces and loads eBPF programs: run it {}",
            command::AS_ROOT
        )));
    }
    setup::ensure(if args.quick { &[Group::Bench] } else { &[Group::Bench, Group::Servers] })?;
    let out = args.out.clone().unwrap_or_else(|| crate::root().join("target/bench"));
    // The bench runs in another folder, so it needs the absolute path.
    let out = std::path::absolute(&out).map_err(Failure::io("cannot find the folder for the results"))?;
    let mut bench = command::cargo();
    bench.args([
        "bench",
        "--quiet",
        "--package",
        "probe-user",
        "--features",
        "kernel-tests",
        "--bench",
        "bench",
    ]);
    bench.arg("--").arg("--out").arg(&out);
    if args.quick {
        bench.arg("--quick");
    }
    if !args.only.is_empty() {
        bench.arg("--only").args(&args.only);
    }
    if let Some(other) = &args.against {
        bench
            .arg("--against")
            .arg(other.canonicalize().map_err(Failure::io("cannot find the other program"))?);
    }
    eprintln!(
        "building netsplit and the bench with optimisations; the first time, this takes some minutes …"
    );
    command::run(&mut bench)?;
    eprintln!("written: {}/bench.{{json,md}}", out.display());
    Ok(())
}
