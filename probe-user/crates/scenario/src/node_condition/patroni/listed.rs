//! A node's row in `patronictl list`.

use serde_json::json;

use netsplit_protocol::events::ClusterMember;
use netsplit_spec::{
    document::{Problem, Reported, Table, Value},
    schema::{self, Key},
};

/// The expected row of a node in `patronictl list`. One of the first three fields is set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listed {
    /// The node has no row.
    pub absent: bool,
    /// The node has a row, in any state.
    pub present: bool,
    /// The node is in one of these states.
    pub states: Vec<&'static str>,
    /// The node's role, if it matters.
    pub role: Option<&'static str>,
}

/// All states of a member that any version of Patroni writes (`PostgresqlState`, `replication_state`).
const STATES: [&str; 18] = [
    "streaming",
    "in archive recovery",
    "running",
    "starting",
    "stopping",
    "stopped",
    "restarting",
    "stop failed",
    "start failed",
    "restart failed",
    "crashed",
    "creating replica",
    "initializing new cluster",
    "initdb failed",
    "running custom bootstrap script",
    "starting after custom bootstrap",
    "custom bootstrap failed",
    "unknown",
];

/// The names of the roles in `patronictl list` and `GET /cluster`.
const ROLES: [&str; 5] = ["leader", "replica", "sync_standby", "quorum_standby", "standby_leader"];

impl Listed {
    pub(in crate::node_condition) fn read(table: &Table<'_>) -> Result<Self, Reported> {
        let state = table.optional("state");
        let role = table.optional("role").map(|value| value.keyword(&ROLES.map(|role| (role, role))));
        let role = role.transpose();
        let Some(state) = state else {
            return match role? {
                Some(role) => Ok(Self { present: true, role: Some(role), ..Self::default() }),
                None => Err(table.problems().report(
                    Problem::new("`listed` needs `state` or `role`")
                        .at(table.span(), "neither is there")
                        .help("write state = \"absent\", \"present\", \"streaming\", …, or role = \"leader\", …"),
                )),
            };
        };
        let known: Vec<_> =
            ["absent", "present"].into_iter().chain(STATES).map(|word| (word, word)).collect();
        let words = one_or_more(&state, |value| value.keyword(&known));
        let (words, role) = (words?, role?);
        let (absent, present) = (words.contains(&"absent"), words.contains(&"present"));
        if present && words.len() > 1 {
            let help = "`present` means any state: leave out the other words, or `present`";
            return Err(state.refuse("`present` stands alone", "with other words", help));
        }
        if absent && role.is_some() {
            let help = "leave `role` out, or `absent`";
            return Err(state.refuse(
                "a node that is not listed has no role",
                "`absent` beside a role",
                help,
            ));
        }
        let states = words.into_iter().filter(|word| !["absent", "present"].contains(word)).collect();
        Ok(Self { absent, present, states, role })
    }

    /// Returns the keys that [`Self::read`] reads.
    pub(in crate::node_condition) fn keys() -> Vec<Key> {
        let state = "The node's state in `patronictl list`. `absent` means no row, `present` any state.";
        let words: Vec<_> = ["absent", "present"].into_iter().chain(STATES).collect();
        let role = "The node's role in `patronictl list`.";
        vec![
            Key::optional("state", schema::one_or_more(state, &json!({"enum": words}))),
            Key::optional("role", schema::one_of(role, &ROLES.map(|role| (role, ())))),
        ]
    }

    /// Returns whether a row is as expected; `None` is a node without a row.
    pub(in crate::node_condition) fn is(&self, row: Option<&ClusterMember>) -> bool {
        let Some(row) = row else { return self.absent };
        (self.present || self.states.contains(&row.state.as_str()))
            && self.role.is_none_or(|role| row.role == role)
    }

    pub(in crate::node_condition) fn in_words(&self, nodes: &str) -> String {
        let role = self.role.map_or_default(|role| format!(" as {role}"));
        let states = self.states.join(" or ");
        match (self.absent, states.is_empty()) {
            (true, true) => format!("`patronictl list` does not show {nodes}"),
            (true, false) => format!("`patronictl list` does not show {nodes}, or shows it {states}"),
            (false, true) => format!("`patronictl list` shows {nodes}{role}"),
            (false, false) => format!("`patronictl list` shows {nodes}{role} {states}"),
        }
    }
}

/// Reads a word, or a list of words.
pub(in crate::node_condition) fn one_or_more<T>(
    value: &Value<'_>,
    read: impl Fn(&Value<'_>) -> Result<T, Reported>,
) -> Result<Vec<T>, Reported> {
    if value.as_text().is_some() {
        return Ok(vec![read(value)?]);
    }
    let entries = value.list()?;
    if entries.is_empty() {
        return Err(value.refuse(format!("`{}` is empty", value.key()), "no word", "name at least one"));
    }
    let read: Vec<_> = entries.iter().map(read).collect();
    read.into_iter().collect()
}
