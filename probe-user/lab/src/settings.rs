//! A user's changes to Patroni's configuration, for settings that have no option of their own.

use std::{fmt, str::FromStr};

use serde_json::{Map, Value, json};

use super::LabMachine;
use netsplit_model::cluster::{LabFacts, PatroniSetup, Timings, merge};

#[derive(Clone, Debug, Default, clap::Args)]
pub struct Settings {
    /// Change Patroni's dynamic configuration, as `patronictl edit-config --set` does, for example `synchronous_mode=true`.
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub dynamic: Vec<Setting>,
    /// Give a node one of Patroni's tags, for example `pg3.nofailover=true`.
    #[arg(long = "tag", value_name = "NODE.TAG=VALUE", value_parser = tag)]
    pub tags: Vec<Setting>,
}

/// A setting and its value, as the user wrote them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting(String);

impl FromStr for Setting {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let is_setting = text
            .split_once('=')
            .is_some_and(|(key, value)| !value.is_empty() && key.split('.').all(|part| !part.is_empty()));
        if is_setting {
            Ok(Self(text.to_owned()))
        } else {
            Err(format!("`{text}` is no setting: write KEY=VALUE, such as `synchronous_mode=true`"))
        }
    }
}

fn tag(text: &str) -> Result<Setting, String> {
    let node = text.split_once('.').and_then(|(node, _)| LabMachine::named(node));
    if node.is_some_and(|node| LabMachine::POSTGRES.contains(&node)) {
        text.parse()
    } else {
        Err(format!("`{text}` is no tag of a node: write NODE.TAG=VALUE, such as `pg3.nofailover=true`"))
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Setting {
    /// Returns the value inside the tables that the key names. Only the names of PostgreSQL's parameters have dots of their own.
    fn nested(&self) -> Value {
        let (key, value) = self.0.split_once('=').unwrap_or((&self.0, ""));
        let value = serde_json::from_str(value).unwrap_or_else(|_| value.into());
        let keys: Vec<_> = match key.strip_prefix("postgresql.parameters.") {
            Some(parameter) => vec!["postgresql", "parameters", parameter],
            None => key.split('.').collect(),
        };
        keys.iter().rev().fold(value, |value, key| json!({ *key: value }))
    }
}

impl Settings {
    /// Returns the settings of a lab that is up.
    pub(super) fn of(lab: &LabFacts) -> Self {
        let read = |texts: &[String]| texts.iter().cloned().map(Setting).collect();
        Self { dynamic: read(&lab.set), tags: read(&lab.tags) }
    }

    /// Changes the dynamic configuration of a new cluster.
    pub(super) fn change(&self, dynamic: &mut Value) {
        for setting in &self.dynamic {
            merge(dynamic, setting.nested());
        }
    }

    /// Returns the tags of all nodes that have some.
    pub(super) fn by_node(&self) -> Map<String, Value> {
        let mut all = json!({});
        for tag in &self.tags {
            merge(&mut all, tag.nested());
        }
        all.as_object().cloned().unwrap_or_default()
    }

    /// Returns the timings with the changes.
    pub fn timings(&self, timings: Timings) -> Timings {
        timings.configured(&self.changes())
    }

    /// Returns the settings that decide how Patroni reacts to a fault.
    pub(super) fn setup(&self) -> PatroniSetup {
        let mut setup = PatroniSetup::default();
        for (node, tags) in self.by_node() {
            setup.tag(&node, &tags);
        }
        if self.dynamic.is_empty() { setup } else { setup.configured(&self.changes()) }
    }

    fn changes(&self) -> Map<String, Value> {
        let mut changes = json!({});
        self.change(&mut changes);
        changes.as_object().cloned().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(dynamic: &[&str], tags: &[&str]) -> Settings {
        Settings {
            dynamic: dynamic.iter().map(|text| text.parse().expect("a setting")).collect(),
            tags: tags.iter().map(|text| tag(text).expect("a tag")).collect(),
        }
    }

    #[test]
    fn settings_change_what_they_name_and_leave_the_rest() {
        let settings = settings(
            &["synchronous_mode=quorum", "postgresql.parameters.auto_explain.log_analyze=on", "ttl=60"],
            &["pg3.nofailover=true", "pg3.clonefrom=true", "pg1.failover_priority=2"],
        );
        let mut dynamic = json!({"ttl": 30, "postgresql": {"use_slots": true}});
        settings.change(&mut dynamic);
        assert_eq!(
            dynamic,
            json!({
                "ttl": 60,
                "synchronous_mode": "quorum",
                "postgresql": {"use_slots": true, "parameters": {"auto_explain.log_analyze": "on"}},
            })
        );
        assert_eq!(settings.by_node()["pg3"], json!({"nofailover": true, "clonefrom": true}));
        let setup = settings.setup();
        assert_eq!((setup.synchronous, setup.failsafe), (Some(true), Some(false)));
        assert!(setup.nofailover.iter().eq(["pg3"]));
        assert_eq!(settings.timings(Timings::FAST), Timings { ttl: 60, ..Timings::FAST });
    }

    #[test]
    fn invalid_settings_are_refused() {
        for bad in ["", "=", "a", "a=", "=1", "a..b=1", ".a=1"] {
            assert!(bad.parse::<Setting>().is_err(), "{bad}");
        }
        for bad in ["nofailover=true", "pg4.nofailover=true", "ha.nofailover=true", "pg1=true", "pg1.x"] {
            assert!(tag(bad).is_err(), "{bad}");
        }
    }
}
