//! `cargo xtask simulate`: runs the simulator with many seeds, or shows one.

use crate::{command, failure::Failure};

/// Run the real runner and judge against simulated clusters, and compare each statement with the truth.
///
/// It needs no root and no servers. It uses an optimised build, and all cores.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The number of seeds, from 0 on
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// Run only this seed, and print its scenario, its truth, its disturbances and each contradiction
    #[arg(long, conflicts_with = "seeds")]
    seed: Option<u64>,
    /// Print the record of that seed, too
    #[arg(long, requires = "seed")]
    events: bool,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let (option, number) = match args.seed {
        Some(seed) if args.events => ("--events", seed),
        Some(seed) => ("--seed", seed),
        None => ("--seeds", args.seeds),
    };
    let mut cargo = command::cargo();
    cargo.args(["run", "--profile", "simulate", "--package", "netsplit-simulator", "--", option]);
    command::run(cargo.arg(number.to_string()))
}
