//! Writes the files of a result again without a loss. A checksum of each file shows whether the user has changed it.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

use base64::prelude::{BASE64_STANDARD, Engine};
use rustix::fs::{Access, AtFlags, CWD, accessat};
use sha2::{Digest, Sha256};

use crate::ReportError;
use netsplit_base::{private::Owner, visible::visible};
use netsplit_run::folder::CHECKSUMS;
use netsplit_spec::document::not_a_file_name;

/// Returns whether netsplit may write reports into a stored directory. An archive or another user's run stays as it is.
pub fn is_writable(directory: &Path) -> bool {
    // Root may write to a directory whose mode allows that to no user.
    fs::metadata(directory).is_ok_and(|found| !found.permissions().readonly())
        && accessat(CWD, directory, Access::WRITE_OK, AtFlags::EACCESS).is_ok()
}

/// Writes reports into the files with these names. Makes control characters visible, because people also read reports in terminals.
pub fn write_files(
    directory: &Path,
    reports: impl IntoIterator<Item = (&'static str, String)>,
) -> Result<(), ReportError> {
    Written::load(directory).finish_with(reports)
}

/// What netsplit has written into a directory.
pub(crate) struct Written<'d> {
    directory: &'d Path,
    /// By the path below the directory.
    checksums: BTreeMap<String, String>,
    /// Whether the directory has checksums. Without them, it is unknown who wrote a file.
    is_tracked: bool,
}

/// What is at the place of a file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Found {
    Nothing,
    /// What netsplit wrote there.
    Own,
    /// The user's own file, or one that the user has changed.
    Other,
}

impl<'d> Written<'d> {
    pub(crate) fn load(directory: &'d Path) -> Self {
        let stored = fs::read(directory.join(CHECKSUMS));
        let is_tracked = stored.is_ok();
        let checksums = serde_json::from_slice(&stored.unwrap_or_default()).unwrap_or_default();
        Self { directory, checksums, is_tracked }
    }

    /// Makes a subfolder have these scenarios, by their file names. One that the user has changed or added stays, because the user runs it.
    pub(crate) fn scenarios(
        &mut self,
        folder: &str,
        scenarios: &BTreeMap<String, String>,
    ) -> Result<(), ReportError> {
        let path = self.directory.join(folder);
        Owner::caller().create_folder(&path).map_err(failed(&path))?;
        for entry in fs::read_dir(&path).map_err(failed(&path))?.flatten() {
            let file = entry.file_name().to_string_lossy().into_owned();
            let name = format!("{folder}/{file}");
            if !scenarios.contains_key(&file) && self.look(&name) == Found::Own {
                fs::remove_file(entry.path()).map_err(failed(&entry.path()))?;
                self.checksums.remove(&name);
            }
        }
        // The names come from a stored journal, and must not lead out of the folder.
        for (file, text) in scenarios.iter().filter(|(file, _)| not_a_file_name(file).is_none()) {
            let (name, text) = (format!("{folder}/{file}"), visible(text));
            if self.has(&name, &text) {
                continue;
            }
            if self.look(&name) != Found::Other || !self.is_tracked {
                self.write(&name, &text)?;
            } else if self.checksums.get(&name).is_some_and(|earlier| *earlier != checksum(text.as_bytes())) {
                let path = self.directory.join(name);
                tracing::warn!(
                    "{} keeps your changes, and is not the scenario of this result: move it away, and run `netsplit report`",
                    path.display()
                );
            }
        }
        Ok(())
    }

    /// Writes the reports, and then the checksums. A report has to be true, so it also replaces the user's version.
    pub(crate) fn finish_with(
        mut self,
        reports: impl IntoIterator<Item = (&'static str, String)>,
    ) -> Result<(), ReportError> {
        for (name, text) in reports {
            let text = visible(&text);
            if !self.has(name, &text) {
                self.write(name, &text)?;
            }
        }
        let path = self.directory.join(CHECKSUMS);
        Owner::caller().write(&path, crate::directory::json(&self.checksums)?).map_err(failed(&path))
    }

    /// Returns whether a file has this text already, and then counts it as netsplit's.
    fn has(&mut self, name: &str, text: &str) -> bool {
        let is_same = fs::read(self.directory.join(name)).is_ok_and(|content| content == text.as_bytes());
        if is_same {
            self.checksums.insert(name.to_owned(), checksum(text.as_bytes()));
        }
        is_same
    }

    fn look(&self, name: &str) -> Found {
        match fs::read(self.directory.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Found::Nothing,
            Ok(content) if self.checksums.get(name) == Some(&checksum(&content)) => Found::Own,
            _ => Found::Other,
        }
    }

    /// Keeps a copy of a text that the user may have written.
    fn write(&mut self, name: &str, text: &str) -> Result<(), ReportError> {
        let path = self.directory.join(name);
        if self.look(name) == Found::Other {
            let copy = Owner::caller().keep_copy(&path).map_err(failed(&path))?;
            if self.is_tracked {
                tracing::warn!(
                    "{} had text that netsplit did not write; {} keeps it",
                    path.display(),
                    copy.display()
                );
            }
        }
        Owner::caller().write(&path, text).map_err(failed(&path))?;
        self.checksums.insert(name.to_owned(), checksum(text.as_bytes()));
        Ok(())
    }
}

fn checksum(content: &[u8]) -> String {
    BASE64_STANDARD.encode(Sha256::digest(content))
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> ReportError + use<> {
    let path = PathBuf::from(path);
    move |source| ReportError::Write { path, source }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(directory: &Path, report: &str, scenarios: &[(&str, &str)]) {
        let mut written = Written::load(directory);
        let scenarios = scenarios.iter().map(|&(file, text)| (file.to_owned(), text.to_owned())).collect();
        written.scenarios("finds", &scenarios).unwrap();
        written.finish_with([("report.md", report.to_owned())]).unwrap();
    }

    fn files(folder: &Path) -> Vec<String> {
        let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
        let files = paths.filter(|path| path.is_file() && !path.ends_with(CHECKSUMS));
        let line = |path: PathBuf| {
            format!("{} {}", path.file_name().unwrap().display(), fs::read_to_string(&path).unwrap())
        };
        let mut lines: Vec<_> = files.map(line).collect();
        lines.sort();
        lines
    }

    #[test]
    fn only_a_report_that_the_user_may_have_changed_gets_a_copy() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        // This directory has no checksums.
        fs::write(folder.join("report.md"), "old").unwrap();
        write(folder, "one", &[]);
        write(folder, "two", &[]);
        assert_eq!(files(folder), ["report.md two", "report.md.~1~ old"]);
        for notes in ["signed", "signed again"] {
            fs::write(folder.join("report.md"), notes).unwrap();
            write(folder, "two", &[]);
        }
        assert_eq!(
            files(folder),
            ["report.md two", "report.md.~1~ old", "report.md.~2~ signed", "report.md.~3~ signed again"]
        );
    }

    #[test]
    fn a_scenario_that_the_user_has_changed_or_added_stays() {
        let folder = tempfile::tempdir().unwrap();
        let finds = folder.path().join("finds");
        write(folder.path(), "", &[("a", "one"), ("b", "one"), ("c", "one"), ("d", "one")]);
        for file in ["b", "d", "e"] {
            fs::write(finds.join(file), "mine").unwrap();
        }
        write(folder.path(), "", &[("a", "two"), ("b", "two"), ("../outside", "two")]);
        assert_eq!(files(&finds), ["a two", "b mine", "d mine", "e mine"]);
        assert_eq!(files(folder.path()), ["report.md "]);
    }
}
