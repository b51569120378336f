//! Stored runs, suites, comparisons, hunts and maps. Each is judged in a copy, so the original stays as it is.

use std::{
    fs::{self, File},
    io,
    path::Path,
};

use flate2::read::GzDecoder;

use netsplit_report::{self as report, Paint};
use netsplit_run::{self as judge, recorder::EVENTS_FILE};

use crate::Failure;

/// The width of the terminal, in columns.
const WIDTH: u16 = 120;

/// The files that netsplit reads when it judges again. The others are its reports.
const INPUTS: [&str; 2] = ["jsonl", "toml"];

/// Copies a folder to `out`, and writes the reports of all that is stored in it, at any depth.
pub(crate) fn write_all(folder: &Path, out: &Path) -> Result<(), Failure> {
    fs::create_dir_all(out)?;
    for entry in fs::read_dir(folder).map_err(|error| format!("cannot read {}: {error}", folder.display()))? {
        let entry = entry?;
        let copy = out.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            write_all(&entry.path(), &copy)?;
        } else {
            copy_input(&entry.path(), &copy)?;
        }
    }
    // An error is a result, too: the other commit may open this folder.
    let summary = write_reports(out).unwrap_or_else(|error| Some(format!("error: {error}")));
    if let Some(summary) = summary {
        fs::write(out.join("terminal.txt"), summary)?;
    }
    Ok(())
}

fn copy_input(file: &Path, copy: &Path) -> Result<(), Failure> {
    let extension = file.extension().unwrap_or_default();
    if INPUTS.iter().any(|input| extension == *input) {
        fs::copy(file, copy)?;
    } else if file.ends_with("events.jsonl.gz") {
        io::copy(&mut GzDecoder::new(File::open(file)?), &mut File::create(copy.with_extension(""))?)?;
    }
    Ok(())
}

/// Writes the reports, as `netsplit report` does. Returns the text for the terminal, or `None` if the folder holds no result.
fn write_reports(folder: &Path) -> Result<Option<String>, Failure> {
    let text = if folder.join(judge::suite::JOURNAL).exists() {
        let (suite, runs) = report::suite::rebuild(folder)?;
        report::suite::write(folder, &suite, &runs)?;
        report::suite::terminal(&suite, Paint::Plain, WIDTH)
    } else if folder.join(judge::compare::JOURNAL).exists() {
        report::compare::terminal(&report::compare::rebuild(folder)?, Paint::Plain, WIDTH)
    } else if folder.join(judge::hunt::JOURNAL).exists() {
        report::hunt::terminal(&report::hunt::rebuild(folder)?.0, Paint::Plain, WIDTH)
    } else if folder.join(judge::map::JOURNAL).exists() {
        report::map::terminal(&report::map::rebuild(folder)?.0, Paint::Plain, WIDTH)
    } else if folder.join(EVENTS_FILE).exists() {
        let (result, events) = netsplit_run::rebuild::rebuild(folder)?;
        report::write(folder, &result, &events)?;
        report::terminal(&result, Paint::Plain)
    } else {
        return Ok(None);
    };
    Ok(Some(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_stored_result_gets_its_reports() {
        let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let out = tempfile::tempdir().expect("a folder");
        write_all(&tests.join("tests/host/old_records"), out.path()).expect("old records");
        let packed = tests.join("crates/report/tests/incidents/records/patroni-hba");
        write_all(&packed, &out.path().join("packed")).expect("a packed record");
        for folder in ["comparison", "comparison/drop-1", "hunt", "map", "recording", "packed"] {
            let summary = fs::read_to_string(out.path().join(folder).join("terminal.txt")).expect(folder);
            assert!(!summary.starts_with("error"), "{folder}: {summary}");
            assert!(out.path().join(folder).join("result.json").exists(), "{folder}");
        }
    }
}
