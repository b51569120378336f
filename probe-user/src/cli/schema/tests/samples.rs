//! Valid files of every kind that people write: those that netsplit ships, and small ones that together use every field.

use std::{fs, path::Path};

use netsplit_run::suite::SuiteFile;
use netsplit_scenario::Scenario;
use netsplit_spec::{cluster::Inventory, document::Rejected, policy, system::SystemFile};

/// A kind of file, by its schema's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Policy,
    Scenario,
    Suite,
    Inventory,
    System,
}

impl Kind {
    pub(super) const ALL: [Self; 5] =
        [Self::Policy, Self::Scenario, Self::Suite, Self::Inventory, Self::System];

    pub(super) fn schema(self) -> &'static str {
        match self {
            Self::Policy => "policy",
            Self::Scenario => "scenario",
            Self::Suite => "suite",
            Self::Inventory => "inventory",
            Self::System => "system",
        }
    }

    /// Returns the messages of the reader for such a file; empty if the file is valid.
    pub(super) fn read(self, text: &str) -> Vec<String> {
        self.read_with_help(text).into_iter().map(|(message, _)| message).collect()
    }

    /// Returns the messages, each with the fix.
    pub(super) fn read_with_help(self, text: &str) -> Vec<(String, String)> {
        let rejected = match self {
            Self::Policy => policy::parse("x.toml", text).err(),
            Self::Scenario => Scenario::parse("x.toml", "x", text).err(),
            Self::Suite => SuiteFile::parse("suite.toml", text, None).err(),
            Self::Inventory => Inventory::parse(text, "x.toml").err(),
            Self::System => SystemFile::parse_for_either(text, "x.toml").err(),
        };
        let problems = rejected.iter().flat_map(Rejected::problems);
        problems.map(|one| (one.message().to_owned(), one.fix().unwrap_or_default().to_owned())).collect()
    }
}

/// Returns small files with one thing each, which together use every field.
pub(super) fn small() -> Vec<(Kind, String)> {
    let each = |text: &'static str| text.trim().split("\n\n");
    let policies = each(RULES).chain(each(TOPOLOGIES)).map(|part| (Kind::Policy, part.to_owned()));
    let cut = "title = 'x'\n[[step]]\napply = 'x.toml'\nas = 'cut'\n";
    let steps = each(STEPS).map(|step| format!("{cut}{step}\n[[expect]]\nthat = 'writes-continue'\n"));
    let expectations = each(EXPECTATIONS).map(|one| format!("{cut}[[step]]\nrevert = true\n{one}\n"));
    let scenarios = steps.chain(expectations).map(|text| (Kind::Scenario, text));
    let others = [
        (Kind::Scenario, SCENARIO),
        (Kind::Suite, SUITE),
        (Kind::Inventory, INVENTORY),
        (Kind::System, SYSTEM),
    ];
    let others = others.map(|(kind, text)| (kind, text.to_owned()));
    let policy = format!("description = 'all'\n{RULES}\n{TOPOLOGIES}");
    policies.chain(scenarios).chain(others).chain([(Kind::Policy, policy)]).collect()
}

/// Returns all files in `policies`.
pub(super) fn shipped() -> Vec<(Kind, String)> {
    let mut files = Vec::new();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../policies");
    for entry in fs::read_dir(folder).expect("the policies") {
        for file in fs::read_dir(entry.expect("a folder").path()).expect("its files") {
            let path = file.expect("a file").path();
            if path.extension().is_none_or(|extension| extension != "toml") {
                continue;
            }
            let text = fs::read_to_string(&path).expect("text");
            let kind = match () {
                () if path.ends_with("suite.toml") => Kind::Suite,
                () if text.contains("[[step]]") => Kind::Scenario,
                () if text.lines().any(|line| line.starts_with("[system]")) => Kind::System,
                () => Kind::Policy,
            };
            files.push((kind, text));
        }
    }
    assert!(files.len() > 50, "the policies are there");
    files
}

/// One rule in each paragraph.
const RULES: &str = include_str!("samples/rules.toml");

/// One topology in each paragraph.
const TOPOLOGIES: &str = include_str!("samples/topologies.toml");

/// A scenario with all fields except those of steps and expectations.
const SCENARIO: &str = include_str!("samples/scenario.toml");

/// One step in each paragraph.
const STEPS: &str = include_str!("samples/steps.toml");

/// One expectation in each paragraph.
const EXPECTATIONS: &str = include_str!("samples/expectations.toml");

const SUITE: &str = include_str!("samples/suite.toml");

const INVENTORY: &str = include_str!("samples/inventory.toml");

const SYSTEM: &str = include_str!("samples/system.toml");
