//! What a record keeps of a log without `--logs`: only the words of Patroni, of PostgreSQL and of their tools about themselves.
//!
//! The lines have passed [`LogFilter`](crate::causes::LogFilter), which leaves out statements and details, and keeps what it does not know.

use crate::causes::postgres_log::own_words;
use netsplit_history::patroni::renews_the_key;
use netsplit_protocol::events::{LEFT_OUT, LogEntry};

/// The beginnings of the lines of PostgreSQL's tools, which Patroni lets write into its log.
const OF_TOOLS: [&str; 8] = [
    "pg_rewind: ",
    "pg_basebackup: ",
    "pg_ctl: ",
    "psycopg2.OperationalError: ",
    "psycopg.OperationalError: ",
    "server promoting",
    "server promoted",
    "server signaled",
];

/// What `pg_isready` says after an address.
const OF_PG_ISREADY: [&str; 4] =
    ["accepting connections", "rejecting connections", "no response", "no attempt"];

/// The beginnings of Patroni's messages that go on with a command or a value of its configuration.
const BEFORE_A_COMMAND: [&str; 16] = [
    "callback ",
    "Failed to execute ",
    "Exception when calling ",
    "Exception when parsing list ",
    "Exception when parsing dict ",
    "Exception when executing query ",
    "pre_promote script ",
    "before_stop script ",
    "post_init script ",
    "Running custom bootstrap script: ",
    "Error creating replica using method ",
    "Trying to fetch the missing wal: ",
    "Trying to archive ",
    "Recovery parameters changed, ",
    "Killed ",
    "Terminating ",
];

/// The files that only a traceback of Patroni itself passes through. A callback can be written in Python, too.
const OF_PATRONI: [&str; 6] = ["__main__.py", "ha.py", "api.py", "async_executor.py", "dcs/", "postgresql/"];

/// The beginnings of exceptions that are about a connection.
const OF_CONNECTIONS: [&str; 9] = [
    "ConnectionRe",
    "ConnectionAbortedError",
    "BrokenPipeError",
    "TimeoutError",
    "socket.",
    "ssl.",
    "etcd.",
    "kazoo.",
    "patroni.",
];

/// Returns what is known to be harmless of a line that Patroni's logger did not write.
pub fn known_line(line: &str) -> Option<String> {
    let is_of_pg_isready = line
        .split_once(" - ")
        .is_some_and(|(address, answer)| !address.contains(' ') && OF_PG_ISREADY.contains(&answer));
    if is_of_pg_isready || OF_TOOLS.iter().any(|words| line.starts_with(words)) {
        return Some(line.to_owned());
    }
    own_words(line)
}

/// Returns an entry of Patroni's log with marks in place of all else. The judge finds the same tracebacks and decisions in it.
pub fn known_entry(entry: &LogEntry) -> LogEntry {
    let mut lines = entry.text.split('\n');
    let first = lines.next().unwrap_or_default();
    let mut kept = vec![first_line(entry, first)];
    let mut traceback = first.contains(LogEntry::TRACEBACK).then(Traceback::default);
    for line in lines {
        if line.trim_end().strip_suffix(':') == Some(LogEntry::TRACEBACK) {
            traceback = Some(Traceback::default());
            kept.push(line.to_owned());
        } else if line.trim_start().starts_with("File \"") && line.contains("\", line ") {
            if let Some(traceback) = &mut traceback {
                traceback.is_of_patroni |=
                    OF_PATRONI.iter().any(|file| line.contains(&format!("/patroni/{file}")));
            }
            kept.push(line.to_owned());
        } else if !line.is_empty() && !line.starts_with([' ', '\t']) {
            kept.extend(match traceback.take() {
                Some(traceback) => Some(traceback.exception(line)),
                None => known_line(line),
            });
        }
    }
    LogEntry { text: kept.join("\n"), ..entry.clone() }
}

fn first_line(entry: &LogEntry, line: &str) -> String {
    if line.is_empty() {
        return String::new();
    }
    // At the level DEBUG, Patroni and its libraries log requests and settings.
    if LogEntry::LEVELS.contains(&&*entry.level) && entry.level != "DEBUG" {
        return message_of_patroni(line);
    }
    if line.trim_end().ends_with(&format!("{}:", LogEntry::TRACEBACK)) && !entry.has_unknown_format() {
        return format!("{}:", LogEntry::TRACEBACK);
    }
    if !entry.has_unknown_format() {
        return known_line(line).unwrap_or_else(|| LEFT_OUT.to_owned());
    }
    // A step can wait for this message, in any format.
    let renewal = if renews_the_key(line) { " the leader with the lock" } else { "" };
    format!("{}{renewal}", LogEntry::UNKNOWN_FORMAT)
}

fn message_of_patroni(message: &str) -> String {
    if let Some(words) = BEFORE_A_COMMAND.iter().find(|words| message.starts_with(**words)) {
        let code = message.rsplit_once(" exited with ").map(|(_, code)| code);
        let end = code.filter(|code| code.trim_start_matches("code=").parse::<i32>().is_ok());
        return format!("{words}{LEFT_OUT}{}", end.map_or_default(|code| format!(" exited with {code}")));
    }
    if let Some((setting, _)) = message.split_once(" from ").filter(|_| message.starts_with("Changed ")) {
        return format!("{setting} {LEFT_OUT}");
    }
    // Patroni repeats a parameter of PostgreSQL that it does not know, or whose value is wrong.
    if let Some((parameter, _)) = message.split_once(" value=").filter(|_| message.contains("parameter=")) {
        return format!("{parameter} value={LEFT_OUT}");
    }
    for stream in ["stdout=", "stderr="] {
        if let Some(output) = message.trim_start().strip_prefix(stream).filter(|output| !output.is_empty()) {
            return format!(" {stream}{}", known_line(output).as_deref().unwrap_or(LEFT_OUT));
        }
    }
    message.to_owned()
}

/// A traceback whose exception has yet to come.
#[derive(Default)]
struct Traceback {
    is_of_patroni: bool,
}

impl Traceback {
    /// Returns the exception. That of another program keeps only its type.
    fn exception(&self, line: &str) -> String {
        let (kind, message) = line.split_once(':').unwrap_or((line, ""));
        let is_a_type = kind.chars().all(|c| c.is_ascii_alphanumeric() || "._".contains(c))
            && kind.rsplit('.').next().is_some_and(|name| name.starts_with(char::is_uppercase));
        // Python's own message about a command that has failed repeats its arguments.
        let is_known = self.is_of_patroni && !kind.starts_with("subprocess.")
            || OF_CONNECTIONS.iter().any(|known| kind.starts_with(known));
        if is_a_type && is_known {
            line.to_owned()
        } else if is_a_type && !message.is_empty() {
            format!("{kind}: {LEFT_OUT}")
        } else {
            LEFT_OUT.to_owned()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_history::traceback;

    fn entry(level: &str, text: &str) -> LogEntry {
        LogEntry { level: level.to_owned(), ..LogEntry::foreign(text) }
    }

    #[test]
    fn no_value_and_no_command_stays() {
        for (level, text, kept) in [
            ("", "a callback says 4711", "[…]"),
            ("", "psycopg2.errors.UniqueViolation: 4711", "[…]"),
            ("", "12:00 [7] FATAL:  card 4711 is wrong", "12:00 [7] FATAL:  […]"),
            (
                "",
                "FATAL:  invalid input syntax for type integer: […] 4711",
                "FATAL:  invalid input syntax for type integer: […]",
            ),
            (
                "WARNING",
                "Removing unexpected parameter=a value=4711",
                "Removing unexpected parameter=a value=[…]",
            ),
            ("DEBUG", "request 4711", "[…]"),
            ("NOTICE", "a callback says 4711", "[…]"),
            ("INFO", "no action\n  a callback says 4711", "no action"),
            ("INFO", "pre_promote script `fence 4711` exited with 1", "pre_promote script […] exited with 1"),
            ("INFO", "Trying to archive 01: push 4711", "Trying to archive […]"),
            ("INFO", "Changed archive_command from 'a' to '4711'", "Changed archive_command […]"),
            ("INFO", " stderr=12:00 [7] ERROR:  4711", " stderr=[…]"),
            ("", "[ERROR] 25/12 4711", LogEntry::UNKNOWN_FORMAT),
        ] {
            let (whole, known) = (entry(level, text), known_entry(&entry(level, text)));
            assert_eq!((&*known.text, known.has_unknown_format()), (kept, whole.has_unknown_format()));
        }
    }

    #[test]
    fn what_the_servers_and_their_tools_say_of_themselves_stays() {
        for (level, text) in [
            ("", ""),
            ("", "FATAL:  kein pg_hba.conf-Eintrag für Host »10.0.0.1«"),
            ("", "localhost:5432 - no response"),
            ("", "12:00 [7] LOG:  database system is shut down"),
            ("", "FATAL:  recovery aborted because of insufficient parameter settings"),
            ("INFO", " stderr=pg_rewind: error: could not open file"),
            ("INFO", "demoting self because DCS is not accessible and I was a leader"),
        ] {
            assert_eq!(known_entry(&entry(level, text)), entry(level, text));
        }
    }

    #[test]
    fn a_traceback_keeps_its_frames_and_its_verdict() {
        let reset = "ConnectionResetError: [Errno 104] Connection reset by peer";
        for (file, function, exception, kept) in [
            ("/lib/socketserver.py", "finish_request", reset, reset),
            ("/lib/patroni/ha.py", "run", "KeyError: 'role'", "KeyError: 'role'"),
            ("/etc/patroni/callback.py", "main", "ValueError: 4711", "ValueError: […]"),
            ("/lib/patroni/ha.py", "run", "a callback says 4711", "[…]"),
        ] {
            let head = format!("{}:\n  File \"{file}\", line 1, in {function}", LogEntry::TRACEBACK);
            let whole = entry("WARNING", &format!("{head}\n    login('4711')\n{exception}\nDETAIL: 4711"));
            let known = known_entry(&whole);
            assert_eq!(known.text, format!("{head}\n{kept}"));
            assert_eq!(traceback(&known).unwrap().benign, traceback(&whole).unwrap().benign);
        }
    }
}
