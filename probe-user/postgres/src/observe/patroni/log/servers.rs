//! Follows the logs of all servers but Patroni. No verdict depends on them, so a log that cannot be read is no gap.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::Duration,
};

use super::{
    follow::LogSource,
    programs::{Journal, Output},
};
use netsplit_host::{is_here, is_own, path_on};
use netsplit_model::{
    cluster::{Inventory, Node, Target},
    events::{Event, EventSink, ServerLine, Source, Trouble},
};

const PERIOD: Duration = Duration::from_millis(400);

/// The most lines of one log that one look reports. A server can log each statement.
const MOST_LINES: usize = 500;

/// The most bytes of an unfinished line that are kept.
const LONGEST: usize = 64 * 1024;

/// The thread that follows the logs, until this is dropped. It is not the observers' thread, because docker can take long to answer.
#[derive(Debug)]
#[non_exhaustive]
pub struct ServerLogs(Option<(Sender<()>, JoinHandle<()>)>);

impl ServerLogs {
    /// Follows the logs that this process can read, from their current ends.
    pub fn follow(cluster: &Inventory, events: EventSink) -> Self {
        let here = cluster.nodes.iter().filter(|node| is_here(&node.transport));
        let mut logs: Vec<_> =
            here.flat_map(|node| of_node(cluster, node, &events)).chain(of_store(cluster)).collect();
        let (runs, ended) = mpsc::channel();
        let thread = thread::spawn(move || {
            loop {
                for log in &mut logs {
                    log.look(&events);
                }
                if ended.recv_timeout(PERIOD) != Err(RecvTimeoutError::Timeout) {
                    return;
                }
            }
        });
        Self(Some((runs, thread)))
    }
}

impl Drop for ServerLogs {
    fn drop(&mut self) {
        if let Some((runs, thread)) = self.0.take() {
            drop(runs);
            // A panic there has printed its message.
            let _ = thread.join();
        }
    }
}

struct ServerLog {
    machine: String,
    server: String,
    source: LogSource,
    /// The data directory of a PostgreSQL, which names the current file.
    data_dir: Option<PathBuf>,
    unfinished: Vec<u8>,
    has_failed: bool,
}

fn of_node(cluster: &Inventory, node: &Node, events: &EventSink) -> Vec<ServerLog> {
    let (target, mut logs) = (&node.transport, Vec::new());
    let log = |server: &str, source| ServerLog::new(&node.name, server, source);
    let in_dir = |file: &Path| node.dir.clone().unwrap_or_default().join(file);
    if let Some(file) = node.data_dir.as_ref().and_then(|folder| current_file(target, folder)) {
        logs.push(ServerLog {
            data_dir: node.data_dir.clone(),
            ..log("postgres", LogSource::file(target, file))
        });
    }
    for (name, server) in &node.server {
        if cluster.lab.is_some() {
            logs.push(log(name.as_str(), LogSource::file(target, in_dir(format!("{name}.log").as_ref()))));
        } else if let Some(unit) = server.service().filter(|_| is_own(target)) {
            logs.push(log(name.as_str(), LogSource::Journal(Journal::of(unit))));
        }
    }
    let Some(system) = &cluster.system else { return logs };
    if let (Target::Container(name), None) = (target, &node.patroni_log) {
        logs.push(log("output", LogSource::Output(Output::of(name))));
    }
    for file in system.logs.iter().map(|file| in_dir(file)) {
        if !path_on(target, &file).is_ok_and(|there| there.exists()) {
            let why = format!("the log {} is not there (yet): see `logs` in [system]", file.display());
            events.send(Event::now(Some(&node.name), Source::System, None, Trouble(why)));
        }
        logs.push(log(
            &file.file_name().unwrap_or_default().to_string_lossy(),
            LogSource::file(target, file.clone()),
        ));
    }
    logs
}

/// Returns the logs of etcd in Patroni's lab, which has a folder for each machine.
fn of_store(cluster: &Inventory) -> Vec<ServerLog> {
    let node = cluster.nodes.first().filter(|_| cluster.lab.is_some() && cluster.system.is_none());
    let machines = node.and_then(|node| fs::read_dir(node.data_dir.as_ref()?.ancestors().nth(2)?).ok());
    let log = |machine: fs::DirEntry| {
        let file = Some(machine.path().join("etcd.log")).filter(|file| file.exists())?;
        Some(ServerLog::new(machine.file_name().to_str()?, "etcd", LogSource::file(&Target::Local, file)))
    };
    machines.into_iter().flatten().flatten().filter_map(log).collect()
}

/// Returns the file to which PostgreSQL's logging collector writes. Without one, PostgreSQL writes to the log of whatever started it.
fn current_file(target: &Target, data_dir: &Path) -> Option<PathBuf> {
    let listed = fs::read_to_string(path_on(target, &data_dir.join("current_logfiles")).ok()?).ok()?;
    let file =
        listed.lines().find_map(|line| line.strip_prefix("stderr ").or(line.strip_prefix("jsonlog ")))?;
    // PostgreSQL's user writes this list, and must not make root read other users' files.
    let owner = |path: &Path| {
        Some(std::os::unix::fs::MetadataExt::uid(&fs::metadata(path_on(target, path).ok()?).ok()?))
    };
    Some(data_dir.join(file)).filter(|file| owner(file) == owner(data_dir))
}

impl ServerLog {
    fn new(machine: &str, server: &str, source: LogSource) -> Self {
        let (machine, server) = (machine.to_owned(), server.to_owned());
        Self { machine, server, source, data_dir: None, unfinished: Vec::new(), has_failed: false }
    }

    fn look(&mut self, events: &EventSink) {
        if let (Some(folder), LogSource::File { target, path, .. }) = (&self.data_dir, &mut self.source)
            && let Some(current) = current_file(target, folder)
        {
            *path = current;
        }
        let machine = Some(self.machine.as_str());
        match self.source.read() {
            Ok(bytes) => self.unfinished.extend(bytes),
            Err(_) if std::mem::replace(&mut self.has_failed, true) => {}
            Err(error) => {
                events.send(Event::now(
                    machine,
                    Source::System,
                    None,
                    Trouble(format!("the log {}: {error}", self.source)),
                ));
            }
        }
        let whole = self.unfinished.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1);
        for line in String::from_utf8_lossy(&self.unfinished[..whole]).lines().take(MOST_LINES) {
            events.send(Event::now(machine, Source::Log, None, ServerLine::new(&self.server, line)));
        }
        self.unfinished.drain(..whole);
        self.unfinished.truncate(LONGEST);
    }
}

#[cfg(test)]
mod tests {
    use netsplit_model::{cluster::Timings, system::System};

    use super::*;

    #[test]
    fn a_named_file_and_the_current_file_of_postgres_are_followed() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
        write("own.log", "old\n");
        write("monday", "old\n");
        write("current_logfiles", "stderr monday\n");
        let dir = Some(folder.path().to_owned());
        let node =
            Node { data_dir: dir.clone(), dir, ..Node::new("n1", Target::Local, [127, 0, 0, 1].into()) };
        let mut system = System::postgres(Duration::from_secs(1));
        system.logs.push("own.log".into());
        let cluster = Inventory { system: Some(system), ..Inventory::new("", Timings::none(), vec![node]) };
        let (sender, events) = mpsc::channel();
        let _logs = ServerLogs::follow(&cluster, EventSink::new(sender));
        let next = || events.recv_timeout(Duration::from_secs(20)).unwrap().after::<ServerLine>().cloned();
        let mut own = fs::File::options().append(true).open(folder.path().join("own.log")).unwrap();
        std::io::Write::write_all(&mut own, b"new\nhalf").unwrap();
        assert_eq!(next(), Some(ServerLine::new("own.log", "new")));
        write("tuesday", "rotated\n");
        write("current_logfiles", "stderr tuesday\n");
        assert_eq!(next(), Some(ServerLine::new("postgres", "rotated")));
    }
}
