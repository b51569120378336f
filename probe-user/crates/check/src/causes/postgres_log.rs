//! Reads the lines of PostgreSQL's log, in any language, and keeps the statements and values of applications out of a record.
//!
//! A message of any level can quote them, and a function can log any text. So the filter keeps only messages that it knows.

use std::{borrow::Cow, mem};

use serde_json::Value;

use netsplit_protocol::events::{LEFT_OUT, LogEntry};

/// The two highest levels, in the languages of PostgreSQL 15.
pub(crate) const PANIC: [&str; 8] =
    ["PANIC", "PANIK", "PANICO", "ПАНИКА", "ПАНІКА", "პანიკა", "손상", "比致命错误还过分的错误"];
pub(crate) const FATAL: [&str; 8] =
    ["FATAL", "FATALE", "FATALT", "ВАЖНО", "ФАТАЛЬНО", "ფატალური", "치명적오류", "致命错误"];

/// The beginnings of messages about the server itself, with `|` between them.
const OF_THE_SERVER: &str = "starting PostgreSQL|listening on |database system |the database system |received fast shutdown|\
    received smart shutdown|received immediate shutdown|received promote request|received SIGHUP|aborting any active|aborting startup|\
    shutting down|abnormal database system|terminating any other|terminating wal|all server processes terminated|\
    checkpoint starting|checkpoint complete|restartpoint |entering standby mode|redo starts|redo done|\
    consistent recovery state|archive recovery complete|archive command failed|restored log file|selected new timeline|new timeline |\
    new target timeline|requested timeline|requested WAL segment|requested starting point|highest timeline|fetching timeline history|\
    started streaming|restarted WAL streaming|replication terminated|waiting for WAL|invalid record length|standby \"|replication slot \"|\
    canceling wait for synchronous|could not connect to the primary|could not receive data from WAL|could not start WAL streaming|\
    could not extend file|could not write to file|could not fsync|could not bind|could not create lock file|data directory \"|\
    lock file \"|configuration file \"|redirecting log output|streaming replication receiver \"|archive command was terminated|\
    archiving write-ahead log file|recovery has paused|hot standby is not possible|invalidating obsolete replication slot";

/// The beginnings of further fatal messages that have no value outside of quotes. With `exit_on_error`, any error of a function is fatal.
const OF_FAILURES: &str = "could not |cannot |invalid |unrecognized |incorrect |recovery |terminating |canceling |connection |\
    sorry, too many|too many connections|remaining connection slots|number of requested standby|out of memory|out of shared memory|\
    password authentication|Peer authentication|certificate authentication|unsupported frontend protocol|permission denied|\
    role |database |private key file|pre-existing shared memory|WAL |timeline |backup_label |standby |hot standby|replication |\
    logical replication slot|logical decoding|archive |parameter ";

/// The beginnings of lines in which Patroni's tools quote the answer to their own statement.
const OF_TOOLS: [&str; 3] = ["pg_rewind: ", "pg_basebackup: ", "psycopg"];

/// The length in bytes from which a line may have been split. PostgreSQL sends at most 900 to syslog at a time.
const SPLIT_FROM: usize = 800;

const QUOTES: [char; 5] = ['"', '«', '»', '„', '“'];

/// The filter for the log of one node, into which both Patroni and PostgreSQL may write.
#[derive(Debug, Default)]
pub struct LogFilter {
    /// Whether the next line may be the rest of a long one.
    is_split: bool,
    /// Whether a field of `csvlog` is still open.
    is_in_field: bool,
    /// Whether PostgreSQL was seen to number the parts of a message as `[2]`, which could also be another server's process id.
    has_bare_parts: bool,
}

impl LogFilter {
    /// Returns what a record keeps of the next entry.
    pub fn kept(&mut self, entry: &LogEntry) -> Option<LogEntry> {
        let mut lines = entry.text.split('\n');
        let mut kept: Vec<Cow<'_, str>> = Vec::new();
        if LogEntry::LEVELS.contains(&&*entry.level) || entry.text.is_empty() {
            self.is_split = false;
            kept.extend(lines.next().map(Cow::from));
        }
        kept.extend(lines.filter_map(|line| self.line(line)));
        (!kept.is_empty()).then(|| LogEntry { text: kept.join("\n"), ..entry.clone() })
    }

    fn line<'l>(&mut self, line: &'l str) -> Option<Cow<'l, str>> {
        let was_split = mem::take(&mut self.is_split);
        let length = line.len();
        // rsyslog joins the lines of a message that PostgreSQL has not split.
        let line = line
            .split_once("#012")
            .filter(|(first, _)| split(first).is_some())
            .map_or(line, |(first, _)| first);
        let csv = CsvRecord::parse(line);
        let kept = if csv.is_some() || self.is_in_field {
            self.is_in_field = (self.is_in_field && csv.is_none()) != (line.matches('"').count() % 2 == 1);
            csv.and_then(|record| with_level(record.level, &record.message)).map(Cow::from)
        } else if is_indented(line) || self.is_later_part(line) {
            None
        } else if line.starts_with('{') && line.contains("\"error_severity\"") {
            of_json(line).map(Cow::from)
        } else if OF_TOOLS.iter().any(|tool| line.starts_with(tool)) {
            Some(line.into())
        } else if let Some((head, message)) = split(line) {
            harmless(head, message).map(|message| format!("{head}:  {message}").into())
        } else {
            (!was_split).then(|| line.into())
        };
        self.is_split = kept.as_deref() != Some(line) && length >= SPLIT_FROM;
        kept
    }

    /// Returns whether this is a later part of a message in syslog. The third part of the fifth message begins with `[5-3]`, or
    /// with `[3]` if `syslog_sequence_numbers` is off. In a file, syslog's own header stands before that.
    fn is_later_part(&mut self, line: &str) -> bool {
        let behind_header = || Some(line.split_once("]: [")?.1);
        let Some((mark, text)) =
            line.strip_prefix('[').or_else(behind_header).and_then(|rest| rest.split_once(']'))
        else {
            return false;
        };
        let is_later = |part: &str| part.parse::<u32>().is_ok_and(|part| part > 1);
        if let Some((message, part)) = mark.split_once('-') {
            return message.parse::<u64>().is_ok() && is_later(part);
        }
        let has_level = split(text).is_some();
        self.has_bare_parts |= mark == "1" && has_level;
        self.has_bare_parts && is_later(mark) && !has_level
    }
}

/// PostgreSQL indents the later lines of a message with a tab. rsyslog writes that as a number.
fn is_indented(line: &str) -> bool {
    line.starts_with('\t') || ["] \t", "]: \t", "] #011", "]: #011"].iter().any(|mark| line.contains(mark))
}

/// Returns whether the postmaster says that a child has died. Version 18 calls a `server process` by its type, such as `client backend`.
fn is_of_a_crash(message: &str) -> bool {
    let Some((process, rest)) = message.split_once(" (PID ") else { return false };
    let end = rest.trim_start_matches(|letter: char| letter.is_ascii_digit());
    let was_killed = end.starts_with(") was terminated by ");
    if process.starts_with("background worker \"") {
        // A worker exits with code 1 at each shutdown.
        return was_killed;
    }
    process.chars().all(|letter| letter.is_ascii_alphabetic() || " -".contains(letter))
        && (was_killed || end.starts_with(") exited with "))
}

/// Splits a line of PostgreSQL behind its level. In every language, that has no small Latin letter, and two spaces follow it.
fn split(line: &str) -> Option<(&str, &str)> {
    let mut parts = line.match_indices(":  ").map(|(at, mark)| (&line[..at], &line[at + mark.len()..]));
    parts.find(|(head, _)| {
        head.trim_end().ends_with(|last: char| last.is_ascii_uppercase() || !last.is_ascii())
    })
}

/// Returns a message without the SQLSTATE that `log_error_verbosity = verbose` puts before it.
pub(crate) fn without_code(message: &str) -> &str {
    message.split_once(": ").filter(|(code, _)| is_code(code)).map_or(message, |(_, rest)| rest)
}

fn is_code(word: &str) -> bool {
    word.len() == 5
        && word.bytes().all(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase())
        && word.bytes().any(|byte| byte.is_ascii_digit())
}

/// Returns what a record keeps of a message. `head` ends with its level.
fn harmless<'m>(head: &str, message: &'m str) -> Option<Cow<'m, str>> {
    let is = |levels: &[&str]| levels.iter().any(|level| head.ends_with(level));
    let is_known = is(&["LOG", "WARNING", "ERROR", "FATAL"])
        && OF_THE_SERVER.split('|').any(|words| without_code(message).starts_with(words));
    let is_crash = is(&["LOG"]) && is_of_a_crash(without_code(message));
    if is_known || is_crash || is(&PANIC) || is(&FATAL) && message.contains("pg_hba.conf") {
        return Some(message.into());
    }
    let quoted = message.split_once(QUOTES).map(|(before, rest)| {
        format!("{before}{LEFT_OUT}{}", rest.rsplit_once(QUOTES).map_or("", |(_, after)| after))
    });
    is(&FATAL).then(|| quoted.map_or(message.into(), Cow::from))
}

/// Returns what PostgreSQL says of itself in a line that the filter has kept. Returns `None` for the line of another program.
pub(crate) fn own_words(line: &str) -> Option<String> {
    let (head, message) = split(line)?;
    let message = harmless(head, message)?;
    let begins_with = |known: &str| known.split('|').any(|words| without_code(&message).starts_with(words));
    let is_fatal = FATAL.iter().any(|level| head.ends_with(level));
    let words = if !is_fatal || begins_with(OF_THE_SERVER) || message.contains("pg_hba.conf") {
        &*message
    } else if !begins_with(OF_FAILURES) {
        LEFT_OUT
    } else if let Some(at) =
        message.find(LEFT_OUT).filter(|_| begins_with("invalid |unrecognized |parameter "))
    {
        // A value can have quotes of its own, so its end is not certain.
        &message[..at + LEFT_OUT.len()]
    } else {
        &*message
    };
    Some(format!("{head}:  {words}"))
}

/// Reads a line of `jsonlog`, or of `CloudNativePG`, which has the same fields in `record`.
fn of_json(line: &str) -> Option<String> {
    let all: Value = serde_json::from_str(line).ok()?;
    let fields = all.get("record").unwrap_or(&all);
    let (level, message) = (fields["error_severity"].as_str()?, fields["message"].as_str()?.lines().next()?);
    with_level(level, message)
}

fn with_level(level: &str, message: &str) -> Option<String> {
    Some(format!("{level}:  {}", harmless(level, message)?))
}

/// The first line of a record of `csvlog`.
struct CsvRecord<'l> {
    level: &'l str,
    message: String,
}

impl<'l> CsvRecord<'l> {
    /// The 12th field is the level, the 13th the SQLSTATE, and the 14th the message.
    fn parse(line: &'l str) -> Option<Self> {
        let (time, _) = line.split_once(',')?;
        if !time.starts_with(|first: char| first.is_ascii_digit()) {
            return None;
        }
        let mut is_quoted = false;
        let ends_field = |letter| {
            is_quoted ^= letter == '"';
            letter == ',' && !is_quoted
        };
        let fields: Vec<_> = line.split(ends_field).take(14).collect();
        let (head, &[level, code, message]) = fields.split_at_checked(11)? else { return None };
        if !level.starts_with(char::is_alphabetic)
            || !is_code(code)
            || head.iter().any(|field| split(field).is_some())
        {
            return None;
        }
        let message = message.strip_prefix('"').unwrap_or(message);
        Some(Self { level, message: message.strip_suffix('"').unwrap_or(message).replace("\"\"", "\"") })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Filters each line as an entry of its own, as if the log were read after each.
    fn kept(log: &str) -> String {
        let mut filter = LogFilter::default();
        let entries =
            log.lines().map(|line| LogEntry::plain(line).unwrap_or_else(|| LogEntry::foreign(line)));
        entries.filter_map(|entry| Some(filter.kept(&entry)?.text)).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn nothing_of_an_application_is_kept() {
        let long = format!("LOG:  statement: {0}\n{0} 4711\n4711", "x".repeat(SPLIT_FROM));
        for log in [
            "12:00 [7] ERROR:  invalid input syntax for type integer: \"4711\"",
            "12:00 [7] DETAIL:  Key (card)=(4711) already exists.",
            "12:00 [7] STATEMENT:  INSERT\n\t'FATAL:  4711'\n[5-2] #011 4711",
            "12:00 [7] STATEMENT:  checkpoint starting 4711",
            "12:00 [7] LOG:  duration: 9 ms  execute <unnamed>: SELECT 'PANIC:  4711'",
            "WARNING:  a function says 4711",
            "2026-01-26 14:02:35 UTC:10.0.0.1(5):app@shop:[7]:ERROR:  4711",
            "user=app,db=shopERROR:  4711",
            "12:00 [7] INSTRUCTION :  SELECT 4711\n12:00 [7] ОПЕРАТОР:  SELECT 4711\n\u{fffd}:  4711",
            r#"{"error_severity":"ERROR","message":"4711","statement":"SELECT 4711"}"#,
            r#"{"level":"info","record":{"error_severity":"LOG","message":"statement: 4711"}}"#,
            "2026-01-26 14:02:35.1 UTC,\"app\",\"shop\",7,\"[local]\",6.1,1,\"SELECT\",2026,3/2,0,ERROR,22012,\"no\",,\"SELECT\n4711\n4711\",,",
            "[5-2] 12:00 [48] STATEMENT:  UPDATE users\n[5-3] \tSET card = '4711'\n[5-4] 'FATAL:  4711'",
            "Jan 26 12:00 db postgres[48]: [5-4] 4711\nJan 26 12:00 db patroni[48]: #0114711",
            "[1] 12:00 [48] LOG:  statement: SELECT\n[2] 4711\n[3] \t4711",
            "LOG:  statement: SELECT 4711 -- (PID 1) was terminated by signal 9",
            &long,
        ] {
            assert_eq!(kept(&format!("{log}\nserver promoting")), "server promoting", "{log}");
        }
    }

    #[test]
    fn what_the_servers_say_of_themselves_is_kept() {
        for line in [
            "12:00 [7] LOG:  00000: received smart shutdown request",
            "12:00 [7] PANIK:  konnte nicht in Datei »pg_wal/x« schreiben",
            "12:00 [7] FATAL:  no pg_hba.conf entry for replication connection from host \"127.0.0.1\"",
            "pg_rewind: error: could not fetch remote file \"x\": ERROR:  permission denied",
            "    except Exception:  # any",
        ] {
            assert_eq!(kept(line), line);
        }
        assert_eq!(
            kept("FATAL:  invalid value for \"a\": \"4711\" here"),
            "FATAL:  invalid value for […] here"
        );
        assert_eq!(kept(r#"{"error_severity":"PANIC","message":"full","statement":"4711"}"#), "PANIC:  full");
    }

    #[test]
    fn a_statement_inside_a_traceback_is_left_out() {
        let mut entry = LogEntry::plain("2026-01-26 14:02:35,835 ERROR: got ERROR:  own").unwrap();
        entry.text += "\n  File x\nSTATEMENT:  4711\n\t4711\nKeyError";
        assert_eq!(LogFilter::default().kept(&entry).unwrap().text, "got ERROR:  own\n  File x\nKeyError");
    }

    #[test]
    fn a_long_statement_takes_no_line_of_the_next_entry() {
        let log = format!("LOG:  {}\n2026-01-26 14:02:35,835 ERROR: no\nTraceback", "x".repeat(SPLIT_FROM));
        assert_eq!(kept(&log), "no\nTraceback");
    }

    /// Each file has lines of a real server as `stderr`, `csvlog`, `jsonlog` and `syslog`. Its application's value is 4711.
    #[test]
    fn each_version_and_destination_keeps_the_reasons_and_no_statement() {
        for log in [include_str!("postgres_log/16.14.txt"), include_str!("postgres_log/18.6.txt")] {
            let kept = kept(log);
            assert!(!kept.contains("4711") && !kept.contains("launcher"), "{kept}");
            assert_eq!(kept.matches("was terminated by signal 9").count(), 8, "{kept}");
            let reasons: Vec<_> =
                kept.lines().filter_map(crate::causes::fatal::in_line).map(|(_, words)| words).collect();
            let expected = [
                "FATAL:  password authentication failed for user \"replicator\"",
                "FATAL:  recovery aborted because of insufficient parameter settings",
            ];
            assert_eq!(reasons, expected.repeat(4));
        }
        assert_eq!(kept("[5] PANIC:  full#012STATEMENT:  4711"), "[5] PANIC:  full");
    }
}
