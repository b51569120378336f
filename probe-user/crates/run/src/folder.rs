//! The folder of a new result. netsplit refuses one that has a file which the result would replace.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use crate::{
    rebuild::{FIRST_RESULT, INVENTORY, RESULT},
    recorder::EVENTS_FILE,
};
use netsplit_base::private::Owner;
use netsplit_scenario::SCENARIO;

/// The file with the checksum of each report that netsplit has written into the folder.
pub const CHECKSUMS: &str = ".netsplit-checksums";

/// The folder with the scenarios of a hunt's finds.
pub const FINDS: &str = "finds";

/// The folder with the scenario of each cut of a map.
pub const CUTS: &str = "cuts";

/// The folder with the runs that move the leader for a map.
pub(crate) const SWITCHOVERS: &str = "switchovers";

/// The file with the applications of a hunt or a map.
pub const APPLICATIONS: &str = "applications.txt";

/// The scenario that confirms a tuning on the real cluster.
pub const CONFIRMATION: &str = "confirm.toml";

/// What a folder holds. A recording is a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResultKind {
    Run,
    Suite,
    Comparison,
    Hunt,
    Map,
    Tuning,
}

#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum Taken {
    #[error("{} holds runs already", directory.display())]
    #[diagnostic(help("name another directory with `--out`, or move this one away"))]
    ByRuns { directory: PathBuf },
    #[error("{} exists, and netsplit needs this name for its result", file.display())]
    #[diagnostic(help("name a new directory with `--out`, or leave that option out"))]
    ByFile { file: PathBuf },
}

impl ResultKind {
    const ALL: [Self; 6] = [Self::Run, Self::Suite, Self::Comparison, Self::Hunt, Self::Map, Self::Tuning];

    /// Returns the name of the file from which netsplit computes the result.
    pub const fn record(self) -> &'static str {
        match self {
            Self::Run => EVENTS_FILE,
            Self::Suite => "suite.jsonl",
            Self::Comparison => "comparison.jsonl",
            Self::Hunt => "hunt.jsonl",
            Self::Map => "map.jsonl",
            Self::Tuning => "tuning.jsonl",
        }
    }

    /// Returns the kind of the result that a directory holds.
    pub fn in_directory(directory: &Path) -> Option<Self> {
        Self::ALL.into_iter().rfind(|kind| directory.join(kind.record()).exists())
    }

    /// Fails if such a result can neither begin nor go on in a directory. It changes nothing.
    pub fn refuse_taken(self, directory: &Path) -> Result<(), Taken> {
        let can_go_on = matches!(self, Self::Hunt | Self::Map | Self::Tuning);
        if can_go_on && directory.join(self.record()).exists() {
            return Ok(());
        }
        if Self::in_directory(directory).is_some() {
            return Err(Taken::ByRuns { directory: directory.to_owned() });
        }
        // The caller creates a missing directory, and reports one that it cannot use.
        let Ok(entries) = fs::read_dir(directory) else { return Ok(()) };
        let names = entries.flatten().map(|entry| entry.file_name());
        match names.filter(|name| self.writes(&name.to_string_lossy())).min() {
            Some(name) => Err(Taken::ByFile { file: directory.join(name) }),
            None => Ok(()),
        }
    }

    fn writes(self, name: &str) -> bool {
        let own: &[&str] = match self {
            Self::Run => &[SCENARIO, INVENTORY, "report.md", "junit.xml"],
            Self::Suite => &["report.md", "junit.xml"],
            Self::Comparison => &["report.md", "runs.csv", "summary.csv"],
            Self::Hunt => &["report.md", APPLICATIONS, FINDS],
            Self::Map => &["report.md", APPLICATIONS, CUTS, SWITCHOVERS],
            Self::Tuning => &[CONFIRMATION],
        };
        let is_application = name.strip_suffix(".toml").is_some_and(|stem| stem.starts_with("app-"));
        own.contains(&name)
            || [RESULT, FIRST_RESULT, "report.html"].contains(&name)
            || (self == Self::Run && is_application)
    }
}

/// Creates the record of a new result, and its directory if that is missing. Fails if the directory has such a record.
pub(crate) fn create_record(directory: &Path, name: &str) -> io::Result<fs::File> {
    let owner = Owner::caller();
    owner.create_folder(directory)?;
    let record = owner.create_new(&directory.join(name))?;
    owner.write(&directory.join(CHECKSUMS), "")?;
    Ok(record)
}

#[cfg(test)]
mod tests {
    use super::{ResultKind::*, *};

    fn refused_by(file: &str) -> Vec<ResultKind> {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(file), "").unwrap();
        ResultKind::ALL.into_iter().filter(|kind| kind.refuse_taken(folder.path()).is_err()).collect()
    }

    #[test]
    fn a_result_is_refused_only_if_it_needs_the_name_of_a_file() {
        assert_eq!(refused_by("run.log"), []);
        assert_eq!(refused_by("inventory.toml"), [Run]);
        assert_eq!(refused_by("app-shop.toml"), [Run]);
        assert_eq!(refused_by("finds"), [Hunt]);
        assert_eq!(refused_by("report.html"), ResultKind::ALL);
    }

    #[test]
    fn only_a_search_goes_on_in_the_folder_of_a_result() {
        assert_eq!(refused_by("events.jsonl"), ResultKind::ALL);
        assert_eq!(refused_by("hunt.jsonl"), [Run, Suite, Comparison, Map, Tuning]);
    }
}
