//! The scenarios that netsplit makes itself: for a policy, a map, a hunt or a tuning.
//!
//! A [`ScenarioDraft`] has only the steps and expectations that these need, and the comments that explain them to a user. Its
//! [text](ScenarioDraft::text) is the file that a run stores. The run reads that text, so it does what `netsplit report` later judges.

mod expectation;
mod rule;
mod span;
mod step;
#[cfg(test)]
mod tests;

use std::{fmt, time::Duration};

use toml_edit::{Array, ArrayOfTables, DocumentMut, Item, Table, Value, value};

use crate::{LabNeeds, Scenario};
use netsplit_spec::accept::{Accept, Limit};

pub use expectation::DraftExpectation;
pub use rule::{DraftEnds, DraftException, DraftLoopback, DraftPorts, DraftRule, policy_text};
pub use span::DraftSpan;
pub use step::{DraftAction, DraftRules, DraftStep, DraftStepKind, RequiredState};

/// A scenario that is still to be written.
#[derive(Clone, Debug, Default)]
pub struct ScenarioDraft {
    pub title: String,
    pub description: Option<String>,
    /// The file gets `local`, `patroni`, `watchdog` and `set`.
    pub lab: LabNeeds,
    /// The file gets all but `abort`, which is no limit.
    pub accept: Accept,
    pub clients: Vec<DraftClient>,
    pub steps: Vec<DraftStep>,
    /// An empty list is written as `expect = []`, and `None` is not written. Both mean the same.
    pub expectations: Option<Vec<DraftExpectation>>,
}

/// A further client that writes.
#[derive(Clone, Debug)]
pub struct DraftClient {
    pub name: &'static str,
    pub connect: String,
    pub timeout: Duration,
}

impl ScenarioDraft {
    /// Returns the text of the scenario's file. It names no other file.
    pub fn text(&self) -> String {
        let mut head = DocumentMut::new();
        head["title"] = value(&self.title);
        if let Some(description) = &self.description {
            head["description"] = value(description);
        }
        if self.expectations.as_ref().is_some_and(Vec::is_empty) {
            head["expect"] = value(Array::new());
        }
        let mut sections = vec![head];
        for (key, table) in [("lab", lab_table(&self.lab)), ("accept", accept_table(&self.accept))] {
            if !table.is_empty() {
                sections.push(section(key, table.into()));
            }
        }
        sections.extend(self.clients.iter().map(|client| entry("clients", client.table())));
        sections.extend(self.steps.iter().map(|step| entry("step", step.table())));
        sections.extend(self.expectations.iter().flatten().map(|one| entry("expect", one.table())));
        // toml_edit orders the tables of one document by their places in their source. That would mix a policy's rules with the steps.
        let texts: Vec<_> = sections.iter().map(|section| section.to_string().trim().to_owned()).collect();
        texts.join("\n\n") + "\n"
    }

    /// Returns the text of a user's scenario whose first `kept` steps are followed by those of the draft.
    ///
    /// It gets the draft's title and limits. It loses all that says what should happen, such as its expectations.
    pub fn text_after(&self, scenario: &Scenario, kept: usize) -> String {
        let mut file: DocumentMut = scenario.text.parse().unwrap_or_default();
        let mut steps = match file.remove("step").map(Item::into_value) {
            Some(Ok(Value::Array(steps))) => steps,
            _ => Array::new(),
        };
        while steps.len() > kept {
            steps.remove(kept);
        }
        for step in &self.steps {
            steps.push(step.table().into_inline_table());
        }
        for step in steps.iter_mut() {
            step.decor_mut().set_prefix("\n  ");
        }
        steps.set_trailing("\n");
        for key in ["expect", "deviation", "document", "row", "accept"] {
            file.remove(key);
        }
        file["title"] = value(&self.title);
        file["step"] = value(steps);
        format!("{file}\n{}", section("accept", accept_table(&self.accept).into()))
    }
}

impl DraftClient {
    fn table(&self) -> Table {
        let timeout = DraftSpan::Exact(self.timeout);
        Table::from_iter([
            ("name", value(self.name)),
            ("connect", value(&self.connect)),
            ("timeout", value(timeout)),
        ])
    }
}

fn lab_table(lab: &LabNeeds) -> Table {
    let mut table = Table::new();
    if let Some(local) = lab.local {
        table["local"] = word(local);
    }
    if let Some(version) = &lab.patroni {
        table["patroni"] = value(version);
    }
    if let Some(watchdog) = lab.watchdog {
        table["watchdog"] = value(watchdog);
    }
    if !lab.set.is_empty() {
        table["set"] = list(&lab.set);
    }
    table
}

fn accept_table(accept: &Accept) -> Table {
    let mut table = Table::new();
    for limit in Limit::ALL {
        if let Some(most) = limit.set_in(accept) {
            table[limit.key] = limit_value(*limit, most);
        }
    }
    if let Some(is_optional) = accept.stranded_optional {
        table["stranded_optional"] = value(is_optional);
    }
    if let Some(because) = &accept.because {
        table["because"] = value(because);
    }
    table
}

#[expect(clippy::cast_possible_truncation, reason = "a limit that is no time is a whole number")]
fn limit_value(limit: Limit, most: f64) -> Item {
    if most.is_infinite() {
        value("any")
    } else if limit.is_a_time() {
        value(DraftSpan::Seconds((most * 1e6).round() / 1e6))
    } else {
        value(most as i64)
    }
}

fn section(key: &str, item: Item) -> DocumentMut {
    let mut document = DocumentMut::new();
    document[key] = item;
    document
}

/// Returns a document with one entry of a list of tables, such as a `[[step]]`.
fn entry(key: &str, table: Table) -> DocumentMut {
    section(key, ArrayOfTables::from_iter([table]).into())
}

fn word(word: impl fmt::Display) -> Item {
    value(word.to_string())
}

fn list(values: impl IntoIterator<Item = impl Into<Value>>) -> Item {
    value(values.into_iter().collect::<Array>())
}

/// Puts `#` before each line that is not empty.
fn comment_lines(comment: &str) -> String {
    let mut lines = String::new();
    for line in comment.split('\n') {
        if !line.is_empty() {
            lines += "# ";
            lines += line;
        }
        lines.push('\n');
    }
    lines
}

/// Writes a comment above a key of the table.
fn explain(table: &mut Table, key: &str, comment: &str) {
    if let Some(mut key) = table.key_mut(key) {
        key.leaf_decor_mut().set_prefix(comment_lines(comment));
    }
}
