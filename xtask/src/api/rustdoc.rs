//! Runs rustdoc, and reads its JSON. The crate `rustdoc-types` documents that format.

use std::{fs, path::Path, slice};

use serde_json::Value;

use super::library_of;
use crate::{command, failure::Failure};

/// The version of the JSON that this code reads.
const FORMAT: u64 = 61;

/// The build from which rustdoc takes a crate's dependencies.
#[derive(Clone, Copy)]
pub(super) enum Build<'a> {
    /// That of `cargo test` with these arguments.
    OfTests(&'a [&'a str]),
    /// A check in this target folder. That is quicker unless the tests are built already.
    Into(&'a Path),
}

/// Lets rustdoc describe these packages of a checkout.
pub(super) fn describe(checkout: &Path, packages: &[String], build: Build) -> Result<Vec<Crate>, Failure> {
    let cannot = || Failure::io("cannot make a folder for rustdoc");
    let temporary = tempfile::tempdir().map_err(cannot())?;
    let folder = match build {
        // The script keeps the description of a library that was not built again.
        Build::OfTests(_) => checkout.join("target/api/described"),
        Build::Into(_) => temporary.path().to_owned(),
    };
    fs::create_dir_all(&folder).map_err(cannot())?;
    let mut cargo = command::cargo();
    match build {
        // Only for examples does cargo give rustdoc the built libraries. `cargo doc` would check them all again.
        Build::OfTests(arguments) => cargo.args(["test", "--doc"]).args(arguments),
        Build::Into(target) => cargo
            .args(["doc", "--no-deps", "--lib", "--all-features", "--target-dir"])
            .arg(target)
            .args(packages.iter().flat_map(|package| ["--package", package])),
    };
    cargo.env("RUSTDOC", crate::root().join("xtask/src/api/rustdoc.sh"));
    cargo.env("API_PACKAGES", packages.join(" ")).env("API_FOLDER", &folder);
    command::run(cargo.arg("--locked").current_dir(checkout))?;
    let read = |package: &String| {
        let json = fs::read_to_string(folder.join(library_of(package) + ".json"));
        Crate::parse(&json.map_err(Failure::io(format!("rustdoc did not describe {package}")))?)
    };
    packages.iter().map(read).collect()
}

/// The description of one crate, with its private items.
#[derive(Debug)]
pub(super) struct Crate(Value);

/// The place where an item is defined. Unlike an id, it is the same in the descriptions of all crates.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Definition<'a> {
    pub(super) path: Vec<&'a str>,
    pub(super) kind: &'a str,
}

impl Crate {
    pub(super) fn parse(json: &str) -> Result<Self, Failure> {
        let mut json: Value =
            json.parse().map_err(|error| Failure::Failed(format!("cannot read rustdoc's JSON: {error}")))?;
        if json["format_version"] != FORMAT {
            return Err(Failure::HostCannot(format!(
                "this rustdoc writes JSON of version {}, but xtask reads only version {FORMAT}: use Rust {rust}, \
                 as in `cargo +{rust} xtask api`",
                json["format_version"],
                rust = env!("CARGO_PKG_RUST_VERSION"),
            )));
        }
        // rustdoc repeats each `impl<T> Trait for T` for every type.
        if let Some(index) = json["index"].as_object_mut() {
            index.retain(|_, item| item["inner"]["impl"]["blanket_impl"].is_null());
        }
        Ok(Self(json))
    }

    pub(super) fn root(&self) -> &Value {
        self.item(&self.0["root"])
    }

    pub(super) fn item(&self, id: &Value) -> &Value {
        &self.0["index"][id.to_string()]
    }

    pub(super) fn items(&self, ids: &Value) -> Vec<&Value> {
        each(ids).map(|id| self.item(id)).collect()
    }

    /// Returns all that this crate defines.
    pub(super) fn own_items(&self) -> impl Iterator<Item = &Value> {
        let items = self.0["index"].as_object().into_iter().flat_map(serde_json::Map::values);
        items.filter(|item| item["crate_id"] == 0)
    }

    /// Returns `None` for what no path can name, such as an `impl`.
    pub(super) fn definition(&self, id: &Value) -> Option<Definition<'_>> {
        let summary = self.0["paths"].get(id.to_string())?;
        Some(Definition { path: each(&summary["path"]).map(text).collect(), kind: text(&summary["kind"]) })
    }
}

/// Returns the name and the content of a value of one of rustdoc's enums.
pub(super) fn tagged(value: &Value) -> (&str, &Value) {
    let entry = value.as_object().and_then(|object| object.iter().next());
    entry.map_or((text(value), &Value::Null), |(tag, content)| (tag, content))
}

pub(super) fn each(array: &Value) -> slice::Iter<'_, Value> {
    array.as_array().map_or_default(|array| array.iter())
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(super) fn is_public(item: &Value) -> bool {
    item["visibility"] == "public"
}
