//! Moves the parts that a schema has several times into its `$defs`, so that the file has each once.
//!
//! A reference means the same as the part that it replaces, so the schema accepts the same documents. It refers to no other file.

use std::collections::HashMap;

use serde_json::{Map, Value};

/// How the names of these definitions begin. The rest is the key at which the part first occurs.
const PREFIX: &str = "shared.";

/// The keywords that are about one key, and stay beside the reference.
const NOTES: [&str; 2] = ["description", "default"];

/// The length of a part's JSON below which a reference is no shorter to read.
const SHORTEST: usize = 60;

type Schema = Map<String, Value>;

/// Returns the schema with a reference in the place of each part that it has more than once.
pub(super) fn with_shared_definitions(mut schema: Value) -> Value {
    let Some(top) = schema.as_object_mut() else { return schema };
    let mut parts = Parts::default();
    parts.count(top);
    parts.share(top, "");
    if let Some(definitions) = top.entry("$defs").or_insert_with(|| Map::new().into()).as_object_mut() {
        definitions.extend(parts.definitions);
    }
    schema
}

/// The parts of one schema, each by its JSON without the notes.
#[derive(Default)]
struct Parts {
    uses: HashMap<String, usize>,
    names: HashMap<String, String>,
    definitions: Schema,
}

impl Parts {
    /// Counts the parts of a schema. Enters only the first of equal parts, because the others will be references.
    fn count(&mut self, schema: &mut Schema) {
        for_each_value(schema, "", &mut |part, _| {
            let uses = self.uses.entry(text_of(part)).or_default();
            *uses += 1;
            if *uses == 1 {
                self.count(part);
            }
        });
    }

    fn share(&mut self, schema: &mut Schema, key: &str) {
        for_each_value(schema, key, &mut |part, key| {
            let text = text_of(part);
            if text.len() < SHORTEST || self.uses.get(&text).is_none_or(|uses| *uses < 2) {
                self.share(part, key);
                return;
            }
            let name = self.names.get(&text).cloned().unwrap_or_else(|| self.define(text, part, key));
            part.retain(|keyword, _| NOTES.contains(&keyword.as_str()));
            part.insert("$ref".to_owned(), format!("#/$defs/{name}").into());
        });
    }

    /// Adds a definition, and returns its name.
    fn define(&mut self, text: String, part: &Schema, key: &str) -> String {
        let mut name = format!("{PREFIX}{key}");
        let mut number = 1;
        while self.names.values().any(|taken| *taken == name) {
            number += 1;
            name = format!("{PREFIX}{key}.{number}");
        }
        self.names.insert(text, name.clone());
        let mut definition = without_notes(part);
        self.share(&mut definition, key);
        self.definitions.insert(name.clone(), definition.into());
        name
    }
}

fn without_notes(part: &Schema) -> Schema {
    let mut part = part.clone();
    part.retain(|keyword, _| !NOTES.contains(&keyword.as_str()));
    part
}

fn text_of(part: &Schema) -> String {
    Value::from(without_notes(part)).to_string()
}

/// Visits the nearest schemas of values below a schema, each with the key whose value it describes.
///
/// Conditions and named definitions stay where they are, so that people can still read them.
fn for_each_value(schema: &mut Schema, key: &str, visit: &mut dyn FnMut(&mut Schema, &str)) {
    for (keyword, inner) in schema {
        let parts: Vec<(&str, &mut Value)> = match (keyword.as_str(), inner) {
            ("properties" | "$defs", Value::Object(named)) => {
                named.iter_mut().map(|(name, part)| (name.as_str(), part)).collect()
            }
            ("allOf" | "anyOf" | "oneOf", Value::Array(all)) => {
                all.iter_mut().map(|part| (key, part)).collect()
            }
            ("items" | "additionalProperties" | "then" | "else", part) => vec![(key, part)],
            _ => continue,
        };
        let stays = ["$defs", "allOf", "then", "else"].contains(&keyword.as_str());
        for (key, part) in parts {
            match part.as_object_mut() {
                Some(part) if stays => for_each_value(part, key, visit),
                Some(part) => visit(part, key),
                None => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{documents, spelling::with_all_spellings},
        *,
    };

    /// Replaces each reference to a shared definition by that definition.
    fn expand(value: &mut Value, definitions: &Value) {
        let name = value["$ref"].as_str().and_then(|path| path.strip_prefix("#/$defs/"));
        let shared = name.filter(|name| name.starts_with(PREFIX)).map(|name| definitions[name].clone());
        match value {
            Value::Object(keys) => {
                if let Some(Value::Object(shared)) = shared {
                    keys.remove("$ref");
                    keys.extend(shared);
                }
                keys.values_mut().for_each(|inner| expand(inner, definitions));
            }
            Value::Array(all) => all.iter_mut().for_each(|inner| expand(inner, definitions)),
            _ => {}
        }
    }

    #[test]
    fn the_references_stand_for_exactly_what_they_replace() {
        let lines = |schema: &Value| format!("{schema:#}").lines().count();
        for document in documents().iter().filter(|document| document.is_for_people) {
            let whole = with_all_spellings((document.make)());
            let mut shared = with_shared_definitions(whole.clone());
            assert!(document.name != "scenario" || lines(&shared) < lines(&whole) / 2, "{}", lines(&shared));
            let definitions = shared["$defs"].clone();
            if let Some(all) = shared.get_mut("$defs") {
                all.as_object_mut().unwrap().retain(|name, _| !name.starts_with(PREFIX));
            }
            if whole.get("$defs").is_none() {
                shared.as_object_mut().unwrap().remove("$defs");
            }
            expand(&mut shared, &definitions);
            assert!(shared == whole, "{}", document.name);
        }
    }
}
