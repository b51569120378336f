//! Helpers for the text of all formats.

/// Joins lines for a terminal, without the spaces at their ends.
pub(crate) fn trimmed(lines: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    lines.into_iter().map(|line| line.as_ref().trim_end().to_owned() + "\n").collect()
}

pub(crate) fn capitalised(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_default(|first| first.to_uppercase().chain(letters).collect())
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

/// Returns `3.4.23` for `etcd Version: 3.4.23`, and the whole text if it has no such number.
pub(crate) fn version_number(text: &str) -> &str {
    let is_number =
        |word: &&str| word.starts_with(|first: char| first.is_ascii_digit()) && word.contains('.');
    text.split_whitespace().find(is_number).unwrap_or(text)
}
