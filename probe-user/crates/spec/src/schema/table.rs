//! Schemas of tables, as [`document::Table`](crate::document::Table) reads them: every key is listed, and no other is allowed.

use serde_json::{Map, Value, json};

/// A key of a table, and the schema of its value.
#[derive(Clone, Debug)]
pub struct Key {
    name: &'static str,
    value: Value,
    required: bool,
}

/// A kind of a table that has several kinds: how to recognise it, and its keys.
#[derive(Clone, Debug)]
pub struct TableKind {
    /// The condition that recognises this kind: a key, or a key's value.
    pub when: Value,
    /// Its keys, besides those that all kinds have.
    pub keys: Vec<Key>,
}

impl Key {
    pub fn required(name: &'static str, value: Value) -> Self {
        Self { name, value, required: true }
    }

    pub fn optional(name: &'static str, value: Value) -> Self {
        Self { name, value, required: false }
    }

    /// Returns the key as it is written in a file.
    pub fn name(&self) -> &'static str {
        self.name
    }
}

/// Returns a table with these keys and no others.
pub fn table(description: &str, keys: &[Key]) -> Value {
    json!({
        "type": "object", "description": description, "properties": properties(keys), "required": required(keys),
        "additionalProperties": false,
    })
}

/// Returns a table of several kinds, each with its own keys besides those that all have.
///
/// `properties` lists every key, because editors look there. Each kind then forbids the keys that it does not have, so that an
/// error is about the key and not about the whole table.
pub fn table_of_kinds(description: &str, common: &[Key], kinds: &[TableKind]) -> Value {
    let mut all = common.to_vec();
    for key in kinds.iter().flat_map(|kind| &kind.keys) {
        match all.iter_mut().find(|known| known.name == key.name) {
            Some(known) => widen(&mut known.value, &key.value),
            None => all.push(Key { required: false, ..key.clone() }),
        }
    }
    let mut schema = table(description, &all);
    let conditions = kinds.iter().map(|kind| {
        let differs = |key: &&Key| all.iter().any(|known| known.name == key.name && known.value != key.value);
        let narrowed: Vec<Key> = kind.keys.iter().filter(differs).cloned().collect();
        let names: Vec<_> = common.iter().chain(&kind.keys).map(|key| key.name).collect();
        let mut then = json!({"propertyNames": {"enum": names}});
        if !narrowed.is_empty() {
            then["properties"] = properties(&narrowed);
        }
        if kind.keys.iter().any(|key| key.required) {
            then["required"] = required(&kind.keys);
        }
        json!({"if": kind.when, "then": then})
    });
    schema["allOf"] = conditions.collect();
    schema
}

/// Returns the condition that a table has this key.
pub fn has(key: &str) -> Value {
    json!({"required": [key]})
}

/// Returns the condition that this key has one of these words as its value.
pub fn says(key: &str, words: &[&str]) -> Value {
    json!({"required": [key], "properties": {key: {"enum": words}}})
}

/// Adds a condition that a table must meet, too.
pub fn also(schema: &mut Value, condition: Value) {
    match schema.get_mut("allOf").and_then(Value::as_array_mut) {
        Some(conditions) => conditions.push(condition),
        None => schema["allOf"] = json!([condition]),
    }
}

fn properties(keys: &[Key]) -> Value {
    keys.iter().map(|key| (key.name.to_owned(), key.value.clone())).collect::<Map<_, _>>().into()
}

fn required(keys: &[Key]) -> Value {
    keys.iter().filter(|key| key.required).map(|key| key.name).collect()
}

/// Allows the values that a key has in another kind, too.
fn widen(known: &mut Value, other: &Value) {
    const EITHER: &str = "The meaning of this key depends on the kind of the table.";
    if known == other {
        return;
    }
    let either = known["description"] == EITHER;
    match known.get_mut("anyOf").and_then(Value::as_array_mut).filter(|_| either) {
        Some(choices) if choices.contains(other) => {}
        Some(choices) => choices.push(other.clone()),
        None => *known = json!({"description": EITHER, "anyOf": [known.clone(), other]}),
    }
}
