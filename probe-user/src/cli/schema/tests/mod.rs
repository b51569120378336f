//! Tests the schemas against the data that they describe.

mod committed;
mod files;
mod recorded;
mod samples;
mod typed;

use std::collections::BTreeSet;

use boon::{Compiler, ErrorKind, SchemaIndex, Schemas, ValidationError};
use serde::Serialize;
use serde_json::Value;

use super::documents;

/// A compiled schema.
struct Validator {
    source: Value,
    schemas: Schemas,
    schema: SchemaIndex,
}

impl Validator {
    fn validate<'s, 'v>(&'s self, value: &'v Value) -> Result<(), Box<ValidationError<'s, 'v>>> {
        self.schemas.validate(value, self.schema).map_err(Box::new)
    }
}

/// Returns the validator for documents with this name. Fails unless their schema is one by the rules of draft 2020-12.
fn validator(name: &str) -> Validator {
    let documents = documents();
    let document = documents.iter().find(|document| document.name == name).expect("a schema of this name");
    let (mut schemas, mut compiler) = (Schemas::new(), Compiler::new());
    let source = document.schema();
    compiler.add_resource(name, source.clone()).expect("a new document");
    let schema = compiler.compile(name, &mut schemas);
    Validator { source, schema: schema.unwrap_or_else(|error| panic!("{name}: {error:#}")), schemas }
}

/// Fails unless the value matches the schema with this name.
pub(crate) fn assert_fits(name: &str, value: &impl Serialize) {
    let value = serde_json::to_value(value).expect("plain data");
    let problems = problems(&validator(name), &value);
    assert!(problems.is_empty(), "{name}: {}\n{value:#}", problems.join("\n"));
}

/// Returns the errors in a value, each with its position.
fn problems(validator: &Validator, value: &Value) -> Vec<String> {
    validator.validate(value).err().iter().map(ToString::to_string).collect()
}

/// Returns the keys that the schema does not allow in their table.
fn unknown(validator: &Validator, value: &Value) -> BTreeSet<String> {
    let mut unknown = BTreeSet::new();
    if let Err(error) = validator.validate(value) {
        collect(&error, &mut unknown);
    }
    unknown
}

fn collect(error: &ValidationError<'_, '_>, unknown: &mut BTreeSet<String>) {
    match &error.kind {
        ErrorKind::AdditionalProperties { got } => unknown.extend(got.iter().map(ToString::to_string)),
        ErrorKind::PropertyName { prop } => unknown.extend([prop.clone()]),
        ErrorKind::FalseSchema => {
            let path = error.instance_location.to_string();
            unknown.extend(path.rsplit('/').next().map(str::to_owned));
        }
        _ => {}
    }
    error.causes.iter().for_each(|cause| collect(cause, unknown));
}
