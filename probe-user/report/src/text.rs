//! Helpers for the text of all formats.

use crate::table::plain;

/// Joins lines for a terminal, without the spaces at their ends.
pub(crate) fn trimmed(lines: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    lines.into_iter().map(|line| line.as_ref().trim_end().to_owned() + "\n").collect()
}

pub(crate) fn capitalised(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map(|first| first.to_uppercase().chain(letters).collect()).unwrap_or_default()
}

/// Collects the values of each key. The keys stay in the order in which they first appear.
pub(crate) fn grouped<K: PartialEq, V>(pairs: impl IntoIterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    let mut groups: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs {
        match groups.iter_mut().find(|(known, _)| *known == key) {
            Some((_, values)) => values.push(value),
            None => groups.push((key, vec![value])),
        }
    }
    groups
}

/// Splits a text at its backticks, and says of each part whether it is code.
pub(crate) fn parts(text: &str) -> impl Iterator<Item = (bool, &str)> {
    [false, true].into_iter().cycle().zip(text.split('`'))
}

/// Escapes a text for Markdown, and keeps its code.
pub(crate) fn with_code(text: &str) -> String {
    let part = |(is_code, part): (bool, &str)| {
        if is_code && !part.is_empty() {
            format!("`{}`", part.replace(['\n', '\r'], " "))
        } else {
            plain(part)
        }
    };
    parts(text).map(part).collect()
}

/// Escapes a description for Markdown, and keeps its paragraphs and its code.
pub(crate) fn paragraphs(text: &str) -> String {
    let each = text.split("\n\n").map(str::trim).filter(|paragraph| !paragraph.is_empty());
    each.map(|paragraph| with_code(paragraph) + "\n").collect::<Vec<_>>().join("\n")
}

/// Returns a name as code in Markdown.
pub(crate) fn code(name: &str) -> String {
    format!("`{}`", name.replace(['`', '\n', '\r'], " "))
}

/// Returns `3.4.23` for `etcd Version: 3.4.23`, and the whole text if it has no such number.
pub(crate) fn version_number(text: &str) -> &str {
    let is_number =
        |word: &&str| word.starts_with(|first: char| first.is_ascii_digit()) && word.contains('.');
    text.split_whitespace().find(is_number).unwrap_or(text)
}
