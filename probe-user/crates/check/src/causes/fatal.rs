//! The words with which a server says that it cannot go on.

use crate::causes::{
    Run,
    postgres_log::{FATAL, PANIC, without_code},
};
use netsplit_base::{clock::BootInstant, visible::in_short};
use netsplit_protocol::events::{Event, Observation};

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
const ROUTINE: [&str; 14] = [
    "the database system is",
    "terminating ",
    "connection to client lost",
    "could not connect to the primary server",
    // Version 18 says this before the words above.
    "streaming replication receiver ",
    "could not receive database system identifier",
    "could not receive data from client",
    "could not send data to client",
    "could not start WAL streaming: server closed",
    "could not send end-of-streaming message",
    "could not receive data from WAL stream: server closed",
    "could not receive data from WAL stream: could not receive",
    "could not receive data from WAL stream: SSL",
    "could not send data to WAL stream",
];

/// Parts of what a server says when it refuses a login. That is no reason for its own trouble: anyone can try a login.
const LOGIN: [&str; 9] = [
    "pg_hba.conf",
    "authentication failed",
    "does not exist",
    "too many c",
    "connection slots",
    "frontend protocol",
    "not permitted to log in",
    "permission denied for database",
    "not currently accepting connections",
];

/// The longest quotation, in characters.
const LONGEST: usize = 180;

/// A server's fatal words, and the entry of the log that has them.
#[derive(Clone, Copy)]
pub(crate) struct Fatal<'r> {
    pub event: &'r Event,
    pub words: &'r str,
}

/// The kinds of fatal words, the worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rank {
    Panic,
    Fatal,
    /// A line with neither level says that the disk is full.
    NoSpace,
}

/// Returns the fatal words of a line, after their rank. One error can quote another, which is then the reason.
pub(crate) fn in_line(line: &str) -> Option<(Rank, &str)> {
    if let Some(at) = last_level(&PANIC, line) {
        return Some((Rank::Panic, line[at..].trim_end()));
    }
    let Some(at) = last_level(&FATAL, line) else {
        let at = line.rfind(NO_SPACE)?;
        return Some((Rank::NoSpace, line[at..].trim_end()));
    };
    let (before, words) = line.split_at(at);
    let (_, message) = words.split_once(':')?;
    is_a_reason(before, without_code(message.trim_start())).then_some((Rank::Fatal, words.trim_end()))
}

/// Returns where the last of these levels begins that has a colon behind it.
fn last_level(levels: &[&str], text: &str) -> Option<usize> {
    for (colon, _) in text.rmatch_indices(':') {
        if let Some(before) = levels.iter().find_map(|level| text[..colon].strip_suffix(level)) {
            return Some(before.len());
        }
    }
    None
}

/// Returns whether a fatal message is a reason for the node's own trouble. `before` is the part of the line before its level.
fn is_a_reason(before: &str, message: &str) -> bool {
    if LOGIN.iter().any(|words| message.contains(words)) {
        // If a connection of the node itself was refused, its own words come first.
        return before.contains("connect")
            || before.contains("psycopg")
            || before.contains("pg_rewind:")
            || last_level(&FATAL, before).is_some();
    }
    let first_clause = message.split(':').next().unwrap_or_default();
    let is_english = first_clause.split(' ').any(|word| ENGLISH.contains(&word));
    is_english && !ROUTINE.iter().any(|words| message.starts_with(words))
}

/// Returns whether a server says that it has refused someone's login. A client of netsplit, or a standby, says that of its own login itself.
pub(crate) fn is_a_refused_login(line: &str) -> bool {
    line.contains("FATAL:") && LOGIN.iter().any(|words| line.contains(words)) && in_line(line).is_none()
}

/// Returns the worst words in a node's logs between two moments. Of equal ones, it returns the last.
///
/// Patroni's log goes before PostgreSQL's own. It says why a rewind failed, and the other then repeats what follows from that.
pub(crate) fn of<'r>(run: &Run<'r>, node: &str, from: BootInstant, to: BootInstant) -> Option<Fatal<'r>> {
    let events = run.evidence.events.iter().rev().copied();
    worst(events.filter(|event| event.node.as_deref() == Some(node) && (from..=to).contains(&event.boot_ns)))
}

fn worst<'r>(events: impl Iterator<Item = &'r Event>) -> Option<Fatal<'r>> {
    let ranked = events.filter_map(|event| {
        let (text, is_of_postgres) = match &event.observation {
            Observation::Log(entry) => (&entry.after.text, false),
            Observation::ServerLine(line) if line.after.server == "postgres" => (&line.after.text, true),
            _ => return None,
        };
        let (rank, words) = text.lines().filter_map(in_line).min()?;
        Some(((rank, is_of_postgres), Fatal { event, words }))
    });
    ranked.min_by_key(|(order, _)| *order).map(|(_, fatal)| fatal)
}

/// Returns the first line of a server's or a client's words as a quotation.
pub(crate) fn quoted(words: &str) -> String {
    let line = words.lines().next().unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ");
    // Reports show text between backticks as code.
    format!("«{}»", in_short(&line.replace('`', "'"), LONGEST))
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_protocol::events::{ServerLine, Source};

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

    #[test]
    fn the_file_of_the_collector_counts_and_that_of_another_server_does_not() {
        let events = [("pgbouncer", "PANIC:  other"), ("postgres", "FATAL:  could not load library")]
            .map(|(server, text)| Event::now(Some("pg1"), Source::Log, None, ServerLine::new(server, text)));
        assert_eq!(worst(events.iter()).unwrap().words, "FATAL:  could not load library");
    }
}
