//! What distinguishes one PostgreSQL cluster from all others.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The identity of a cluster. A client compares it with that of its server before it writes.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ClusterIdentity {
    /// The number that `initdb` has chosen. All standbys have that of their primary, and so has a cluster that was made from a backup.
    pub system_identifier: String,
    /// PostgreSQL's `cluster_name`, which Patroni sets to its scope.
    pub name: String,
}

impl ClusterIdentity {
    /// Takes the values as SQL has them. SQL has only signed numbers, and Patroni prints the same bits without a sign.
    pub fn of_sql(number: &str, name: &str) -> Self {
        let unsigned = number.parse().map(|number: i64| number.cast_unsigned().to_string());
        Self { system_identifier: unsigned.unwrap_or_else(|_| number.to_owned()), name: name.to_owned() }
    }

    /// Returns whether a server with the identity `server` belongs to this cluster. `is_node` says whether it has a node's address. Then its
    /// name does not matter: PostgreSQL keeps an earlier name until it restarts.
    pub fn includes(&self, server: &Self, is_node: bool) -> bool {
        self.system_identifier == server.system_identifier && (is_node || self.name == server.name)
    }
}

impl fmt::Display for ClusterIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name.as_str() {
            "" => write!(f, "a cluster without a name")?,
            name => write!(f, "`{name}`")?,
        }
        write!(f, " (system identifier {})", self.system_identifier)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_belongs_to_the_cluster_with_its_identifier_and_name() {
        let identity = |number: &str, name: &str| ClusterIdentity {
            system_identifier: number.to_owned(),
            name: name.to_owned(),
        };
        for (what, server, is_node, expected) in [
            ("a node behind a pooler", identity("7", "shop"), false, true),
            ("another cluster of the same name", identity("8", "shop"), false, false),
            ("another cluster on a node's host", identity("8", "billing"), true, false),
            ("a copy from a backup", identity("7", "staging"), false, false),
            ("a node that Patroni has not restarted yet", identity("7", "15/main"), true, true),
        ] {
            assert_eq!(identity("7", "shop").includes(&server, is_node), expected, "{what}");
        }
    }
}
