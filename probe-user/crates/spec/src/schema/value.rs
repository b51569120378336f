//! Schemas of single values, as [`document::Value`](crate::document::Value) reads them.

use std::ops::RangeInclusive;

use serde_json::{Value, json};

/// The regular expression for the name of a server or a port.
pub(crate) const WORD: &str = "^[a-z][a-z0-9_-]{0,23}$";

/// The characters of a name: letters and digits of any alphabet, `-`, `_` and `.`. All characters outside ASCII are allowed,
/// because patterns know fewer letters than Rust does.
const NAME: &str = r"^[^\x00-,/:-@\[-^`{-\x7f]+$";

/// An address or a prefix, checked by its characters only.
const ADDRESS: &str = "^[0-9A-Fa-f:.]+(/[0-9]+)?$";

/// Returns a pattern for these words in upper and lower case, and with `-` or `_` between their parts.
pub fn any_case(words: &[&str]) -> String {
    let letter = |letter: char| match letter {
        'a'..='z' | 'A'..='Z' => format!("[{}{}]", letter.to_ascii_uppercase(), letter.to_ascii_lowercase()),
        '-' | '_' => "[-_]".to_owned(),
        '*' | '.' | '+' | '?' => format!("[{letter}]"),
        _ => letter.to_string(),
    };
    words.iter().map(|word| word.chars().map(letter).collect()).collect::<Vec<String>>().join("|")
}

pub fn text(description: &str) -> Value {
    json!({"type": "string", "description": description})
}

/// A text of one character at least.
pub fn some_text(description: &str) -> Value {
    json!({"type": "string", "minLength": 1, "description": description})
}

pub fn flag(description: &str) -> Value {
    json!({"type": "boolean", "description": description})
}

/// A flag that is either `true` or left out.
pub fn only_true(description: &str) -> Value {
    json!({"const": true, "description": description})
}

pub fn integer(description: &str, bounds: &RangeInclusive<i64>) -> Value {
    let mut schema = json!({"type": "integer", "minimum": bounds.start(), "description": description});
    if *bounds.end() != i64::MAX {
        schema["maximum"] = json!(bounds.end());
    }
    schema
}

/// A number between two bounds, both excluded.
pub(crate) fn between(description: &str, low: i64, high: i64) -> Value {
    json!({"type": "number", "exclusiveMinimum": low, "exclusiveMaximum": high, "description": description})
}

/// One of a few words, as `keyword` reads them.
pub fn one_of<T>(description: &str, words: &[(&'static str, T)]) -> Value {
    let words: Vec<_> = words.iter().map(|(word, _)| *word).collect();
    json!({"enum": words, "description": description})
}

/// A time span such as `"1m 30s"`.
pub fn span(description: &str) -> Value {
    json!({
        "type": ["string", "integer"], "minimum": 0, "maximum": 0, "pattern": "^([^-]*[0-9][^-]*[A-Za-zµμ:][^-]*|0)$", "description": description,
        "examples": ["10s", "1m 30s", "500ms"],
    })
}

/// A time span in terms of the cluster's timings, as scenarios write it.
pub fn expression(description: &str) -> Value {
    json!({
        "type": ["string", "integer"], "minimum": 0, "maximum": 0, "pattern": r"^[\sA-Za-zµμ0-9_.,:+*()-]+$", "description": description,
        "examples": ["10s", "ttl + loop_wait + 5s", "2 * ttl", "cut + 60s"],
    })
}

/// A list of one entry at least.
pub fn some_of(description: &str, entry: &Value) -> Value {
    json!({"type": "array", "minItems": 1, "items": entry, "description": description})
}

/// One entry, or a list of at least one.
pub fn one_or_more(description: &str, entry: &Value) -> Value {
    json!({"anyOf": [entry, {"type": "array", "minItems": 1, "items": entry}], "description": description})
}

/// A port, a range of ports, or a name from `ports` in `[system]`.
pub(crate) fn port() -> Value {
    json!({"anyOf": [
        {"type": "integer", "minimum": 1, "maximum": 65535},
        {"type": "string", "pattern": format!("^\\s*([0-9]+\\s*(-\\s*[0-9]+\\s*)?|{})\\s*$", any_case(&["postgres", "patroni", "store"])), "examples": ["5432-5440"]},
        {"type": "string", "pattern": WORD},
    ]})
}

/// A network interface, as the kernel takes its name.
pub(crate) fn interface() -> Value {
    json!({"type": "string", "minLength": 1, "maxLength": 15, "pattern": r"^[^/:\s]+$"})
}

/// A site by its name, or a standby by its number.
fn site_or_standby() -> Value {
    let pattern = format!("^@(replica|standby):[1-9][0-9]?$|^@site:{}", &WORD[1..]);
    json!({"type": "string", "pattern": pattern, "examples": ["@site:a", "@replica:3"]})
}

/// A node or a site: one of these words, or its name in the inventory.
pub(crate) fn node(description: &str, words: &[&str]) -> Value {
    json!({"anyOf": [{"enum": words}, {"type": "string", "pattern": NAME}, site_or_standby()], "description": description})
}

/// A node, or an address or a prefix.
pub(crate) fn party(words: &[&str]) -> Value {
    json!({
        "anyOf": [
            {"enum": words},
            {"type": "string", "pattern": NAME},
            site_or_standby(),
            {"type": "string", "pattern": ADDRESS, "examples": ["10.0.0.0/8", "fd00::1"]},
        ],
        "not": {"const": "local"},
    })
}

/// A node: one of these words, or a name that is not in `never`.
pub(crate) fn named(description: &str, words: &[&str], never: &[&str]) -> Value {
    let mut name = json!({"type": "string", "pattern": "^[^@]"});
    if words.contains(&"@leader") {
        name["pattern"] = json!(format!("^[^@]|^@leader:{}", &WORD[1..]));
    }
    if words.contains(&"@leader-site") {
        name["pattern"] = json!(format!("^[^@]|^@(leader|site):{}", &WORD[1..]));
    }
    if !never.is_empty() {
        name["not"] = json!({"enum": never});
    }
    json!({"anyOf": [{"enum": words}, name], "description": description})
}
