//! What `netsplit paths` finds.

use schemars::JsonSchema;
use serde::Serialize;

use crate::{drill::Drill, need::Purpose, unchecked::Unchecked, warning::Warning};
use netsplit_base::consequence::Consequence;

/// What `paths --format json` prints.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct PathsResult {
    /// The version of this format.
    pub schema: &'static str,
    /// The cluster's name.
    pub cluster: String,
    /// The gravest consequence of all that was found. It gives the exit code.
    pub consequence: Consequence,
    /// The node that is the primary. `null` if that is unknown.
    pub primary: Option<String>,
    /// Each connection that the cluster needs now, or would need under another leader.
    pub paths: Vec<PathResult>,
    /// The standbys that could take over now. `null` without Patroni, or without a single primary.
    pub could_take_over: Option<Vec<String>>,
    /// Whether the standby site could take over, and give the primary back. Missing unless the inventory has two clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drill: Option<Drill>,
    /// What would hinder a failover, and is no closed path. Examples are maintenance mode, and two holders of a virtual address.
    #[schemars(with = "Vec<String>")]
    pub warnings: Vec<Warning>,
    /// What this cluster may need beyond these paths, and netsplit has not checked.
    #[schemars(with = "Vec<String>")]
    pub not_checked: Vec<Unchecked>,
}

/// A connection from a machine to a machine's port.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct PathResult {
    /// The machine that opens the connection. A machine that the inventory does not name is called by its host name or address.
    pub from: String,
    /// The machine of the server.
    pub to: String,
    /// The server's port. 0 if it is unknown.
    pub port: u16,
    /// Whether a new connection works.
    pub state: PathState,
    /// What the cluster needs the connection for, such as `replication, pg_rewind`.
    pub needed_for: String,
    /// Where the obstacle is. `null` unless the path is closed.
    pub cause: Option<Cause>,
    /// What netsplit saw, or why it could not try. `null` if the path is open.
    pub seen: Option<String>,
    /// What the closed path will cost, with this cluster's settings. `null` unless the path is closed.
    pub cost: Option<String>,
    /// What to do. `null` if the path is open.
    pub fix: Option<String>,
    /// The most important of its closed purposes.
    #[serde(skip)]
    pub purpose: Purpose,
}

/// Whether a new connection works.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PathState {
    /// The connection works. For a port on which the node listens only in another role: packets reach the node.
    Open,
    /// No connection opened, large packets are lost, or the system reports its link as down.
    TimedOut,
    /// A firewall refused the connection, or no server listens.
    Refused,
    /// There is no route, a name leads nowhere or to another machine, or a list of servers lacks the node.
    Unreachable,
    /// `pg_hba.conf`, another list of a server, or TLS refuses the client.
    Denied,
    /// netsplit could not try the connection, or the attempt shows nothing, as with a server that is silent.
    Unknown,
}

/// Where the obstacle of a closed path is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// A firewall or a route stops the connection.
    Network,
    /// Nothing listens on the port.
    ServerDown,
    /// A name, a certificate, or a setting of a program is wrong.
    Configuration,
    /// It can be the network or the server.
    Unknown,
}

impl PathState {
    pub const ALL: [Self; 6] =
        [Self::Open, Self::TimedOut, Self::Refused, Self::Unreachable, Self::Denied, Self::Unknown];

    pub fn consequence(self) -> Consequence {
        match self {
            Self::Open => Consequence::Note,
            Self::Unknown => Consequence::Unknown,
            Self::TimedOut | Self::Refused | Self::Unreachable | Self::Denied => Consequence::Harm,
        }
    }

    pub fn is_closed(self) -> bool {
        self.consequence() == Consequence::Harm
    }

    pub fn word(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::TimedOut => "timed-out",
            Self::Refused => "refused",
            Self::Unreachable => "unreachable",
            Self::Denied => "denied",
            Self::Unknown => "unknown",
        }
    }
}

impl PathsResult {
    pub(crate) const SCHEMA: &str = "netsplit/paths/1";

    pub fn closed(&self) -> Vec<&PathResult> {
        self.paths.iter().filter(|path| path.state.is_closed()).collect()
    }

    /// Returns whether a path keeps clients from today's primary.
    pub fn hurts_now(&self, path: &PathResult) -> bool {
        let is_in_use = match path.purpose {
            Purpose::Entry | Purpose::ListedBeforePrimary => true,
            Purpose::ProxyWrites
            | Purpose::ProxyChecksPrimary
            | Purpose::ListedNode
            | Purpose::FollowedPrimary => self.primary.as_ref() == Some(&path.to),
            _ => false,
        };
        is_in_use && path.state.is_closed()
    }

    pub fn unknown(&self) -> Vec<&PathResult> {
        self.paths.iter().filter(|path| path.state == PathState::Unknown).collect()
    }
}

impl PathsResult {
    /// Sets the consequence by all that was found. With `is_strict`, each warning is harm.
    pub fn conclude(&mut self, is_strict: bool) {
        let mut all: Vec<_> = self.paths.iter().map(|path| path.state.consequence()).collect();
        all.extend(self.warnings.iter().map(|warning| warning.kind.consequence()));
        all.extend(self.not_checked.iter().map(|unchecked| unchecked.kind.consequence()));
        all.extend(self.drill.as_ref().map(Drill::consequence));
        if is_strict && !self.warnings.is_empty() {
            all.push(Consequence::Harm);
        }
        self.consequence = all.into_iter().max().unwrap_or(Consequence::Note);
    }

    /// Adds the result of one site of a pair.
    pub(crate) fn add_site(&mut self, site: Self) {
        if site.primary.is_some() && site.primary == self.primary {
            self.could_take_over = site.could_take_over;
        }
        self.paths.extend(site.paths);
        for warning in site.warnings {
            if self.warnings.iter().all(|known| known.text != warning.text) {
                self.warnings.push(warning);
            }
        }
        for what in site.not_checked {
            if !self.not_checked.contains(&what) {
                self.not_checked.insert(0, what);
            }
        }
    }
}
