//! Makes the pages of `docs/reference` from the schemas and from the definition of the command line.
//!
//! A test compares them with the committed pages, so the program does not carry this code.

mod commands;
mod kinds;
mod markdown;
mod tables;
mod values;

use serde_json::Value;

use super::documents;
use markdown::{Page, sentence};
use tables::{Format, Known, Tables};

/// The command that writes the schemas and the reference, together with the snapshots.
pub(super) const COMMAND: &str = "INSTA_UPDATE=always cargo test -p probe-user --lib schema";

/// Returns the name and the text of each page.
pub(super) fn pages() -> Vec<(String, String)> {
    // A table has its section on the first page that meets it. Later pages link to that.
    let mut known = Known::new();
    let mut pages = vec![commands::page(), policy(&mut known)];
    pages.extend(scenario(&mut known));
    for (name, title, guide, format) in [
        ("suite", "Keys of `suite.toml`", "[Suites](../many-runs.md#suites)", Format::Toml),
        ("system", "Keys of a system", "[Your own system](../own-system.md)", Format::Toml),
        ("inventory", "Keys of an inventory", "[Hosts](details/clusters.md#the-inventory)", Format::Toml),
        ("application", "Keys of an application", "[Applications](../applications.md)", Format::Toml),
        ("result", "Fields of `result.json`", "[Reports](../reports.md)", Format::Json),
    ] {
        let schema = schema_of(name);
        let mut tables = Tables::new(Page::new(name, title, guide), &schema, format, &mut known);
        tables.top();
        pages.push(tables.finish());
    }
    pages.push(events());
    pages.into_iter().map(Page::finish).collect()
}

/// Returns a schema with only the usual spellings.
fn schema_of(name: &str) -> Value {
    let document =
        documents().into_iter().find(|document| document.name == name).expect("a schema of this name");
    (document.make)()
}

fn policy(known: &mut Known) -> Page {
    let schema = schema_of("policy");
    let page = Page::new("policy", "Keys of a policy", "[Policies](../policies.md)");
    let mut tables = Tables::new(page, &schema, Format::Toml, known);
    tables.top();
    tables.finish()
}

/// Returns the page of a scenario's file, and those of its steps and its expectations.
fn scenario(known: &mut Known) -> Vec<Page> {
    let schema = schema_of("scenario");
    let definitions = &schema["$defs"];
    let parts = [
        ("steps", "Steps", "[Scenarios](../scenarios.md#steps)", "step", "step"),
        (
            "expectations",
            "Expectations",
            "[Scenarios](../scenarios.md#expectations)",
            "expect",
            "expectation",
        ),
    ];
    for (name, .., definition) in parts {
        known.push((definitions[definition]["properties"].clone(), format!("{name}.md")));
    }
    let page = Page::new("scenario", "Keys of a scenario", "[Scenarios](../scenarios.md)");
    let mut tables = Tables::new(page, &schema, Format::Toml, known);
    tables.link_to(&definitions["when"], "when", "when");
    tables.top();
    let mut pages = vec![tables.finish()];
    for (name, title, guide, path, definition) in parts {
        let mut tables = Tables::new(Page::new(name, title, guide), &schema, Format::Toml, known);
        tables.page.paragraph(format!("`[[{path}]]`: {}", sentence(&definitions[definition])));
        kinds::write(&mut tables, &definitions[definition], path, 2);
        pages.push(tables.finish());
    }
    pages
}

fn events() -> Page {
    let (schema, mut known) = (schema_of("event"), Known::new());
    let page = Page::new("events", "Events", "[Reports](../reports.md)");
    let mut tables = Tables::new(page, &schema, Format::Json, &mut known);
    tables.top();
    tables.page.heading(2, "Kinds");
    tables.page.paragraph(
        "Each event also has a `kind`, and its data in `after`: what the source sees now, or what it did. `before` has \
         what the source saw before, or `null`.",
    );
    let mut rows = Vec::new();
    for kind in schema["anyOf"].as_array().expect("the kinds of events") {
        let fields = &kind["properties"];
        let word = fields["kind"]["const"].as_str().expect("the word of a kind");
        let data = values::of(&mut tables, &fields["after"], word);
        let lines: Vec<_> = [sentence(kind)].into_iter().chain(data.meanings).collect();
        rows.push([format!("`{word}`"), data.text, lines.join("<br>")]);
    }
    tables.page.table(["`kind`", "Data", "Meaning"], rows);
    tables.finish()
}
