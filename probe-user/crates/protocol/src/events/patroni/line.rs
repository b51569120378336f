//! Reads one line of Patroni's log, in its default format or as JSON.

use jiff::civil::DateTime;
use serde_json::{Map, Value};

use super::LogEntry;
use crate::events::LEFT_OUT;

/// The lengths of `2026-01-26 14:02:35` and of `,835`.
const SECONDS: usize = 19;
const MILLISECONDS: usize = 4;

/// The field of a JSON entry that has its text: Patroni's name, then the names that `log.format` usually gives it.
const TEXT: [&str; 3] = ["message", "msg", "text"];

/// The field with the level in PostgreSQL's own JSON log, which can be in the same file.
const OF_POSTGRES: &str = "error_severity";

impl LogEntry {
    /// Patroni's levels, from the lowest.
    pub const LEVELS: [&str; 5] = ["DEBUG", "INFO", "WARNING", "ERROR", "CRITICAL"];

    /// The words with which Python begins a traceback.
    pub const TRACEBACK: &str = "Traceback (most recent call last)";

    /// What a record keeps of a line that [has an unknown format](Self::has_unknown_format), without `--logs`.
    pub const UNKNOWN_FORMAT: &str = "[…?]";

    /// Parses an entry's first line in the default format. Some playbooks write the time zone instead of the milliseconds.
    pub fn plain(line: &str) -> Option<Self> {
        let has_milliseconds = line.as_bytes().get(SECONDS) == Some(&b',');
        let (written, rest) =
            line.split_at_checked(if has_milliseconds { SECONDS + MILLISECONDS } else { SECONDS })?;
        let written: DateTime = written.parse().ok()?;
        let rest = rest.strip_prefix(' ')?;
        let zone = rest.split_once(' ').filter(|(zone, _)| !has_milliseconds && zone.starts_with(['+', '-']));
        let (level, text) = zone.map_or(rest, |(_, rest)| rest).split_once(':')?;
        // PostgreSQL writes two spaces before its messages.
        let of_postgres = !has_milliseconds && text.starts_with("  ");
        let is_level =
            !of_postgres && !level.is_empty() && level.bytes().all(|byte| byte.is_ascii_uppercase());
        let text = text.strip_prefix(' ').unwrap_or(text).to_owned();
        is_level.then(|| Self { level: level.to_owned(), text, written: Some(written) })
    }

    /// Parses a whole entry that Patroni wrote with `log.type: json`. `log.format` can rename each field, so the level, the time and the
    /// traceback are recognised by their values. An entry without a level or a text is not understood.
    pub fn json(line: &str) -> Option<Self> {
        let mut fields = object(line).filter(|fields| !fields.contains_key(OF_POSTGRES))?;
        let text = TEXT.iter().find_map(|key| fields.remove(*key))?;
        let mut text = text.as_str()?.to_owned();
        let values = || fields.get("levelname").into_iter().chain(fields.values()).filter_map(Value::as_str);
        let level = values().find(|value| Self::LEVELS.contains(value))?.to_owned();
        if let Some(traceback) = values().find(|value| value.contains(Self::TRACEBACK)) {
            text = format!("{text}\n{traceback}");
        }
        let written = values().filter(|value| value.len() >= SECONDS).find_map(|value| value.parse().ok());
        Some(Self { level, text, written })
    }

    /// Returns an entry for a line that is in neither format.
    pub fn foreign(line: &str) -> Self {
        Self { text: line.to_owned(), ..Self::default() }
    }

    /// Returns whether Patroni's logger seems to have written this line, in a format that netsplit does not understand. Other lines without
    /// a level come from PostgreSQL and its tools.
    pub fn has_unknown_format(&self) -> bool {
        let text = &self.text;
        if !self.level.is_empty() {
            return false;
        }
        if text.starts_with(Self::UNKNOWN_FORMAT) {
            return true;
        }
        // The words of a scenario follow this mark, and can be a level.
        if text.starts_with(LEFT_OUT) {
            return false;
        }
        if let Some(fields) = object(text) {
            return !fields.contains_key(OF_POSTGRES);
        }
        let mut words = text.split(|c: char| !c.is_ascii_alphabetic());
        let names_a_level = words.any(|word| Self::LEVELS.contains(&word));
        // PostgreSQL writes two spaces after its level.
        let of_postgres = text.split(' ').any(|word| {
            word.strip_suffix(':')
                .is_some_and(|word| word.len() > 2 && word.bytes().all(|byte| byte.is_ascii_uppercase()))
                && text.contains(&format!("{word}  "))
        });
        names_a_level && !of_postgres || text.contains("no action. I am (") || text.contains("Lock owner: ")
    }
}

fn object(line: &str) -> Option<Map<String, Value>> {
    line.starts_with('{').then(|| serde_json::from_str(line).ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_entries_are_read_with_any_names_for_level_and_time() {
        // Patroni 4.1.5 wrote the first two: with the default `log.format`, and with renamed and static fields.
        for (line, expected) in [
            (
                r#"{"asctime": "2026-12-25 23:40:50,792", "levelname": "INFO", "message": "no action."}"#,
                Some(("INFO", "no action.", true)),
            ),
            (
                r#"{"message": "get_cluster", "module": "etcd3", "@timestamp": "2026-12-25 23:40:50,793", "level": "ERROR", "app": "patroni", "exc_info": "Traceback (most recent call last):\nKeyError: 'role'"}"#,
                Some(("ERROR", "get_cluster\nTraceback (most recent call last):\nKeyError: 'role'", true)),
            ),
            (r#"{"env": "DEBUG", "levelname": "WARNING", "msg": "INFO"}"#, Some(("WARNING", "INFO", false))),
            (r#"{"asctime": "2026-12-25 23:40:50,793", "message": "ERROR"}"#, None),
            (r#"{"levelname": "INFO", "what": "no action."}"#, None),
            (r#"{"error_severity": "ERROR", "message": "division by zero"}"#, None),
            (r#"{"levelname": "INFO", "message": "cut of"#, None),
        ] {
            let entry = LogEntry::json(line);
            let seen = entry.as_ref().map(|entry| (&*entry.level, &*entry.text, entry.written.is_some()));
            assert_eq!(seen, expected, "{line}");
        }
    }

    #[test]
    fn patronis_lines_in_another_format_are_told_from_those_of_postgresql() {
        for (line, is_unknown) in [
            ("[ERROR] 25/12/2026 Error communicating with DCS", true),
            ("23:40:50 no action. I am (pg1), the leader with the lock", true),
            (r#"{"asctime": "2026-12-25 23:40:50,793", "message": "get_cluster"}"#, true),
            (r#"{"error_severity": "ERROR", "message": "division by zero"}"#, false),
            ("2026-11-23 00:07:12.488 UTC [9489] ERROR:  division by zero", false),
            ("2026-11-23 00:07:12.488 UTC [9489] STATEMENT:  SELECT 'INFO'", false),
            ("localhost:5432 - accepting connections", false),
            ("", false),
        ] {
            assert_eq!(LogEntry::foreign(line).has_unknown_format(), is_unknown, "{line}");
        }
    }
}
