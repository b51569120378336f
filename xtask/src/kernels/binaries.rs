//! Builds the tests and netsplit for the guests.

use std::path::PathBuf;

use crate::{
    command::{self, ALL_TESTS},
    failure::Failure,
};

/// The tests that the guests run, by parts of their names.
///
/// They include real traffic and all packets of the corpus. Tests that wait for minutes are left out, because
/// an emulated processor is about twenty times slower.
pub(crate) const TESTS: [&str; 30] = [
    "cut::adding_up::a_delay_works",
    "cut::armed::a_cut_starts",
    "cut::close::a_connection",
    "cut::close::half_closed",
    "cut::command_line::a_policy_file",
    "cut::composition::a_cut_by_xdp",
    "cut::composition::when_one_node",
    "cut::delay::a_stream",
    "cut::delay::held_packets",
    "cut::examples::a_download",
    "cut::foreign::a_foreign_filter",
    "cut::interfaces::interfaces_of_modules",
    "cut::lease::a_cut_ends",
    "cut::old_hosts::",
    "cut::process::one_program",
    "cut::replace::a_node_that",
    "cut::router::a_dropped_departure",
    "cut::scope::vlan_traffic",
    "cut::who_was_hit::a_rule_without",
    "cut::who_was_hit::each_backend",
    // The tests of atomic swaps under traffic are left out, because they need real processors. nft gets only
    // a few generated policies.
    "datapath::connections::each_condition",
    "datapath::replies::",
    "datapath::verdicts::",
    "datapath::wire::nft_means_what_generated",
    "datapath::wire::packets_that_cannot",
    "doctor::doctor_agrees",
    "revert_all::each_host",
    "revert_all::revert_all_leaves",
    "sandbox::kit::each_fault",
    "verifier::",
];

pub(super) struct Binaries {
    /// The test binary that has [`TESTS`].
    pub(super) tests: PathBuf,
    /// The netsplit program. The tests call it by this path.
    pub(super) netsplit: PathBuf,
}

/// Builds both, with the same options as `cargo xtask test`, and returns their paths.
pub(super) fn build() -> Result<Binaries, Failure> {
    let mut build = command::cargo();
    build.args(["test", "--no-run", "--test", "kernel"]).args(ALL_TESTS);
    let messages = command::output_of(build.args(["--message-format", "json-render-diagnostics"]))?;
    let executable = |name: &str| {
        let executable = messages.lines().filter(|line| is_about(line, name)).find_map(executable);
        executable.ok_or_else(|| Failure::Failed(format!("cargo built no {name}")))
    };
    Ok(Binaries { tests: executable("kernel")?, netsplit: executable("netsplit")? })
}

/// Returns whether a message of cargo is about an artifact of this target.
fn is_about(message: &str, target: &str) -> bool {
    message.starts_with(r#"{"reason":"compiler-artifact""#)
        && message.contains(&format!(r#""name":"{target}""#))
}

fn executable(message: &str) -> Option<PathBuf> {
    let (_, rest) = message.split_once(r#""executable":""#)?;
    rest.split_once('"').map(|(path, _)| PathBuf::from(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_of_cargo_names_the_file() {
        let message = r#"{"reason":"compiler-artifact","target":{"kind":["test"],"name":"cut"},"executable":"/t/cut-1","fresh":true}"#;
        assert!(is_about(message, "cut") && !is_about(message, "datapath"));
        assert_eq!(executable(message), Some(PathBuf::from("/t/cut-1")));
        let library =
            r#"{"reason":"compiler-artifact","target":{"name":"netsplit"},"executable":null,"fresh":true}"#;
        assert_eq!(executable(library), None);
    }
}
