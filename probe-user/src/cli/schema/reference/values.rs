//! Says in a few words which values a schema allows.

use serde_json::Value;

use super::{
    markdown::{sentence, texts},
    tables::{Format, Tables},
};

/// The values of a key, for people.
#[derive(Default)]
pub(super) struct Allowed {
    pub(super) text: String,
    /// A line for each word that has a description of its own.
    pub(super) meanings: Vec<String>,
}

/// Returns the values that a schema allows. Each table among them gets a section.
pub(super) fn of<'s>(tables: &mut Tables<'s>, schema: &'s Value, path: &str) -> Allowed {
    let mut allowed = Allowed::default();
    allowed.text = allowed.choices(tables, schema, path, false).join(", ");
    allowed
}

/// Returns the definition that a schema refers to, or else the schema.
pub(super) fn resolved<'s>(root: &'s Value, schema: &'s Value) -> &'s Value {
    name_of(schema).map_or(schema, |name| &root["$defs"][name])
}

fn name_of(schema: &Value) -> Option<&str> {
    schema["$ref"].as_str()?.strip_prefix("#/$defs/")
}

impl Allowed {
    fn choices<'s>(
        &mut self,
        tables: &mut Tables<'s>,
        schema: &'s Value,
        path: &str,
        in_list: bool,
    ) -> Vec<String> {
        let (name, schema) = (name_of(schema), resolved(tables.root, schema));
        if schema["properties"].is_object() {
            return vec![self.table(tables, schema, name, path, in_list)];
        }
        if let Some(choices) = schema["anyOf"].as_array().or_else(|| schema["oneOf"].as_array()) {
            let mut all = Vec::new();
            // `[[name]]` is the heading of a table that can also stand in a list.
            let in_list = in_list || choices.iter().any(|choice| choice["items"].is_object());
            for choice in choices {
                let is_list_of_them = choices.contains(&choice["items"]);
                let found = if is_list_of_them {
                    vec!["or a list".to_owned()]
                } else {
                    self.choices(tables, choice, path, in_list)
                };
                for text in found {
                    if !all.contains(&text) {
                        all.push(text);
                    }
                }
            }
            return all;
        }
        if let Some(word) = schema.get("const") {
            let word = code(word);
            let line = format!("{word}: {}", sentence(schema));
            // Only serde's words have a type beside them. The description of another one is that of its key.
            if schema["type"].is_string()
                && schema["description"].is_string()
                && !self.meanings.contains(&line)
            {
                self.meanings.push(line);
            }
            return vec![word];
        }
        if let Some(words) = schema["enum"].as_array() {
            let (roles, others): (Vec<_>, Vec<_>) =
                words.iter().map(code).partition(|word| word.starts_with("`@"));
            let role = (!roles.is_empty()).then(|| "[role](../scenarios.md#roles)".to_owned());
            return role.into_iter().chain(others).collect();
        }
        if texts(&schema["examples"]).iter().any(|example| ["2s", "10s", "30s"].contains(example)) {
            return vec!["time span".to_owned()];
        }
        let types = schema["type"].as_str().map_or_else(|| texts(&schema["type"]), |one| vec![one]);
        types.into_iter().filter_map(|kind| self.of_type(tables, schema, kind, path)).collect()
    }

    fn of_type<'s>(
        &mut self,
        tables: &mut Tables<'s>,
        schema: &'s Value,
        kind: &str,
        path: &str,
    ) -> Option<String> {
        let is_toml = tables.format == Format::Toml;
        Some(match kind {
            "null" if is_toml => return None,
            "null" => "`null`".to_owned(),
            "boolean" => "`true`, `false`".to_owned(),
            "string" if schema["format"] == "ip" => "IP address".to_owned(),
            "string" => "text".to_owned(),
            "integer" => match (schema["minimum"].as_i64(), schema["maximum"].as_i64()) {
                (Some(least), Some(most)) if is_toml => format!("{least} to {most}"),
                (Some(least @ 1..), None) if is_toml => format!("{least} or more"),
                _ => "whole number".to_owned(),
            },
            "number" if schema["exclusiveMaximum"].is_number() => {
                format!("between {} and {}", schema["exclusiveMinimum"], schema["exclusiveMaximum"])
            }
            "array" => with_entries("list", &self.choices(tables, &schema["items"], path, true)),
            "object" => {
                let by_pattern = schema["patternProperties"].as_object().and_then(|all| all.values().next());
                let entry = by_pattern.unwrap_or(&schema["additionalProperties"]);
                with_entries("by name", &self.choices(tables, entry, &format!("{path}.NAME"), false))
            }
            other => other.to_owned(),
        })
    }

    /// Returns a link to a table's section. An object of JSON without a name has no section, and its keys are listed.
    fn table<'s>(
        &mut self,
        tables: &mut Tables<'s>,
        schema: &'s Value,
        name: Option<&str>,
        path: &str,
        in_list: bool,
    ) -> String {
        match (tables.format, name) {
            (Format::Toml, _) => {
                let heading = if in_list { format!("[[{path}]]") } else { format!("[{path}]") };
                format!("[table]({})", tables.link_to(schema, &heading, path))
            }
            (Format::Json, Some(name)) => format!("[{name}]({})", tables.link_to(schema, name, name)),
            (Format::Json, None) => {
                let keys = schema["properties"].as_object().into_iter().flatten();
                let keys = keys.map(|(key, value)| {
                    value.get("const").map_or_else(|| key.clone(), |word| format!("{key}: {word}"))
                });
                let shape = format!("`{{{}}}`", keys.collect::<Vec<_>>().join(", "));
                self.meanings.extend(schema["description"].as_str().map(|about| format!("{shape}: {about}")));
                "object".to_owned()
            }
        }
    }
}

fn with_entries(what: &str, entries: &[String]) -> String {
    if entries.is_empty() { what.to_owned() } else { format!("{what}: {}", entries.join(", ")) }
}

fn code(word: &Value) -> String {
    word.as_str().map_or_else(|| format!("`{word}`"), |word| format!("`{word}`"))
}
