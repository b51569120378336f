//! Reports the entries of Patroni's log, and each part of it that was not read.

use std::{
    mem,
    path::Path,
    time::{Duration, Instant},
};

use super::{
    entries::Entries,
    file::Followed,
    journal::{Journal, journal_has},
    programs::{Output, container_of},
    source::{END_UNREAD, GLANCE, LAST_READS, LATE, LogSource, READ_LATE},
};
use netsplit_base::{clock::BootInstant, errors::in_a_line};
use netsplit_host::path_on;
use netsplit_node::observe::{Reporter, Sight, Subject, poll};
use netsplit_protocol::events::{self, LogEntry, Trouble, Watched};
use netsplit_spec::cluster::{self, Node};

const PERIOD: Duration = Duration::from_millis(250);

/// One node's log.
pub(crate) struct NodeLog {
    node: String,
    source: LogSource,
    entries: Entries,
    trouble: Subject<Trouble>,
    sight: Sight,
    /// Whether the last read has worked. One read proves little, because the first read of the journal only starts its reader.
    was_read: bool,
    /// When the reader was last at the end of the log.
    read_up_to: BootInstant,
    is_behind: bool,
    reporter: Reporter,
}

/// Reads every log repeatedly. A read from the page cache takes microseconds, so one task is enough.
pub(crate) async fn follow(logs: &mut [NodeLog]) {
    poll(PERIOD, async || logs.iter_mut().for_each(NodeLog::look)).await;
}

/// Reads what is left when the watch ends.
pub(crate) async fn read_to_the_end(logs: Vec<NodeLog>) {
    futures_util::future::join_all(logs.into_iter().map(|log| log.end(LAST_READS))).await;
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
                let readable = file.is_open();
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
            read_up_to: BootInstant::now(),
            is_behind: false,
            reporter: reporter.clone(),
        })
    }

    pub(crate) fn watched(&self) -> Watched {
        Watched::Log(self.node.clone())
    }

    fn look(&mut self) {
        let (began, read) = (BootInstant::now(), self.source.read());
        let was_read = mem::replace(&mut self.was_read, read.is_ok());
        let batch = match read {
            Ok(batch) => batch,
            Err(error) => {
                let why = self.in_words(&in_a_line(&error));
                self.sight.lost(self.read_up_to, &why);
                return self.trouble.saw(why);
            }
        };
        if batch.bytes.is_empty() {
            let rest = self.entries.rest();
            self.tell(rest);
        } else {
            self.trouble.forget();
            let complete = self.entries.take(&batch.bytes);
            self.tell(complete);
        }
        if let Some(why) = batch.loss {
            self.tell_loss(why);
        }
        if was_read {
            self.sight.regained();
        }
        let was_behind = mem::replace(&mut self.is_behind, batch.is_behind);
        if !batch.is_behind {
            if was_behind && began.since(self.read_up_to) >= LATE {
                self.sight.caught_up(self.read_up_to, &self.in_words(READ_LATE));
            }
            self.read_up_to = began;
        }
    }

    async fn end(mut self, patience: Duration) {
        let began = Instant::now();
        self.look();
        self.source.stop_following();
        self.look();
        while self.was_read && self.is_behind {
            if began.elapsed() >= patience {
                self.tell_loss(END_UNREAD);
                break;
            }
            tokio::time::sleep(GLANCE).await;
            self.look();
        }
        // The last line may have no end.
        let mut last = self.entries.take(b"\n");
        last.extend(self.entries.rest());
        self.tell(last);
    }

    fn tell_loss(&mut self, why: &str) {
        let why = self.in_words(why);
        self.sight.missed(self.read_up_to, &why);
        self.trouble.saw(why);
    }

    fn in_words(&self, why: &str) -> String {
        format!("Patroni's log {}: {why}", self.source)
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

#[cfg(test)]
mod tests {
    use std::{
        fs::{self, OpenOptions},
        io::Write,
    };

    use super::*;
    use crate::observe::fakes;
    use netsplit_spec::cluster::Target;

    fn append(path: &Path, text: &str) {
        let mut file = OpenOptions::new().append(true).create(true).open(path).unwrap();
        file.write_all(text.as_bytes()).unwrap();
    }

    fn read(followed: &mut Followed) -> String {
        String::from_utf8(followed.read().unwrap().bytes).unwrap()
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

    #[test]
    fn a_rotation_that_can_lose_lines_is_noticed() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        append(&path, "before\n");
        let mut log = Followed::from_the_end(&path);
        fs::write(&path, "longer than before\n").unwrap();
        let batch = log.read().unwrap();
        assert!(batch.loss.is_some() && batch.bytes.starts_with(b"longer"));
        for rotations in [1, 2] {
            for _ in 0..rotations {
                fs::rename(&path, folder.path().join("log.1")).unwrap();
                append(&path, "new\n");
            }
            assert_eq!(log.read().unwrap().loss.is_some(), rotations == 2);
        }
    }

    #[test]
    fn a_new_file_of_another_user_is_not_read() {
        let folder = tempfile::tempdir().unwrap();
        let mut log = Followed::from_the_end(&folder.path().join("log"));
        log.owner = Some(u32::MAX);
        append(&log.path, "secret\n");
        assert!(log.read().is_err());
    }

    #[tokio::test]
    async fn a_backlog_is_read_at_the_end_or_is_a_gap() {
        for patience in [Duration::MAX, Duration::ZERO] {
            let file = tempfile::NamedTempFile::new().unwrap();
            let (reporter, events) = fakes::reporter();
            let patroni_log = Some(cluster::LogLocation::File(file.path().to_owned()));
            let node = Node { patroni_log, ..Node::new("pg1", Target::Local, [127, 0, 0, 1].into()) };
            let log = NodeLog::new(&reporter, &node).unwrap();
            append(file.path(), &(("x".repeat(2000) + "\n").repeat(1200) + "Demoting self"));
            log.end(patience).await;
            if patience.is_zero() {
                assert!(fakes::gaps(&events)[0].1.why.ends_with(END_UNREAD));
            } else {
                assert_eq!(
                    events.try_iter().last().unwrap().after(),
                    Some(&LogEntry::foreign("Demoting self"))
                );
            }
        }
    }
}
