//! Follows the logs of all servers but Patroni. No verdict depends on them, so what is not read is reported as a trouble.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use super::{
    journal::{Journal, journal_has},
    programs::Output,
    source::{END_UNREAD, GLANCE, LAST_READS, LATE, LogSource, READ_LATE},
};
use netsplit_host::{Process, is_here, is_own, path_on};
use netsplit_protocol::events::{Event, EventSink, ServerLine, Source, Trouble};
use netsplit_spec::cluster::{Inventory, LogLocation, Node, Server, Target};

const PERIOD: Duration = Duration::from_millis(400);

/// An unfinished line of this many bytes is reported in parts.
const LONGEST: usize = 64 * 1024;

/// The thread that follows the logs, until this is dropped. It is not the observers' thread, because docker can take long to answer.
#[derive(Debug)]
pub struct ServerLogs(Option<(Sender<()>, JoinHandle<()>)>);

impl ServerLogs {
    /// Follows the logs that this process can read, from their current ends.
    pub fn follow(cluster: &Inventory, events: EventSink) -> Self {
        let here = cluster.nodes.iter().filter(|node| is_here(&node.transport));
        let mut logs: Vec<_> =
            here.flat_map(|node| logs_of_node(cluster, node, &events)).chain(of_store(cluster)).collect();
        let (runs, ended) = mpsc::channel();
        let thread = thread::spawn(move || {
            loop {
                for log in &mut logs {
                    log.look(&events);
                }
                if ended.recv_timeout(PERIOD) != Err(RecvTimeoutError::Timeout) {
                    return read_to_the_end(logs, &events);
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

fn read_to_the_end(mut logs: Vec<ServerLog>, events: &EventSink) {
    for log in &mut logs {
        log.source.stop_following();
    }
    let began = Instant::now();
    while !logs.is_empty() && began.elapsed() < LAST_READS {
        for log in &mut logs {
            log.look(events);
        }
        logs.retain(|log| log.behind_since.is_some());
        thread::sleep(GLANCE);
    }
    for log in &mut logs {
        log.complain(END_UNREAD, events);
    }
}

struct ServerLog {
    machine: String,
    server: String,
    source: LogSource,
    /// The data directory of a PostgreSQL, which names the current file.
    data_dir: Option<PathBuf>,
    unfinished: Vec<u8>,
    behind_since: Option<Instant>,
    /// The troubles that were reported.
    complaints: Vec<String>,
}

/// Returns the logs of a node, and reports those of `[system]` that are missing.
fn logs_of_node(cluster: &Inventory, node: &Node, events: &EventSink) -> Vec<ServerLog> {
    let (target, mut logs) = (&node.transport, Vec::new());
    let log = |server: &str, source| ServerLog::new(&node.name, server, source);
    let in_dir = |file: &Path| node.dir.clone().unwrap_or_default().join(file);
    if let Some(folder) = &node.data_dir {
        // The path is empty until a server that starts later names its file.
        let path = current_file(target, folder).or_else(|| redirected_output(cluster, node));
        let mut source = LogSource::file(
            target,
            path.filter(|path| is_of_postgres(target, folder, path)).unwrap_or_default(),
        );
        if let LogSource::File { file, .. } = &mut source {
            file.reuses_files = true;
        }
        logs.push(ServerLog { data_dir: Some(folder.clone()), ..log("postgres", source) });
    }
    if let Some(unit) = unit_with_postgres(cluster, node) {
        logs.push(log("postgres", LogSource::Journal(Journal::of(unit))));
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

/// Returns Patroni's unit, if Patroni logs to a file and PostgreSQL does not. Its stderr and its syslog are then in that unit's journal.
fn unit_with_postgres(cluster: &Inventory, node: &Node) -> Option<String> {
    let has_file =
        node.data_dir.as_ref().is_some_and(|folder| current_file(&node.transport, folder).is_some());
    let patroni_has_file = matches!(node.patroni_log, Some(LogLocation::File(_)));
    if cluster.lab.is_some() || !is_own(&node.transport) || has_file || !patroni_has_file {
        return None;
    }
    let unit = node.unit(Server::Patroni);
    journal_has(&unit).ok()?.then_some(unit)
}

/// Returns whether a line of `csvlog` begins a record: it has the time, and the 13 fields before the message.
fn begins_record(line: &str) -> bool {
    line.get(..19).is_some_and(|time| time.parse::<jiff::civil::DateTime>().is_ok())
        && line.matches(',').count() >= 13
}

/// Returns the logs of etcd in Patroni's lab, which has a folder for each machine.
fn of_store(cluster: &Inventory) -> Vec<ServerLog> {
    let node = cluster
        .nodes
        .first()
        .filter(|_| cluster.lab.is_some() && (cluster.system.is_none() || cluster.is_pair()));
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
    let of_format = |format| listed.lines().find_map(|line| line.strip_prefix(format));
    Some(data_dir.join(["stderr ", "jsonlog ", "csvlog "].into_iter().find_map(of_format)?))
}

/// Returns the file of `pg_ctl --log`, as Debian's packages have it, unless it is followed under another name.
fn redirected_output(cluster: &Inventory, node: &Node) -> Option<PathBuf> {
    if cluster.lab.is_some() {
        return None;
    }
    let output = format!("/proc/{}/fd/2", Process::of(Server::Postgres, node).ok()?.pid());
    let inode = fs::metadata(&output).ok().filter(fs::Metadata::is_file)?.ino();
    let mut named: Vec<_> = cluster.system.iter().flat_map(|system| &system.logs).collect();
    if let Some(LogLocation::File(file)) = &node.patroni_log {
        named.push(file);
    }
    let folder = node.dir.clone().unwrap_or_default();
    if named
        .iter()
        .filter_map(|file| metadata(&node.transport, &folder.join(file)))
        .any(|file| file.ino() == inode)
    {
        return None;
    }
    fs::read_link(output).ok()
}

/// PostgreSQL's user chooses the file, and must not make root read other users' files.
fn is_of_postgres(target: &Target, data_dir: &Path, file: &Path) -> bool {
    let owner = |path| metadata(target, path).map(|found| found.uid());
    owner(file) == owner(data_dir)
}

/// The postmaster writes `postmaster.opts` at each start, before its collector writes the list.
fn is_list_of_running_server(target: &Target, data_dir: &Path) -> bool {
    let written = |name: &str| metadata(target, &data_dir.join(name))?.modified().ok();
    written("postmaster.pid").is_some()
        && written("postmaster.opts").is_some_and(|start| written("current_logfiles") >= Some(start))
}

fn metadata(target: &Target, path: &Path) -> Option<fs::Metadata> {
    fs::metadata(path_on(target, path).ok()?).ok()
}

impl ServerLog {
    fn new(machine: &str, server: &str, source: LogSource) -> Self {
        let (machine, server) = (machine.to_owned(), server.to_owned());
        Self {
            machine,
            server,
            source,
            data_dir: None,
            unfinished: Vec::new(),
            behind_since: None,
            complaints: Vec::new(),
        }
    }

    fn look(&mut self, events: &EventSink) {
        self.find_current_file(events);
        let behind_since = self.behind_since.take();
        let batch = match self.source.read() {
            Ok(batch) => batch,
            Err(error) => return self.complain(&error.to_string(), events),
        };
        if let Some(why) = batch.loss {
            self.unfinished.clear();
            self.complain(why, events);
        }
        if batch.is_behind {
            self.behind_since = behind_since.or_else(|| Some(Instant::now()));
        }
        if !batch.bytes.is_empty() && behind_since.is_some_and(|since| since.elapsed() >= LATE) {
            self.complain(READ_LATE, events);
        }
        self.unfinished.extend(batch.bytes);
        let mut whole = self.unfinished.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1);
        if self.unfinished.len() - whole >= LONGEST {
            whole = self.unfinished.len();
        }
        let is_csv = self.data_dir.is_some()
            && matches!(&self.source, LogSource::File { path, .. } if path.extension() == Some("csv".as_ref()));
        for line in String::from_utf8_lossy(&self.unfinished[..whole]).lines() {
            // A read can begin inside a statement of several lines.
            if is_csv && !begins_record(line) {
                continue;
            }
            events.send(Event::now(
                Some(&self.machine),
                Source::Log,
                None,
                ServerLine::new(&self.server, line),
            ));
        }
        self.unfinished.drain(..whole);
    }

    fn find_current_file(&mut self, events: &EventSink) {
        let (Some(folder), LogSource::File { target, path, file }) = (&self.data_dir, &mut self.source)
        else {
            return;
        };
        file.owner = metadata(target, folder).map(|found| found.uid()).or(file.owner);
        let Some(current) = current_file(target, folder) else { return };
        // A copy of a data directory names the other server's file until its own server starts. On a shared host, that file exists.
        let is_elsewhere = !current.starts_with(folder) && current.parent() != path.parent();
        if is_elsewhere && !is_list_of_running_server(target, folder) {
            return;
        }
        if is_of_postgres(target, folder, &current) {
            *path = current;
        } else if metadata(target, &current).is_some() {
            let why =
                format!("the log {} is not read: it has another owner than `data_dir`", current.display());
            self.tell_once(why, events);
        }
    }

    fn complain(&mut self, why: &str, events: &EventSink) {
        self.tell_once(format!("the log {}: {why}", self.source), events);
    }

    fn tell_once(&mut self, trouble: String, events: &EventSink) {
        if !self.complaints.contains(&trouble) {
            self.complaints.push(trouble.clone());
            events.send(Event::now(Some(&self.machine), Source::System, None, Trouble(trouble)));
        }
    }
}

#[cfg(test)]
mod tests {
    use netsplit_spec::{cluster::Timings, system::System};

    use super::*;

    #[test]
    fn the_rest_of_a_statement_whose_beginning_was_not_read_is_left_out() {
        let record = "2026-01-26 14:02:35.1 UTC,,,7,,6.1,1,,2026,3/2,0,PANIC,53100,\"full\",,";
        for (name, rest) in [("pg.csv", "4711\n2026-01-26 14:02:35, 4711\",,"), ("pg.log", "4711")] {
            let folder = tempfile::tempdir().unwrap();
            let path = folder.path().join(name);
            fs::write(&path, "SELECT ").unwrap();
            let log = ServerLog::new("n1", "postgres", LogSource::file(&Target::Local, path.clone()));
            fs::write(&path, format!("SELECT {rest}\n{record}\n")).unwrap();
            let (sender, events) = mpsc::channel();
            ServerLog { data_dir: Some(folder.path().to_owned()), ..log }.look(&EventSink::new(sender));
            let lines: Vec<_> =
                events.try_iter().map(|event| event.after::<ServerLine>().unwrap().text.clone()).collect();
            assert_eq!(lines, [record]);
        }
    }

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
        let logs = ServerLogs::follow(&cluster, EventSink::new(sender));
        let next = || events.recv_timeout(Duration::from_secs(20)).unwrap().after::<ServerLine>().cloned();
        let mut own = fs::File::options().append(true).open(folder.path().join("own.log")).unwrap();
        std::io::Write::write_all(&mut own, b"new\nhalf").unwrap();
        assert_eq!(next(), Some(ServerLine::new("own.log", "new")));
        write("tuesday", "rotated\n");
        write("current_logfiles", "stderr tuesday\n");
        assert_eq!(next(), Some(ServerLine::new("postgres", "rotated")));
        std::io::Write::write_all(&mut own, ("busy\n".repeat(2000) + "PANIC\n").as_bytes()).unwrap();
        drop(logs);
        assert_eq!(events.try_iter().last().unwrap().after(), Some(&ServerLine::new("own.log", "PANIC")));
    }
}
