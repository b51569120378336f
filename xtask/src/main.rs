//! The commands for contributors. `cargo xtask --help` lists them.

mod advice;
mod bench;
mod build_ebpf;
mod command;
mod conda;
mod debian;
mod demo;
mod dist;
mod failure;
mod folder;
mod fuzz;
mod git;
mod install;
mod kernels;
mod lint;
mod manifest;
mod needs;
mod netsplit;
mod npm;
mod object;
mod pictures;
mod qemu;
mod reasons;
mod same_results;
mod setup;
mod simulate;
mod test;
mod torture;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use command::root;

/// The commands for contributors to netsplit.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask")]
struct Cli {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    Setup(setup::Args),
    Advice(advice::Args),
    BuildEbpf(build_ebpf::Args),
    Check(test::check::Args),
    Demo(demo::Args),
    Dist(dist::Args),
    Fuzz(fuzz::Args),
    Install(install::Args),
    Kernels(kernels::Args),
    Pictures(pictures::Args),
    Reasons(reasons::Args),
    SameResults(same_results::Args),
    Simulate(simulate::Args),
    Test(test::Args),
    Torture(torture::Args),
    Bench(bench::Args),
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    let done = command::catch_signals().and_then(|()| match &cli.verb {
        Verb::Setup(args) => setup::run(args),
        Verb::Advice(args) => advice::run(args),
        Verb::BuildEbpf(args) => build_ebpf::run(args),
        Verb::Check(args) => test::check::run(args),
        Verb::Demo(args) => demo::run(args),
        Verb::Dist(args) => dist::run(args),
        Verb::Fuzz(args) => fuzz::run(args),
        Verb::Install(args) => install::run(args),
        Verb::Kernels(args) => {
            // The guests then share their build with `test` and `check`.
            if command::output(command::cargo().args(["clippy", "--version"])).is_some() {
                command::lint_what_is_compiled();
            }
            kernels::run(args)
        }
        Verb::Pictures(args) => pictures::run(args),
        Verb::Reasons(args) => reasons::run(args),
        Verb::SameResults(args) => same_results::run(args),
        Verb::Simulate(args) => simulate::run(args),
        Verb::Test(args) => test::run(args),
        Verb::Torture(args) => torture::run(args),
        Verb::Bench(args) => bench::run(args),
    });
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("{failure}");
            failure.code()
        }
    }
}
