//! Adds to the schema of a file the other spellings that every reader accepts, so that an editor marks no valid file as wrong.
//!
//! The usual spelling always comes first, and is the only one that an editor offers.

use serde_json::{Map, Value, json};

use netsplit_spec::{document::SYNONYMS, schema::any_case};

/// The keywords that describe a field to people. They stay at the field, outside of its choices.
const NOTES: [&str; 3] = ["description", "default", "examples"];

/// Returns the schema with keywords in any case, numbers in quotes, a value for a list, and a list of one for a value.
pub(super) fn with_all_spellings(mut schema: Value) -> Value {
    let definitions = schema.get("$defs").cloned().unwrap_or_default();
    widen(&mut schema, &definitions);
    schema
}

fn widen(schema: &mut Value, definitions: &Value) {
    let Some(schema) = schema.as_object_mut() else { return };
    for (keyword, inner) in schema.iter_mut() {
        match (keyword.as_str(), inner) {
            ("properties", Value::Object(fields)) => {
                for field in fields.values_mut() {
                    widen(field, definitions);
                    either_list_or_value(field, definitions);
                }
            }
            ("$defs", Value::Object(named)) => named.values_mut().for_each(|one| widen(one, definitions)),
            ("allOf" | "anyOf" | "oneOf", Value::Array(all)) => {
                for one in all {
                    widen(one, definitions);
                }
            }
            ("additionalProperties", field) => {
                widen(field, definitions);
                either_list_or_value(field, definitions);
            }
            ("items" | "if" | "then" | "else", one) => widen(one, definitions),
            _ => {}
        }
    }
    in_quotes(schema);
    in_any_case(schema);
}

/// Allows a number, `true` and `false` in quotes.
fn in_quotes(schema: &mut Map<String, Value>) {
    let mut all = types(schema.get("type"));
    let pattern = match all.first() {
        _ if all.contains(&"string") => return,
        Some(&"integer") => r"^\s*[-+]?[0-9]+\s*$".to_owned(),
        Some(&"number") => r"^\s*[-+]?[0-9.]+\s*%?\s*$".to_owned(),
        Some(&"boolean") => format!("^({})$", any_case(&["true", "false"])),
        _ => return,
    };
    all.push("string");
    let all = json!(all);
    schema.insert("type".to_owned(), all);
    schema.insert("pattern".to_owned(), pattern.into());
}

fn in_any_case(schema: &mut Map<String, Value>) {
    let Some(keyword) = ["enum", "const"].into_iter().find(|keyword| schema.contains_key(*keyword)) else {
        return;
    };
    let usual = schema[keyword].clone();
    let choices = usual.as_array().map_or(std::slice::from_ref(&usual), Vec::as_slice);
    let flag = |choice: &Value| choice.as_bool().map(|flag| if flag { "true" } else { "false" });
    let mut words: Vec<&str> =
        choices.iter().filter_map(|choice| choice.as_str().or_else(|| flag(choice))).collect();
    let others: Vec<_> =
        SYNONYMS.iter().filter(|(_, meant)| words.contains(meant)).map(|(other, _)| *other).collect();
    words.extend(others);
    if words.is_empty() || schema.contains_key("anyOf") {
        return;
    }
    let other = json!({"type": "string", "pattern": format!("^({})$", any_case(&words))});
    schema.remove(keyword);
    schema.insert("anyOf".to_owned(), json!([{keyword: usual}, other]));
}

fn either_list_or_value(field: &mut Value, definitions: &Value) {
    let allowed = allowed_types(field, definitions);
    let is_list = field.get("items").is_some();
    let needs_several = field["minItems"].as_u64().is_some_and(|least| least > 1);
    let is_table =
        allowed.contains(&"object") && allowed.iter().all(|kind| ["object", "null"].contains(kind));
    if needs_several || is_table || !is_list && allowed.contains(&"array") {
        return;
    }
    let Some(usual) = field.as_object_mut() else { return };
    let mut either: Map<_, _> = NOTES.into_iter().filter_map(|note| usual.remove_entry(note)).collect();
    let other = match usual.get("items") {
        Some(entry) => entry.clone(),
        None => json!({"type": "array", "minItems": 1, "maxItems": 1, "items": usual}),
    };
    either.insert("anyOf".to_owned(), json!([usual, other]));
    *field = either.into();
}

/// Lists the types that a schema names, also in its choices and behind its reference. `any` stands for a schema without a type.
fn allowed_types<'s>(schema: &'s Value, definitions: &'s Value) -> Vec<&'s str> {
    if let Some(name) = schema["$ref"].as_str().and_then(|path| path.strip_prefix("#/$defs/")) {
        return allowed_types(&definitions[name], definitions);
    }
    if schema.get("type").is_some() {
        return types(schema.get("type"));
    }
    let choices = schema["anyOf"].as_array().or_else(|| schema["oneOf"].as_array());
    choices.map_or_else(
        || vec!["any"],
        |all| all.iter().flat_map(|one| allowed_types(one, definitions)).collect(),
    )
}

fn types(named: Option<&Value>) -> Vec<&str> {
    match named {
        Some(Value::Array(all)) => all.iter().filter_map(Value::as_str).collect(),
        one => one.and_then(Value::as_str).into_iter().collect(),
    }
}
