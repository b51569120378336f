//! How many lines of each kind a record keeps.

use std::{collections::HashMap, mem, time::Duration};

use super::{ALL_UP_TO, kind_of};
use crate::causes::{
    LogFilter,
    postgres_log::{FATAL, PANIC},
};
use netsplit_base::{clock::BootInstant, visible::in_short};
use netsplit_protocol::events::{LogEntry, ServerLine};
use netsplit_spec::secrets::Secrets;

/// After [`ALL_UP_TO`] lines of a kind, a record keeps one in each `PAUSE`. After `MANY`, it keeps one in each `LONG_PAUSE`.
const PAUSE: Duration = Duration::from_secs(2);
const MANY: u32 = 200;
const LONG_PAUSE: Duration = Duration::from_secs(10);

/// The most kinds of each [`Severity`].
const MOST_KINDS: usize = 1000;

/// No rule knows every random id. So after this many kinds with the same outline, the words that it lacks count as ids.
const MOST_OF_AN_OUTLINE: u32 = 50;

/// A word belongs to the outline of a line if this many kinds have had it.
const COMMON: u32 = 5;

/// The longest line that is kept, in characters.
const LONGEST: usize = 600;

/// Decides what a record keeps of one server's log.
#[derive(Debug, Default)]
pub struct LineLimit {
    /// Any server's log can have lines of PostgreSQL.
    filter: LogFilter,
    tables: HashMap<Severity, Table>,
    has_lost_a_kind: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Severity {
    Ordinary,
    Warning,
    Error,
    Fatal,
}

#[derive(Debug, Default)]
struct Table {
    kinds: HashMap<String, Kept>,
    /// The number of kinds that have each word.
    words: HashMap<String, u32>,
    /// The number of kinds that have each outline.
    outlines: HashMap<String, u32>,
}

#[derive(Debug, Default)]
struct Kept {
    count: u32,
    last: BootInstant,
    left_out: u32,
}

impl LineLimit {
    /// Returns the next line without the statements and details of PostgreSQL.
    pub fn without_statements(&mut self, line: &str) -> Option<String> {
        Some(self.filter.kept(&LogEntry::foreign(line))?.text)
    }

    /// Returns what the record keeps of the next line. It masks the secrets before it shortens the line, so that no part of one stays.
    pub fn kept(&mut self, line: &ServerLine, at: BootInstant, secrets: &Secrets) -> Option<ServerLine> {
        let text = in_short(&Secrets::in_foreign_line(&secrets.in_message(&line.text)), LONGEST);
        let kind = kind_of(&text);
        if kind.is_empty() {
            return None;
        }
        let severity = Severity::of(&text);
        let table = self.tables.entry(severity).or_default();
        if table.is_full() && matches!(severity, Severity::Error | Severity::Fatal) {
            *table = Table::default();
        }
        let Some(kept) = table.entry(kind) else {
            self.has_lost_a_kind = true;
            return None;
        };
        let mut line = ServerLine::new(&line.server, &text);
        line.left_out = kept.admit(at)?;
        Some(line)
    }

    /// Returns whether it has left out a line that is like none in the record.
    pub fn has_lost_a_kind(&self) -> bool {
        self.has_lost_a_kind
    }
}

impl Severity {
    fn of(line: &str) -> Self {
        let words: Vec<_> = line.split(|letter: char| !letter.is_alphanumeric()).collect();
        let has = |levels: &[&str]| {
            words.iter().any(|word| levels.iter().any(|level| word.eq_ignore_ascii_case(level)))
        };
        if has(&PANIC) || has(&FATAL) || has(&["critical", "crit", "alert", "emerg", "severe"]) {
            Self::Fatal
        } else if has(&["error", "err", "failed"]) || line.contains(" # ") {
            // `#` is the highest level of Redis.
            Self::Error
        } else if has(&["warning", "warn"]) {
            Self::Warning
        } else {
            Self::Ordinary
        }
    }
}

impl Table {
    fn is_full(&self) -> bool {
        self.kinds.len() >= MOST_KINDS
    }

    /// Returns the counts of a kind, or `None` if it is new and the table is full.
    fn entry(&mut self, kind: String) -> Option<&mut Kept> {
        if self.kinds.contains_key(&kind) {
            return self.kinds.get_mut(&kind);
        }
        let outline = self.outline(&kind);
        if let Some(outline) = &outline
            && self.outlines.get(outline).is_some_and(|kinds| *kinds >= MOST_OF_AN_OUTLINE)
        {
            return Some(self.kinds.entry(outline.clone()).or_default());
        }
        if self.is_full() {
            return None;
        }
        if let Some(outline) = outline {
            *self.outlines.entry(outline).or_default() += 1;
        }
        for word in kind.split(' ') {
            *self.words.entry(word.to_owned()).or_default() += 1;
        }
        Some(self.kinds.entry(kind).or_default())
    }

    /// Returns a kind with `*` for each rare word, such as `request * done`. A line with mostly rare words has no outline.
    fn outline(&self, kind: &str) -> Option<String> {
        let is_common = |word: &str| self.words.get(word).is_some_and(|kinds| *kinds >= COMMON);
        let words: Vec<_> = kind.split(' ').map(|word| if is_common(word) { word } else { "*" }).collect();
        let rare = words.iter().filter(|word| **word == "*").count();
        (2 * rare <= words.len()).then(|| words.join(" "))
    }
}

impl Kept {
    /// Counts a line. If the record keeps it, returns how many were left out before it.
    fn admit(&mut self, at: BootInstant) -> Option<u32> {
        let pause = if self.count >= MANY { LONG_PAUSE } else { PAUSE };
        if self.count >= ALL_UP_TO && at.since(self.last) < pause {
            self.left_out = self.left_out.saturating_add(1);
            return None;
        }
        self.count += 1;
        self.last = at;
        Some(mem::take(&mut self.left_out))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keeps(limit: &mut LineLimit, text: &str) -> bool {
        limit.kept(&ServerLine::new("db", text), BootInstant::default(), &Secrets::default()).is_some()
    }

    /// Returns an id that has only letters.
    fn id(number: u32) -> String {
        number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'k')).collect()
    }

    #[test]
    fn a_record_keeps_few_lines_of_a_kind_and_no_secret_or_statement() {
        let (mut limit, mut secrets) = (LineLimit::default(), Secrets::default());
        secrets.add("hunter2-secret");
        let mut kept = |text: &str, seconds| {
            let at = BootInstant::default() + Duration::from_secs(seconds);
            limit.kept(&ServerLine::new("db", text), at, &secrets)
        };
        let flood: Vec<_> = (0..2000).filter_map(|it| kept(&format!("retry {it}"), it)).collect();
        assert_eq!((flood.len(), flood[199].left_out, flood[200].left_out), (363, 1, 9));
        assert!(!kept("login with hunter2-secret", 0).unwrap().text.contains("hunter2"));
        assert_eq!(limit.without_statements("[7] STATEMENT:  SELECT 'card'"), None);
    }

    #[test]
    fn random_ids_do_not_fill_the_table() {
        let mut limit = LineLimit::default();
        let kept = (0..3000).filter(|number| keeps(&mut limit, &format!("request {} done", id(*number))));
        assert!(kept.count() < 100);
        assert!(keeps(&mut limit, "request for votes") && !limit.has_lost_a_kind());
    }

    #[test]
    fn a_full_table_loses_no_severe_line() {
        let mut limit = LineLimit::default();
        for number in 0..1100 {
            let words = format!("{0}g {0}h {0}i", id(number));
            assert_eq!(keeps(&mut limit, &words), number < 1000);
            assert!(keeps(&mut limit, &format!("[ERROR] {words}")));
        }
        assert!(keeps(&mut limit, "[7] PANIC:  could not write") && keeps(&mut limit, "[WARNING] late"));
        assert!(limit.has_lost_a_kind());
    }
}
