//! Checks names, which appear in reports, commands and paths.

use std::fmt::Display;

use netsplit_base::visible::is_hidden;

/// Returns why a text cannot be a name.
pub fn not_a_name(text: &str) -> Option<&'static str> {
    if text.is_empty() {
        Some("it is empty")
    } else if text.chars().any(is_hidden) {
        Some("it has a control character")
    } else {
        None
    }
}

/// Returns why a text cannot be both a name and a file's name.
pub fn not_a_file_name(text: &str) -> Option<&'static str> {
    not_a_name(text).or_else(|| {
        if text.contains('/') {
            Some("it has a `/`")
        } else if text.starts_with(['.', '-']) {
            Some("it begins with `.` or `-`")
        } else {
            None
        }
    })
}

/// Returns the word that is most similar to `written`, if one is similar enough.
pub fn nearest<'w>(written: &str, words: impl IntoIterator<Item = &'w str>) -> Option<&'w str> {
    let written = written.to_lowercase();
    // A third of the letters may be wrong: `prots` is `ports`, but `foo` is not `for`.
    let tolerated = (written.chars().count() / 3).max(1);
    words
        .into_iter()
        // Comparing takes time for each pair of letters, and a word of quite another length is never near.
        .filter(|word| written.len() <= 8 * (word.len() + 1))
        .map(|word| (strsim::damerau_levenshtein(&written, &word.to_lowercase()), word))
        .filter(|(distance, _)| *distance <= tolerated)
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, word)| word)
}

/// Suggests the word that is most similar to `written`, if one is similar enough.
pub fn did_you_mean<'w>(written: &str, words: impl IntoIterator<Item = &'w str>) -> Option<String> {
    nearest(written, words).map(|meant| format!("did you mean `{meant}`?"))
}

/// Lists words as in a sentence: `a`, `b` or `c`, in backticks.
pub fn list_of<'w>(words: impl IntoIterator<Item = &'w str>, last: &str) -> String {
    in_a_row(words.into_iter().map(|word| format!("`{word}`")), last)
}

/// Does the same without backticks.
pub fn in_a_row(words: impl IntoIterator<Item = impl Into<String>>, last: &str) -> String {
    let words: Vec<String> = words.into_iter().map(Into::into).collect();
    match words.split_last() {
        Some((only, [])) => only.clone(),
        Some((final_word, others)) => format!("{} {last} {final_word}", others.join(", ")),
        None => String::new(),
    }
}

/// Returns a number with its noun, such as `1 packet` or `12 packets`.
pub fn counted<Number: Copy + Display + PartialEq + From<u8>>(count: Number, noun: &str) -> String {
    let ending = if count == Number::from(1) { "" } else { "s" };
    format!("{count} {noun}{ending}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_in_their_line_and_file_names_in_their_folder() {
        for (text, name, file_name) in [
            ("pg1", true, true),
            ("größe 1.2_x", true, true),
            ("a/b", true, false),
            ("../../../etc/x", true, false),
            ("..", true, false),
            ("--force", true, false),
            ("", false, false),
            ("a\u{1b}[2J", false, false),
            ("a\nb", false, false),
            ("a\u{202e}b", false, false),
        ] {
            let found = (not_a_name(text).is_none(), not_a_file_name(text).is_none());
            assert_eq!(found, (name, file_name), "{text:?}");
        }
    }

    #[test]
    fn only_near_words_are_suggested() {
        let words = ["ports", "peers", "peer_ports", "node"];
        for (written, meant) in [
            ("prots", Some("ports")),
            ("Port", Some("ports")),
            ("peerports", Some("peer_ports")),
            ("nodes", Some("node")),
            ("timeout", None),
            ("", None),
        ] {
            assert_eq!(nearest(written, words), meant, "{written}");
        }
    }

    #[test]
    fn lists_read_as_sentences() {
        assert_eq!(list_of(["a"], "or"), "`a`");
        assert_eq!(list_of(["a", "b", "c"], "or"), "`a`, `b` or `c`");
    }
}
