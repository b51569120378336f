//! The words with which a server says that it cannot go on.

use crate::{
    Run,
    postgres_log::{FATAL, PANIC, without_code},
};
use netsplit_model::{
    clock::BootInstant,
    events::{Event, LogEntry},
    visible::in_short,
};

const NO_SPACE: &str = "No space left on device";

/// Words that only an English message has. In another language, netsplit cannot tell a reason from [`ROUTINE`].
const ENGLISH: [&str; 16] = [
    "not",
    "cannot",
    "the",
    "is",
    "are",
    "has",
    "of",
    "with",
    "failed",
    "invalid",
    "incorrect",
    "unrecognized",
    "already",
    "contains",
    "denied",
    "must",
];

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

/// Returns the fatal words of a line, after their rank. The worst have 0. One error can quote another, which is then the reason.
fn in_line(line: &str) -> Option<(usize, &str)> {
    let last = |levels: &[&str], text: &str| {
        let mut heads = text.rmatch_indices(':').map(|(at, _)| &text[..at]);
        heads.find_map(|head| levels.iter().find_map(|level| head.strip_suffix(level))).map(str::len)
    };
    if let Some(at) = last(&PANIC, line) {
        return Some((0, line[at..].trim_end()));
    }
    let Some(at) = last(&FATAL, line) else { return Some((2, line[line.rfind(NO_SPACE)?..].trim_end())) };
    let (before, words) = line.split_at(at);
    let reason = without_code(words.split_once(':')?.1.trim_start());
    let is_a_reason = if LOGIN.iter().any(|words| reason.contains(words)) {
        // If a connection of the node itself was refused, its own words come first.
        before.contains("connect")
            || before.contains("psycopg")
            || before.contains("pg_rewind:")
            || last(&FATAL, before).is_some()
    } else {
        reason.split(':').next()?.split(' ').any(|word| ENGLISH.contains(&word))
            && !ROUTINE.iter().any(|words| reason.starts_with(words))
    };
    is_a_reason.then_some((1, words.trim_end()))
}

/// Returns the worst words in a node's log between two moments. Of equal ones, it returns the last.
pub fn of<'r>(run: &Run<'r>, node: &str, from: BootInstant, to: BootInstant) -> Option<Fatal<'r>> {
    let entries = run.of::<LogEntry>(node).rev().filter(|(event, _)| (from..=to).contains(&event.boot_ns));
    let found =
        entries.filter_map(|(event, entry)| Some((entry.text.lines().filter_map(in_line).min()?, event)));
    found.min_by_key(|((rank, _), _)| *rank).map(|((_, words), event)| Fatal { event, words })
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
            ("FATAL:  57P03: the database system is starting up", None),
            ("FATAL:  das Datenbanksystem startet", None),
            ("FATAL:  konnte nicht verbinden: server closed the connection", None),
            ("FATAL:  kein pg_hba.conf-Eintrag", None),
            (
                "ВАЖНО:  не удалось: ВАЖНО:  в pg_hba.conf нет записи",
                Some("ВАЖНО:  в pg_hba.conf нет записи"),
            ),
            ("12:00 [7] PANIK:  konnte nicht schreiben", Some("PANIK:  konnte nicht schreiben")),
        ] {
            assert_eq!(in_line(line).map(|(_, words)| words), words, "{line}");
        }
    }
}
