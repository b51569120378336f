//! Entries of Patroni's log.

use std::fmt;

use crate::{Evidence, node_condition::node_or_every};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, LogEntry};
use netsplit_spec::{
    document::{Reported, Table},
    policy::{Namer, Role},
    schema::{Key, one_of, some_text},
};

/// A log entry that at least one of the selected nodes must write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Logged {
    pub node: Role,
    /// A part of its text.
    pub text: String,
    /// Its level, if it matters.
    pub level: Option<&'static str>,
}

pub(crate) const LEVELS: [&str; 5] = LogEntry::LEVELS;

impl Logged {
    /// Reads the description of an entry; `key` is the field with the text.
    pub(crate) fn read(table: &Table<'_>, key: &'static str) -> Result<Self, Reported> {
        let node = node_or_every(table);
        let help = "give a part of the entry's text";
        let text = table.required(key, help).and_then(|value| match value.text()? {
            "" => Err(value.refuse("every entry contains nothing", "empty", help)),
            text => Ok(text),
        });
        let level = table.optional("level").map(|value| value.keyword(&LEVELS.map(|level| (level, level))));
        let level = level.transpose();
        Ok(Self { node: node?, text: text?.to_owned(), level: level? })
    }

    /// Returns the keys that [`Self::read`] reads; `key` is the field with the text.
    pub(crate) fn keys(key: &'static str) -> Vec<Key> {
        let level = "The level of the log entry. The default is any level.";
        vec![
            Self::node_key(),
            Key::required(key, some_text("A part of the text of an entry in Patroni's log.")),
            Key::optional("level", one_of(level, &LEVELS.map(|level| (level, ())))),
        ]
    }

    /// Returns the key that selects the logs.
    pub(crate) fn node_key() -> Key {
        let about = "The nodes whose log is searched. The default is every node.";
        Key::optional("node", Role::schema(about, Namer::Expectation))
    }

    /// Returns the first such entry at or after `from`.
    pub(crate) fn first<'run>(
        &self,
        evidence: &Evidence<'run>,
        from: BootInstant,
    ) -> Option<(&'run Event, &'run LogEntry)> {
        entries(evidence, &self.node, from).find(|(_, entry)| self.is(entry))
    }

    fn is(&self, entry: &LogEntry) -> bool {
        self.level.is_none_or(|level| entry.level == level) && entry.text.contains(&self.text)
    }

    /// Describes the entry, such as `a WARNING line with "x"`.
    pub(crate) fn entry(&self) -> String {
        let level = self.level.map_or_default(|level| format!("{level} "));
        format!("a {level}line with {:?}", self.text)
    }
}

/// Returns the entries that the selected nodes logged at or after `from`.
pub(crate) fn entries<'e, 'run>(
    evidence: &'e Evidence<'run>,
    node: &Role,
    from: BootInstant,
) -> impl Iterator<Item = (&'run Event, &'run LogEntry)> + use<'e, 'run> {
    let nodes = evidence.nodes_of(node);
    let logged = evidence.events.iter().filter(move |event| event.boot_ns >= from);
    let meant = logged.filter(move |event| event.node.as_ref().is_some_and(|node| nodes.contains(node)));
    meant.filter_map(|event| Some((*event, event.after()?)))
}

impl fmt::Display for Logged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("the log of {} has {}", self.node, self.entry()))
    }
}
