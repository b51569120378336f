//! The keys of `[system]`.

use std::{
    collections::BTreeMap,
    fmt,
    path::{self, Path, PathBuf},
    time::Duration,
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{DeclaredKind, ServerSpec, SystemKind, Word};
use crate::{
    cluster::Inventory,
    document::{Patience, Scalar, time_span},
};

/// A cluster that Patroni does not manage. Each command is a script for `sh`, and gets its values in environment variables.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct System {
    /// How netsplit watches the cluster, and writes to it.
    pub kind: DeclaredKind,
    /// The system's name in reports. In a file for `--system`, the default is the file's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// How long a failover may take. Scenarios use it as the time span `failover`.
    pub failover: Period,
    /// The system's ports. Rules can use their names, and hunts cut them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub ports: BTreeMap<Word, u16>,
    /// The shards. Each is a system with one leader, on the same nodes. The commands run for each, and get `$NETSPLIT_GROUP`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 10))]
    pub groups: Vec<Word>,
    /// With `kind = "postgres"`: the nodes that have no data of the cluster, such as a monitor. Their role is `none`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub witnesses: Vec<String>,
    /// The command that prints `leader`, `follower`, `peer` or `none`. It runs on each node. A node is down if the command fails or prints nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// With `kind = "postgres"`, for shards and peers: the query that answers `leader`, `follower`, `peer` or `none`. In it, `:'group'` is the
    /// group's name. netsplit then works as with `kind = "commands"`, and runs psql for each command that the table lacks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role_query: Option<String>,
    /// The command that writes `$NETSPLIT_ID` to the node at `$NETSPLIT_ADDRESS`. Exit code 0 means acknowledged, 1 certainly not written, and
    /// every other one unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write: Option<String>,
    /// Instead of `write`: the program of a client, which runs as long as the run. It reads lines `write ID`, and answers each with
    /// `ok ID`, `failed ID [why]` or `unknown ID [why]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub driver: Option<String>,
    /// The folder in which `driver` starts, on the hosts that have it. The default is the folder of this file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub driver_dir: Option<PathBuf>,
    /// The folder that commands get as `NETSPLIT_FILE_DIR`, to find their scripts. If this table uses the variable, the default is the folder
    /// of this file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_dir: Option<PathBuf>,
    /// The command that prints the ids that the node at `$NETSPLIT_ADDRESS` has, one a line. It runs on each node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read: Option<String>,
    /// The command that asks the node at `$NETSPLIT_ADDRESS` where to write, and prints that address. Without it, applications try one node
    /// after the other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lookup: Option<String>,
    /// The command that succeeds on each node when the cluster is ready for a fault. A run waits for that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready: Option<String>,
    /// Whether the cluster may reset its nodes, or switch them off. A run then stays valid if that ends a fault.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fencing: bool,
    /// With `fencing`: the command that prints `VICTIM BY` for each fencing that a node knows of. It runs on each node, twice a second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fenced: Option<String>,
    /// For `netsplit paths`: the command that prints `PEER PORT up` or `PEER PORT down` for each link of a node, as the cluster itself sees it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub links: Option<String>,
    /// For `netsplit doctor`: the command that prints a line for each setting of a node that makes a test unsafe or useless.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warnings: Option<String>,
    /// The command that makes what `write` needs, such as a table. It runs before the first write of each run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prepare: Option<String>,
    /// The command that removes what a run has written. It runs after `read`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clean: Option<String>,
    /// In a lab: the command that runs once on the first node, after all servers have started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setup: Option<String>,
    /// How long a client waits for `write` and for `lookup`. The default is `2s`. `role` and `ready` have as long, but at least 3 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<Period>,
    /// The time between two writes of a client. `role` runs half as often. The default is `100ms`, and `25ms` for the `driver` of an application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every: Option<Period>,
    /// The user that runs the commands, and the servers of a lab. The default is the user who has logged in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The number of nodes in a lab. The default is 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 3, max = 9))]
    pub nodes: Option<u8>,
    /// The packages of Debian that a lab needs. `netsplit lab setup --system FILE` installs them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
    /// Log files on each node, from which reports quote. A relative path begins at the node's `dir`. netsplit itself finds the logs of a
    /// lab's servers, of units, of containers and of pods.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub logs: Vec<PathBuf>,
    /// More environment variables for all commands. In a lab, `--set NAME=VALUE` changes one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// The servers on each node, by the names that `stop`, `start`, `kill` and `pause` use.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub server: BTreeMap<Word, ServerSpec>,
}

/// What a record says of a system that Patroni does not manage. It has no commands, because they can contain passwords.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct SystemFacts {
    /// The kind of the system.
    pub kind: SystemKind,
    /// The system's name, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// How long a failover may take. Missing if the inventory has only nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failover: Option<Period>,
    /// The time between two writes of a client. Missing unless `[system]` names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every: Option<Period>,
    /// The shards. Missing if the system has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<Word>,
    /// The nodes that `[system]` names as having no data. Missing if it names none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub witnesses: Vec<String>,
    /// Whether netsplit has a way to see the nodes' roles.
    pub roles: bool,
    /// Whether netsplit has a way to write.
    pub writes: bool,
    /// Whether netsplit has a way to read the writes back.
    pub reads: bool,
    /// Whether the cluster may reset its nodes, or switch them off. Missing if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fencing: bool,
}

impl SystemFacts {
    /// Returns why no client writes to such a system.
    pub fn why_no_client(&self) -> Option<&'static str> {
        self.lacks(self.writes, "[system] has no `write`")
    }

    /// Returns why the nodes' roles are unknown.
    pub fn why_no_roles(&self) -> Option<&'static str> {
        self.lacks(self.roles, "[system] has no `role`")
    }

    /// Returns why lost writes cannot be counted.
    pub fn why_unread(&self) -> Option<&'static str> {
        self.why_no_client().or(self.lacks(self.reads, "[system] has no `read`")).or(self.why_no_roles())
    }

    /// Returns why it is unknown which nodes are writable.
    pub fn why_not_seen_writable(&self) -> Option<&'static str> {
        self.why_no_roles().or(self.why_no_client())
    }

    fn lacks(&self, has: bool, why: &'static str) -> Option<&'static str> {
        (!has).then_some(self.kind.profile().unwatched.unwrap_or(why))
    }
}

/// A time span above 0, such as `10s`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(try_from = "Scalar", into = "String")]
#[schemars(with = "String", extend("examples" = ["10s", "500ms"]))]
pub struct Period(pub Duration);

impl TryFrom<Scalar> for Period {
    type Error = String;

    fn try_from(text: Scalar) -> Result<Self, String> {
        match time_span(&text.0) {
            Ok(span) if !span.is_zero() && span <= Patience::LONGEST => Ok(Self(span)),
            Ok(_) => Err("not a time span above 0 and up to 24h: write one such as \"10s\"".to_owned()),
            Err(why) => Err(format!("{why}: {}", why.fix())),
        }
    }
}

impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Patience(Some(self.0)).fmt(f)
    }
}

impl From<Period> for String {
    fn from(period: Period) -> Self {
        period.to_string()
    }
}

impl System {
    /// Returns PostgreSQL under another manager than Patroni, of which nothing else is known.
    pub fn postgres(failover: Duration) -> Self {
        Self {
            kind: DeclaredKind::Postgres,
            name: None,
            failover: Period(failover),
            ports: BTreeMap::new(),
            groups: Vec::new(),
            witnesses: Vec::new(),
            driver: None,
            driver_dir: None,
            file_dir: None,
            setup: None,
            role: None,
            role_query: None,
            write: None,
            read: None,
            lookup: None,
            ready: None,
            fencing: false,
            fenced: None,
            links: None,
            warnings: None,
            prepare: None,
            clean: None,
            timeout: None,
            every: None,
            user: None,
            nodes: None,
            packages: Vec::new(),
            logs: Vec::new(),
            env: BTreeMap::new(),
            server: BTreeMap::new(),
        }
    }

    pub fn timeout(&self) -> Duration {
        self.timeout.map_or(Patience::USUAL, |span| span.0)
    }

    /// Returns the time limit for `role` and `ready`. A client's short limit would make them unknown whenever the machine is busy.
    pub fn patience(&self) -> Duration {
        self.timeout().max(Duration::from_secs(3))
    }

    pub fn every(&self) -> Duration {
        self.every.map_or(Duration::from_millis(100), |span| span.0)
    }

    /// Returns whether its clients have a way to write: `write` or `driver`.
    pub(crate) fn writes(&self) -> bool {
        self.write.is_some() || self.driver.is_some()
    }

    /// Makes the folders absolute. They begin at that of the file that describes the system.
    pub(crate) fn is_from(&mut self, file: &Path) {
        let folder = path::absolute(file).ok().and_then(|file| Some(file.parent()?.to_owned()));
        let whole = |own: Option<PathBuf>| {
            folder.as_ref().map(|it| own.map_or_else(|| it.clone(), |own| it.join(own)))
        };
        // A file that needs no folder stays as it is, so that it can move.
        let is_needed = serde_json::to_string(self).is_ok_and(|all| all.contains("NETSPLIT_FILE_DIR"));
        if is_needed || self.file_dir.is_some() {
            self.file_dir = whole(self.file_dir.take());
        }
        if self.driver.is_some() {
            self.driver_dir = whole(self.driver_dir.take());
        }
    }

    /// Returns the system without the values of its variables. Any of them can be a secret.
    #[must_use]
    pub(crate) fn without_secrets(mut self) -> Self {
        for value in self.env.values_mut() {
            "(not kept)".clone_into(value);
        }
        self
    }
}

impl Inventory {
    /// Returns the cluster's name.
    pub fn name(&self) -> &str {
        let of_system = || self.system.as_ref()?.name.as_deref();
        Some(self.scope.as_str()).filter(|scope| !scope.is_empty()).or_else(of_system).unwrap_or("cluster")
    }

    /// Returns how long a failover may take. It is zero if the inventory has only nodes.
    pub fn failover(&self) -> Duration {
        self.system.as_ref().map_or_else(|| self.timings.failover(), |system| system.failover.0)
    }

    /// Returns how long the cluster may take to notice that its leader is gone.
    pub fn detection(&self) -> Duration {
        self.system.as_ref().map_or_else(|| self.timings.ttl(), |system| system.failover.0)
    }

    /// Returns whether the cluster may reset its nodes, or switch them off.
    pub fn is_fencing(&self) -> bool {
        self.system.as_ref().is_some_and(|system| system.fencing)
    }

    /// Returns why the nodes' roles cannot be known, or `None` if they can.
    pub fn why_no_roles(&self) -> Option<&'static str> {
        self.system_facts()?.why_no_roles()
    }
}
