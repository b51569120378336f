//! Schemas of what serde reads and writes, derived from its types.

use schemars::{
    JsonSchema, Schema,
    generate::SchemaSettings,
    transform::{RecursiveTransform, Transform},
};
use serde_json::Value;

/// Returns the schema of what serde writes.
pub fn written<T: JsonSchema>() -> Value {
    of::<T>(SchemaSettings::draft2020_12().for_serialize())
}

/// Returns the schema of what serde reads.
pub fn read<T: JsonSchema>() -> Value {
    of::<T>(SchemaSettings::draft2020_12().for_deserialize())
}

/// Returns the schema of a table that serde reads, for use within a schema that is written by hand.
pub fn inline<T: JsonSchema>() -> Value {
    let mut schema = of::<T>(
        SchemaSettings::draft2020_12().for_deserialize().with(|settings| settings.inline_subschemas = true),
    );
    if let Value::Object(keys) = &mut schema {
        keys.retain(|key, _| !["$schema", "title"].contains(&key.as_str()));
        keys.insert("additionalProperties".to_owned(), false.into());
    }
    schema
}

fn of<T: JsonSchema>(settings: SchemaSettings) -> Value {
    let mut schema: Schema = settings.into_generator().into_root_schema_for::<T>();
    RecursiveTransform(tidy).transform(&mut schema);
    schema.to_value()
}

/// Removes links, and line breaks within a paragraph, from a schema's own description.
fn tidy(schema: &mut Schema) {
    if let Some(description) = schema.get("description").and_then(|text| text.as_str()) {
        let paragraphs: Vec<_> =
            description.split("\n\n").map(|text| without_links(&text.replace('\n', " "))).collect();
        schema.insert("description".to_owned(), paragraphs.join("\n\n").into());
    }
}

/// ``[`Kind::Step`](super::Kind::Step)`` becomes `` `Kind::Step` ``.
fn without_links(text: &str) -> String {
    let mut plain = String::new();
    let mut rest = text;
    while let Some(open) = rest.find('[') {
        plain.push_str(&rest[..open]);
        rest = &rest[open + 1..];
        let Some((label, behind)) = rest.split_once(']') else {
            plain.push('[');
            continue;
        };
        let target = behind.strip_prefix('(').and_then(|target| target.split_once(')'));
        match target {
            _ if label.starts_with('`') && label.ends_with('`') => plain.push_str(label),
            Some(_) => plain.push_str(label),
            None => {
                // Brackets, but not a link.
                plain.push('[');
                continue;
            }
        }
        rest = target.map_or(behind, |(_, behind)| behind);
    }
    plain + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_become_their_labels_and_brackets_stay() {
        for (written, plain) in [
            ("Payload of [`Kind::Step`].", "Payload of `Kind::Step`."),
            ("The [zero](super::Zero), to the millisecond", "The zero, to the millisecond"),
            ("[takes part](View::takes_part) again ([`X`](a::B))", "takes part again (`X`)"),
            ("an index such as a[0], and [[rule]]", "an index such as a[0], and [[rule]]"),
            ("an open [ bracket", "an open [ bracket"),
        ] {
            assert_eq!(without_links(written), plain);
        }
    }
}
