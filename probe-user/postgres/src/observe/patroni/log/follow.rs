//! Reads a log as it grows: a file, even if it is rotated or truncated, or does not exist yet; or what a program prints.

use std::{
    fmt,
    fs::{self, File},
    io::{self, Read, Seek, SeekFrom},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use super::{
    entries::Entries,
    programs::{Journal, Output, container_of},
};
use netsplit_host::path_on;
use netsplit_model::{
    causes::in_a_line,
    clock::BootInstant,
    cluster::{self, Node, Target},
    events::{self, LogEntry, Trouble, Watched},
};
use netsplit_observe::{Reporter, Sight, Subject, poll};

const PERIOD: Duration = Duration::from_millis(250);

/// The most bytes that are read at once. The rest waits for the next read.
pub(super) const MOST: u64 = 1024 * 1024;

/// One node's log.
pub(crate) struct NodeLog {
    node: String,
    source: LogSource,
    entries: Entries,
    trouble: Subject<Trouble>,
    sight: Sight,
    /// Whether the last read has worked. One read proves little, because the first read of the journal only starts its reader.
    was_read: bool,
    reporter: Reporter,
}

/// Reads every log repeatedly. A read from the page cache takes microseconds, so one task is enough.
pub(crate) async fn follow(logs: &mut [NodeLog]) {
    poll(PERIOD, async || logs.iter_mut().for_each(NodeLog::look)).await;
}

impl NodeLog {
    /// Follows the log from its current end. Returns `None` if the inventory names no log, or the controller reads it. An empty entry shows that netsplit can read the
    /// log, because a healthy Patroni may log nothing for hours.
    pub(crate) fn new(reporter: &Reporter, node: &Node) -> Option<Self> {
        let mut trouble = reporter.trouble(Some(&node.name), events::Source::Log);
        let (source, readable) = match node.patroni_log.clone()? {
            cluster::LogLocation::File(path) if let Some(name) = container_of(&node.transport, &path) => {
                (LogSource::Output(Output::of(name)), true)
            }
            cluster::LogLocation::File(path) => {
                let target = node.transport.clone();
                let there = path_on(&target, &path).unwrap_or_default();
                if !there.exists() {
                    trouble.saw(missing(&path));
                }
                let file = Followed::from_the_end(&there);
                let readable = file.open.is_some();
                (LogSource::File { target, path, file }, readable)
            }
            cluster::LogLocation::Kubectl => return None,
            cluster::LogLocation::Journal(unit) => {
                let readable = journal_has(&unit).unwrap_or_default();
                (LogSource::Journal(Journal::of(unit)), readable)
            }
        };
        if readable {
            reporter.send(Some(&node.name), events::Source::Log, LogEntry::default());
        }
        Some(Self {
            node: node.name.clone(),
            source,
            entries: Entries::default(),
            trouble,
            sight: Sight::new(reporter, Watched::Log(node.name.clone())),
            was_read: false,
            reporter: reporter.clone(),
        })
    }

    pub(crate) fn watched(&self) -> Watched {
        Watched::Log(self.node.clone())
    }

    fn look(&mut self) {
        let (began, read) = (BootInstant::now(), self.source.read());
        let was_read = std::mem::replace(&mut self.was_read, read.is_ok());
        match read {
            Ok(bytes) if bytes.is_empty() => {
                let rest = self.entries.rest();
                self.tell(rest);
            }
            Ok(bytes) => {
                self.trouble.forget();
                let complete = self.entries.take(&bytes);
                self.tell(complete);
            }
            Err(error) => {
                let why = format!("Patroni's log {}: {}", self.source, in_a_line(&error));
                self.sight.lost(began, &why);
                return self.trouble.saw(why);
            }
        }
        if was_read {
            self.sight.regained();
        }
    }

    /// Reports everything that is left when the watch ends.
    pub(crate) fn end(mut self) {
        self.look();
        let rest = self.entries.rest();
        self.tell(rest);
    }

    fn tell(&self, entries: impl IntoIterator<Item = LogEntry>) {
        for entry in entries {
            self.reporter.send(Some(&self.node), events::Source::Log, entry);
        }
    }
}

fn missing(path: &Path) -> String {
    format!("Patroni's log {} is not there (yet): see `patroni_log` in the inventory", path.display())
}

/// Returns whether the journal has messages of a unit that this process can read.
pub(crate) fn journal_has(unit: &str) -> io::Result<bool> {
    let asked = Command::new("journalctl").args(["--quiet", "--lines=1", "--unit", unit]).output()?;
    Ok(!asked.stdout.is_empty())
}

/// Where a log is read.
pub(super) enum LogSource {
    File {
        target: Target,
        /// The file's path on the node.
        path: PathBuf,
        file: Followed,
    },
    Journal(Journal),
    Output(Output),
}

impl LogSource {
    /// Follows a node's file from its current end.
    pub(super) fn file(target: &Target, path: PathBuf) -> Self {
        let file = Followed::from_the_end(&path_on(target, &path).unwrap_or_default());
        Self::File { target: target.clone(), path, file }
    }

    pub(super) fn read(&mut self) -> io::Result<Vec<u8>> {
        match self {
            Self::File { target, path, file } => {
                // A container that was started again has its files elsewhere.
                if let Ok(path) = path_on(target, path) {
                    file.path = path;
                }
                file.read()
            }
            Self::Journal(journal) => journal.read(),
            Self::Output(output) => output.read(),
        }
    }
}

impl fmt::Display for LogSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path, .. } => path.display().fmt(f),
            Self::Journal(journal) => write!(f, "of {} in the journal", journal.unit),
            Self::Output(output) => write!(f, "in the output of {}", output.container),
        }
    }
}

/// A file that is read as it grows.
#[derive(Debug)]
pub(super) struct Followed {
    path: PathBuf,
    open: Option<Open>,
}

#[derive(Debug)]
struct Open {
    file: File,
    /// How many bytes of it were read.
    position: u64,
}

impl Followed {
    fn from_the_end(path: &Path) -> Self {
        let open = File::open(path).and_then(|mut file| {
            let position = file.seek(SeekFrom::End(0))?;
            Ok(Open { file, position })
        });
        Self { path: path.to_owned(), open: open.ok() }
    }

    /// Returns what was appended since the last call. A new or truncated file is read from its beginning. If another
    /// file has replaced this one, the rest of this one is read first.
    fn read(&mut self) -> io::Result<Vec<u8>> {
        let Some(open) = &mut self.open else {
            return match File::open(&self.path) {
                Ok(file) => self.open.insert(Open { file, position: 0 }).read(),
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
                Err(error) => Err(error),
            };
        };
        let bytes = open.read()?;
        if bytes.is_empty() && open.was_replaced(&self.path)? {
            self.open = None;
            return self.read();
        }
        Ok(bytes)
    }
}

impl Open {
    fn read(&mut self) -> io::Result<Vec<u8>> {
        if self.file.metadata()?.len() < self.position {
            self.position = self.file.seek(SeekFrom::Start(0))?;
        }
        let mut bytes = Vec::new();
        self.position += (&self.file).take(MOST).read_to_end(&mut bytes)? as u64;
        Ok(bytes)
    }

    /// Returns whether the path now leads to another file. If the path leads to no file, Patroni may still write to this one.
    ///
    /// Compares inodes only, because a container's files have another device after each start.
    fn was_replaced(&self, path: &Path) -> io::Result<bool> {
        match fs::metadata(path) {
            Ok(there) => Ok(there.ino() != self.file.metadata()?.ino()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{fs::OpenOptions, io::Write};

    use super::*;
    use crate::observe::fakes;

    fn append(path: &Path, text: &str) {
        let mut file = OpenOptions::new().append(true).create(true).open(path).unwrap();
        file.write_all(text.as_bytes()).unwrap();
    }

    fn read(followed: &mut Followed) -> String {
        String::from_utf8(followed.read().unwrap()).unwrap()
    }

    #[test]
    fn an_empty_entry_tells_that_a_log_can_be_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("patroni.log");
        let mut node = Node::new("pg1", Target::Local, [10, 0, 0, 1].into());
        node.patroni_log = Some(cluster::LogLocation::File(path.clone()));
        let new_entries = || {
            let (reporter, events) = fakes::reporter();
            assert!(NodeLog::new(&reporter, &node).is_some());
            events.try_iter().filter_map(|event| event.after::<LogEntry>().cloned()).collect::<Vec<_>>()
        };
        assert!(new_entries().is_empty(), "it is not there");
        append(&path, "before\n");
        assert_eq!(new_entries(), [LogEntry::default()]);
    }

    #[test]
    fn only_what_comes_later_is_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("patroni.log");
        append(&path, "before\n");
        let mut log = Followed::from_the_end(&path);
        assert_eq!(read(&mut log), "");
        append(&path, "one\ntw");
        assert_eq!(read(&mut log), "one\ntw");
        append(&path, "o\n");
        assert_eq!((read(&mut log).as_str(), read(&mut log).as_str()), ("o\n", ""));
    }

    #[test]
    fn a_log_may_appear_be_truncated_rotated_and_removed() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("patroni.log");
        let mut log = Followed::from_the_end(&path);
        assert_eq!(read(&mut log), "");
        append(&path, "appeared\n");
        assert_eq!(read(&mut log), "appeared\n");

        fs::write(&path, "").unwrap();
        assert_eq!(read(&mut log), "");
        append(&path, "short\n");
        assert_eq!(read(&mut log), "short\n");

        append(&path, "last words\n");
        fs::rename(&path, folder.path().join("patroni.log.1")).unwrap();
        append(&path, "new file\n");
        assert_eq!(read(&mut log), "last words\n");
        assert_eq!(read(&mut log), "new file\n");

        fs::remove_file(&path).unwrap();
        assert_eq!(read(&mut log), "");
        append(&path, "back\n");
        assert_eq!(read(&mut log), "back\n");
    }

    #[test]
    fn a_log_that_cannot_be_read_is_a_gap() {
        let folder = tempfile::tempdir().unwrap();
        let (reporter, events) = fakes::reporter();
        let patroni_log = Some(cluster::LogLocation::File(folder.path().join("logs/patroni.log")));
        let node = Node { patroni_log, ..Node::new("pg1", Target::Local, [127, 0, 0, 1].into()) };
        let mut log = NodeLog::new(&reporter, &node).unwrap();
        fs::write(folder.path().join("logs"), "no folder").unwrap();
        log.look();
        log.look();
        let [(_, gap)] = fakes::gaps(&events).try_into().expect("one gap");
        assert_eq!((gap.of, gap.until), (vec![log.watched()], None));
        fs::remove_file(folder.path().join("logs")).unwrap();
        log.look();
        log.look();
        assert!(events.try_iter().any(|event| event.after::<events::SeenAgain>().is_some()));
    }
}
