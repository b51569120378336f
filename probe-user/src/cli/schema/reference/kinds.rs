//! Writes a table of several kinds, such as `[[step]]`: an overview, the keys that they share, and a section for each kind.

use serde_json::Value;

use super::{
    super::meanings::meaning,
    markdown::{anchor, sentence, texts},
    tables::{Key, Tables},
};

/// The keys whose word chooses the kind. Every other kind is chosen by having a key.
const TAGS: [&str; 3] = ["that", "until", "kind"];

/// A key that this many kinds have is explained once.
const SEVERAL: usize = 4;

struct Kind<'s> {
    /// The key that chooses it.
    key: &'s str,
    heading: String,
    meaning: String,
    keys: Vec<Key<'s>>,
}

impl Kind<'_> {
    fn has(&self, name: &str) -> bool {
        self.keys.iter().any(|key| key.name == name)
    }
}

pub(super) fn has_kinds(table: &Value) -> bool {
    conditions(table).count() > 1
}

/// Writes the kinds of a table, with headings of this level.
pub(super) fn write<'s>(tables: &mut Tables<'s>, table: &'s Value, path: &str, level: usize) {
    let kinds = kinds_of(table);
    let overview = kinds.iter().map(|kind| {
        let first = kind.meaning.split_inclusive(". ").next().unwrap_or_default();
        [format!("[{}](#{})", kind.heading, anchor(&kind.heading)), first.trim_end().to_owned()]
    });
    tables.page.table(["Kind", "In short"], overview.collect());

    let (mut common, mut shared) = (Vec::new(), Vec::new());
    for (name, value) in table["properties"].as_object().into_iter().flatten() {
        let has_it = |kind: &&Kind<'_>| {
            kind.key != name && kind.keys.iter().any(|key| key.name == name && key.value == value)
        };
        let is_required = texts(&table["required"]).contains(&name.as_str());
        match kinds.iter().filter(has_it).count() {
            count if count == kinds.len() => common.push(Key { name, value, is_required }),
            SEVERAL.. => shared.push(Key { name, value, is_required }),
            _ => {}
        }
    }
    let is_in = |keys: &[Key<'_>], key: &Key<'_>| keys.iter().any(|one| one.name == key.name);
    for (heading, keys) in [("Keys of every kind", &common), ("Keys of several kinds", &shared)] {
        if !keys.is_empty() {
            tables.page.heading(level, heading);
            tables.write_keys(keys.clone(), path);
        }
    }
    for kind in kinds {
        tables.page.heading(level, &kind.heading);
        let is_tagged = TAGS.contains(&kind.key);
        if is_tagged {
            tables.page.paragraph(kind.meaning);
        }
        let keys =
            kind.keys.into_iter().filter(|key| !(is_in(&common, key) || is_tagged && key.name == kind.key));
        let (explained, own): (Vec<_>, Vec<_>) = keys.partition(|key| is_in(&shared, key));
        tables.write_keys(own, path);
        if !explained.is_empty() {
            let names: Vec<_> = explained.into_iter().map(|key| tables.name_of(key)).collect();
            tables.page.paragraph(format!("[Shared keys](#keys-of-several-kinds): {}.", names.join(", ")));
        }
    }
}

/// Returns the conditions that list the keys of a kind.
fn conditions(table: &Value) -> impl Iterator<Item = &Value> {
    table["allOf"].as_array().into_iter().flatten().filter(|one| one["then"]["propertyNames"].is_object())
}

/// Returns the kinds. If one has several conditions, it has the keys of all, and requires those that all require.
fn kinds_of(table: &Value) -> Vec<Kind<'_>> {
    let mut kinds: Vec<Kind<'_>> = Vec::new();
    for condition in conditions(table) {
        let then = &condition["then"];
        let required = texts(&then["required"]);
        let keys = texts(&then["propertyNames"]["enum"]).into_iter().map(|name| {
            let value = then["properties"].get(name).unwrap_or(&table["properties"][name]);
            Key { name, value, is_required: required.contains(&name) }
        });
        let keys: Vec<_> = keys.collect();
        for mut kind in chosen_by(&condition["if"], table) {
            kind.keys.clone_from(&keys);
            let Some(earlier) = kinds.iter_mut().find(|earlier| earlier.heading == kind.heading) else {
                kinds.push(kind);
                continue;
            };
            for key in &mut earlier.keys {
                key.is_required &= required.contains(&key.name) || key.name == kind.key;
            }
            kind.keys.retain(|key| !earlier.has(key.name));
            earlier.keys.extend(kind.keys.into_iter().map(|key| Key { is_required: false, ..key }));
        }
    }
    // The conditions of `until` are many, so the other steps come first.
    kinds.sort_by_key(|kind| TAGS.contains(&kind.key));
    kinds
}

/// Returns the kinds that a condition chooses, without their keys.
fn chosen_by<'s>(condition: &'s Value, table: &Value) -> Vec<Kind<'s>> {
    if let Some(first) = condition["allOf"].get(0) {
        return chosen_by(first, table);
    }
    if let Some(choices) = condition["anyOf"].as_array() {
        return choices.iter().flat_map(|choice| chosen_by(choice, table)).collect();
    }
    let key = condition["required"][0].as_str().expect("a key that chooses the kind");
    let kind = |heading, meaning| Kind { key, heading, meaning, keys: Vec::new() };
    if !TAGS.contains(&key) {
        return vec![kind(format!("`{key}`"), sentence(&table["properties"][key]))];
    }
    let words = texts(&condition["properties"][key]["enum"]).into_iter().map(|word| {
        let meaning =
            meaning(key, word).unwrap_or_else(|| panic!("say in schema/meanings.rs what `{word}` means"));
        kind(format!("`{key} = \"{word}\"`"), meaning.to_owned())
    });
    words.collect()
}
