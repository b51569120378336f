//! Kinds of line: what stays of a line without its header, its numbers and its ids.

mod limit;

pub use limit::LineLimit;

/// A record keeps this many lines of a kind. After them, it keeps only some.
pub(super) const ALL_UP_TO: u32 = 30;

/// Returns what is the same in lines that differ only in numbers and ids.
pub(super) fn kind_of(line: &str) -> String {
    let tokens = without_header(line).split(|letter: char| !letter.is_alphanumeric() && letter != '-');
    let words = tokens.filter(|token| !is_uuid(token)).flat_map(|token| token.split('-'));
    words
        .filter(|word| !is_number(word) && !is_random(word))
        .map(|word| word.replace(char::is_numeric, ""))
        .collect::<Vec<_>>()
        .join(" ")
}

/// Also accepts Galera's short form, which has the first group and one more.
fn is_uuid(token: &str) -> bool {
    token.find('-') == Some(8) && token.chars().all(|letter| letter.is_ascii_hexdigit() || letter == '-')
}

/// A few letters from `a` to `f` can also be a word, such as `dead`.
fn is_number(word: &str) -> bool {
    word.chars().all(|letter| letter.is_ascii_hexdigit() || letter == 'x')
        && (word.len() < 3 || word.contains(char::is_numeric) || word.len() >= 8 && !word.contains('x'))
}

/// Returns whether letters and digits alternate more often than in a name, such as `pg1` or `L4TOUT`.
fn is_random(word: &str) -> bool {
    let pairs = word.as_bytes().windows(2);
    let changes = pairs.filter(|pair| pair[0].is_ascii_digit() != pair[1].is_ascii_digit()).count();
    word.len() >= 8 && changes >= 3
}

/// Returns a line without the time of day among its first words, and without the date, the zone and the process id around that.
/// The level and the subject stay. If the level stands before the time, the whole line stays.
pub(super) fn without_header(line: &str) -> &str {
    let mut rest = line;
    for _ in 0..WORDS_OF_A_DATE {
        let (word, after) = first_word(rest);
        if !is_of_date(word) {
            break;
        }
        if has_time(word) {
            return without_ids(after);
        }
        rest = after;
    }
    line
}

/// The most words up to the time, as in `9:M 26 Jan 2026 14:02:35.835`, with room for a prefix.
const WORDS_OF_A_DATE: usize = 8;

const DAYS_AND_MONTHS: &str = "Mon Tue Wed Thu Fri Sat Sun Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec";

const LEVELS: [&str; 8] = ["TRACE", "DEBUG", "INFO", "NOTICE", "WARN", "WARNING", "ERROR", "FATAL"];

fn first_word(text: &str) -> (&str, &str) {
    let (word, rest) = text.trim_start().split_once(char::is_whitespace).unwrap_or((text, ""));
    (word, rest.trim_start())
}

fn has_time(word: &str) -> bool {
    let mut parts = word.as_bytes().windows(7);
    parts.any(|part| matches!(part, [b'0'..=b'9', b':', b'0'..=b'5', _, b':', b'0'..=b'5', _]))
}

fn is_of_date(word: &str) -> bool {
    if has_time(word) {
        return word.len() < 48 && !word.starts_with('{');
    }
    // etcd's library for Raft writes its name before the date, without a space.
    let word = word.strip_prefix("raft").unwrap_or(word);
    let letters = word.replace(|letter: char| !letter.is_alphabetic(), "");
    let is_address = word.matches('.').count() >= 3;
    // Redis begins with its process id and one letter for its role.
    let is_numeric = letters.len() <= 1 && !word.starts_with(char::is_alphabetic) && !is_address;
    is_numeric || DAYS_AND_MONTHS.split(' ').any(|name| name == letters)
}

/// Skips what follows the time in a header.
fn without_ids(mut text: &str) -> &str {
    loop {
        let (word, rest) = first_word(text);
        if !is_zone(word) && !is_id(word, rest) {
            return text;
        }
        text = rest;
    }
}

fn is_zone(word: &str) -> bool {
    let word = word.trim_end_matches([']', ':']);
    if let Some(offset) = word.strip_prefix(['+', '-']) {
        return offset.len() >= 2 && offset.chars().all(|letter| letter.is_ascii_digit() || letter == ':');
    }
    "UTC GMT WET WEST BST CET CEST EET EEST MSK IST JST KST AEST AEDT EST EDT CST CDT MST MDT PST PDT"
        .split(' ')
        .any(|zone| zone == word)
}

/// Returns whether a word is the id of a process or a thread, a year, or a mark that says nothing. Redis marks a warning with `#`.
fn is_id(word: &str, rest: &str) -> bool {
    let is_digits =
        |text: &str| !text.is_empty() && text.chars().all(|letter| letter.is_ascii_digit() || letter == '-');
    if let Some(inside) = word.trim_end_matches(':').strip_suffix(']') {
        return is_digits(inside.trim_start_matches('['));
    }
    // Before a level, a bare number is a process or a thread. Elsewhere it is the subject, as in `3 nodes are down`.
    let is_before_level = rest.starts_with('[') || LEVELS.contains(&first_word(rest).0);
    ["*", "-", ".", "|"].contains(&word) || is_digits(word) && is_before_level
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_differ_only_in_numbers_and_ids_are_one_kind() {
        for line in [
            "2026-01-26 14:02:35.835 UTC [71] lost pg1 at 0/3A00F48",
            "9:M 26 Jan 2026 14:02:35.835 # lost pg22 at 0x7f3a",
            "[2026-01-26T04:02:35Z] lost pg3 at 10.0.0.1:5432",
            "lost pg3 at 3f2a91c4-beef-4abc-acdc-0242ac120002",
            "lost pg3 at 01JQ7ZK3M9XW",
        ] {
            assert_eq!(kind_of(line), "lost pg at", "{line}");
        }
        assert_eq!(kind_of("dead: L4TOUT exceeded"), "dead LTOUT exceeded");
    }

    #[test]
    fn a_line_keeps_its_level_and_its_subject() {
        for (header, rest) in [
            ("2026-01-26 14:02:35 ", "10.0.0.5:5432 is unreachable"),
            ("2026-01-26 14:02:35 +0100 ", "[::1]:5432 is unreachable"),
            ("2026/01/26 14:02:35 ", "3 nodes are down"),
            ("2026-01-26 14:02:35.835 CET [71]: [3-1] ", "FATAL:  no"),
            ("9:X 26 Jan 2026 14:02:35.835 ", "# -failover-abort-no-good-slave master"),
            ("9:M 26 Jan 2026 14:02:35.835 * ", "1 changes in 60 seconds"),
            ("2026-01-26  4:02:35 0 ", "[Warning] WSREP: no"),
            ("[2026-01-26 14:02:35] ", "[ERROR] promote command failed"),
            ("raft2026/12/31 18:57:58 ", "INFO: 5573b47e became candidate"),
            ("18:57:58 25138 ", "INFO  New state for node 1"),
            ("", "WARN 14:02:35 late"),
            ("", "pg1 down at 14:02:35 today"),
            ("", "certificate expired at 14:02:35 today"),
            ("", ""),
        ] {
            assert_eq!(without_header(&format!("{header}{rest}")), rest);
        }
    }
}
