//! The fencings that a node knows of, and what became of a silent host.

use std::{net::IpAddr, time::Duration};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Payload;
use netsplit_base::clock::BootInstant;
use netsplit_spec::cluster::{Node, Target};

/// A power switch can confirm its order this long before the host is off.
pub const TO_SWITCH_OFF: Duration = Duration::from_secs(5);

/// What the command `fenced` of the system prints on a node.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum KnownFencings {
    /// The node knows of these, also from before the run.
    Known(Vec<KnownFencing>),
    /// The command has failed, for this reason.
    Unknown(String),
}

/// The fencings of one node by another one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
pub struct KnownFencing {
    /// The node that was fenced.
    pub victim: String,
    /// The node that did it. `null` if the line names none.
    pub by: Option<String>,
    /// The number of lines with these two names.
    pub times: usize,
}

impl KnownFencings {
    /// Reads the lines `VICTIM BY`. It ignores further words.
    pub fn read(output: &str, nodes: &[Node]) -> Self {
        let mut all = Vec::<KnownFencing>::new();
        for line in output.lines() {
            let mut names = line.split_whitespace().map(|word| name_in_the_inventory(word, nodes));
            let (Some(victim), by) = (names.next(), names.next()) else { continue };
            match all.iter_mut().find(|known| known.victim == victim && known.by == by) {
                Some(known) => known.times += 1,
                None => all.push(KnownFencing { victim, by, times: 1 }),
            }
        }
        all.sort();
        Self::Known(all)
    }
}

/// A cluster can know a node by its address, or by its host's name with or without a domain.
pub fn name_in_the_inventory(word: &str, nodes: &[Node]) -> String {
    let short = |name: &str| name.split('.').next().unwrap_or_default().to_lowercase();
    let is_named = |node: &&Node| node.name == word || node.address.to_string() == word;
    let is_its_host = |node: &&Node| {
        let is_its_target = matches!(&node.transport, Target::Ssh(ssh) if short(&ssh.host) == short(word));
        word.parse::<IpAddr>().is_err() && (is_its_target || short(&node.name) == short(word))
    };
    let mut hosts = nodes.iter().filter(is_its_host);
    let only_host = hosts.next().filter(|_| hosts.next().is_none());
    nodes.iter().find(is_named).or(only_host).map_or(word, |node| &node.name).to_owned()
}

impl Payload for KnownFencings {
    fn in_words(&self) -> String {
        match self {
            Self::Unknown(why) => format!("unknown: {why}"),
            Self::Known(all) if all.is_empty() => "no fencing".to_owned(),
            Self::Known(all) => all.iter().map(KnownFencing::in_words).collect::<Vec<_>>().join(", "),
        }
    }
}

impl KnownFencing {
    fn in_words(&self) -> String {
        let by = self.by.as_ref().map_or_default(|by| format!(" by {by}"));
        format!("{}{by}: {}", self.victim, self.times)
    }
}

/// What became of a host that fell silent. The event has the time of its last sign of life.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SilentHost {
    /// It has booted again, or a node has reported its fencing.
    WentDown {
        /// When netsplit learned that, in nanoseconds since boot.
        learned: BootInstant,
    },
    /// netsplit had told it to go down.
    Rebooted,
    /// It has answered again without a boot, so the event before this one was wrong.
    RanOn,
}

impl Payload for SilentHost {
    fn in_words(&self) -> String {
        match self {
            Self::WentDown { .. } | Self::Rebooted => "its host went down",
            Self::RanOn => "its host was silent, but ran on",
        }
        .to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_counted_by_the_names_of_the_inventory() {
        let node =
            |name, target: &str, address: [u8; 4]| Node::new(name, target.parse().unwrap(), address.into());
        let nodes =
            [node("a", "ssh:dba@db1.example.org", [10, 0, 0, 1]), node("db2", "ssh:10.0.0.2", [10, 0, 0, 2])];
        let output = "db1 DB2.example.org 12:00\n\n10.0.0.1 db2\ndb2\n10.9.9.9 arbiter\n";
        assert_eq!(
            KnownFencings::read(output, &nodes).in_words(),
            "10.9.9.9 by arbiter: 1, a by db2: 2, db2: 1"
        );
        assert_eq!(KnownFencings::read("", &nodes), KnownFencings::Known(Vec::new()));
    }
}
