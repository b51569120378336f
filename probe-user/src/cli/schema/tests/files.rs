//! Tests files that people write: if the reader accepts a file, the schema does, too. If the reader refuses it, so does the
//! schema, as far as a schema can.

use std::{
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
};

use serde_json::json;
use toml::{Table, Value};

use super::{
    Validator, problems,
    samples::{Kind, shipped, small},
    unknown, validator,
};

/// One step on the path to a part of a document.
#[derive(Clone, Debug)]
enum Step {
    Key(String),
    Index(usize),
}

#[test]
fn good_files_fit() {
    let validators: BTreeMap<_, _> = Kind::ALL.map(|kind| (kind, validator(kind.schema()))).into();
    for (kind, text) in shipped().into_iter().chain(small()) {
        assert_eq!(kind.read(&text), [""; 0], "{text}");
        let value: Table = text.parse().expect("TOML");
        let problems = problems(&validators[&kind], &json!(value));
        assert!(problems.is_empty(), "{}\n{text}", problems.join("\n"));
    }
}

/// Checks each key of the schema and each key that the reader names, in every table.
#[test]
fn schemas_and_readers_know_the_same_keys_in_the_same_tables() {
    for place in places() {
        let messages = place.kind.read_with_help(&place.with("zzzzzzzz", Some(nothing())).to_string());
        // The help has this form: "a rule has `node`, `direction` and `action`"
        let help = messages.iter().find(|(message, _)| is_unknown(message, "zzzzzzzz"));
        let Some((_, help)) = help else {
            // This table is a map, which accepts any key.
            assert!(
                !unknown(&place.validator, &json!(place.with("zzzzzzzz", Some(nothing()))))
                    .contains("zzzzzzzz")
            );
            continue;
        };
        let listed = help.split('`').skip(1).step_by(2).map(str::to_owned);
        let keys: BTreeSet<_> = listed.chain(place.keys()).collect();
        let missing = keys.iter().map(String::as_str).filter(|key| !place.table().contains_key(*key));
        for key in missing.chain(["zzzzzzzz"]) {
            // No key accepts a list of lists of lists.
            let changed = place.with(key, Some(nothing()));
            let messages = place.kind.read(&changed.to_string());
            let schema_lacks = unknown(&place.validator, &json!(changed)).contains(key);
            let reader_lacks = messages.iter().any(|message| is_unknown(message, key));
            let reader_has = messages.iter().any(|message| message.contains(&format!("`{key}` must be")));
            let context =
                || format!("{key} in {:?}: {messages:?}\n{}", place.path, Value::from(place.table().clone()));
            assert!(!reader_lacks || schema_lacks, "the schema has {}", context());
            assert!(!schema_lacks || !reader_has, "the schema lacks {}", context());
        }
    }
}

fn is_unknown(message: &str, key: &str) -> bool {
    message.ends_with(&format!("has no field `{key}`"))
}

/// Removes or replaces every value of every table. If the reader accepts the result, the schema must, too. Lists everything that
/// only the reader refuses.
#[test]
fn mistakes_that_only_the_reader_finds() {
    let mut untold = BTreeMap::new();
    for place in places() {
        for key in place.table().keys() {
            for value in others() {
                let changed = place.with(key, value);
                let messages = place.kind.read(&changed.to_string());
                let problems = problems(&place.validator, &json!(changed));
                let context = || format!("{key} in {:?}\n{changed}\n{}", place.path, problems.join("\n"));
                assert!(
                    !messages.is_empty() || problems.is_empty(),
                    "stricter than the reader: {}",
                    context()
                );
                if problems.is_empty() {
                    for message in messages {
                        let shape = shape(&message);
                        assert!(
                            !shape.contains("has no field")
                                && !shape.contains(" must be ")
                                && !shape.contains(" needs `"),
                            "{message}: {}",
                            context()
                        );
                        untold.entry((place.kind, shape)).or_insert_with(|| key.clone());
                    }
                }
            }
        }
    }
    let lines = untold.keys().map(|(kind, message)| format!("{}: {message}", kind.schema()));
    insta::assert_snapshot!(lines.collect::<Vec<_>>().join("\n"));
}

/// One table in a valid file.
struct FileTable {
    kind: Kind,
    validator: Rc<Validator>,
    document: Value,
    path: Vec<Step>,
}

impl FileTable {
    fn table(&self) -> &Table {
        let value = self.path.iter().fold(&self.document, |value, step| match step {
            Step::Key(key) => &value[key.as_str()],
            Step::Index(index) => &value[*index],
        });
        value.as_table().expect("a table")
    }

    /// Returns the keys on the path to the table.
    fn names(&self) -> Vec<String> {
        let name = |step: &Step| if let Step::Key(key) = step { Some(key.clone()) } else { None };
        self.path.iter().filter_map(name).collect()
    }

    /// Returns the keys that the schema has for such a table.
    fn keys(&self) -> Vec<String> {
        let table = match self.names().last().map(String::as_str) {
            None => &self.validator.source,
            Some("expect") => &self.validator.source["$defs"]["expectation"],
            Some(heading) => &self.validator.source["$defs"][heading],
        };
        table["properties"].as_object().into_iter().flatten().map(|(key, _)| key.clone()).collect()
    }

    /// Returns the document with another value for this key, or without the key.
    fn with(&self, key: &str, value: Option<Value>) -> Table {
        let mut document = self.document.clone();
        let mut here = &mut document;
        for step in &self.path {
            here = match step {
                Step::Key(key) => &mut here[key.as_str()],
                Step::Index(index) => &mut here[*index],
            };
        }
        let table = here.as_table_mut().expect("a table");
        match value {
            Some(value) => drop(table.insert(key.to_owned(), value)),
            None => drop(table.remove(key)),
        }
        document.as_table().expect("a table").clone()
    }
}

/// Returns the tables of all valid files, but only one of those with the same keys and words.
fn places() -> Vec<FileTable> {
    let validators = BTreeMap::from(Kind::ALL.map(|kind| (kind, Rc::new(validator(kind.schema())))));
    let mut seen = BTreeSet::new();
    let mut places = Vec::new();
    for (kind, text) in small() {
        let document = Value::Table(text.parse().expect("TOML"));
        let mut paths = Vec::new();
        tables(&document, &mut Vec::new(), &mut paths);
        for path in paths {
            let validator = Rc::clone(&validators[&kind]);
            let place = FileTable { kind, validator, document: document.clone(), path };
            let words = ["that", "until", "kind", "throughout", "benign"];
            let keys = place.table().iter().map(|(key, value)| {
                let word = if words.contains(&key.as_str()) {
                    value.to_string()
                } else {
                    value.type_str().to_owned()
                };
                format!("{key}={word}")
            });
            if seen.insert((kind, place.names(), keys.collect::<Vec<_>>())) {
                places.push(place);
            }
        }
    }
    places
}

fn tables(value: &Value, path: &mut Vec<Step>, found: &mut Vec<Vec<Step>>) {
    let mut below = |step, value: &Value| {
        path.push(step);
        tables(value, path, found);
        path.pop();
    };
    match value {
        Value::Table(table) => {
            table.iter().for_each(|(key, value)| below(Step::Key(key.clone()), value));
            found.push(path.clone());
        }
        Value::Array(entries) => {
            entries.iter().enumerate().for_each(|(index, value)| below(Step::Index(index), value));
        }
        _ => {}
    }
}

fn nothing() -> Value {
    Value::Array(vec![Value::Array(vec![Value::Array(Vec::new())])])
}

/// Returns no value, and a value of each type.
fn others() -> Vec<Option<Value>> {
    let values = [
        Value::Boolean(true),
        Value::Boolean(false),
        Value::Integer(7),
        Value::Integer(-1),
        Value::Float(1.5),
        Value::from("zzz"),
        Value::from(""),
        Value::from("@zzz"),
        Value::Array(Vec::new()),
        Value::from(vec!["zzz"]),
        Value::Table(Table::new()),
        nothing(),
    ];
    [None].into_iter().chain(values.map(Some)).collect()
}

/// Removes the file's values from a message.
fn shape(message: &str) -> String {
    let parts: Vec<_> = message.split('`').collect();
    let keeps = |index: usize| {
        // Keep the name that the message is about.
        index == 1 && !["zzz", "@zzz", ""].contains(&parts[index])
    };
    let kept = parts.iter().enumerate().map(|(index, part)| match index % 2 {
        0 => (*part).to_owned(),
        _ if keeps(index) => format!("`{part}`"),
        _ => "`…`".to_owned(),
    });
    kept.collect()
}
