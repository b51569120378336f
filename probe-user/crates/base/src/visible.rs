//! Makes text from outside harmless. A terminal obeys control characters, so they are printed as `\u001b` instead.

use std::{borrow::Cow, fmt::Write};

/// Returns whether a terminal or an editor obeys the character instead of showing it: a control character, or one that changes
/// the direction of text, so that it reads as something else (Unicode's bidirectional embeddings, overrides and isolates).
pub fn is_hidden(c: char) -> bool {
    c.is_control() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Returns the text with hidden characters escaped as in JSON and TOML. Line breaks and tabs are not changed.
///
/// JSON keeps its meaning, because it has hidden characters only within its strings.
pub fn visible(text: &str) -> Cow<'_, str> {
    let shown = |c: char| !is_hidden(c) || matches!(c, '\n' | '\t');
    if text.chars().all(shown) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        if shown(c) {
            escaped.push(c);
        } else {
            // Writing to a string cannot fail.
            let _ = write!(escaped, "\\u{:04x}", u32::from(c));
        }
    }
    Cow::Owned(escaped)
}

/// Returns at most `longest` characters of a text, and `…` if it has more.
pub fn in_short(text: &str, longest: usize) -> String {
    match text.char_indices().nth(longest) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Removes the control sequences of ECMA-48, such as `ESC [ 31 m`.
pub fn without_colours(line: &str) -> String {
    anstream::adapter::strip_str(line).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hidden_characters_are_shown_and_others_stay() {
        for (text, shown) in [
            ("größe\t1\n–", "größe\t1\n–"),
            ("\u{1b}[2Jgone", "\\u001b[2Jgone"),
            ("\u{9b}31m\u{7}\r\u{7f}", "\\u009b31m\\u0007\\u000d\\u007f"),
            ("a\u{202e}b", "a\\u202eb"),
        ] {
            assert_eq!(visible(text), shown);
        }
    }

    #[test]
    fn a_long_text_ends_between_characters() {
        assert_eq!(["größe", "größer"].map(|text| in_short(text, 5)), ["größe", "größe…"]);
    }

    #[test]
    fn json_keeps_its_meaning() {
        let value = serde_json::json!({"a\u{9b}": "\u{1b}\u{7f}\u{85}\u{202e}\n\t\\u001b"});
        let text = serde_json::to_string_pretty(&value).expect("JSON");
        let shown = visible(&text);
        assert!(!shown.chars().any(|c| is_hidden(c) && c != '\n'), "{shown}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&shown).expect("JSON"), value);
    }
}
