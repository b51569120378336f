//! What a scenario did: its steps, and the results of their actions.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Payload;
use netsplit_base::clock::BootInstant;

/// The beginning or the end of a step.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct StepMark {
    /// The step's place in the scenario, from 0.
    pub index: usize,
    /// The step's name. Expectations use it to count the time from this step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The step in words, such as `apply primary-5432-drop.toml`.
    pub what: String,
    /// Whether the step begins or ends: `begin` or `end`.
    pub phase: String,
    /// Why the step failed. An `end` also has it if the step went on without the event that it waited for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// What netsplit could not undo after the last step. Only in the `end` of the extra step that undoes the scenario's actions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_behind: Vec<LeftBehind>,
    /// The action of the step and its result. Only in the `end` of a step that did something to the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub action: Option<Acted>,
}

impl StepMark {
    /// What the mark after the last step says. Its error is the error of the run.
    pub const END_OF_RUN: &str = "the run";

    /// The name of the step at the end of a run in which netsplit undoes the scenario's actions.
    pub const UNDO: &str = "undo the scenario's actions";

    /// The first word of a step that reverts cuts.
    pub const REVERT: &str = "revert";

    /// Returns whether this is the mark after the last step.
    pub fn is_end_of_run(&self) -> bool {
        self.what == Self::END_OF_RUN
    }

    /// Returns whether this mark is of the step that undoes the scenario's actions.
    pub fn is_undo(&self) -> bool {
        self.what == Self::UNDO
    }

    pub fn begins(&self) -> bool {
        self.phase == "begin"
    }

    /// Returns what the step does. `effects` are those of its record.
    pub fn effect(&self, effects: &[StepEffect]) -> StepEffect {
        if self.is_undo() {
            return StepEffect::Undo;
        }
        // A step that netsplit adds after those of the scenario only waits.
        effects.get(self.index).copied().unwrap_or(StepEffect::Other)
    }
}

/// The revision of what a run waits for. A verdict asks no more of a record than its run has waited for. Older records lack this event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Revision {
    /// From 1 on, `member-back` waits until the nodes are listed as serving again, the standbys have caught up, and reads are answered.
    /// From 2 on, `traffic` comes within a second of the first packets of each peer and port.
    /// From 3 on, the default limits cover all clients, doubled writes and lost slots, and warnings can decide the verdict.
    pub number: u32,
}

impl Revision {
    pub const CURRENT: Self = Self { number: 3 };

    /// The number of the first revision with today's defaults.
    pub const STRICT_DEFAULTS: u32 = 3;
}

impl Payload for Revision {}

/// What the steps of the scenario do.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct StepEffects {
    /// An entry for each step, in the order of their `index`.
    pub steps: Vec<StepEffect>,
}

impl Payload for StepEffects {}

/// What a step does. The `action` of its end names the machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StepEffect {
    /// It reverts all cuts.
    RevertAll,
    /// It reverts one cut.
    RevertOne,
    /// It shuts a server down.
    Stop,
    /// It sends SIGKILL or SIGTERM to a server.
    Kill,
    /// Whole machines lose their power or their link, or get it back.
    Machines {
        /// Whether they lose it.
        are_off: bool,
        /// Whether the step names a whole site.
        names_a_site: bool,
    },
    /// netsplit undoes the scenario's actions.
    Undo,
    /// It runs a command of the user, which can do anything.
    Program,
    /// It makes a site a primary cluster.
    Promote,
    /// It makes a site a standby cluster.
    Demote,
    /// It does none of these.
    Other,
}

impl StepEffect {
    /// Returns whether the step can revert cuts.
    pub fn reverts(self) -> bool {
        matches!(self, Self::RevertAll | Self::RevertOne | Self::Undo)
    }
}

impl Payload for StepMark {
    fn in_words(&self) -> String {
        format!("{}: {}", self.phase, self.what)
    }
}

/// Something that an action changed and that netsplit could not undo at the end of the run.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct LeftBehind {
    /// What is still different from before the run, such as `Patroni is stopped`.
    pub what: String,
    /// The node with the change. `null` if it concerns the whole cluster.
    pub node: Option<String>,
    /// The command that undoes the change.
    pub command: String,
}

impl LeftBehind {
    /// The command that ends maintenance mode, without the cluster's name.
    const RESUME: &str = "patronictl resume";

    /// Says that Patroni's maintenance mode is on, or may be.
    pub fn in_maintenance(what: String, scope: &str) -> Self {
        Self { what, node: None, command: format!("{} {scope}", Self::RESUME) }
    }

    /// Returns whether [`Self::in_maintenance`] has made it.
    pub fn is_maintenance(&self) -> bool {
        // The `undo` of a step can be the same command, but it has a node.
        self.node.is_none() && self.command.starts_with(Self::RESUME)
    }
}

/// Such as ``db1: Patroni is stopped; fix it with `systemctl restart patroni` ``.
impl fmt::Display for LeftBehind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(node) = &self.node {
            write!(f, "{node}: ")?;
        }
        write!(f, "{}; fix it with `{}`", self.what, self.command)
    }
}

/// An action of the scenario, and its result.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Acted {
    /// When the action began, in nanoseconds since boot.
    pub began: BootInstant,
    /// The node that the action changed. `null` if the action is not for one node.
    pub node: Option<String>,
    /// The nodes that the action changed at one moment. Missing unless they are several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// The result of the action, in words. `null` if the action failed.
    pub outcome: Option<String>,
    /// The request to Patroni, and its answer. Missing if the action was not a request to Patroni.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<Answered>,
}

impl Acted {
    /// Returns the names of all nodes that the action changed.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.node.iter().chain(&self.nodes).map(String::as_str)
    }
}

/// A request to Patroni, by its REST API or by `patronictl`, and its answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Answered {
    /// The request, such as `POST http://10.88.0.11:8008/switchover {…}` or `patronictl switchover …`.
    pub request: String,
    /// The HTTP status that the scenario expects. `null` means 200 or 202, which Patroni documents as success. If `expected_exit`
    /// is set, `null` means any status.
    #[serde(default)]
    pub expected: Option<u16>,
    /// Whether the scenario accepts every answer, and also a missing answer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub any: bool,
    /// The text that the scenario expects in the body of the answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected_body: Option<String>,
    /// The exit code of `patronictl` that the scenario expects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected_exit: Option<i32>,
    /// The HTTP status of the answer. `null` if no answer came, or if `patronictl` did not print the status.
    pub status: Option<u16>,
    /// The body of the answer. If there is no status, the reason for that or the whole output of `patronictl`.
    pub body: String,
    /// The member that took the leader key as requested. Only set if `patronictl` could not reach Patroni and wrote the request
    /// to the DCS. There is no HTTP status then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub new_leader: Option<String>,
    /// The exit code of `patronictl`. Missing for a request to the REST API, or if `patronictl` was killed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit: Option<i32>,
}

impl Answered {
    /// Returns how `patronictl` crashed before it printed an answer. A crash says nothing about the cluster.
    ///
    /// `patronictl` also ends with a traceback if it cannot reach Patroni. That is no crash if the step accepts it.
    pub fn crash(&self) -> Option<String> {
        let exit =
            self.exit.filter(|exit| *exit != 0 && self.status.is_none() && self.new_leader.is_none())?;
        let last = self.body.lines().next_back().unwrap_or("it printed nothing");
        let is_accepted = self.any || self.expected_exit == Some(exit);
        // A shell ends with 126 or more if it cannot start a program, or if a signal ends the program.
        let has_crashed = exit >= 126 || self.body.contains("Traceback (most recent call last):");
        (has_crashed && !(is_accepted && last.starts_with("urllib3.exceptions.")))
            .then(|| format!("patronictl crashed with exit code {exit}: {last}"))
    }
}
