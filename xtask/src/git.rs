//! Asks git about a checkout.

use std::path::{Path, PathBuf};

use crate::{command, failure::Failure, folder::make_empty};

/// Returns the id of the commit that a revision names. `option` is the one with which the user can name another.
pub(crate) fn commit(revision: &str, option: &str) -> Result<String, Failure> {
    let mut git = command::from_root("git");
    git.args(["rev-parse", "--verify", "--quiet", "--end-of-options", &format!("{revision}^{{commit}}")]);
    command::output(&mut git)
        .ok_or_else(|| Failure::Failed(format!("git knows no commit `{revision}`: name one with `{option}`")))
}

/// Returns the files that differ from a commit, also new and deleted ones. A file that has moved counts in both places.
pub(crate) fn changed_files(commit: &str) -> Result<Vec<PathBuf>, Failure> {
    let tracked = git(&["diff", "-z", "--name-only", "--no-renames", commit, "--"])?;
    let untracked = git(&["ls-files", "-z", "--others", "--exclude-standard"])?;
    Ok((tracked + &untracked).split_terminator('\0').map(PathBuf::from).collect())
}

/// Returns whether a file that git tracks differs from the last commit. A stray file does not count.
pub(crate) fn has_edits() -> Result<bool, Failure> {
    Ok(!git(&["status", "--porcelain", "--untracked-files=no"])?.is_empty())
}

/// Replaces a folder by the files of a commit.
pub(crate) fn export(commit: &str, folder: &Path) -> Result<(), Failure> {
    make_empty(folder)?;
    let archive = folder.with_extension("tar");
    command::run(command::from_root("git").args(["archive", "--output"]).arg(&archive).arg(commit))?;
    // With the commit's time on the files, cargo would keep what it has built from a later commit.
    let mut tar = command::from_root("tar");
    command::run(tar.args(["--extract", "--touch", "--file"]).arg(&archive).arg("--directory").arg(folder))
}

fn git(words: &[&str]) -> Result<String, Failure> {
    command::output_of(command::from_root("git").args(words))
}
