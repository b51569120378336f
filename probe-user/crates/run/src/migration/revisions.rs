//! Finds the revision of a stored map or tuning whose journal has none. The record of its last run has it.

use std::path::{Path, PathBuf};

use crate::{
    compare::{self, ComparisonJournalEntry},
    map::MapJournalEntry,
    recorder::{EVENTS_FILE, read_events},
    tune::TuningJournalEntry,
};
use netsplit_protocol::events::Revision;

/// Returns the revision of the command that last worked on the map in this directory.
pub fn revision_of_map(directory: &Path, journal: &[MapJournalEntry]) -> u32 {
    let mut written = 0;
    let mut runs = Vec::new();
    for entry in journal {
        match entry {
            MapJournalEntry::Begun { revision, .. } => written = *revision,
            MapJournalEntry::Tried(trial) => runs.push(directory.join(&trial.directory)),
            MapJournalEntry::Surveyed(_) | MapJournalEntry::On(_) | MapJournalEntry::Ended { .. } => {}
        }
    }
    if written > 0 { written } else { revision_of_last(&runs) }
}

/// Returns the revision of the command that last worked on a tuning.
pub fn revision_of_tuning(directory: &Path, entries: &[TuningJournalEntry]) -> u32 {
    let mut written = None;
    let mut comparisons = Vec::new();
    for entry in entries {
        match entry {
            TuningJournalEntry::Revision(revision) => written = Some(revision.number),
            TuningJournalEntry::Comparison { directory: name, .. } => comparisons.push(directory.join(name)),
            TuningJournalEntry::Begun(_) => {}
        }
    }
    written.unwrap_or_else(|| revision_of_comparisons(&comparisons))
}

/// Returns the revision of the last run of a tuning, whose comparisons are in these directories.
fn revision_of_comparisons(comparisons: &[PathBuf]) -> u32 {
    let mut runs = Vec::new();
    for comparison in comparisons {
        // netsplit can have been killed before the comparison wrote anything.
        for entry in compare::read_journal(comparison).unwrap_or_default() {
            if let ComparisonJournalEntry::Ran { directory, .. } = entry {
                runs.push(comparison.join(directory));
            }
        }
    }
    revision_of_last(&runs)
}

/// Returns the revision of the last of these runs that has a record. It is 0 if the record has none.
fn revision_of_last(runs: &[PathBuf]) -> u32 {
    for run in runs.iter().rev() {
        let events = read_events(&run.join(EVENTS_FILE)).unwrap_or_default();
        if !events.is_empty() {
            let revision = events.iter().find_map(|event| event.after::<Revision>());
            return revision.map_or(0, |revision| revision.number);
        }
    }
    0
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_tuning_has_the_revision_of_its_last_record() {
        let folder = tempfile::tempdir().unwrap();
        let comparisons = ["01", "02", "killed"].map(|name| folder.path().join(name));
        let journal = r#"{"note":"begun","at":"2027-01-09T07:20:34Z","plan":{"scenario":"a","title":"a","description":null,"factors":[],"cells":[[]],"repeat":2,"seed":1,"labs":1}}
{"note":"ran","cell":0,"repetition":1,"turn":1,"lab":"a","directory":"recorded","took_s":2.9}
{"note":"ran","cell":0,"repetition":2,"turn":2,"lab":"a","directory":"failed","took_s":0.1}
"#;
        for (comparison, number) in comparisons.iter().zip([2, 3]) {
            fs::create_dir_all(comparison.join("recorded")).unwrap();
            fs::write(comparison.join(compare::JOURNAL), journal).unwrap();
            let event = format!(
                r#"{{"wall":"2027-01-09T07:20:41Z","boot_ns":1,"node":null,"source":"scenario","kind":"revision","before":null,"after":{{"number":{number}}}}}"#
            );
            fs::write(comparison.join("recorded").join(EVENTS_FILE), event + "\n").unwrap();
        }
        assert_eq!(revision_of_comparisons(&comparisons), 3);
        assert_eq!(revision_of_comparisons(&comparisons[..1]), 2);
        assert_eq!(revision_of_comparisons(&comparisons[2..]), 0);
    }
}
