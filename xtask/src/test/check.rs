//! `cargo xtask check`.

use std::path::PathBuf;

use super::{
    change::{Change, Workspace},
    part::{Kind, Part, Stage, Weight, Work},
    parts::PARTS,
    plan::{self, Choice, Tests},
};
use crate::failure::Failure;

/// Check a change in minutes: format, linters, the eBPF object, and the tests without clusters that it can affect.
///
/// It shares its build with `cargo xtask test`. At its end, it names the slower parts that guard the changed files.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Check all that differs from this commit, such as `main`. If omitted, what is not committed, or else the last commit.
    #[arg(long, value_name = "REV")]
    since: Option<String>,
    /// Print what would run. Install and run nothing.
    #[arg(long)]
    dry_run: bool,
}

const SHOWN_FILES: usize = 5;

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let Change { since, files } = Change::find(args.since.as_deref())?;
    eprintln!("── files that differ from {since}: {}", files.len());
    for file in files.iter().take(SHOWN_FILES) {
        eprintln!("  {}", file.display());
    }
    let (parts, slower): (Vec<_>, Vec<_>) = guarding(&files).partition(|part| is_fast(part));
    let tests = Tests::Matching(Workspace::read()?.affected_tests(&files));
    plan::run(Choice { parts, tests }, args.dry_run)?;
    if !slower.is_empty() {
        let names: Vec<_> = slower.iter().map(|part| part.name).collect();
        eprintln!(
            "\n── not run: slower parts that guard these files\n  cargo xtask test --part {}",
            names.join(",")
        );
    }
    Ok(())
}

fn guarding(files: &[PathBuf]) -> impl Iterator<Item = &'static Part> {
    PARTS.iter().filter(|part| part.guards_any(files))
}

fn is_fast(part: &Part) -> bool {
    match part.work {
        Work::Build => true,
        Work::Check(stage, _) => stage != Stage::BesideTests,
        Work::Tests(_) => part.kind != Kind::Cluster && part.weight != Weight::Heavy,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(file: &str, are_fast: bool) -> Vec<&'static str> {
        guarding(&[file.into()]).filter(|part| is_fast(part) == are_fast).map(|part| part.name).collect()
    }

    #[test]
    fn every_change_gets_the_cheap_checks() {
        for name in ["format", "clippy", "ebpf", "unit"] {
            assert!(parts("LICENSE-MIT", true).contains(&name), "{name}");
        }
    }

    #[test]
    fn a_part_that_guards_a_file_runs_or_is_named() {
        assert!(parts("xtask/src/lint/checkstyle.xml", true).contains(&"java"));
        assert!(parts("probe-user/tests/cluster/fixture.rs", false).contains(&"pods"));
        assert!(parts("anywhere/New.java", true).contains(&"java"));
        assert!(parts("probe-user/crates/cut/src/lib.rs", true).contains(&"cuts"));
        assert_eq!(parts("probe-user/crates/cut/src/lib.rs", false), ["kernels", "container-cuts", "stress"]);
        assert_eq!(parts("probe-user/crates/fleet/src/lib.rs", false), ["ssh", "pacemaker", "hosts", "pods"]);
    }
}
