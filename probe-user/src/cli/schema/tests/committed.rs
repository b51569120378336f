//! Tests that the committed schemas and the committed reference match the code.

use std::{collections::BTreeSet, env, fs, path::Path};

use super::{
    super::{documents, reference},
    validator,
};

#[test]
fn the_committed_schemas_are_those_of_the_code() {
    let files = documents().into_iter().map(|document| {
        let text = serde_json::to_string_pretty(&document.schema()).expect("plain data") + "\n";
        (format!("{}.json", document.name), text)
    });
    assert_committed("schema", files.collect());
}

#[test]
fn the_committed_reference_is_that_of_the_code() {
    assert_committed("../docs/reference", reference::pages());
}

/// Fails unless a folder has these files and no others. Writes them first if the snapshots are updated, too.
fn assert_committed(folder: &str, files: Vec<(String, String)>) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
    let write = env::var("INSTA_UPDATE").is_ok_and(|update| update == "always");
    let mut names = BTreeSet::new();
    for (name, text) in files {
        let path = folder.join(&name);
        if write {
            fs::create_dir_all(&folder).and_then(|()| fs::write(&path, &text)).expect("the folder takes it");
        }
        let committed = fs::read_to_string(&path).unwrap_or_default();
        assert!(
            committed == text,
            "{name} is not what the code says; `{}` writes it again",
            reference::COMMAND
        );
        names.insert(name);
    }
    let there = fs::read_dir(&folder).expect("the folder").map(|entry| entry.expect("an entry").file_name());
    // People write the pages in `reference/details`.
    let there = there.filter(|name| !folder.join(name).ends_with("reference/details"));
    let there: BTreeSet<_> = there.map(|name| name.to_string_lossy().into_owned()).collect();
    assert_eq!(there, names, "delete the files that the code does not make");
}

#[test]
fn every_schema_is_valid_and_describes_every_key() {
    for document in documents() {
        validator(document.name);
        let schema = document.schema();
        assert_eq!(schema["title"], document.title);
        assert!(schema["description"].is_string(), "{} has no description", document.name);
        let mut silent = Vec::new();
        undescribed(&schema, document.name, &mut silent);
        assert!(silent.is_empty(), "nothing is said of {}", silent.join(", "));
    }
}

/// Finds properties without a description, here and in the schema that they refer to.
fn undescribed(schema: &serde_json::Value, path: &str, silent: &mut Vec<String>) {
    // The usual spelling of a value is the first choice.
    let is_described = |schema: &serde_json::Value| {
        schema["description"].is_string()
            || !schema["$ref"].is_null()
            || !schema["anyOf"][0]["$ref"].is_null()
    };
    match schema {
        serde_json::Value::Object(keys) => {
            for (key, value) in keys {
                let path = format!("{path}/{key}");
                // A condition on a key needs no description of its own.
                if ["allOf", "if", "then", "else", "not"].contains(&key.as_str()) {
                    continue;
                }
                if key == "properties" {
                    // A single property is the tag of a choice, and the choice has the description.
                    let properties = value.as_object().filter(|properties| properties.len() > 1);
                    let all = properties
                        .into_iter()
                        .flatten()
                        .filter(|(_, value)| !is_described(value) && value["const"].is_null());
                    silent.extend(all.map(|(name, _)| format!("{path}/{name}")));
                }
                undescribed(value, &path, silent);
            }
        }
        serde_json::Value::Array(entries) => {
            for entry in entries {
                undescribed(entry, path, silent);
            }
        }
        _ => {}
    }
}
