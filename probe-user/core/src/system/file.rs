//! A file with only the table `[system]`, from which netsplit makes a lab.

use std::path::Path;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::System;
use crate::secrets::KNOWN;
use netsplit_text::document::{self, LoadError, Problems, Rejected, did_you_mean, list_of};

/// A system for `--system FILE`. netsplit makes a lab of it.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SystemFile {
    /// The system: its commands, ports and servers.
    pub system: System,
}

impl SystemFile {
    /// Reads a file. A system without a name gets that of the file. From then on, this process masks the system's secrets.
    pub fn load(path: &Path) -> Result<System, LoadError> {
        let mut system = Self::parse(&document::load(path)?, &path.display().to_string())?;
        system
            .name
            .get_or_insert_with(|| path.file_stem().unwrap_or_default().to_string_lossy().into_owned());
        KNOWN.learn(|secrets| secrets.add_system(&system));
        Ok(system)
    }

    /// Reads a text. `name` is its name in errors.
    pub fn parse(text: &str, name: &str) -> Result<System, Rejected> {
        document::deserialize(name, text, |file: &Self, problems| file.check(text, problems))
            .map(|file| file.system)
    }

    fn check(&self, text: &str, problems: &Problems) {
        let report =
            |message: String, help: &str, value: &str| problems.report_near(text, value, message, help);
        self.system.check(&report);
        if self.system.server.is_empty() {
            let help = "add [system.server.NAME] with `start`, the command that runs it";
            report("a lab needs at least one server".to_owned(), help, "[system]");
        }
        for (name, _) in self.system.server.iter().filter(|(_, spec)| spec.start.is_none()) {
            let help = "add the command that runs it in the foreground";
            report(
                format!("the server `{name}` has no `start`, so a lab cannot run it"),
                help,
                &format!("server.{name}"),
            );
        }
    }
}

impl System {
    /// Gives a variable of `env` another value. The setting is `NAME=VALUE`. The error names the fix.
    pub fn set(&mut self, setting: &str) -> Result<(), String> {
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
        Err(format!("the system has no variable `{name}`: {fix}"))
    }
}
