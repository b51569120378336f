//! Tries whether Patroni's log on a node can be read and understood.

use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom},
    path::Path,
    process::Command,
};

use crate::observe::patroni::log::{container_of, journal_has};
use netsplit_base::visible::in_short;
use netsplit_host::{logs_of_container, path_on};
use netsplit_protocol::{
    agent::{Ability, CheckResult},
    events::LogEntry,
};
use netsplit_spec::cluster::{Inventory, LogLocation, Node};

const WHAT: &str = "Patroni's log";

/// How many bytes at the end of a file are read. That is more than the longest traceback.
const TAIL: u64 = 64 * 1024;

pub(crate) fn log(cluster: &Inventory, node: &Node) -> CheckResult {
    judge_log(cluster, tail(node))
}

/// Returns the finding for a log, from where it is and its end, or from why it cannot be read.
pub fn judge_log(cluster: &Inventory, tail: Result<(String, Vec<u8>), String>) -> CheckResult {
    let (source, tail) = match tail {
        Ok(read) => read,
        Err(why) => {
            let fix = "correct `patroni_log`; without it, expectations about the log are not checked";
            return CheckResult::fails(WHAT, Ability::Lacking, why, fix);
        }
    };
    if let Some(line) = not_understood(&String::from_utf8_lossy(&tail)) {
        let seen = format!("{source} has a format that netsplit does not understand: {}", in_short(line, 80));
        let fix = "use Patroni's default `log.format` and `log.dateformat`, or `log.type: json` with `levelname` and `message`; \
            otherwise, expectations about the log are not checked";
        return CheckResult::fails(WHAT, Ability::Lacking, seen, fix);
    }
    match cluster.patroni.log_level.as_deref() {
        None | Some("INFO" | "DEBUG" | "NOTSET") => CheckResult::works(WHAT, source),
        Some(level) => CheckResult::works(
            WHAT,
            format!("{source}, from {level} on: what only INFO lines show stays unknown"),
        ),
    }
}

/// Returns where the log is, and its end.
fn tail(node: &Node) -> Result<(String, Vec<u8>), String> {
    match node.patroni_log.as_ref().ok_or("the inventory names none")? {
        LogLocation::File(file) if let Some(name) = container_of(&node.transport, file) => {
            let mut logs = logs_of_container(name, &["--tail", "500"]).map_err(|error| error.to_string())?;
            let asked = logs.output().map_err(|error| error.to_string())?;
            if !asked.status.success() {
                return Err(in_short(String::from_utf8_lossy(&asked.stderr).trim(), 200));
            }
            Ok(("the container's output".to_owned(), [asked.stdout, asked.stderr].concat()))
        }
        LogLocation::File(file) => {
            let there = path_on(&node.transport, file).map_err(|error| error.to_string())?;
            match end_of(&there) {
                Ok(tail) => Ok((file.display().to_string(), tail)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    Err(format!("{} is not there", file.display()))
                }
                Err(error) => Err(format!("{} cannot be read: {error}", file.display())),
            }
        }
        LogLocation::Kubectl => Err("only the controller reads the output of a container".to_owned()),
        LogLocation::Journal(unit) => {
            let not_started = |error| format!("journalctl cannot be started: {error}");
            if !journal_has(unit).map_err(not_started)? {
                return Err(format!("the journal has nothing of {unit}"));
            }
            let words = ["--quiet", "--lines=500", "--output=cat", "--unit", unit];
            let asked = Command::new("journalctl").args(words).output().map_err(not_started)?;
            Ok((format!("{unit} in the journal"), asked.stdout))
        }
    }
}

/// Returns the last whole lines of a file.
fn end_of(path: &Path) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    let from = file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(TAIL)))?;
    let mut bytes = Vec::new();
    file.take(TAIL).read_to_end(&mut bytes)?;
    let lines = bytes.split_inclusive(|byte| *byte == b'\n').skip(usize::from(from > 0));
    Ok(lines.filter(|line| line.ends_with(b"\n")).flatten().copied().collect())
}

/// Returns a line of Patroni in an unknown format, if the log ends in that format. An entry's later lines can look like one. So the log is
/// understood if any of the last lines of Patroni is.
fn not_understood(tail: &str) -> Option<&str> {
    const ENOUGH: usize = 5;
    let is_read = |line: &str| LogEntry::plain(line).or_else(|| LogEntry::json(line)).is_some();
    let of_patroni =
        tail.lines().rev().filter(|line| is_read(line) || LogEntry::foreign(line).has_unknown_format());
    let last: Vec<&str> = of_patroni.take(ENOUGH).collect();
    last.first().copied().filter(|_| !last.iter().any(|line| is_read(line)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::cluster::{Target, Timings};

    #[test]
    fn doctor_says_whether_the_format_is_understood() {
        let plain = "2026-01-26 14:02:35,835 INFO: no action. I am (pg1), the leader with the lock\n";
        let json = "{\"levelname\": \"INFO\", \"message\": \"no action.\"}\n";
        let other = "26.01.2026 | WARNING | Loop time exceeded, rescheduling immediately.\n";
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("patroni.log");
        let mut node = Node::new("pg1", Target::Local, [10, 0, 0, 1].into());
        node.patroni_log = Some(LogLocation::File(path.clone()));
        let cluster = Inventory::new("main", Timings::DEFAULT, Vec::new());
        assert!(log(&cluster, &node).seen.ends_with("is not there"));
        for (text, verdict) in [
            (String::new(), Ability::Works),
            ("localhost:5432 - accepting connections\n".to_owned(), Ability::Works),
            (plain.repeat(2000), Ability::Works),
            (other.repeat(9) + json, Ability::Works),
            (other.to_owned(), Ability::Lacking),
            (plain.repeat(9) + &other.repeat(9) + "server promoting\n", Ability::Lacking),
        ] {
            std::fs::write(&path, &text).expect("room");
            let found = log(&cluster, &node);
            assert_eq!(found.verdict, verdict, "{text}");
            assert_eq!(found.seen.contains("does not understand: 26.01.2026 |"), verdict == Ability::Lacking);
        }
    }
}
