//! Finds the parts of a text that an error must hide. The text need not be valid TOML: what is not understood is hidden.

use std::ops::Range;

use toml::de::DeValue;

use super::keys::{VARIABLES, is_harmless, shows};
use crate::document::{characters::plain, source::line_of};

/// A part that is hidden.
#[derive(Debug)]
pub(super) struct Hidden {
    pub(super) place: Range<usize>,
    /// What the part means, without the escapes of TOML. A comment means nothing.
    pub(super) value: Option<String>,
}

/// A bracket that is not closed yet.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Open {
    List,
    Table,
    Variables,
}

#[derive(Default)]
struct Scanner<'t> {
    text: &'t str,
    at: usize,
    /// The key whose value comes next. It is empty if it is not certain.
    key: Option<String>,
    open: Vec<Open>,
    is_below_variables: bool,
    /// Whether the line has had more than spaces.
    is_in_line: bool,
    hidden: Vec<Hidden>,
}

/// Returns the hidden parts, in the order of the text.
pub(super) fn hidden_in(text: &str) -> Vec<Hidden> {
    let mut scanner = Scanner { text, ..Scanner::default() };
    while let Some(next) = text[scanner.at..].chars().next() {
        scanner.take(next);
    }
    scanner.hidden
}

/// The most bytes of a key, or of a heading.
const LONGEST_KEY: usize = 200;

impl<'t> Scanner<'t> {
    /// Reads what begins with this character.
    fn take(&mut self, next: char) {
        if next.is_whitespace() {
            if next == '\n' {
                self.is_in_line = false;
                self.end_value();
            }
            self.at += next.len_utf8();
            return;
        }
        let begins_line = !std::mem::replace(&mut self.is_in_line, true);
        if begins_line && self.take_heading() {
            return;
        }
        let may_be_a_key = begins_line || self.key.as_deref().is_none_or(is_harmless);
        if may_be_a_key && self.take_key() {
            return;
        }
        match next {
            '#' => self.take_comment(),
            '"' | '\'' => self.take_string(next),
            '[' | ']' | '{' | '}' | ',' => self.take_mark(next),
            _ => self.take_bare(),
        }
    }

    /// Returns the beginning of the rest of the line.
    fn ahead(&self) -> &'t str {
        let end = self.text.floor_char_boundary(self.at + LONGEST_KEY);
        self.text[self.at..end].split('\n').next().unwrap_or_default()
    }

    fn end_of_line(&self) -> usize {
        self.at + self.text[self.at..].find(['\n', '\r']).unwrap_or(self.text.len() - self.at)
    }

    /// The entries of a list all belong to its key.
    fn end_value(&mut self) {
        if self.open.last() != Some(&Open::List) {
            self.key = None;
        }
    }

    fn take_heading(&mut self) -> bool {
        let heading = self.ahead().split('#').next().unwrap_or_default();
        let name = heading.trim().trim_matches(['[', ']', ' ']);
        if !heading.starts_with('[') || !name.starts_with(char::is_alphabetic) {
            return false;
        }
        let Some(path) = path_of(name) else { return false };
        self.is_below_variables = path.iter().any(|key| key == VARIABLES);
        self.open.clear();
        self.key = None;
        self.at += heading.len();
        true
    }

    /// Reads a key with its `=`, or with the `:` of YAML.
    fn take_key(&mut self) -> bool {
        let ahead = self.ahead();
        let Some(end) = ahead.find(['=', ':']) else { return false };
        let Some(path) = path_of(&ahead[..end]) else { return false };
        if ahead[end..].starts_with(':') && !ahead[end..].starts_with(": ") {
            return false;
        }
        // A key shows that a list before it lacks its bracket.
        while self.open.last() == Some(&Open::List) {
            self.open.pop();
        }
        let is_a_variable = self.is_below_variables
            || self.open.last() == Some(&Open::Variables)
            || path.iter().any(|key| key == VARIABLES);
        self.key = if is_a_variable { Some(VARIABLES.to_owned()) } else { path.last().cloned() };
        self.at += end + 1;
        true
    }

    fn take_comment(&mut self) {
        let end = self.end_of_line();
        let start = end - self.text[self.at..end].trim_start_matches(['#', ' ']).len();
        if start < end {
            self.hidden.push(Hidden { place: start..end, value: None });
        }
        self.at = end;
    }

    fn take_mark(&mut self, mark: char) {
        self.at += 1;
        match mark {
            '[' => self.open.push(Open::List),
            '{' => {
                let has_variables = self.key.take().is_some_and(|key| key == VARIABLES);
                self.open.push(if has_variables { Open::Variables } else { Open::Table });
            }
            // Such as `ports = 80, 443`.
            ',' if self.open.is_empty() => {}
            ',' => self.end_value(),
            _ => {
                self.open.pop();
                self.key.take_if(|_| mark == '}');
                self.end_value();
            }
        }
    }

    fn take_string(&mut self, quote: char) {
        let three = if quote == '"' { "\"\"\"" } else { "'''" };
        let has_lines = self.text[self.at..].starts_with(three);
        let mark = if has_lines { three } else { &three[..1] };
        let (begin, start) = (self.at, self.at + mark.len());
        let (end, is_closed) = end_of_string(self.text, start, mark);
        self.at = if is_closed { end + mark.len() } else { end };

        let content = &self.text[start..end];
        let is_one_value = !has_lines && (is_closed || !content.trim_end().contains(' '));
        let is_shown = content.is_empty() || is_one_value && self.shows(content);
        if !is_shown {
            let meant = DeValue::parse(&self.text[begin..self.at]).ok();
            let meant = meant.as_ref().and_then(|value| value.get_ref().as_str()).unwrap_or(content);
            self.hidden.push(Hidden { place: start..end, value: Some(meant.to_owned()) });
            // After a missing quote, the next value follows without its key.
            self.key = Some(String::new());
        } else if is_closed {
            self.end_value();
        }
    }

    /// Reads a value without quotes. Only the end of a number is certain, so any other value hides the rest of its line.
    fn take_bare(&mut self) {
        let rest = &self.text[self.at..];
        let word = &rest[..rest.find(|c: char| c.is_whitespace() || ",]}".contains(c)).unwrap_or(rest.len())];
        let is_only_marks = self.key.is_none() && !word.contains(char::is_alphanumeric);
        if is_only_marks || self.shows(word) {
            self.at += word.len();
            return;
        }
        let is_a_number = word.bytes().all(|byte| byte.is_ascii_digit());
        let end = if is_a_number { self.at + word.len() } else { self.end_of_line() };
        self.hidden.push(Hidden { place: self.at..end, value: Some(self.text[self.at..end].to_owned()) });
        self.at = end;
        // The hidden part may have closed an inline table.
        if !is_a_number
            && self.open.last() != Some(&Open::List)
            && self.text[line_of(self.text, end)].contains('}')
        {
            self.open.pop();
        }
    }

    fn shows(&self, value: &str) -> bool {
        self.key.as_deref().is_some_and(|key| shows(key, value))
    }
}

/// Returns where the content of a string ends, and whether its `mark` closes it there.
fn end_of_string(text: &str, start: usize, mark: &str) -> (usize, bool) {
    let mut is_escaped = false;
    for (offset, character) in text[start..].char_indices() {
        let at = start + offset;
        if mark.len() == 1 && ['\n', '\r'].contains(&character) {
            return (at, false);
        }
        // A string of several lines can end with up to two quotes of its own.
        let has_further_quotes = mark.len() > 1 && text[at + character.len_utf8()..].starts_with(mark);
        if !is_escaped && text[at..].starts_with(mark) && !has_further_quotes {
            return (at, true);
        }
        is_escaped = !is_escaped && character == '\\' && mark.starts_with('"');
    }
    (text.len(), false)
}

/// Returns the parts of a dotted key, or `None` if the text does not look like a key.
fn path_of(written: &str) -> Option<Vec<String>> {
    let mut path = Vec::new();
    for part in plain(written).split('.').map(str::trim) {
        let unquoted = ['"', '\''].iter().find_map(|quote| part.strip_prefix(*quote)?.strip_suffix(*quote));
        let key = unquoted.unwrap_or(part).replace(' ', "_");
        // A part of a token can end with `=`, too. It has digits among its letters.
        let letters = key.trim_end_matches(|c: char| c.is_ascii_digit());
        let is_a_word = !letters.is_empty() && letters.chars().all(|c| c.is_alphabetic() || "_-".contains(c));
        if !is_a_word || part.contains(' ') && !is_harmless(&key) {
            return None;
        }
        path.push(key);
    }
    Some(path)
}
