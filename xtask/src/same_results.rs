//! `cargo xtask same-results`: compares what this checkout and another commit say about the same runs.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

use crate::{command, failure::Failure, folder::make_empty, git, root};

/// The folders with the stored runs of the tests.
const RECORDS: [&str; 3] = [
    "probe-user/crates/report/tests/incidents/records",
    "probe-user/tests/host/old_records",
    "probe-user/tests/page",
];

/// How many of the files that differ are named.
const EXAMPLES: usize = 10;

/// Judge all stored records and simulated runs, and fail if a result or a report differs from that of another commit.
///
/// Run it after a change that should change no result. Each commit writes with its own crate `netsplit-results`. It needs no root and no servers.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The commit to compare with
    #[arg(long, value_name = "REV", default_value = "HEAD")]
    against: String,
    /// The number of simulated runs
    #[arg(long, default_value_t = 3000)]
    seeds: u64,
    /// Also judge the runs, suites, comparisons, hunts and maps in this folder. Can be repeated
    #[arg(long, value_name = "DIR")]
    records: Vec<PathBuf>,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let commit = git::commit(&args.against, "--against")?;
    let mut records: Vec<PathBuf> = RECORDS.iter().map(|folder| root().join(folder)).collect();
    for folder in &args.records {
        records.push(
            fs::canonicalize(folder).map_err(Failure::io(format!("cannot read {}", folder.display())))?,
        );
    }

    let folder = root().join("target/same-results");
    let other = folder.join("source");
    prepare_checkout(&commit, &other)?;
    // cargo would mistake the crates of one checkout for those of the other, so each has its own target folder.
    let checkouts =
        [(other.as_path(), folder.join("target"), "before"), (root(), root().join("target"), "after")];
    for (checkout, target, name) in checkouts {
        // Reports name their folder, so both write into the same one.
        let out = folder.join("runs");
        make_empty(&out)?;
        let mut cargo = command::cargo();
        cargo.current_dir(checkout).args(["run", "--profile", "simulate", "--package", "netsplit-results"]);
        cargo.arg("--target-dir").arg(target).arg("--").arg(&out).arg(args.seeds.to_string());
        command::run(cargo.args(&records))?;
        make_empty(&folder.join(name))?;
        fs::rename(&out, folder.join(name)).map_err(Failure::io(format!("cannot move {}", out.display())))?;
    }
    compare(&folder.join("before"), &folder.join("after"))
}

/// Puts a commit's files into a folder. Keeps them if they are there already, so that cargo builds nothing again.
fn prepare_checkout(commit: &str, checkout: &Path) -> Result<(), Failure> {
    let stamp = checkout.join("commit");
    if fs::read_to_string(&stamp).ok().as_deref() == Some(commit) {
        return Ok(());
    }
    git::export(commit, checkout)?;
    fs::write(&stamp, commit).map_err(Failure::io(format!("cannot prepare {}", checkout.display())))
}

fn compare(before: &Path, after: &Path) -> Result<(), Failure> {
    let mut files = BTreeSet::new();
    for folder in [before, after] {
        add_files(folder, Path::new(""), &mut files)
            .map_err(Failure::io(format!("cannot read {}", folder.display())))?;
    }
    let mut different = Vec::new();
    for file in &files {
        if fs::read(before.join(file)).ok() != fs::read(after.join(file)).ok() {
            different.push(format!("  {}", file.display()));
        }
    }
    if different.is_empty() {
        eprintln!("all {} files are the same", files.len());
        return Ok(());
    }
    let count = different.len();
    different.truncate(EXAMPLES);
    Err(Failure::Failed(format!(
        "{count} of {} files differ, such as:\n{}\nto see how: diff -ru {} {}",
        files.len(),
        different.join("\n"),
        before.display(),
        after.display()
    )))
}

/// Adds the files in `root/below`, at any depth, by their paths from `root`.
fn add_files(root: &Path, below: &Path, files: &mut BTreeSet<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(root.join(below))? {
        let entry = entry?;
        let path = below.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            add_files(root, &path, files)?;
        } else {
            files.insert(path);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder_with(files: &[(&str, &str)]) -> tempfile::TempDir {
        let folder = tempfile::tempdir().expect("a folder");
        fs::create_dir(folder.path().join("run")).expect("a folder");
        for (name, text) in files {
            fs::write(folder.path().join("run").join(name), text).expect("a file");
        }
        folder
    }

    #[test]
    fn a_changed_a_missing_and_a_new_file_differ() {
        let before = folder_with(&[("same", "PASS"), ("changed", "PASS"), ("missing", "")]);
        let after = folder_with(&[("same", "PASS"), ("changed", "FAIL"), ("new", "")]);
        assert!(compare(before.path(), before.path()).is_ok());
        let error = compare(before.path(), after.path()).expect_err("they differ").to_string();
        assert!(
            error.contains("3 of 4 files differ, such as:\n  run/changed\n  run/missing\n  run/new\n"),
            "{error}"
        );
    }
}
