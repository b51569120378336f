//! A file with the table `[system]`, from which netsplit makes a lab.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter::repeat_n,
    path::Path,
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ServerSpec, System, Word, check::Report};
use crate::{
    accept::Accept,
    clients::DeclaredClient,
    cluster::{
        Inventory, Node, Target, Timings,
        lab_setting::{self, SettingError},
    },
    document::{self, LoadError, Rejected, did_you_mean, list_of},
    secrets::KNOWN,
};

/// A system for `--system FILE`. netsplit makes a lab of it.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SystemFile {
    /// The system: its commands, ports and servers.
    pub system: System,
    /// The nodes of a lab, in order, if they are of different kinds. They are called `n1`, `n2` and so on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub node: Vec<LabNodes>,
    /// What is acceptable on a lab, as in an inventory.
    #[serde(default, skip_serializing_if = "Accept::is_default")]
    pub accept: Accept,
    /// More clients for every run on a lab, as in an inventory.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<DeclaredClient>,
}

/// Nodes of one kind in a lab.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LabNodes {
    /// How many such nodes the lab has. The default is 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 9))]
    pub count: Option<u8>,
    /// The servers that only these nodes have, and their changes to the servers of all nodes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub server: BTreeMap<Word, ServerSpec>,
}

impl SystemFile {
    /// Reads a file for a lab. A system without a name gets that of the file. From then on, this process masks the system's secrets.
    pub fn load(path: &Path) -> Result<Self, LoadError> {
        Self::load_by(path, Self::parse)
    }

    /// Does the same for a cluster that exists, whose servers need no `start`.
    pub fn load_without_lab(path: &Path) -> Result<Self, LoadError> {
        Self::load_by(path, |text, name| Self::parse_by(text, name, |file, report| file.system.check(report)))
    }

    /// Reads a text as one for a lab if it says how to start a server, and else as one for a cluster that exists.
    pub fn parse_for_either(text: &str, name: &str) -> Result<Self, Rejected> {
        Self::parse_by(text, name, |file, report| {
            let starts = file.system.server.values().any(|it| it.start.is_some() || it.init.is_some());
            if starts || !file.node.is_empty() { file.check(report) } else { file.system.check(report) }
        })
    }

    fn load_by(path: &Path, parse: fn(&str, &str) -> Result<Self, Rejected>) -> Result<Self, LoadError> {
        let mut file = parse(&document::load(path)?, &path.display().to_string())?;
        file.system
            .name
            .get_or_insert_with(|| path.file_stem().unwrap_or_default().to_string_lossy().into_owned());
        file.system.is_from(path);
        KNOWN.learn(|secrets| secrets.add_system_file(&file));
        Ok(file)
    }

    /// Reads a text. `name` is its name in errors.
    pub fn parse(text: &str, name: &str) -> Result<Self, Rejected> {
        Self::parse_by(text, name, Self::check)
    }

    fn parse_by(text: &str, name: &str, check: fn(&Self, Report<'_>)) -> Result<Self, Rejected> {
        let file = document::deserialize(name, text, |file: &Self, problems| {
            let file = Self { system: file.system.clone().with_psql(), ..file.clone() };
            check(&file, &|message, help, value| problems.report_near(text, value, message, help));
        })
        .map_err(|problems| document::FileKind::System.explain(name, text, problems))?;
        Ok(Self { system: file.system.with_psql(), ..file })
    }

    /// Returns the own servers of each node that `[[node]]` describes.
    pub fn own_servers(&self) -> Vec<BTreeMap<Word, ServerSpec>> {
        self.node
            .iter()
            .flat_map(|kind| repeat_n(kind.server.clone(), kind.count.unwrap_or(1).into()))
            .collect()
    }

    fn check(&self, report: Report<'_>) {
        let (system, mut nodes) = (&self.system, self.own_servers());
        system.check(report);
        if self.node.is_empty() {
            nodes.resize(system.nodes.unwrap_or(3).into(), BTreeMap::new());
        } else if system.nodes.is_some() {
            report("the file has both `nodes` and [[node]]".to_owned(), "leave `nodes` out", "\nnodes");
        } else if !(3..=9).contains(&nodes.len()) {
            let help = "let the tables [[node]] have 3 to 9 together; `count` repeats one";
            report(format!("a lab cannot have {} nodes", nodes.len()), help, "[[node]]");
        }
        let names: Vec<_> = (1..=nodes.len()).map(|number| format!("n{number}")).collect();
        system.check_witnesses(&names.iter().map(String::as_str).collect::<Vec<_>>(), report);
        let placed = names.iter().map(|name| Node::new(name, Target::Local, [0; 4].into())).collect();
        let lab = Inventory {
            accept: self.accept.clone(),
            clients: self.clients.clone(),
            ..Inventory::new("", Timings::none(), placed)
        };
        lab.check_limits_and_clients(report);
        if system.server.is_empty() && nodes.iter().any(BTreeMap::is_empty) {
            let help = "add [system.server.NAME] with `start`, the command that runs it";
            report("a lab needs at least one server".to_owned(), help, "[system]");
        }
        let mut idle = BTreeSet::<&Word>::new();
        for own in &nodes {
            let starts = |name: &&Word| {
                [own, &system.server].iter().any(|it| it.get(name).is_some_and(|it| it.start.is_some()))
            };
            idle.extend(own.keys().chain(system.server.keys()).filter(|name| !starts(name)));
        }
        for name in idle {
            let help = "add the command that runs it in the foreground";
            let message = format!("the server `{name}` has no `start`, so a lab cannot run it");
            report(message, help, &format!("server.{name}"));
        }
    }
}

impl System {
    /// Gives a variable of `env` another value. The setting is `NAME=VALUE`. The error names the fix.
    pub fn set(&mut self, setting: &str) -> Result<(), String> {
        self.apply_setting(setting).map_err(|error| error.to_string())
    }

    /// Does the same, and returns the reason and the fix apart.
    pub fn apply_setting(&mut self, setting: &str) -> Result<(), SettingError> {
        if lab_setting::is_of_sites(setting) {
            return lab_setting::validate(setting);
        }
        let (name, value) = setting.split_once('=').unwrap_or((setting, ""));
        if let Some(known) = self.env.get_mut(name) {
            value.clone_into(known);
            KNOWN.learn(|secrets| secrets.add_variable(name, value));
            return Ok(());
        }
        let names = || self.env.keys().map(String::as_str);
        let fix = did_you_mean(name, names()).unwrap_or_else(|| match self.env.len() {
            0 => "add it to `env` in [system], and use it in a command".to_owned(),
            _ => format!("write {}", list_of(names(), "or")),
        });
        Err(SettingError { why: format!("the system has no variable `{name}`"), fix })
    }
}
