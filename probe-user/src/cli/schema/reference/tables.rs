//! Writes a section for each table of a TOML file, or for each object of a JSON document.

use std::collections::VecDeque;

use serde_json::Value;

use super::{
    kinds,
    markdown::{Page, anchor, sentence, texts},
    values,
};

/// The tables that have a section: the `properties` of each, and the address of its section.
pub(super) type Known = Vec<(Value, String)>;

/// A table that has this many keys of an earlier one names them, and links to that one.
const MANY: usize = 8;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Toml,
    Json,
}

/// One key of a table.
#[derive(Clone, Copy)]
pub(super) struct Key<'s> {
    pub(super) name: &'s str,
    pub(super) value: &'s Value,
    pub(super) is_required: bool,
}

/// A table that has a link, and no section yet.
struct Pending<'s> {
    schema: &'s Value,
    heading: String,
    path: String,
}

/// One page with the tables of a schema.
pub(super) struct Tables<'s> {
    pub(super) page: Page,
    pub(super) root: &'s Value,
    pub(super) format: Format,
    known: &'s mut Known,
    pending: VecDeque<Pending<'s>>,
    /// The tables with a section on this page, each with its heading.
    written: Vec<(&'s Value, String)>,
}

impl<'s> Tables<'s> {
    pub(super) fn new(page: Page, root: &'s Value, format: Format, known: &'s mut Known) -> Self {
        Self { page, root, format, known, pending: VecDeque::new(), written: Vec::new() }
    }

    /// Writes the keys at the top of the document.
    pub(super) fn top(&mut self) {
        self.page.paragraph(sentence(self.root));
        self.write_keys(keys_of(self.root), "");
    }

    /// Returns the address of a table's section. If it has none, this page gets one with this heading.
    pub(super) fn link_to(&mut self, schema: &'s Value, heading: &str, path: &str) -> String {
        let earlier =
            self.known.iter().find(|(keys, _)| *keys == schema["properties"]).map(|(_, at)| at.clone());
        let address = earlier.unwrap_or_else(|| {
            let address = format!("{}#{}", self.page.file, anchor(heading));
            self.known.push((schema["properties"].clone(), address.clone()));
            self.pending.push_back(Pending {
                schema,
                heading: format!("`{heading}`"),
                path: path.to_owned(),
            });
            address
        });
        address.strip_prefix(&self.page.file).unwrap_or(&address).to_owned()
    }

    /// Writes a row for each key, the required ones first.
    pub(super) fn write_keys(&mut self, mut keys: Vec<Key<'s>>, path: &str) {
        let same = |earlier: &Value, key: &Key<'_>| earlier["properties"][key.name] == *key.value;
        let model = self.written.iter().find(|(earlier, _)| {
            self.format == Format::Toml && keys.iter().filter(|key| same(earlier, key)).count() >= MANY
        });
        let mut repeated = String::new();
        if let Some((earlier, heading)) = model {
            let names: Vec<_> =
                keys.extract_if(.., |key| same(earlier, key)).map(|key| self.name_of(key)).collect();
            repeated = format!("As in [{heading}](#{}): {}.", anchor(heading), names.join(", "));
        }
        keys.sort_by_key(|key| self.format == Format::Toml && !key.is_required);
        let rows = keys.into_iter().map(|key| self.row(key, path)).collect();
        self.page.table(["Key", "Value", "Meaning"], rows);
        self.page.paragraph(repeated);
    }

    pub(super) fn name_of(&self, key: Key<'_>) -> String {
        let note = if key.is_required && self.format == Format::Toml { " (required)" } else { "" };
        format!("`{}`{note}", key.name)
    }

    fn row(&mut self, key: Key<'s>, path: &str) -> [String; 3] {
        let path = if path.is_empty() { key.name.to_owned() } else { format!("{path}.{}", key.name) };
        let value = values::of(self, key.value, &path);
        let mut about = sentence(key.value);
        if about.is_empty() {
            about = sentence(values::resolved(self.root, key.value));
        }
        let default = &key.value["default"];
        if self.format == Format::Toml
            && (default.is_string() || default.is_number())
            && !about.contains("default")
        {
            about = format!("{about} The default is `{default}`.");
        }
        let lines: Vec<_> = [about].into_iter().chain(value.meanings).collect();
        [self.name_of(key), value.text, lines.join("<br>")]
    }

    /// Writes the section of each table that has a link, and returns the page.
    pub(super) fn finish(mut self) -> Page {
        while let Some(Pending { schema, heading, path }) = self.pending.pop_front() {
            self.page.heading(2, &heading);
            self.page.paragraph(sentence(schema));
            if kinds::has_kinds(schema) {
                kinds::write(&mut self, schema, &path, 3);
            } else {
                self.write_keys(keys_of(schema), &path);
            }
            self.written.push((schema, heading));
        }
        self.page
    }
}

fn keys_of(table: &Value) -> Vec<Key<'_>> {
    let required = texts(&table["required"]);
    let keys = table["properties"].as_object().into_iter().flatten();
    keys.map(|(name, value)| Key { name, value, is_required: required.contains(&name.as_str()) }).collect()
}
