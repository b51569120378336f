//! What an error shows of a TOML file.
//!
//! It shows the headings, the keys, the punctuation, and the values of keys that are known to be harmless. All else may be a secret:
//! other values, comments, and text that is not understood.

mod keys;
mod scan;
#[cfg(test)]
mod tests;

use std::ops::Range;

use super::Span;
pub(super) use keys::{VARIABLES, shows};
use scan::{Hidden, hidden_in};

/// What stands in the place of a secret.
pub(crate) const MASK: &str = "***";

/// A text, and the parts of it that an error hides.
#[derive(Debug)]
pub(super) struct Excerpt<'t> {
    text: &'t str,
    hidden: Vec<Hidden>,
}

impl<'t> Excerpt<'t> {
    pub(super) fn of_toml(text: &'t str) -> Self {
        Self { text, hidden: hidden_in(text) }
    }

    /// Hides nothing.
    pub(super) fn whole(text: &'t str) -> Self {
        Self { text, hidden: Vec::new() }
    }

    pub(super) fn original(&self) -> &'t str {
        self.text
    }

    pub(super) fn hides_anything(&self) -> bool {
        !self.hidden.is_empty()
    }

    /// Returns the hidden values that overlap a place.
    pub(super) fn values_at(&self, place: Range<usize>) -> impl Iterator<Item = &str> {
        let there = self
            .hidden
            .iter()
            .filter(move |part| part.place.start < place.end && place.start < part.place.end);
        there.filter_map(|part| part.value.as_deref())
    }

    /// Returns each line of each hidden part. A mask for each keeps the numbers of the lines.
    fn masks(&self) -> impl Iterator<Item = Range<usize>> {
        self.hidden.iter().flat_map(|part| {
            let mut start = part.place.start;
            self.text[part.place.clone()].split('\n').filter_map(move |line| {
                let place = start..start + line.len();
                start = place.end + 1;
                (!place.is_empty()).then_some(place)
            })
        })
    }

    /// Returns the text with its masks.
    pub(super) fn shown(&self) -> String {
        let (mut shown, mut done) = (String::new(), 0);
        for mask in self.masks() {
            shown.extend([&self.text[done..mask.start], MASK]);
            done = mask.end;
        }
        shown + &self.text[done..]
    }

    /// Returns where a place is in the text with its masks. A place that begins or ends inside a mask gets all of it.
    pub(super) fn place_in_shown(&self, place: Span) -> Span {
        let start = self.offset_in_shown(place.offset(), 0);
        if place.is_empty() {
            return (start, 0).into();
        }
        (start..self.offset_in_shown(place.offset() + place.len(), MASK.len())).into()
    }

    /// `within` is the offset in a mask that stands for any offset inside it.
    fn offset_in_shown(&self, offset: usize, within: usize) -> usize {
        let (mut removed, mut added) = (0, 0);
        for mask in self.masks().take_while(|mask| mask.start < offset) {
            if offset < mask.end {
                return mask.start + added + within - removed;
            }
            removed += mask.len();
            added += MASK.len();
        }
        offset + added - removed
    }
}

/// Masks what a sentence repeats of these values: all of one, or a part in quotes.
pub(super) fn without_values(sentence: &str, values: &[&str]) -> String {
    let mut sentence = sentence.to_owned();
    for quote in ["`", "\""] {
        let mut parts: Vec<&str> = sentence.split(quote).collect();
        for part in parts.iter_mut().skip(1).step_by(2) {
            if values.iter().any(|value| is_repeated(part, value)) {
                *part = MASK;
            }
        }
        sentence = parts.join(quote);
    }
    // A word or a small number can stand in the sentence by chance.
    for value in values.iter().filter(|value| value.len() > 5 && !value.chars().all(char::is_alphabetic)) {
        sentence = sentence.replace(value, MASK);
    }
    sentence
}

/// Returns whether a quoted part of a sentence is from a value. The name of a setting in a connection string does not count.
fn is_repeated(part: &str, value: &str) -> bool {
    if let Some(beginning) = part.strip_suffix('…').filter(|beginning| !beginning.is_empty()) {
        return value.contains(beginning);
    }
    if part == value || !part.contains(char::is_alphanumeric) {
        return part == value;
    }
    let is_a_word = part.chars().all(|c| c.is_ascii_lowercase() || c == '_');
    value.match_indices(part).any(|(at, _)| {
        let (before, after) = (&value[..at], &value[at + part.len()..]);
        let is_a_name = is_a_word && after.trim_start().starts_with('=');
        !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric) && !is_a_name
    })
}
