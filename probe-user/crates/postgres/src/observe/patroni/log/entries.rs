//! Splits a log's bytes into entries.

use netsplit_base::visible::without_colours;
use netsplit_protocol::events::LogEntry;

/// The most bytes of one line or entry. A longer one is divided. A long traceback has some ten thousand.
const LONGEST: usize = 64 * 1024;

const TRACEBACK: &str = LogEntry::TRACEBACK;

/// The part of a log that was read but not reported yet.
#[derive(Debug, Default)]
pub struct Entries {
    /// The beginning of an unfinished line.
    line: Vec<u8>,
    /// An entry that may continue.
    open: Option<LogEntry>,
    /// Whether that entry was JSON, which is always one line.
    is_json: bool,
}

impl Entries {
    /// Takes new bytes, and returns the entries that they complete.
    pub fn take(&mut self, bytes: &[u8]) -> Vec<LogEntry> {
        let mut complete = Vec::new();
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend_from_slice(part);
            if part.ends_with(b"\n") || self.line.len() >= LONGEST {
                let line = std::mem::take(&mut self.line);
                complete.extend(self.take_line(String::from_utf8_lossy(&line).trim_end()));
            }
        }
        complete
    }

    /// Returns the open entry, which is complete if no more bytes came. An unfinished line is kept.
    pub fn rest(&mut self) -> Option<LogEntry> {
        self.open.take().map(trimmed)
    }

    /// Takes one line, and returns the entry that it completes.
    fn take_line(&mut self, line: &str) -> Option<LogEntry> {
        let line = &without_colours(line);
        let json = LogEntry::json(line);
        let was_json = std::mem::replace(&mut self.is_json, json.is_some());
        let begun = json.or_else(|| LogEntry::plain(line));
        if let Some(open) = &mut self.open
            && begun.is_none()
            && !was_json
            && continues(open, line)
        {
            if open.text.len() + line.len() < LONGEST {
                open.text.push('\n');
                open.text.push_str(line);
                return None;
            }
            // Only the first line of an entry with a level is known to be Patroni's own, so the next part has an empty one.
            let text = if open.level.is_empty() { line.to_owned() } else { format!("\n{line}") };
            let next = (!line.is_empty()).then(|| LogEntry {
                level: open.level.clone(),
                text,
                written: open.written,
            });
            return std::mem::replace(&mut self.open, next).map(trimmed);
        }
        let next = begun.or_else(|| (!line.is_empty()).then(|| LogEntry::foreign(line)));
        std::mem::replace(&mut self.open, next).map(trimmed)
    }
}

/// Returns whether a line without a header belongs to the entry before it. Patroni's file also has the output of
/// `initdb`, `pg_ctl`, `pg_isready` and PostgreSQL; each of those lines is an entry of its own.
fn continues(open: &LogEntry, line: &str) -> bool {
    let indented = line.is_empty() || line.starts_with([' ', '\t']);
    let of_patroni = !open.level.is_empty() && (open.text.contains(TRACEBACK) || line.starts_with(TRACEBACK));
    let with_date = line.get(..10).is_some_and(|date| date.parse::<jiff::civil::Date>().is_ok());
    indented || of_patroni && !with_date
}

fn trimmed(mut entry: LogEntry) -> LogEntry {
    entry.text.truncate(entry.text.trim_end().len());
    entry
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Lines from a real node's log. The order of the last ones is invented.
    const LOG: &str = "\
2026-11-23 00:06:42,108 INFO: no action. I am (pg3), a secondary, and following a leader (pg1)
2026-11-23 00:06:42,938 WARNING: Traceback (most recent call last):
  File \"/usr/lib/python3.11/socketserver.py\", line 691, in process_request_thread
    self.finish_request(request, client_address)
ConnectionResetError: [Errno 104] Connection reset by peer

2026-11-23 00:07:10,071 ERROR: 
Traceback (most recent call last):
  File \"patroni/dcs/etcd.py\", line 602, in wrapper
etcd.EtcdConnectionFailed: No more machines in the cluster
2026-11-23 00:07:12.488 UTC [9489] LOG:  redirecting log output to logging collector process
2026-11-23 00:07:12.488 UTC [9489] HINT:  Future log output will appear in directory \"x\".
2026-11-23 00:07:12,540 INFO: postmaster pid=9489
localhost:5432 - accepting connections
server promoting
2026-11-23 00:07:13,558 WARNING: Retry got exception: connection failed
	Is the server running on that host?
";

    fn in_short(entries: &[LogEntry]) -> Vec<String> {
        entries.iter().map(|entry| format!("[{}] {}", entry.level, entry.text)).collect()
    }

    fn entries(text: &[u8], pieces: usize) -> Vec<LogEntry> {
        let mut entries = Entries::default();
        let mut complete: Vec<_> = text.chunks(pieces).flat_map(|piece| entries.take(piece)).collect();
        complete.extend(entries.rest());
        complete
    }

    #[test]
    fn a_log_in_its_entries() {
        insta::assert_snapshot!(in_short(&entries(LOG.as_bytes(), 4096)).join("\n---\n"));
        let first = &entries(LOG.as_bytes(), 4096)[0];
        assert_eq!(first.written.unwrap().to_string(), "2026-11-23T00:06:42.108");
    }

    #[test]
    fn a_line_loses_its_colours() {
        let found = entries(b"2026-01-26 14:02:35 \x1b[1;31mERROR\x1b[0m: text\x1b[K\n", 4096);
        assert_eq!((found[0].level.as_str(), found[0].text.as_str()), ("ERROR", "text"));
        let of_tput =
            entries(b"2026-01-26 14:02:35 ERROR\x1b(B\x1b[m: \x1b]8;;x\x07a\tb\x1b]8;;\x07\n", 4096);
        assert_eq!((of_tput[0].level.as_str(), of_tput[0].text.as_str()), ("ERROR", "a\tb"));
    }

    #[test]
    fn headers_of_entries_are_recognised() {
        for (line, expected) in [
            ("2026-01-26 14:02:35,835 INFO: text: more", Some(("INFO", "text: more"))),
            ("2026-01-26 14:02:35,835 ERROR:", Some(("ERROR", ""))),
            ("2026-01-26 14:02:35,835 ERROR: ", Some(("ERROR", ""))),
            ("2026-01-26 14:02:35 +0800 WARNING: text", Some(("WARNING", "text"))),
            ("2026-01-26 14:02:35 INFO: text", Some(("INFO", "text"))),
            ("2026-01-26 14:02:35 +08 ERROR:  text", None),
            ("2026-01-26 14:02:35.835 UTC [1] LOG:  text", None),
            ("2026-01-26 14:02:35,835 pg_ctl: text", None),
            ("2026-13-26 14:02:35,835 INFO: text", None),
            ("2026-01-26 14:02:35,835", None),
            ("14:02:35 INFO: text", None),
            ("ääääääääääääääääääääää", None),
            ("", None),
        ] {
            let header = LogEntry::plain(line);
            let seen = header.as_ref().map(|entry| (entry.level.as_str(), entry.text.as_str()));
            assert_eq!(seen, expected, "{line}");
        }
    }

    #[test]
    fn a_json_log_has_the_same_entries_as_a_plain_one() {
        let log = r#"{"asctime": "2026-11-23 00:07:10,071", "levelname": "ERROR", "message": "get_cluster", "exc_info": "Traceback (most recent call last):\n  File \"x.py\"\nKeyError: 'role'"}
server promoting
{"asctime": "2026-11-23 00:07:12,540", "levelname": "INFO", "message": "postmaster pid=9489"}
"#;
        let plain = "2026-11-23 00:07:10,071 ERROR: get_cluster\nTraceback (most recent call last):\n  File \"x.py\"\n\
            KeyError: 'role'\n2026-11-23 00:07:12,540 INFO: postmaster pid=9489\n";
        let mut expected = entries(plain.as_bytes(), 4096);
        expected.insert(1, LogEntry::foreign("server promoting"));
        assert_eq!(entries(log.as_bytes(), 7), expected);
    }

    #[test]
    fn an_entry_is_open_until_the_next_begins_or_nothing_comes() {
        let mut entries = Entries::default();
        assert!(entries.take(b"2026-01-26 14:02:35,835 INFO: one\n2026-01-26 14:02:36,000 IN").is_empty());
        assert_eq!(in_short(&entries.rest().into_iter().collect::<Vec<_>>()), ["[INFO] one"]);
        assert_eq!(entries.rest(), None, "half a line is no entry");
        assert!(entries.take(b"FO: two\n").is_empty());
        assert_eq!(in_short(&entries.take(b"2026-01-26 14:02:37,000 INFO: three\n")), ["[INFO] two"]);
    }

    #[test]
    fn long_lines_and_entries_are_divided() {
        let mut endless = Entries::default();
        let kept = endless.take(&vec![b'x'; 10 * LONGEST]);
        assert!(kept.iter().all(|entry| entry.text.len() <= 2 * LONGEST) && endless.line.len() < LONGEST);
        let frames = "  File x\n".repeat(LONGEST);
        let text = format!("2026-01-26 14:02:35,835 ERROR: {TRACEBACK}:\n{frames}");
        let parts = entries(text.as_bytes(), 1000);
        assert!(parts.iter().all(|entry| entry.text.len() <= LONGEST));
        assert_eq!(parts.iter().map(|entry| entry.text.matches("File").count()).sum::<usize>(), LONGEST);
    }

    proptest! {
        #[test]
        fn entries_do_not_depend_on_the_size_of_reads(pieces in 1usize..200) {
            prop_assert_eq!(entries(LOG.as_bytes(), pieces), entries(LOG.as_bytes(), 4096));
        }
    }
}
