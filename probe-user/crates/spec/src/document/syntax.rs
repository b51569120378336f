//! Says why a line is not TOML, and writes the line as it was probably meant.

use toml::de::{DeTable, DeValue};

use super::{
    Problem, Span,
    characters::{deceptive, plain},
    excerpt::Excerpt,
    source::line_of,
};

/// Longer lines are not written again in a fix.
const LONGEST_LINE: usize = 200;

/// What begins a comment in other languages.
const COMMENT_MARKS: [&str; 3] = ["//", ";", "--"];

const BY_FIELD: &str = "write each field on its own line, with `=` between its name and its value";
const QUOTES: &str = "put texts in straight quotes, and lists in brackets with commas between their entries";

/// Parts of the parser's messages, each with the cause and the general fix. The first that matches counts.
const CAUSES: &[(&str, &str, &str)] = &[
    ("recurs", "nested too deeply", "no file needs more than a few levels: remove the others"),
    (
        "duplicate key",
        "this name is defined twice",
        "keep one of the two; a table that repeats has double brackets each time",
    ),
    ("cannot extend", "this name already has a value", "keep one of the two"),
    ("carriage return", "a line ends with CR alone", "save the file with the line ends of Unix or Windows"),
    ("escape", "a backslash has a special meaning in double quotes", "put the text in single quotes"),
    ("unicode", "a backslash has a special meaning in double quotes", "put the text in single quotes"),
    ("unclosed", "a bracket is not closed", "close each bracket and each brace"),
    ("basic string", "the quotes are not closed, or the text has a control character", QUOTES),
    ("invalid literal string", "the quotes are not closed, or the text has a control character", QUOTES),
    ("comment", "a comment has a control character", "delete the character"),
    ("comma", "a comma is missing, or there is one too many", QUOTES),
    ("`=`", "`=` is missing", BY_FIELD),
    ("unexpected key or value", "the line goes on after its value", BY_FIELD),
    ("key", "this is not the name of a field", BY_FIELD),
    ("table", "this is not the heading of a table", "write the heading in brackets, on its own line"),
];

/// Turns an error of the parser into a problem. `said` is the parser's message.
pub(super) fn problem(excerpt: &Excerpt<'_>, place: Span, said: &str) -> Problem {
    let text = excerpt.original();
    let whole = line_of(text, place.offset());
    let line = text[whole.clone()].trim_matches([' ', '\t', '\r']);
    let known = CAUSES.iter().find(|(part, ..)| said.contains(part));
    let (cause, fix) = known
        .map_or(("neither a number nor a text in straight quotes", QUOTES), |&(_, cause, fix)| (cause, fix));
    let problem = Problem::new("this is not TOML");
    if ["```", "~~~"].iter().any(|fence| line.starts_with(fence)) {
        return problem
            .at(whole.into(), "a fence of Markdown")
            .help("delete the line; it marks the code on a page, and is no part of it");
    }
    if line.ends_with('=') {
        return problem
            .at(place, "the value is missing")
            .help("write a value behind `=`, or delete the line");
    }
    if line.len() > LONGEST_LINE || is_toml(line) {
        return problem.at(place, cause).help(fix);
    }
    if COMMENT_MARKS.iter().any(|mark| line.starts_with(mark)) {
        return problem.at(place, cause).help("begin a comment with `#`");
    }
    let has_a_secret = excerpt.values_at(whole.clone()).next().is_some();
    let rewrite = |line: &str| {
        let is_harmless = !has_a_secret && !Excerpt::of_toml(line).hides_anything();
        is_harmless.then(|| format!("write the line as: {line}"))
    };
    let straight = plain(line);
    if deceptive(line).is_some() && is_toml(&straight) {
        let fix = match straight.trim() {
            "" => "delete the line".to_owned(),
            line => rewrite(line).unwrap_or_else(|| "type the line again, with plain characters".to_owned()),
        };
        // The problem's label names the character, because its place is the whole line.
        return problem.at(whole.into(), "a character is not what it seems").help(fix);
    }
    let rewritten = repaired(&straight).and_then(|line| rewrite(&line));
    problem.at(place, cause).help(rewritten.unwrap_or_else(|| fix.to_owned()))
}

/// Returns an option's `KEY=VALUE` as TOML. A shell removes the quotes from `delay="100ms"`, and this puts them back.
#[cfg(any(test, feature = "clap"))]
pub(crate) fn with_quotes(field: &str) -> String {
    let is_bare =
        field.len() <= LONGEST_LINE && !is_toml(field) && field.contains('=') && !field.contains(['"', '\'']);
    is_bare.then(|| repaired(field)).flatten().unwrap_or_else(|| field.to_owned())
}

fn is_toml(line: &str) -> bool {
    DeTable::parse(line).is_ok()
}

/// Returns a line of TOML that this line probably means.
fn repaired(line: &str) -> Option<String> {
    let line = if line.starts_with('[') {
        let name = line.trim_matches(['[', ']', ' ']);
        if !name.starts_with(|first: char| first.is_ascii_alphabetic()) {
            return None;
        }
        if line.starts_with("[[") || line.ends_with("]]") {
            format!("[[{name}]]")
        } else {
            format!("[{name}]")
        }
    } else {
        let (key, rest) = line.split_once(['=', ':'])?;
        if !key.starts_with(|first: char| first.is_ascii_alphabetic()) {
            return None;
        }
        let rest = rest.trim_start_matches(['=', ' ']);
        let rest = rest
            .rsplit_once(" #")
            .filter(|(_, comment)| !comment.contains('"'))
            .map_or(rest, |(rest, _)| rest);
        let key = key.split_whitespace().collect::<Vec<_>>().join("_");
        format!("{key} = {}", value(rest.trim().trim_end_matches([';', ',']))?)
    };
    is_toml(&line).then_some(line)
}

/// Writes a value with the quotes, commas and brackets that it lacks.
fn value(text: &str) -> Option<String> {
    let text = text.trim();
    if text.is_empty() {
        return None;
    }
    if DeValue::parse(text).is_ok() {
        return Some(text.to_owned());
    }
    if let Some(fields) = text.strip_prefix('{') {
        let fields = entries(fields.trim_end_matches('}')).map(repaired);
        return Some(format!("{{ {} }}", fields.collect::<Option<Vec<_>>>()?.join(", ")));
    }
    let is_number = |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit());
    if let Some(fraction) =
        text.strip_prefix("0,").or_else(|| text.strip_prefix('.')).filter(|rest| is_number(rest))
    {
        return Some(format!("0.{fraction}"));
    }
    let inner = text.strip_prefix('[').map(|inner| inner.strip_suffix(']').unwrap_or(inner));
    let is_one_word = |entry: &str| !entry.contains(' ');
    if inner.is_some() || entries(text).count() > 1 && entries(text).all(is_one_word) {
        let words = entries(inner.unwrap_or(text)).flat_map(|entry| {
            let is_whole = |word: &str| DeValue::parse(word).is_ok();
            if entry.split_whitespace().all(is_whole) {
                entry.split_whitespace().collect()
            } else {
                vec![entry]
            }
        });
        let words: Vec<_> = words.map(value).collect::<Option<_>>()?;
        return (!words.is_empty()).then(|| format!("[{}]", words.join(", ")));
    }
    let bare = text.trim_matches(['"', '\'', '`']);
    Some(match text.to_ascii_lowercase().as_str() {
        "true" | "yes" => "true".to_owned(),
        "false" | "no" => "false".to_owned(),
        _ if is_number(text) => text.parse::<u64>().ok()?.to_string(),
        // Two fields in one line, or a text of several lines.
        _ if bare.contains('"') && bare.contains('=') || bare.is_empty() => return None,
        _ if bare.contains(['\\', '"']) => format!("'{bare}'"),
        _ => format!("\"{bare}\""),
    })
}

/// Splits a text at the commas outside of quotes and brackets.
fn entries(text: &str) -> impl Iterator<Item = &str> {
    let (mut depth, mut quoted) = (0_i32, false);
    let parts = text.split(move |character| {
        match character {
            '"' => quoted = !quoted,
            '[' | '{' if !quoted => depth += 1,
            ']' | '}' if !quoted => depth -= 1,
            _ => {}
        }
        character == ',' && depth == 0 && !quoted
    });
    parts.map(str::trim).filter(|part| !part.is_empty())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn lines_are_written_as_they_were_meant() {
        for (typed, meant) in [
            ("action: drop", "action = \"drop\""),
            ("action = \"drop", "action = \"drop\""),
            ("action = \"drop\";", "action = \"drop\""),
            ("ports = 5432,8008", "ports = [5432, 8008]"),
            ("ports = [5432 8008", "ports = [5432, 8008]"),
            ("peer ports = [5432-5440]", "peer_ports = [\"5432-5440\"]"),
            ("probability = 0,3", "probability = 0.3"),
            ("loopback = True # why", "loopback = true"),
            ("flap={period=2s,duty=0.5}", "flap = { period = \"2s\", duty = 0.5 }"),
            ("text = \"C:\\x\"", "text = 'C:\\x'"),
            ("[[rule]", "[[rule]]"),
        ] {
            assert_eq!(repaired(typed).as_deref(), Some(meant), "{typed}");
        }
        assert_eq!(with_quotes("delay=100ms"), "delay = \"100ms\"");
        assert_eq!(with_quotes("delay=\"100ms\""), "delay=\"100ms\"");
    }

    proptest! {
        #[test]
        fn a_repaired_line_is_toml(line in "a ?[=:][\\[\\]{}\"', a0.=é\\\\]{0,20}") {
            prop_assert!(repaired(&line).is_none_or(|line| is_toml(&line)));
        }
    }
}
