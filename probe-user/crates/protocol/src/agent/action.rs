//! Actions on a cluster, and their results.

use std::{net::SocketAddr, time::Duration};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Refused;
use crate::events::{Answered, LeftBehind};
use netsplit_spec::cluster::{Protected, Server, SiteChange, StandbySection};

/// An action on the cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ActionRequest {
    /// The node or machine that it acts on; `None` if there is none.
    pub node: Option<String>,
    /// How long it may take.
    pub timeout: Duration,
    pub operation: Operation,
}

/// The kinds of actions on a cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Operation {
    /// Cut a machine's power (`false`) until the end of the run at the latest, or give it back (`true`).
    Power(bool),
    /// Send a signal to a server's first process.
    Kill { server: Server, signal: Signal },
    /// Stop a server and its children (SIGSTOP) until they are resumed, at the end of the run at the latest.
    Pause(Server),
    /// Stop only PostgreSQL's first process. Open sessions and replication go on, and new connections hang.
    PausePostmaster,
    /// Take a network interface down, or bring it up again.
    Link(LinkRequest),
    /// Let a server and its children go on (SIGCONT).
    Resume(Server),
    /// Shut a server down cleanly.
    Stop(Server),
    /// Start a server.
    Start(Server),
    /// Shut a machine down, or cut its power, and start it again.
    Reboot {
        /// Whether its services are stopped first, as systemd does.
        clean: bool,
        /// How long it is off.
        off: Duration,
    },
    /// Delete a node's pod. The controller does that, by `kubectl`.
    DeletePod {
        /// How long its containers may take to end. `None` means the pod's own setting. With zero, the pod is deleted by force.
        grace: Option<Duration>,
    },
    /// Fail if the API server would refuse to delete a node's pod, and change nothing.
    RehearseDeletePod,
    /// Run a program with its arguments.
    Run(Vec<String>),
    /// Send a request to Patroni.
    Patroni(Box<PatroniRequest>),
    /// Run a script on a machine.
    Exec(Scripts),
    /// Fail if a machine could not run these scripts, and change nothing.
    RehearseExec(Scripts),
    /// Fail if a server does not run, and change nothing.
    FindServer(Server),
    /// Change `standby_cluster` in the site of the node. The action does not wait for Patroni to follow.
    ChangeSite(Box<SiteRequest>),
}

/// A change of one site of a pair.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteRequest {
    /// `None` changes nothing, and fails if Patroni would refuse a change.
    pub change: Option<SiteChange>,
    /// The section of a site that has never had one.
    pub first_section: StandbySection,
    /// The keys that the inventory names. They replace those of an earlier section.
    pub written: StandbySection,
}

/// The scripts for `sh` of a step `exec`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scripts {
    pub exec: String,
    /// It runs at the end of the run, also if `exec` has failed.
    pub undo: Option<String>,
}

/// The `undo` of a step on one machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoScript {
    pub node: String,
    pub text: String,
    pub timeout: Duration,
}

impl UndoScript {
    /// Returns the script that undoes an action, if it has one.
    pub fn of(act: &ActionRequest) -> Option<Self> {
        let Operation::Exec(scripts) = &act.operation else { return None };
        Some(Self { node: act.node.clone()?, text: scripts.undo.clone()?, timeout: act.timeout })
    }
}

/// A change of a node's network interface.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkRequest {
    /// `None` means the interface that has the node's address. For [`LinkChange::Up`], it means all that netsplit took down.
    pub interface: Option<String>,
    pub change: LinkChange,
    /// The client's and the server's end of the SSH connections to all hosts. A link that carries one of them stays up.
    pub ssh: Vec<(SocketAddr, SocketAddr)>,
    /// A link that has one of these addresses, or leads to one, stays up.
    pub protect: Vec<Protected>,
}

impl Operation {
    /// Returns the operation with the addresses that it must not cut off.
    #[must_use]
    pub fn protecting(mut self, protect: &[Protected]) -> Self {
        if let Self::Link(link) = &mut self {
            link.protect = protect.to_vec();
        }
        self
    }
}

/// What happens to a network interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LinkChange {
    /// It goes down, for this long at most.
    Down(Duration),
    /// It comes up again, with its addresses and routes.
    Up,
    /// Nothing. The request is refused if the interface cannot go down.
    Rehearsal,
}

/// A signal that ends a server, or asks it to read its configuration again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Signal {
    Term,
    Int,
    Quit,
    Hup,
    Abrt,
    Kill,
}

/// A request to Patroni, by its REST API or by `patronictl`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PatroniRequest {
    pub via: Via,
    /// The HTTP method, such as `POST`.
    pub method: String,
    /// Such as `/switchover`.
    pub path: String,
    pub body: Value,
    /// The members to ask: the first that can be reached decides.
    pub members: Vec<String>,
    /// The arguments of `patronictl`, complete enough that it asks no questions.
    pub arguments: Vec<String>,
    /// The change that the request must cause. The agent waits for it only after a maintenance request by REST, or if patronictl
    /// went through the DCS.
    pub change: Option<PatroniChange>,
    /// The status that is expected; `None` for what Patroni documents as success.
    pub status: Option<u16>,
    /// Whether every answer is accepted, and a missing answer, too.
    pub any: bool,
    /// What the answer's body is expected to contain.
    pub answer: Option<String>,
    /// The exit code of `patronictl` that is expected.
    pub exit: Option<i32>,
}

/// How a request reaches Patroni.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Via {
    /// Its REST API.
    Rest,
    /// Its command-line tool.
    Patronictl,
}

/// The change that a request to Patroni must cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PatroniChange {
    /// Another leader.
    Succession {
        /// The leader before.
        from: Option<String>,
        /// The next leader; `None` lets Patroni choose.
        to: Option<String>,
    },
    /// Maintenance mode on or off. If a run switches it on, it is switched off at the end of the run.
    Maintenance(bool),
}

/// The result of an action.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionOutcome {
    /// The result in words.
    pub said: String,
    /// If the action was a request to Patroni: the request and its answer.
    pub request: Option<Answered>,
}

/// What was restored at the end of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutBack {
    /// What was done, in words.
    pub done: Vec<String>,
    /// What could not be restored.
    pub failed: Vec<LeftBehind>,
    /// Why it is unknown what is left to restore on a host: its watchdog may have reset it. Ask again when it has booted.
    pub unknown: Option<Refused>,
}

impl PutBack {
    /// Adds what another agent has restored.
    pub fn join(&mut self, Self { done, failed, unknown }: Self) {
        self.done.extend(done);
        self.failed.extend(failed);
        self.unknown = self.unknown.take().or(unknown);
    }
}
