//! Writes the observers' events to `events.jsonl`, and keeps them in memory.

use std::{
    fs::File,
    io::{self, BufReader, BufWriter, Write},
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
        mpsc::{self, Receiver, RecvTimeoutError},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use crate::{folder::create_record, journal::read_line};
use netsplit_base::threads::lock;
use netsplit_history::rows_found_events;
use netsplit_protocol::events::{Event, EventSink, migrate};
use netsplit_spec::secrets::Secrets;

/// The name of the events file in a run directory.
pub const EVENTS_FILE: &str = "events.jsonl";

/// How often the writer checks whether it must end, and the longest time that a line stays unwritten under load.
const FLUSH_AT_LEAST: Duration = Duration::from_millis(100);

#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// The run directory or its events file could not be created.
    #[error("{path} cannot be created; name another directory with `--out`")]
    Create { path: PathBuf, source: io::Error },
    /// A line could not be written: later events are only in memory.
    #[error(
        "{path} cannot be written, so the run has stopped and reverted its cuts; make room on the disk, or name another `--out`"
    )]
    Write { path: PathBuf, source: io::Error },
    #[error("{path} cannot be read; name the run directory that `netsplit run` printed")]
    Read { path: PathBuf, source: io::Error },
    #[error("{path}:{line} is not an event; fix or remove that line")]
    Line {
        path: PathBuf,
        /// The line, from 1.
        line: usize,
        source: io::Error,
    },
}

/// The recorder of a run's events.
///
/// A thread receives the events from the sinks in the order of arrival, and writes each as one line. It hands the lines to the
/// kernel as soon as no further event waits, and at least every 100 ms, so a SIGKILL loses almost nothing. It does not sync to
/// the disk, so a crash of the machine loses more.
///
/// After the first write error the thread writes no more, and [`Recorder::has_failed`] says so. Events are still kept, so that the
/// run can revert its cuts, and [`Recorder::finish`] returns the error.
///
/// The file and the result of [`Recorder::finish`] have no secrets. The events so far have them, because a run that goes on compares them
/// with its scenario as it was written.
#[derive(Debug)]
pub struct Recorder {
    sink: EventSink,
    secrets: Arc<Secrets>,
    kept: Arc<Mutex<Vec<Event>>>,
    ending: Arc<AtomicBool>,
    failed: Arc<AtomicBool>,
    writer: Option<JoinHandle<Result<(), RecordError>>>,
}

impl Recorder {
    /// Creates `run_dir` if it is missing, and a new events file in it.
    pub fn create(run_dir: &Path) -> Result<Self, RecordError> {
        Self::masking(run_dir, Arc::default())
    }

    /// Does the same as [`Recorder::create`], for a record without these secrets.
    pub(crate) fn masking(run_dir: &Path, secrets: Arc<Secrets>) -> Result<Self, RecordError> {
        let path = run_dir.join(EVENTS_FILE);
        let file = create_record(run_dir, EVENTS_FILE)
            .map_err(|source| RecordError::Create { path: path.clone(), source })?;
        Ok(Self::onto(file, path, secrets))
    }

    fn onto(file: File, path: PathBuf, secrets: Arc<Secrets>) -> Self {
        let (sender, receiver) = mpsc::channel();
        let kept = Arc::new(Mutex::new(Vec::new()));
        let ending = Arc::new(AtomicBool::new(false));
        let failed = Arc::new(AtomicBool::new(false));
        let writer = thread::spawn({
            let (kept, ending, failed) = (Arc::clone(&kept), Arc::clone(&ending), Arc::clone(&failed));
            let secrets = Arc::clone(&secrets);
            move || {
                let mut log = EventsFile { lines: BufWriter::new(file), secrets, failure: None, failed };
                record_until_end(&receiver, &kept, &ending, &mut log);
                add_rows_found(&kept, |event| log.write(event));
                log.flush();
                log.failure.map_or(Ok(()), |source| Err(RecordError::Write { path, source }))
            }
        });
        Self { sink: EventSink::new(sender), secrets, kept, ending, failed, writer: Some(writer) }
    }

    /// Puts another sink before its own. `filter` gets the recorder's own.
    pub(crate) fn behind(mut self, filter: impl FnOnce(EventSink) -> EventSink) -> Self {
        self.sink = filter(self.sink());
        self
    }

    /// Makes a recorder without a file and without a thread. It has each event as soon as it is sent.
    pub(crate) fn in_memory() -> Self {
        let kept = Arc::new(Mutex::new(Vec::new()));
        let sink = EventSink::to({
            let kept = Arc::clone(&kept);
            move |event| keep(&kept, event)
        });
        Self {
            sink,
            secrets: Arc::default(),
            kept,
            ending: Arc::default(),
            failed: Arc::default(),
            writer: None,
        }
    }

    /// Returns a sink for events. If the sink outlives the recorder, later events are dropped.
    pub fn sink(&self) -> EventSink {
        self.sink.clone()
    }

    /// Returns whether an event could not be written. That is known before [`Recorder::events`] has the event.
    pub fn has_failed(&self) -> bool {
        self.failed.load(Ordering::Acquire)
    }

    /// Returns the events so far, in the order of arrival.
    pub fn events(&self) -> Vec<Event> {
        self.events_since(0)
    }

    /// Returns the events so far without the first `seen`, for a caller that polls.
    pub fn events_since(&self, seen: usize) -> Vec<Event> {
        lock(&self.kept).get(seen..).unwrap_or_default().to_vec()
    }

    /// Looks at the events so far without copying them. `look` must send no event.
    pub(crate) fn read<T>(&self, look: impl FnOnce(&[Event]) -> T) -> T {
        look(&lock(&self.kept))
    }

    /// Writes all events that were sent before this call, and returns every event, sorted by the boot clock.
    ///
    /// After [`RecordError::Write`] the file is incomplete.
    pub fn finish(self) -> Result<Vec<Event>, RecordError> {
        let (mut events, written) = self.into_events();
        events.sort_by_key(|event| event.boot_ns);
        written.map(|()| events)
    }

    /// Returns all events without secrets, in the order of arrival, and whether the file has them.
    pub(crate) fn into_events(mut self) -> (Vec<Event>, Result<(), RecordError>) {
        if self.writer.is_none() {
            add_rows_found(&self.kept, |_| {});
        }
        let written = self.end();
        let events = std::mem::take(&mut *lock(&self.kept));
        (events.into_iter().map(|event| event.masked(&self.secrets)).collect(), written)
    }

    fn end(&mut self) -> Result<(), RecordError> {
        self.ending.store(true, Ordering::Release);
        let Some(writer) = self.writer.take() else { return Ok(()) };
        writer.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        if self.writer.is_some()
            && let Err(error) = self.end()
        {
            tracing::error!(%error, "events were lost");
        }
    }
}

/// The events file. After the first error, nothing more is written to it.
struct EventsFile {
    lines: BufWriter<File>,
    secrets: Arc<Secrets>,
    failure: Option<io::Error>,
    failed: Arc<AtomicBool>,
}

impl EventsFile {
    fn write(&mut self, event: &Event) {
        let event = event.clone().masked(&self.secrets);
        self.attempt(|lines| {
            serde_json::to_writer(&mut *lines, &event)?;
            lines.write_all(b"\n")
        });
    }

    fn flush(&mut self) {
        self.attempt(BufWriter::flush);
    }

    fn attempt(&mut self, write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>) {
        if self.failure.is_none() {
            self.failure = write(&mut self.lines).err();
            self.failed.store(self.failure.is_some(), Ordering::Release);
        }
    }
}

/// Runs in the writer's thread: records events until it must end and none are left.
fn record_until_end(
    receiver: &Receiver<Event>,
    kept: &Mutex<Vec<Event>>,
    ending: &AtomicBool,
    log: &mut EventsFile,
) {
    loop {
        // Read this flag before the channel: then the channel surely has everything that was sent before `finish`.
        let last_round = ending.load(Ordering::Acquire);
        let first = match receiver.recv_timeout(if last_round { Duration::ZERO } else { FLUSH_AT_LEAST }) {
            Ok(event) => Some(event),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return,
        };
        let (began, idle) = (Instant::now(), first.is_none());
        let mut written = Vec::new();
        for event in first.into_iter().chain(receiver.try_iter()) {
            log.write(&event);
            written.push(event);
            if began.elapsed() >= FLUSH_AT_LEAST {
                break;
            }
        }
        log.flush();
        for event in written {
            keep(kept, event);
        }
        if last_round && idle {
            return;
        }
    }
}

/// Adds the events `rows-found` for the readers of the record. They follow from its other events.
fn add_rows_found(kept: &Mutex<Vec<Event>>, mut write: impl FnMut(&Event)) {
    let events = rows_found_events(&lock(kept));
    for event in events {
        write(&event);
        keep(kept, event);
    }
}

fn keep(kept: &Mutex<Vec<Event>>, mut event: Event) {
    let mut kept = lock(kept);
    event.line = Some(kept.len() + 1);
    kept.push(event);
}

/// Reads an events file of any release, migrates it, and sorts the events by the boot clock.
///
/// A SIGKILL can leave an incomplete last line, which is skipped with a warning. Any other line that is not an event is an error
/// with its line number.
pub fn read_events(path: &Path) -> Result<Vec<Event>, RecordError> {
    let failed = |source| RecordError::Read { path: path.to_owned(), source };
    let mut reader = BufReader::new(File::open(path).map_err(failed)?);
    let (mut events, mut text): (Vec<Event>, _) = (Vec::new(), Vec::new());
    for line in 1.. {
        match read_line(&mut reader, &mut text) {
            Ok(true) => {}
            Ok(false) => break,
            Err(source) if source.kind() == io::ErrorKind::FileTooLarge => {
                return Err(RecordError::Line { path: path.to_owned(), line, source });
            }
            Err(source) => return Err(failed(source)),
        }
        match serde_json::from_slice(&text) {
            Ok(event) => events.push(Event { line: Some(line), ..event }),
            Err(_) if text.trim_ascii().is_empty() => {}
            Err(error) if !text.ends_with(b"\n") => {
                tracing::warn!(path = %path.display(), line, %error, "the last event is incomplete and was \
                    skipped");
            }
            Err(error) => {
                return Err(RecordError::Line { path: path.to_owned(), line, source: error.into() });
            }
        }
    }
    migrate(&mut events);
    events.sort_by_key(|event| event.boot_ns);
    Ok(events)
}

#[cfg(test)]
mod tests {
    use std::fs::{self, OpenOptions};

    use super::*;
    use netsplit_base::clock::BootInstant;
    use netsplit_protocol::events::{EventKind, Source, Trouble, WalPosition};

    fn event(boot_ns: u64) -> Event {
        Event {
            boot_ns: BootInstant { ns: boot_ns },
            ..Event::now(Some("pg1"), Source::Postgres, None, WalPosition(format!("0/{boot_ns:X}")))
        }
    }

    /// Waits until the recorder has kept this many events, and returns their times in the order of arrival.
    fn kept(recorder: &Recorder, count: usize) -> Vec<u64> {
        let deadline = Instant::now() + Duration::from_secs(5);
        while recorder.events().len() < count {
            assert!(Instant::now() < deadline, "an event was not kept");
            thread::sleep(Duration::from_millis(5));
        }
        recorder.events().iter().map(|event| event.boot_ns.ns).collect()
    }

    #[test]
    fn events_are_written_kept_and_sorted() {
        let dir = tempfile::tempdir().unwrap();
        let recorder = Recorder::create(&dir.path().join("run")).unwrap();
        recorder.sink().send(event(2));
        let sink = recorder.sink();
        thread::spawn(move || sink.send(event(1))).join().unwrap();
        assert_eq!(kept(&recorder, 2), [2, 1]);

        let (outliving, memory) = (recorder.sink(), Arc::downgrade(&recorder.kept));
        let events = recorder.finish().unwrap();
        assert!(memory.upgrade().is_none(), "the writer's thread ends with the recorder");
        assert_eq!(events.iter().map(|event| event.boot_ns.ns).collect::<Vec<_>>(), [1, 2]);
        assert_eq!(events.iter().map(|event| event.line).collect::<Vec<_>>(), [Some(2), Some(1)]);
        outliving.send(event(3));
        assert_eq!(read_events(&dir.path().join("run").join(EVENTS_FILE)).unwrap(), events);
    }

    #[test]
    fn a_line_reaches_the_file_while_the_recorder_lives() {
        let dir = tempfile::tempdir().unwrap();
        let recorder = Recorder::create(dir.path()).unwrap();
        recorder.sink().send(event(1));
        let deadline = Instant::now() + Duration::from_secs(5);
        while read_events(&dir.path().join(EVENTS_FILE)).unwrap().is_empty() {
            assert!(Instant::now() < deadline, "nothing was flushed");
            thread::sleep(Duration::from_millis(5));
        }
        assert_eq!((recorder.events().len(), recorder.events_since(1).len()), (1, 0));
        assert_eq!(recorder.events_since(9), []);
    }

    #[test]
    fn everything_sent_before_the_end_is_there() {
        let dir = tempfile::tempdir().unwrap();
        let recorder = Recorder::create(dir.path()).unwrap();
        let sink = recorder.sink();
        (0..5000).for_each(|n| sink.send(event(n)));
        assert_eq!(recorder.finish().unwrap().len(), 5000);
        assert_eq!(read_events(&dir.path().join(EVENTS_FILE)).unwrap().len(), 5000);
    }

    #[test]
    fn a_run_never_overwrites_another() {
        let dir = tempfile::tempdir().unwrap();
        drop(Recorder::create(dir.path()).unwrap());
        assert!(matches!(Recorder::create(dir.path()), Err(RecordError::Create { .. })));
    }

    #[test]
    fn a_full_disk_is_reported_at_once_and_events_are_still_kept() {
        let full = OpenOptions::new().write(true).open("/dev/full").unwrap();
        let recorder = Recorder::onto(full, "/dev/full".into(), Arc::default());
        for (n, count) in (1..=3).zip(1..) {
            recorder.sink().send(event(n));
            assert_eq!(kept(&recorder, count).last(), Some(&n));
            assert!(recorder.has_failed());
        }
        assert_eq!(recorder.events().len(), 3);
        assert!(matches!(recorder.finish(), Err(RecordError::Write { .. })));
    }

    #[test]
    fn torn_and_broken_lines() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(EVENTS_FILE);
        let line = serde_json::to_string(&event(7)).unwrap();
        for (text, expected) in [
            (String::new(), Ok(0)),
            (format!("{line}\n{line}\n"), Ok(2)),
            (format!("{line}\n{line}"), Ok(2)),
            (format!("{line}\n{}", &line[..line.len() / 2]), Ok(1)),
            (format!("{line}\n\n{line}\n"), Ok(2)),
            (format!("{line}\n{}\n{line}\n", &line[..20]), Err(2)),
            (format!("{line}\n{line}\n{{}}\n"), Err(3)),
        ] {
            fs::write(&path, &text).unwrap();
            match (read_events(&path), expected) {
                (Ok(events), Ok(count)) => assert_eq!(events.len(), count, "{text}"),
                (Err(RecordError::Line { line, .. }), Err(expected)) => assert_eq!(line, expected, "{text}"),
                (got, _) => panic!("{text}: {got:?}"),
            }
        }
    }

    #[test]
    fn a_last_line_can_end_at_any_byte() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(EVENTS_FILE);
        let trouble = Event::now(None, Source::Agent, None, Trouble("größe – 🙂".to_owned()));
        let line = serde_json::to_vec(&trouble).unwrap();
        for end in 0..line.len() {
            fs::write(&path, [&line[..], b"\n", &line[..end]].concat()).unwrap();
            assert_eq!(read_events(&path).unwrap().len(), 1, "{end} bytes");
        }
    }

    #[test]
    fn a_recorded_run_is_read_and_written_as_it_stands() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/page/sample/events.jsonl");
        let mut events = read_events(&path).unwrap();
        events.retain(|event| event.line.is_some());
        events.sort_by_key(|event| event.line);
        assert!(events.iter().all(|event| event.kind() != EventKind::Unknown));
        let lines = events.iter().map(|event| serde_json::to_string(event).unwrap() + "\n");
        assert_eq!(lines.collect::<String>(), fs::read_to_string(&path).unwrap());
    }
}
