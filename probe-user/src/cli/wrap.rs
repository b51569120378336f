//! Breaks the lines of a summary at the terminal's width.

use std::{env, iter};

use textwrap::{
    Options, WordSeparator, WordSplitter,
    core::{Word, display_width},
};

use super::output::width;

/// Longer lines are hard to read, even if the terminal has room.
const WIDEST: usize = 100;

/// Returns the width for sentences: that in `COLUMNS`, or else the terminal's.
pub(super) fn text_width() -> usize {
    wanted_width().map_or_else(|| WIDEST.min(width().into()), usize::from)
}

/// Returns the width in `COLUMNS`.
pub(super) fn wanted_width() -> Option<u16> {
    env::var("COLUMNS").ok()?.parse().ok().filter(|columns| *columns > 0)
}

/// Returns the number of lines of the wrapped text.
pub(super) fn height(text: &str) -> usize {
    wrapped(text.trim(), text_width()).lines().count()
}

/// Wraps each line. A line continues below its text, and not below its label.
pub(super) fn wrapped(text: &str, width: usize) -> String {
    let wrap = |line: &str| {
        let indent = " ".repeat(text_column(line, width / 3));
        let options = Options::new(width)
            .subsequent_indent(&indent)
            .break_words(false)
            .word_splitter(WordSplitter::NoHyphenation)
            .word_separator(WordSeparator::Custom(words));
        textwrap::fill(line, options) + "\n"
    };
    text.lines().map(wrap).collect()
}

/// Returns the column behind the last gap of two spaces, up to the column `last`.
fn text_column(line: &str, last: usize) -> usize {
    let ends = line.char_indices().map(|(at, _)| line.split_at(at));
    let gaps = ends.filter(|(before, after)| before.ends_with("  ") && !after.starts_with(' '));
    gaps.map(|(before, _)| display_width(before)).take_while(|column| *column <= last).last().unwrap_or(0)
}

/// Splits a line at its spaces. Code in backticks stays whole, so that it can be copied, and a number keeps its unit `s`.
fn words(mut line: &str) -> Box<dyn Iterator<Item = Word<'_>> + '_> {
    Box::new(iter::from_fn(move || {
        if line.is_empty() {
            return None;
        }
        let mut splits = line.match_indices(' ').map(|(at, _)| line.split_at(at + 1));
        let split = splits.find(|(word, rest)| {
            let is_in_code = word.matches('`').count() % 2 == 1 && rest.contains('`');
            let is_unit =
                rest.strip_prefix('s').is_some_and(|after| !after.starts_with(char::is_alphanumeric));
            !rest.starts_with(' ') && !word.trim().is_empty() && !is_in_code && !is_unit
        });
        let (word, rest) = split.unwrap_or((line, ""));
        line = rest;
        Some(Word::from(word))
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_continues_below_its_text_and_keeps_commands_whole() {
        let text = "\nPASS  It stopped for 2.5 s. Run `netsplit paths -v` now.\n";
        let expected = "\nPASS  It stopped for\n      2.5 s. Run\n      `netsplit paths -v`\n      now.\n";
        assert_eq!(wrapped(text, 25), expected);
        let green = |text: &str| text.replace("PASS", "\u{1b}[32mPASS\u{1b}[0m");
        assert_eq!(wrapped(&green(text), 25), green(expected));
    }
}
