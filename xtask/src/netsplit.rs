//! Builds and calls the netsplit of this checkout.

use std::{env, path::PathBuf, process::Command};

use crate::{command, failure::Failure};

pub(crate) const PROGRAMS: [&str; 2] = ["netsplit", "netsplit-agent"];

/// Builds netsplit in the least time: without the files for an incremental build.
pub(crate) fn build_quickly() -> Result<(), Failure> {
    command::run(build().env("CARGO_INCREMENTAL", "0"))
}

/// Builds netsplit with the optimised crates of the tests, so that it can watch several labs at once.
pub(crate) fn build_as_for_tests() -> Result<(), Failure> {
    command::run(build().args(["--profile", "test"]))
}

/// Returns the command that builds netsplit into the folder of this program. It chooses by `--bin`, as `cargo xtask` does. With
/// `--package`, the dependencies of both would get other features, and be built again.
fn build() -> Command {
    let mut cargo = command::cargo();
    cargo.args(["build", "--quiet"]).args(PROGRAMS.map(|name| format!("--bin={name}")));
    cargo
}

/// Returns the folder into which the programs are built.
pub(crate) fn folder() -> Result<PathBuf, Failure> {
    let this = env::current_exe().map_err(Failure::io("cannot find the folder of this program"))?;
    Ok(this.with_file_name(""))
}

/// Returns a command that calls netsplit in the root folder of the checkout.
pub(crate) fn call() -> Result<Command, Failure> {
    let mut command = Command::new(folder()?.join("netsplit"));
    command.current_dir(crate::root());
    Ok(command)
}
