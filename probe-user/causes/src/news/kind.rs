//! Kinds of line, and how many of each a record keeps.

use std::{collections::HashMap, time::Duration};

use crate::LogFilter;
use netsplit_model::{
    clock::BootInstant,
    events::{LogEntry, ServerLine},
    secrets::Secrets,
    visible::in_short,
};

/// A record keeps this many lines of a kind. After them, it keeps one in each [`PAUSE`], up to [`MOST_OF_A_KIND`].
pub(super) const ALL_UP_TO: u32 = 30;
const PAUSE: Duration = Duration::from_secs(2);
const MOST_OF_A_KIND: u32 = 200;
const MOST_KINDS: usize = 1000;

/// The longest line that is kept, in characters.
const LONGEST: usize = 600;

/// Returns what is the same in lines that differ only in numbers, also hexadecimal ones.
pub(super) fn kind_of(line: &str) -> String {
    let words = without_header(line).split(|it: char| !it.is_alphanumeric());
    let is_number = |word: &&str| {
        word.chars().all(|it| it.is_ascii_hexdigit() || it == 'x')
            && (word.len() < 3 || word.contains(char::is_numeric))
    };
    words
        .filter(|word| !is_number(word))
        .map(|word| word.replace(char::is_numeric, ""))
        .collect::<Vec<_>>()
        .join(" ")
}

/// Returns a line without the time of day among its first words, and without the date, the zone and the ids around that.
pub(super) fn without_header(line: &str) -> &str {
    let is_time = |word: &str| {
        word.as_bytes()
            .windows(7)
            .any(|it| matches!(it, [b'0'..=b'9', b':', b'0'..=b'5', _, b':', b'0'..=b'5', _]))
    };
    let is_id = |word: &&str| !word.contains(char::is_alphabetic) || ["UTC", "GMT"].contains(&word.trim());
    let words: Vec<_> = line.split_inclusive(' ').take(12).collect();
    let is_of_date = |word: &&&str| word.len() <= 4 || word.len() < 40 && word.contains(char::is_numeric);
    let Some(time) = words.iter().take_while(is_of_date).position(|word| is_time(word)) else { return line };
    &line[words[..=time]
        .iter()
        .copied()
        .chain(words[time + 1..].iter().copied().take_while(is_id))
        .map(str::len)
        .sum()..]
}

/// Decides what a record keeps of one server's log.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct LineLimit {
    /// Any server's log can have lines of PostgreSQL.
    filter: LogFilter,
    kinds: HashMap<String, Kept>,
}

#[derive(Debug, Default)]
struct Kept {
    count: u32,
    last: BootInstant,
    left_out: u32,
}

impl LineLimit {
    /// Returns what the record keeps of the next line. It masks the secrets before it shortens the line, so that no part of one stays.
    pub fn kept(&mut self, line: &ServerLine, at: BootInstant, secrets: &Secrets) -> Option<ServerLine> {
        let text = self.filter.kept(&LogEntry::foreign(&line.text), &[])?.text;
        let text = in_short(&secrets.in_message(&text), LONGEST);
        let kind = kind_of(&text);
        if kind.is_empty() || self.kinds.len() >= MOST_KINDS && !self.kinds.contains_key(&kind) {
            return None;
        }
        let kept = self.kinds.entry(kind).or_default();
        if kept.count >= MOST_OF_A_KIND || kept.count >= ALL_UP_TO && at.since(kept.last) < PAUSE {
            kept.left_out = kept.left_out.saturating_add(1);
            return None;
        }
        let mut line = ServerLine::new(&line.server, &text);
        line.left_out = kept.left_out;
        *kept = Kept { count: kept.count + 1, last: at, left_out: 0 };
        Some(line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_differ_only_in_numbers_are_one_kind() {
        for line in [
            "2026-01-26 14:02:35.835 UTC [71] lost pg1 at 0/3A00F48",
            "9:M 26 Jan 2026 14:02:35.835 # lost pg22 at 0x7f3a",
            "[2026-01-26T04:02:35Z] lost pg3 at 10.0.0.1:5432",
        ] {
            assert_eq!(kind_of(line), "lost pg at", "{line}");
        }
        assert_eq!(
            without_header("certificate expired at 14:02:35 today"),
            "certificate expired at 14:02:35 today"
        );
    }

    #[test]
    fn a_record_keeps_few_lines_of_a_kind_and_no_secret_or_statement() {
        let (mut limit, mut secrets) = (LineLimit::default(), Secrets::default());
        secrets.add("hunter2-secret");
        let mut kept = |text: &str, seconds| {
            limit.kept(
                &ServerLine::new("db", text),
                BootInstant::default() + Duration::from_secs(seconds),
                &secrets,
            )
        };
        let flood: Vec<_> = (0..2000).filter_map(|it| kept(&format!("retry {it}"), it)).collect();
        assert_eq!((flood.len(), flood[199].left_out), (200, 1));
        assert!(!kept("login with hunter2-secret", 0).unwrap().text.contains("hunter2"));
        assert_eq!(kept("[7] STATEMENT:  SELECT 'card'", 0), None);
    }
}
