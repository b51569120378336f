//! Tests the command as a person and a script use it. These tests need only a compiler, except those in a module `privileged`.

#![allow(clippy::unwrap_used, reason = "a test ends where its surroundings fail it")]

mod against;
mod check;
mod examples;
mod old_files;
mod old_results;
mod output;
mod own_files;
mod policies;
mod recording;
mod secrets;
mod systems;
mod watch;

/// Returns the real `netsplit`, in the environment of a terminal with colours.
fn netsplit(arguments: &[&str]) -> std::process::Command {
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_netsplit"));
    // Tests look for whole sentences.
    command.env("COLUMNS", "9999");
    command.args(arguments).env("TERM", "xterm-256color").env("LC_ALL", "C.UTF-8").env_remove("NO_COLOR");
    command
}
