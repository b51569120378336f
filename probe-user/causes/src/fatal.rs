//! The words with which a server says that it cannot go on.

use crate::Run;
use netsplit_model::{
    clock::BootInstant,
    events::{Event, LogEntry},
    visible::in_short,
};

/// The beginnings of such words in a log, the worst first.
const MARKS: [&str; 3] = ["PANIC:", "FATAL:", "No space left on device"];

/// What a server calls fatal whenever it stops or starts, or when another one does.
const ROUTINE: [&str; 9] = [
    "the database system is",
    "terminating ",
    "connection to client lost",
    "could not connect to the primary server",
    "could not send end-of-streaming message",
    "could not receive data from WAL stream: server closed",
    "could not receive data from WAL stream: could not receive",
    "could not receive data from WAL stream: SSL",
    "could not send data to WAL stream",
];

/// Parts of what a server says when it refuses a login. That is no reason for its own trouble: anyone can try a login.
const LOGIN: [&str; 6] = [
    "pg_hba.conf",
    "authentication failed",
    "does not exist",
    "too many c",
    "connection slots",
    "frontend protocol",
];

/// The longest quotation, in characters.
const LONGEST: usize = 180;

/// A server's fatal words, and the entry of the log that has them.
#[derive(Clone, Copy)]
pub struct Fatal<'r> {
    pub event: &'r Event,
    pub words: &'r str,
}

/// Returns the fatal words of a line, after the place of their mark in [`MARKS`]. One error can quote another, which is then the reason.
fn in_line(line: &str) -> Option<(usize, &str)> {
    let (rank, at) = MARKS.iter().enumerate().find_map(|(rank, mark)| Some((rank, line.rfind(mark)?)))?;
    let reason = line[at + MARKS[rank].len()..].trim_start();
    // If a connection of the node itself was refused, its own words come first.
    let is_of_a_stranger =
        LOGIN.iter().any(|words| reason.contains(words)) && !line[..at].contains("connect");
    let is_routine = ROUTINE.iter().any(|words| reason.starts_with(words));
    (!is_routine && !is_of_a_stranger).then_some((rank, line[at..].trim_end()))
}

/// Returns the worst words in a node's log between two moments. Of equal ones, it returns the last.
pub fn of<'r>(run: &Run<'r>, node: &str, from: BootInstant, to: BootInstant) -> Option<Fatal<'r>> {
    let entries = run.of::<LogEntry>(node).rev().filter(|(event, _)| (from..=to).contains(&event.boot_ns));
    let found =
        entries.filter_map(|(event, entry)| Some((entry.text.lines().filter_map(in_line).min()?, event)));
    found.min_by_key(|((rank, _), _)| *rank).map(|((_, words), event)| Fatal { event, words })
}

/// Returns the first such words that a client got as its error between two moments. A server can end before it has written its log.
pub(crate) fn of_clients<'r>(run: &Run<'r>, from: BootInstant, to: BootInstant) -> Option<&'r str> {
    let writes =
        run.history.clients.iter().flat_map(|client| client.writes.iter().map(move |it| (client, it)));
    let then = writes.filter(|(_, write)| (from..=to).contains(&write.end));
    let errors = then.filter_map(|(client, write)| Some((write.end, run.error_of(client, write)?)));
    errors.filter(|(_, error)| in_line(error).is_some()).min().map(|(_, error)| error)
}

/// Returns the first line of a server's or a client's words as a quotation.
pub fn quoted(words: &str) -> String {
    let line = words.lines().next().unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ");
    // Reports show text between backticks as code.
    format!("«{}»", in_short(&line.replace('`', "'"), LONGEST))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_words_that_give_a_reason_are_fatal() {
        let refused = "FATAL:  no pg_hba.conf entry for host \"10.0.0.1\"";
        let quoting =
            format!("FATAL:  could not connect to the primary server: connection failed: {refused}");
        for (line, words) in [
            ("12:00 [7] PANIC:  could not write to file", Some("PANIC:  could not write to file")),
            (&quoting, Some(refused)),
            (refused, None),
            ("12:00 [7] FATAL:  password authentication failed for user \"monitor\"", None),
            ("OSError: [Errno 28] No space left on device", Some("No space left on device")),
            ("FATAL:  could not connect to the primary server: Connection refused", None),
            ("FATAL:  the database system is starting up", None),
            ("FATAL:  terminating walreceiver process due to administrator command", None),
            ("LOG:  redo starts", None),
        ] {
            assert_eq!(in_line(line).map(|(_, words)| words), words, "{line}");
        }
    }
}
