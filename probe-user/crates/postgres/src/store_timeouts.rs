//! Reads the election timeout and the heartbeat interval of a running member of etcd. Its API does not tell them.

use std::{ffi::OsString, fs, path::Path};

use serde_json::Value;

use netsplit_host::{Process, arguments, environment_of, file_of};
use netsplit_spec::cluster::{Node, Server, lab_setting::EtcdTimeouts};

/// Returns the timeouts of the member on a machine of this agent. `None` if it has no member, or several, or if they
/// cannot be read.
pub(crate) fn of_member(machine: &Node) -> Option<EtcdTimeouts> {
    let pid = Process::of(Server::Etcd, machine).ok()?.pid();
    Start::of(pid)?.timeouts(|file| fs::read_to_string(file_of(pid, Path::new(file))).ok())
}

/// What etcd was started with.
pub(crate) struct Start {
    arguments: Vec<String>,
    variables: Vec<(OsString, OsString)>,
}

impl Start {
    pub(crate) fn of(pid: u32) -> Option<Self> {
        Some(Self { arguments: arguments(pid), variables: environment_of(pid).ok()? })
    }

    /// With a configuration file, etcd ignores all other flags and variables.
    fn timeouts(&self, read_file: impl Fn(&str) -> Option<String>) -> Option<EtcdTimeouts> {
        if self.arguments.get(1).is_some_and(|verb| verb == "gateway" || verb == "grpc-proxy") {
            return None;
        }
        let config = match self.option("config-file") {
            Some(file) => Some(read_file(file)?),
            None => None,
        };
        let read = |name, default| match &config {
            Some(text) => in_file(text, name, default),
            None => self.option(name).map_or(Some(default), decimal),
        };
        Some(EtcdTimeouts {
            election_ms: read("election-timeout", EtcdTimeouts::DEFAULT.election_ms)?,
            heartbeat_ms: read("heartbeat-interval", EtcdTimeouts::DEFAULT.heartbeat_ms)?,
        })
    }

    pub(crate) fn option(&self, name: &str) -> Option<&str> {
        [self.flag(name), self.variable(name)].into_iter().flatten().find(|value| !value.is_empty())
    }

    /// Returns the last value of a flag, which can have one dash or two.
    fn flag(&self, name: &str) -> Option<&str> {
        self.arguments.iter().enumerate().rev().find_map(|(place, word)| {
            match word.strip_prefix('-')?.trim_start_matches('-').strip_prefix(name)? {
                "" => self.arguments.get(place + 1).map(String::as_str),
                rest => rest.strip_prefix('='),
            }
        })
    }

    fn variable(&self, flag: &str) -> Option<&str> {
        let wanted = format!("ETCD_{}", flag.to_uppercase().replace('-', "_"));
        self.variables.iter().find(|(name, _)| *name == *wanted)?.1.to_str()
    }
}

/// Reads a number from JSON, or from a line `KEY: NUMBER` of YAML. In any other form, it is unknown.
fn in_file(text: &str, key: &str, default: u32) -> Option<u32> {
    if let Ok(Value::Object(table)) = serde_json::from_str(text) {
        return table.get(key).map_or(Some(default), |value| decimal(&value.to_string()));
    }
    let mut lines = text.lines().filter_map(|line| line.split('#').next());
    let Some(line) = lines.rfind(|line| line.contains(key)) else { return Some(default) };
    let (name, value) = line.split_once(':')?;
    if name.trim().trim_matches(['"', '\'']) == key { decimal(value.trim()) } else { None }
}

fn decimal(text: &str) -> Option<u32> {
    // For etcd, a leading zero means another base.
    if text.starts_with('0') { None } else { text.parse().ok() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_hides_flags_and_variables_and_what_is_not_understood_is_unknown() {
        let slow = "ETCD_ELECTION_TIMEOUT=5000";
        for (line, variable, file, expected) in [
            ("etcd", "ETCD_ELECTION_TIMEOUT=", None, Some([1000, 100])),
            ("etcd -heartbeat-interval 250", slow, None, Some([5000, 250])),
            ("etcd --election-timeout 2000 --election-timeout=3000", slow, None, Some([3000, 100])),
            ("etcd --config-file a", slow, Some("# election-timeout: 9000"), Some([1000, 100])),
            ("etcd", "ETCD_CONFIG_FILE=a", Some("election-timeout: 4000 # ms"), Some([4000, 100])),
            ("etcd --config-file=a", "", Some(r#"{"heartbeat-interval": 50}"#), Some([1000, 50])),
            ("etcd --config-file=a", "", Some("{name: 1, election-timeout: 4000}"), None),
            ("etcd --config-file=a", slow, None, None),
            ("etcd grpc-proxy start", "", None, None),
        ] {
            let variables = variable.split_once('=').map(|(name, value)| (name.into(), value.into()));
            let start = Start {
                arguments: line.split(' ').map(str::to_owned).collect(),
                variables: Vec::from_iter(variables),
            };
            let found = start.timeouts(|_| file.map(str::to_owned));
            assert_eq!(found.map(|it| [it.election_ms, it.heartbeat_ms]), expected, "{line} {file:?}");
        }
    }
}
