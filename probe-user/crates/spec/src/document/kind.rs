//! The kinds of file that people write, and the verbs that take each.

use schemars::JsonSchema;
use serde::Serialize;
use toml::de::{DeTable, DeValue};

use super::{Problem, Rejected, read};

/// The kind of a file. netsplit recognizes it by the tables in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileKind {
    /// A policy: the file has `[[rule]]` or `[[topology]]`.
    Policy,
    /// A scenario: the file has `[[step]]`.
    Scenario,
    /// An inventory: the file has `[[node]]`.
    Inventory,
    /// A suite: the file has `[[section]]`.
    Suite,
    /// A system for `--system`: the file has `[system]`, and no `[[node]]` with a name.
    System,
    /// An application for `--app`: the file has `url`, `probe`, `load`, `start` or `setup`.
    Application,
}

impl FileKind {
    /// The tables that tell the kind. The first one that a file has decides.
    pub const TABLES: &[(&str, Self)] = &[
        ("step", Self::Scenario),
        ("expect", Self::Scenario),
        ("rule", Self::Policy),
        ("topology", Self::Policy),
        ("node", Self::Inventory),
        ("section", Self::Suite),
        ("system", Self::System),
    ];

    /// Returns what a text is meant to be. It may have mistakes.
    pub fn of(text: &str) -> Option<Self> {
        let (file, _) = DeTable::parse_recoverable(text);
        let file = file.get_ref();
        let nodes: Vec<_> = match file.get("node").map(toml::Spanned::get_ref) {
            Some(DeValue::Array(all)) => all.iter().filter_map(|node| node.get_ref().as_table()).collect(),
            Some(DeValue::Table(node)) => vec![node],
            _ => Vec::new(),
        };
        // The nodes of an inventory have names and places. Those of a lab do not.
        let has_placed_nodes = nodes.iter().any(|node| has_any(node, &["name", "transport", "address"]));
        let has = |table: &str| match table {
            "node" => has_placed_nodes || !nodes.is_empty() && !file.contains_key("system"),
            _ => file.contains_key(table),
        };
        match Self::TABLES.iter().find(|(table, _)| has(table)) {
            Some((_, kind)) => Some(*kind),
            None if has_any(file, &["setup", "start", "url", "probe", "load"]) => Some(Self::Application),
            None => None,
        }
    }

    /// Returns its name, with an article.
    pub fn in_words(self) -> &'static str {
        match self {
            Self::Policy => "a policy",
            Self::Scenario => "a scenario",
            Self::Inventory => "an inventory",
            Self::Suite => "a suite",
            Self::System => "a system",
            Self::Application => "an application",
        }
    }

    /// Says which verbs take such a file.
    pub fn usage(self) -> &'static str {
        match self {
            Self::Policy => "name the file itself after `netsplit run`, `compare`, `apply` or `explain`",
            Self::Scenario => "give it to `netsplit run` or `netsplit compare`",
            Self::Inventory => "write `--cluster` before it, as in `netsplit watch --cluster FILE`",
            Self::Suite => {
                "give its folder to `netsplit run` or `netsplit compare`; they read the file suite.toml there"
            }
            Self::System => {
                "write `--system` before it, as in `netsplit lab up --system FILE`; an inventory also has [[node]]"
            }
            Self::Application => "write `--app` before it, as in `netsplit run POLICY --app FILE`",
        }
    }

    /// Takes the problems that the reader of this kind has found in a text. If the text is of another kind, returns only that.
    pub fn explain(self, name: &str, text: &str, problems: Rejected) -> Rejected {
        let Some(found) = Self::of(text).filter(|found| *found != self) else { return problems };
        let problem = Problem::new(format!("the file is {}, not {}", found.in_words(), self.in_words()));
        let rejected = read(name, text, |file| {
            let table = Self::TABLES
                .iter()
                .filter(|(_, kind)| *kind == found)
                .find_map(|(table, _)| file.optional(table));
            let place = table.map_or(file.span(), |table| (table.span().offset(), 0).into());
            Err::<(), _>(file.problems().report(problem.at(place, found.in_words()).help(found.usage())))
        });
        rejected.err().unwrap_or(problems)
    }
}

fn has_any(table: &DeTable<'_>, keys: &[&str]) -> bool {
    keys.iter().any(|key| table.contains_key(*key))
}
