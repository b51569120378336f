//! The journal of a suite, a comparison or a hunt, one JSON object a line. netsplit only appends to it, so no line is lost.

use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader, Read, Write},
    path::{Path, PathBuf},
};

use serde::{Serialize, de::DeserializeOwned};

use crate::folder::{Taken, create_record};
use netsplit_spec::secrets::KNOWN;

#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum JournalError {
    #[error(transparent)]
    #[diagnostic(transparent)]
    Taken(Taken),
    #[error("{} cannot be written", path.display())]
    Write { path: PathBuf, source: io::Error },
    #[error("{} cannot be read", path.display())]
    Read {
        path: PathBuf,
        /// The system's error, or the error in the first line.
        source: io::Error,
    },
}

#[derive(Debug)]
pub struct Journal<N> {
    path: PathBuf,
    file: File,
    entries: Vec<N>,
}

impl<N: Serialize> Journal<N> {
    /// Creates a journal with this name. Creates the directory if necessary; fails if it already has such a journal.
    pub fn create(directory: &Path, name: &str) -> Result<Self, JournalError> {
        let path = directory.join(name);
        match create_record(directory, name) {
            Ok(file) => Ok(Self { path, file, entries: Vec::new() }),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                Err(JournalError::Taken(Taken::ByRuns { directory: directory.to_owned() }))
            }
            Err(source) => Err(JournalError::Write { path, source }),
        }
    }

    /// Goes on with a journal that has these entries already. Lines that cannot be read stay in the file.
    pub fn reopen(directory: &Path, name: &str, entries: Vec<N>) -> Result<Self, JournalError> {
        let path = directory.join(name);
        match Self::at_end(&path) {
            Ok(file) => Ok(Self { path, file, entries }),
            Err(source) => Err(JournalError::Write { path, source }),
        }
    }

    /// Opens a journal for writing after its last line.
    fn at_end(path: &Path) -> io::Result<File> {
        let mut file = File::options().append(true).open(path)?;
        // The last line may be cut off.
        if fs::read(path)?.last().is_some_and(|byte| *byte != b'\n') {
            file.write_all(b"\n")?;
        }
        Ok(file)
    }

    pub fn append(&mut self, entry: N) -> Result<(), JournalError> {
        let line = serde_json::to_string(&entry).map_err(io::Error::from);
        line.and_then(|line| self.file.write_all(format!("{line}\n").as_bytes()))
            .map_err(|source| JournalError::Write { path: self.path.clone(), source })?;
        self.entries.push(entry);
        Ok(())
    }

    /// Appends an entry without the secrets that this process knows.
    pub(crate) fn append_masked(&mut self, entry: N) -> Result<(), JournalError>
    where
        N: DeserializeOwned,
    {
        self.append(KNOWN.now().in_data(entry))
    }

    pub fn entries(&self) -> &[N] {
        &self.entries
    }
}

/// The longest line of a journal or a record, in bytes. The longest event lists lost ids, and millions of them fit.
const LONGEST_LINE: u64 = 128 << 20;

/// Replaces `line` by the next line of a journal or a record. Returns `false` at the end of the file.
pub(crate) fn read_line(file: &mut impl BufRead, line: &mut Vec<u8>) -> io::Result<bool> {
    line.clear();
    let length = file.take(LONGEST_LINE + 1).read_until(b'\n', line)?;
    if length as u64 > LONGEST_LINE {
        let why = format!("it has a line of more than {} MiB, which is the limit", LONGEST_LINE >> 20);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
    }
    Ok(length > 0)
}

/// Reads a journal. Its first entry must say what is run. Skips each line that it cannot parse, with a warning.
pub fn read<N: DeserializeOwned>(
    path: &Path,
    begins: impl FnOnce(&N) -> bool,
) -> Result<Vec<N>, JournalError> {
    let read = |source| JournalError::Read { path: path.to_owned(), source };
    let mut file = BufReader::new(File::open(path).map_err(read)?);
    let (mut entries, mut line) = (Vec::new(), Vec::new());
    for number in 1_usize.. {
        if !read_line(&mut file, &mut line).map_err(read)? {
            break;
        }
        match serde_json::from_slice(&line) {
            Ok(entry) => entries.push(entry),
            Err(_) if line.trim_ascii().is_empty() => {}
            Err(_) => {
                tracing::warn!("line {number} of {} cannot be read, so netsplit skips it", path.display());
            }
        }
    }
    if entries.first().is_some_and(begins) {
        Ok(entries)
    } else {
        Err(read(io::Error::new(io::ErrorKind::InvalidData, "its first line does not say what was run")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_journal_goes_on_after_its_last_whole_line() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("j");
        // Spaces that serde would not write, a line without its end, and a line that was cut off.
        for text in ["1\n 2 \n", "1\n 2", "1\n 2 \n[3"] {
            fs::write(&path, text).expect("room");
            let entries: Vec<u32> = read(&path, |first| *first == 1).expect("a journal");
            let mut journal = Journal::reopen(folder.path(), "j", entries).expect("a journal");
            journal.append(4).expect("room");
            assert_eq!(read::<u32>(&path, |_| true).expect("a journal"), [1, 2, 4], "{text:?}");
        }
    }

    #[test]
    fn an_endless_line_is_refused() {
        let refused = read_line(&mut BufReader::new(io::repeat(0)), &mut Vec::new()).unwrap_err();
        assert_eq!(refused.to_string(), "it has a line of more than 128 MiB, which is the limit");
    }

    #[test]
    fn a_line_that_cannot_be_read_hides_no_other_and_stays() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("j");
        // A damaged line, one that is no UTF-8, and a last line that ends inside a character.
        for bytes in [&b"1\n{?\n2\n"[..], b"1\n\xff\0\n2\n", b"1\n2\n\"\xe2\x9c"] {
            fs::write(&path, bytes).expect("room");
            let entries: Vec<u32> = read(&path, |first| *first == 1).expect("a journal");
            assert_eq!(entries, [1, 2], "{bytes:?}");
            Journal::reopen(folder.path(), "j", entries).expect("a journal").append(4).expect("room");
            assert!(fs::read(&path).expect("a file").starts_with(bytes), "{bytes:?}");
            assert_eq!(read::<u32>(&path, |_| true).expect("a journal"), [1, 2, 4], "{bytes:?}");
        }
    }
}
