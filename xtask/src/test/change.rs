//! Finds the files of a change, and the crates whose tests they can affect.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use serde::Deserialize;

use crate::{command, failure::Failure, git};

/// The tests of these crates read the source of others.
const READERS_OF_SOURCE: [&str; 2] = ["netsplit-source", "xtask"];

pub(super) struct Change {
    /// The revision with which the checkout was compared.
    pub(super) since: String,
    pub(super) files: Vec<PathBuf>,
}

impl Change {
    /// Returns what differs from a revision. Without one, returns what is not committed, or else the last commit.
    pub(super) fn find(since: Option<&str>) -> Result<Self, Failure> {
        let revision = match since {
            Some(revision) => revision,
            None if git::has_edits()? => "HEAD",
            None => "HEAD~1",
        };
        let commit = git::commit(revision, "--since")?;
        Ok(Self { since: revision.to_owned(), files: git::changed_files(&commit)? })
    }
}

/// The part of `cargo metadata` that names the crates.
#[derive(Deserialize)]
pub(crate) struct Workspace {
    workspace_root: PathBuf,
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    manifest_path: PathBuf,
}

impl Package {
    fn folder(&self) -> &Path {
        self.manifest_path.parent().unwrap_or(&self.manifest_path)
    }
}

impl Workspace {
    pub(crate) fn read() -> Result<Self, Failure> {
        let json =
            command::output_of(command::cargo().args(["metadata", "--no-deps", "--format-version", "1"]))?;
        serde_json::from_str(&json)
            .map_err(|error| Failure::Failed(format!("cannot read `cargo metadata`: {error}")))
    }

    /// Returns the folder of each crate.
    pub(crate) fn folders(&self) -> impl Iterator<Item = &Path> {
        self.packages.iter().map(Package::folder)
    }

    /// Returns nextest's filter for the tests that these files can affect.
    pub(super) fn affected_tests(&self, files: &[PathBuf]) -> String {
        let mut filters = BTreeSet::from(READERS_OF_SOURCE.map(|name| format!("package(={name})")));
        for file in files {
            // Any test can read another kind of file, such as a policy, a page of the manual or a record.
            let Some(package) = self.package_of_source(file) else { return "all()".to_owned() };
            filters.insert(format!("rdeps(={})", package.name));
        }
        Vec::from_iter(filters).join(" | ")
    }

    /// Returns the crate of a Rust file or of a snapshot. Crates lie inside each other, so the innermost one counts.
    fn package_of_source(&self, file: &Path) -> Option<&Package> {
        if !matches!(file.extension()?.to_str()?, "rs" | "snap") {
            return None;
        }
        let file = self.workspace_root.join(file);
        let around = self.packages.iter().filter(|package| file.starts_with(package.folder()));
        around.max_by_key(|package| package.folder().components().count())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn source_affects_the_crates_above_it_and_any_other_file_affects_all() {
        let workspace = Workspace::read().unwrap();
        let affected =
            |files: &[&str]| workspace.affected_tests(&files.iter().map(PathBuf::from).collect::<Vec<_>>());
        assert_eq!(
            affected(&["probe-user/crates/setup/src/deleted.rs", "probe-user/src/main.rs"]),
            "package(=netsplit-source) | package(=xtask) | rdeps(=netsplit-setup) | rdeps(=probe-user)"
        );
        for other in ["Cargo.lock", "docs/watch.md", "probe-user/tests/page/sample/events.jsonl", "docs/a.rs"]
        {
            assert_eq!(affected(&["xtask/src/main.rs", other]), "all()", "{other}");
        }
    }
}
