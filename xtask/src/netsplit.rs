//! Builds and calls the netsplit of this checkout.

use std::{env, process::Command};

use crate::{command, failure::Failure};

/// Builds netsplit in the least time: without optimisation, debug information or the files for an incremental build.
pub(crate) fn build_quickly() -> Result<(), Failure> {
    command::run(build().envs([("CARGO_INCREMENTAL", "0"), ("CARGO_PROFILE_DEV_DEBUG", "false")]))
}

/// Builds netsplit with the optimised crates of the tests, so that it can watch several labs at once.
pub(crate) fn build_as_for_tests() -> Result<(), Failure> {
    command::run(build().args(["--profile", "test"]))
}

/// Returns the command that builds netsplit into the folder of this program. It chooses by `--bin`, as `cargo xtask` does. With
/// `--package`, the dependencies of both would get other features, and be built again.
fn build() -> Command {
    let mut cargo = command::cargo();
    cargo.args(["build", "--quiet", "--bin", "netsplit"]);
    cargo
}

/// Returns a command that calls netsplit in the root folder of the checkout.
pub(crate) fn call() -> Result<Command, Failure> {
    let this = env::current_exe().map_err(Failure::io("cannot find the folder of this program"))?;
    let mut command = Command::new(this.with_file_name("netsplit"));
    command.current_dir(crate::root());
    Ok(command)
}
