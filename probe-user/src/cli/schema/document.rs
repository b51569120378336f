//! The documents that have a schema.

use serde_json::{Map, Value};

use super::{meanings::with_meanings, shared::with_shared_definitions, spelling::with_all_spellings};
use crate::cli::{apply, check, doctor, explain, run, status, watch};
use netsplit_check::verdict::RunResult;
use netsplit_lab::LabStatus;
use netsplit_protocol::events::Event;
use netsplit_run::{
    compare, hunt, map,
    suite::{Outline, SuiteFile, SuiteJournalEntry, SuiteResult},
};
use netsplit_spec::{
    application,
    cluster::Inventory,
    policy::{self, PrintedPlan},
    schema::{read, written},
    system::SystemFile,
};

#[derive(Clone, Copy, Debug)]
pub(super) struct Document {
    /// Its name for `netsplit schema`, and the name of its file without `.json`.
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    /// Makes the schema with only the usual spelling of each value.
    pub(super) make: fn() -> Value,
    /// Whether people write the document, so that its reader accepts other spellings.
    pub(super) is_for_people: bool,
}

impl Document {
    pub(super) fn schema(&self) -> Value {
        let mut made = (self.make)();
        if self.is_for_people {
            made = with_shared_definitions(with_all_spellings(with_meanings(made)));
        }
        let mut schema = Map::new();
        schema.insert("$schema".to_owned(), "https://json-schema.org/draft/2020-12/schema".into());
        schema.insert("$id".to_owned(), format!("urn:netsplit:schema:{}", self.name).into());
        schema.insert("title".to_owned(), self.title.into());
        if let Value::Object(made) = made {
            schema.extend(made.into_iter().filter(|(key, _)| !["$schema", "title"].contains(&key.as_str())));
        }
        schema.into()
    }
}

/// Returns all documents: files first, in the order in which they are written, then the output of the verbs.
pub(super) fn documents() -> Vec<Document> {
    let document = |name, title, make: fn() -> Value| Document { name, title, make, is_for_people: false };
    let file = |name, title, make: fn() -> Value| Document { name, title, make, is_for_people: true };
    vec![
        file("policy", "A netsplit policy", policy::schema::policy),
        file("scenario", "A netsplit scenario", netsplit_scenario::schema),
        file("suite", "A netsplit suite (suite.toml)", read::<SuiteFile>),
        file("inventory", "A netsplit inventory", inventory),
        file("system", "A netsplit system (--system FILE)", read::<SystemFile>),
        file("application", "A netsplit application (--app FILE)", application::schema),
        document("event", "A line of a run's events.jsonl", written::<Event>),
        document("result", "A run's result.json", written::<RunResult>),
        document("suite-journal", "A line of a suite's suite.jsonl", written::<SuiteJournalEntry>),
        document("suite-result", "A suite's result.json", written::<SuiteResult>),
        document(
            "comparison-journal",
            "A line of a comparison's comparison.jsonl",
            written::<compare::ComparisonJournalEntry>,
        ),
        document("comparison-result", "A comparison's result.json", written::<compare::Comparison>),
        document("hunt-journal", "A line of a hunt's hunt.jsonl", written::<hunt::HuntJournalEntry>),
        document("hunt-result", "A hunt's result.json", written::<hunt::HuntResult>),
        document("map-journal", "A line of a map's map.jsonl", written::<map::MapJournalEntry>),
        document("map-result", "A map's result.json", written::<map::MapResult>),
        document("client", "What netsplit client prints", written::<crate::client::result::Tried>),
        document("check", "What netsplit check prints", written::<check::FileResults>),
        document("plan", "What netsplit apply --dry-run prints", written::<PrintedPlan<'_>>),
        document("apply", "What netsplit apply prints", written::<apply::Applied<'_>>),
        document("explain", "What netsplit explain prints", written::<explain::Explained<'_>>),
        document("status", "What netsplit status prints", written::<status::Status<'_>>),
        document("watch", "A line that netsplit watch prints", written::<watch::lines::ChangeLine<'_>>),
        document("dry-run", "What netsplit run --dry-run prints", written::<run::DryRun>),
        document("run-list", "What netsplit run --list prints", written::<Outline>),
        document("lab-status", "What netsplit lab status prints", written::<LabStatus>),
        document("paths", "What netsplit paths prints", written::<netsplit_paths::PathsResult>),
        document("doctor", "What netsplit doctor prints", written::<doctor::Report<'_>>),
    ]
}

/// Returns the schema of an inventory, with the other name of `etcd`.
fn inventory() -> Value {
    let mut schema = read::<Inventory>();
    schema["properties"]["store"] = schema["properties"]["etcd"].clone();
    schema["properties"]["store"]["description"] =
        "The same as `etcd`. `netsplit discover` writes this name for other stores.".into();
    schema
}
