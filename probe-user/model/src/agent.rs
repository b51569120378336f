//! The messages between a controller and an agent: plain data, so that both can run on different hosts.
//!
//! An [`Agent`] does on its host what a controller asks, and sends its observations as events. Only the agent needs privileges.
//! An agent that was opened for a cluster reverts its cuts when it ends, undoes what actions left behind, and stops its observers.

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
    fmt,
    net::IpAddr,
    path::PathBuf,
    time::Duration,
};

use derive_more::TryInto;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    causes::chain,
    clock::BootInstant,
    cluster::{HaproxyConfig, Inventory, Misplaced, Node, Protected, Server, SshHost, Target},
    cut::{self, BackendChoice, Cut, CutId, CutStatus, PlannedHooks, UnsupportedRule},
    events::{Answered, EdgeProbe, HostSeen, LeftBehind, ProbeMet},
    explain::Decision,
    packet::Packet,
    policy::{NodePlan, Roles},
    proof::{self, PlannedEdge, RuleHits},
};

/// The part of netsplit that works on one host. It carries out several requests at the same time.
pub trait Agent: Sync {
    /// Carries out a request, and returns when it is done. Gives up early when `stop` returns true.
    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused>;
}

/// Returns true when the controller no longer wants the answer.
pub type StopCheck<'a> = dyn Fn() -> bool + Sync + 'a;

/// Never stops: for requests that are too short to interrupt.
pub const TO_THE_END: &StopCheck<'static> = &|| false;

impl dyn Agent + '_ {
    /// Calls [`Agent::ask`], and returns the answer as the type that belongs to the request.
    pub fn call<T>(&self, request: Request, stop: &StopCheck<'_>) -> Result<T, Refused>
    where
        Answer: TryInto<T>,
    {
        let answer = self.ask(request, stop)?;
        answer
            .try_into()
            .map_err(|_| Refused::of(RefusalReason::Host, "the agent answered another question".to_owned()))
    }
}

/// A controller's request to an agent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Request {
    /// Describe the host. Answer: [`HostFacts`].
    Describe,
    /// Ask the configuration store which node has which role now. Answer: [`Roles`].
    Roles,
    /// Say which hooks would enforce each rule of a node, without changing anything. Answer: a [`PlannedHooks`] for each.
    Preview {
        /// The node and its rules.
        node: NodePlan,
        /// The backend that would enforce them.
        choice: BackendChoice,
    },
    /// Load a node's rules where no real packet meets them, and run the programs on these packets. Answer: a [`Decision`] for each.
    Decide {
        /// The node and its rules.
        node: NodePlan,
        /// The packets, each with its direction.
        packets: Vec<Packet>,
        /// The backend that would enforce the rules.
        choice: BackendChoice,
    },
    /// Find a node whose target does not have the node's address. Answer: [`Misplaced`], if there is one.
    Locate(Vec<Node>),
    /// Identify a target's network namespace. Answer: its [`NamespaceId`]. Refused if it does not exist.
    Identify(Target),
    /// Describe the cluster as the Patroni at this target knows it, and the target's `HAProxy`. Answer: [`Discovered`].
    Discover(Target),
    /// Prepare a cut on all its nodes, without an effect on packets yet. Answer: its [`CutId`].
    Prepare(Box<cut::CutRequest>),
    /// Make the kernel put a prepared cut in force by itself at a moment, on all nodes or none. Answered before that moment;
    /// refused if it has passed. A cut on several hosts starts on all of them at once this way.
    Arm {
        /// The cut.
        cut: CutId,
        /// When it starts, on the host's boot clock.
        at: BootInstant,
    },
    /// Put a prepared cut in force, on all nodes or none. If it is armed, wait until it has started. Answer: the [`Cut`].
    Commit(CutId),
    /// Discard a prepared cut. If it is armed, it does not start, or ends if it has started.
    Abandon(CutId),
    /// Send the cut's hits, and the results of probing its edges, as events until it is reverted.
    Follow {
        /// The cut.
        cut: CutId,
        /// Its edges.
        edges: Vec<PlannedEdge>,
    },
    /// Probe each edge of a cut once, and store the results with the cut. Answer: its status on each node.
    Prove {
        /// The cut.
        cut: CutId,
        /// Its edges.
        edges: Vec<PlannedEdge>,
    },
    /// Send these probes at the same time, each from its own place. Answer: what each met.
    Probe(Vec<proof::PlannedProbe>),
    /// Read a cut's counters, and look whether these servers have a link. Answer: [`Counted`].
    Count {
        /// The cut.
        cut: CutId,
        /// The servers.
        servers: Vec<Target>,
    },
    /// Store the results of probes with a cut, for `netsplit status`.
    Note {
        /// The cut.
        cut: CutId,
        /// The results.
        probes: Vec<EdgeProbe>,
    },
    /// Try what this host can do. Answer: a [`CheckResult`] for each thing that was tried.
    Examine,
    /// Try what a run needs of the cluster. Answer: a [`CheckResult`] for each thing that was tried.
    Inspect,
    /// Reserve the cluster's nodes on the host for a run, until the session ends. Refused while another run uses one of them.
    Reserve(Reservation),
    /// Read all cuts from the kernel. Answer: their status on each node.
    Status,
    /// Find the other hosts on the same kernel that have cuts which [`Request::Status`] does not list. Answer: [`OtherHosts`].
    OtherHosts,
    /// End a cut. The end on each node is also sent as an event, unless the lease had ended the cut before. Answer: the cut's status on each
    /// node, with the last counters.
    Revert(CutId),
    /// End a cut on some of its nodes only. Answer: its status on each of them, with the last counters.
    RevertOn {
        /// The cut.
        cut: CutId,
        /// The nodes' targets, as [`Request::Status`] names them.
        targets: Vec<Target>,
    },
    /// Remove everything that netsplit created on the host. Answer: [`Removed`].
    RevertAll {
        /// Whether the other hosts that share its kernel lose their cuts, too.
        every_host: bool,
    },
    /// Start the observers.
    Watch(Watching),
    /// Wait until every observer has made its first observation.
    Seen {
        /// How long to wait at most.
        within: Duration,
    },
    /// Stop the observers, and read the client's rows back.
    EndWatch {
        /// How long that may take.
        last_check: Duration,
    },
    /// Carry out an action on the cluster. Answer: the [`ActionOutcome`].
    Act(ActionRequest),
    /// Undo what actions left behind, the last action first. Answer: [`PutBack`].
    PutBack,
    /// Kill an earlier agent of this controller, whose process [`Hello`](crate::wire::Hello) names. So it undoes nothing when its connection
    /// ends. Does nothing if it has ended.
    KillAgent((u32, u64)),
    /// Find what the actions of killed agents have left behind on the host. Answer: [`PutBack`], with what is still left in `failed`.
    LeftBehind {
        /// Whether it is undone.
        undo: bool,
    },
}

/// What an agent answers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, TryInto)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    /// It is done.
    Done,
    /// The description of the host.
    Host(HostFacts),
    /// Which node has which role.
    Roles(Roles),
    /// The hooks that would enforce each rule.
    Hooks(Vec<PlannedHooks>),
    /// What happened to each packet.
    Decisions(Vec<Decision>),
    /// A node that is not where the inventory says.
    Misplaced(Option<Misplaced>),
    /// A network namespace.
    Namespace(NamespaceId),
    /// What an inventory needs.
    Discovered(Box<Discovered>),
    /// A cut is prepared.
    Prepared(CutId),
    /// A cut is in force.
    Cut(Cut),
    /// What each probe met.
    Met(Vec<ProbeMet>),
    /// How often the rules of a cut were hit.
    Counted(Counted),
    /// What the host can do.
    Findings(Vec<CheckResult>),
    /// The status of each cut on each of its nodes.
    Parts(Vec<CutStatus>),
    /// The other hosts on the same kernel that have cuts.
    OtherHosts(OtherHosts),
    /// What was removed from the host.
    Removed(Removed),
    /// The result of an action.
    Outcome(ActionOutcome),
    /// What was restored.
    PutBack(PutBack),
}

/// What an agent reports about its host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostFacts {
    /// The kernel's release, such as `6.1.0-42-cloud-amd64`.
    pub kernel: String,
    /// The versions of the cluster's servers that are installed on the host, by program.
    pub servers: BTreeMap<String, String>,
    /// Why [`BackendChoice::Auto`] uses nft here; `None` if it uses eBPF.
    pub why_nft: Option<String>,
    /// The hosts, if there are several.
    #[serde(default)]
    pub hosts: BTreeMap<String, HostSeen>,
}

/// What an agent found out about a cluster. It has no password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Discovered {
    /// The cluster. Its first node is the one that was asked. Of the others, and of etcd's own machines, only name, address and ports are
    /// known. It has no node if the target has no Patroni, but etcd or `HAProxy`.
    pub cluster: Inventory,
    /// The `HAProxy` of the target, if it has one.
    pub haproxy: Option<FoundHaproxy>,
    /// The operator's way to this host, by SSH.
    pub way_in: Vec<Protected>,
    /// Where other members may be.
    pub neighbours: Vec<Target>,
    /// The replication slots that the target's PostgreSQL has for members. Patroni 4 keeps a slot for some time after the member is gone.
    pub slots: Vec<String>,
    /// The addresses of the servers with which the target's PostgreSQL replicates. They are only looked for if there is a `refusal`.
    pub peers: Vec<IpAddr>,
    /// The names that the target's host has for the addresses of the cluster's other machines.
    pub names: Vec<(IpAddr, String)>,
    /// The target's pgbouncer, if other hosts can use it.
    pub pgbouncer: Option<FoundPgbouncer>,
    /// The virtual address that vip-manager or keepalived has given to the target.
    pub virtual_address: Option<IpAddr>,
    /// Why the target's Patroni did not give the cluster's members or settings by its REST API.
    pub refusal: Option<String>,
    /// What else could not be found out, and why.
    pub unknown: Vec<String>,
}

/// `HAProxy` on a machine, as its configuration describes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundHaproxy {
    /// The machine. It may be a node of the cluster.
    pub machine: Node,
    /// The first file of the configuration.
    pub file: PathBuf,
    /// The configuration, with addresses instead of names.
    pub config: HaproxyConfig,
}

/// pgbouncer on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundPgbouncer {
    /// The name of the node.
    pub node: String,
    /// The port at which pgbouncer listens.
    pub port: u16,
    /// The names of its databases. With a fallback for all databases (`*`), only those that clients have used are known.
    pub databases: Vec<String>,
}

/// The identity of a network namespace: the device and inode of its file (`namespaces(7)`). A lab that replaces another one has
/// new namespaces with the same names.
pub type NamespaceId = (u64, u64);

/// How often the rules of a cut were hit so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counted {
    /// One entry for each rule whose counters can be read, also if it was never hit.
    pub hits: Vec<RuleHits>,
    /// The servers that have no link up or no longer exist, such as a host without power. Packets to them are lost with and
    /// without a cut.
    pub without_link: Vec<Target>,
}

/// What [`Request::RevertAll`] removed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Removed {
    /// The cuts that this ended, as far as they could be read.
    pub ended: Vec<CutStatus>,
    /// Whether it removed rules that were in force, and could not read which cuts they belonged to.
    pub unlisted: bool,
    /// The hosts whose cuts it left alone.
    #[serde(default)]
    pub other_hosts: OtherHosts,
}

/// The other hosts on a kernel that have cuts, such as containers. Each host has a name that no host on another kernel has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherHosts {
    /// The host that answers.
    pub own: String,
    /// The hosts whose cuts it neither lists nor ends.
    pub others: BTreeSet<String>,
}

/// One thing that was tried on a host.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct CheckResult {
    /// The node or host that it is about; missing if there is only one, or if it is about the cluster.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub place: String,
    /// What.
    pub what: String,
    /// Whether it works.
    pub verdict: Ability,
    /// What was seen.
    pub seen: String,
    /// The fix, where it does not work.
    #[serde(rename = "mend", default, skip_serializing_if = "Option::is_none")]
    pub fix: Option<String>,
}

impl CheckResult {
    /// The name of the check whether netsplit's client can write.
    pub const CLIENT: &str = "client";

    /// The name of the check whether a machine's servers run.
    pub const PROCESSES: &str = "processes";

    /// The name of the check whether each node's Patroni answers requests.
    pub const REST: &str = "Patroni's REST API";

    /// The name of the check whether the inventory lacks settings of Patroni. If a scenario depends on them, a run takes them from Patroni.
    pub const UNNAMED_SETTINGS: &str = "unnamed settings";

    /// The name of the check whether a node leads.
    pub const LEADER_KEY: &str = "leader key";

    /// The name of the check whether Patroni is in maintenance mode.
    pub const MAINTENANCE: &str = "maintenance mode";

    pub fn works(what: &str, seen: String) -> Self {
        Self { place: String::new(), what: what.to_owned(), verdict: Ability::Works, seen, fix: None }
    }

    /// Makes a result about something that does not work, with the fix.
    pub fn fails(what: &str, verdict: Ability, seen: String, fix: &str) -> Self {
        Self { verdict, fix: Some(fix.to_owned()), ..Self::works(what, seen) }
    }

    /// Says which node or host it is about.
    #[must_use]
    pub fn of(self, place: &str) -> Self {
        Self { place: place.to_owned(), ..self }
    }
}

/// Writes the place, the check and what was seen, such as `pg1: processes: Patroni does not run on pg1`.
impl fmt::Display for CheckResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.place.is_empty() {
            write!(f, "{}: ", self.place)?;
        }
        write!(f, "{}: {}", self.what, self.seen)
    }
}

/// Whether a host can do something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ability {
    /// It does.
    Works,
    /// It does not, and cuts can be made without it.
    Lacking,
    /// It does not, and no cut can be made without it.
    Missing,
}

/// The purpose of watching a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Watching {
    /// For the record of a run: a client writes, and its rows are read back at the end.
    Run,
    /// For a live view that may last for days: the leader key's remaining time to live is read, too.
    Live {
        /// Whether a client writes. Its rows are not read back.
        writes: bool,
    },
}

/// The run that uses a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    /// The operator and the controller's machine, such as `me@laptop`.
    pub by: String,
    /// When the run began.
    pub since: Timestamp,
}

/// An action on the cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ActionRequest {
    /// The node or machine that it acts on; `None` if there is none.
    pub node: Option<String>,
    /// How long it may take.
    pub timeout: Duration,
    /// What is done.
    pub operation: Operation,
}

/// The kinds of actions on a cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Operation {
    /// Send a signal to a server's first process.
    Kill {
        /// The server.
        server: Server,
        /// The signal.
        signal: Signal,
    },
    /// Stop a server and its children (SIGSTOP) until they are resumed, at the end of the run at the latest.
    Pause(Server),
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
    /// Run a program with its arguments.
    Run(Vec<String>),
    /// Send a request to Patroni.
    Patroni(Box<PatroniRequest>),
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
    /// How it is sent.
    pub via: Via,
    /// The HTTP method, such as `POST`.
    pub method: String,
    /// Such as `/switchover`.
    pub path: String,
    /// The request's body.
    pub body: Value,
    /// The members to ask: the first that can be reached decides.
    pub members: Vec<String>,
    /// The arguments of `patronictl`, complete enough that it asks no questions.
    pub arguments: Vec<String>,
    /// The change that the request must cause. The agent waits for it.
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

/// Why an agent did not carry out a request, with the causes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refused {
    /// The kind of reason.
    pub reason: RefusalReason,
    /// What failed, in words.
    pub said: String,
    /// What caused it.
    pub cause: Option<Box<Refused>>,
}

/// The kind of reason why a request was not carried out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RefusalReason {
    /// The host lacks something.
    Host,
    /// The network namespace to work in cannot be entered.
    #[serde(rename = "place")]
    Namespace,
    /// No host can meet the request.
    Request,
    /// No backend can enforce a rule as it is written.
    Rule(UnsupportedRule),
    /// The cut is not in force.
    NoSuchCut,
    /// No node has that name; nothing was done.
    NoSuchNode,
    /// The controller no longer wanted the answer.
    Interrupted,
    /// The host does not answer, and its watchdog may have reset it. It answers again when it has booted.
    Reset,
}

impl Refused {
    /// Makes a refusal without a cause.
    pub fn of(reason: RefusalReason, said: String) -> Self {
        Self { reason, said, cause: None }
    }

    /// Makes a refusal from an error and all its causes.
    pub fn because(reason: RefusalReason, error: &(dyn Error + 'static)) -> Self {
        let mut messages: Vec<_> = chain(error).map(ToString::to_string).collect();
        let first = messages.remove(0);
        let cause = messages
            .into_iter()
            .rev()
            .fold(None, |cause, said| Some(Box::new(Self { reason: reason.clone(), said, cause })));
        Self { reason, said: first, cause }
    }

    /// Adds the host that refuses to the words, unless they name it.
    #[must_use]
    pub fn by(self, host: &SshHost) -> Self {
        let host = host.to_string();
        if self.said.contains(&host) {
            return self;
        }
        Self { said: format!("{host}: {}", self.said), ..self }
    }
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.said)
    }
}

impl Error for Refused {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.cause.as_deref().map(|cause| cause as &(dyn Error + 'static))
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;
    use crate::explain;

    #[test]
    fn the_decision_about_a_packet_stays_the_same_over_a_wire() {
        let decision = |outcome| Decision {
            node: "pg1".to_owned(),
            way: "in".to_owned(),
            interface: None,
            outcome,
            hook: Some(cut::HookKind::Xdp),
            origin: Some(0),
            rule: None,
            spared_by: None,
        };
        let answered = explain::Outcome::Answered { answer: "x".to_owned() };
        let answer = Answer::Decisions(vec![decision(explain::Outcome::Passes), decision(answered)]);
        let text = serde_json::to_string(&answer).unwrap();
        assert_eq!(serde_json::from_str::<Answer>(&text).unwrap(), answer);
    }

    #[test]
    fn a_refusal_names_its_host_once() {
        let host: SshHost = "dba@db1".parse().unwrap();
        for (said, words) in [
            ("no BPF", "dba@db1: no BPF"),
            ("dba@db1: no BPF", "dba@db1: no BPF"),
            ("ssh:dba@db1 has no BPF", "ssh:dba@db1 has no BPF"),
        ] {
            assert_eq!(Refused::of(RefusalReason::Host, said.to_owned()).by(&host).said, words);
        }
    }

    #[derive(Debug, thiserror::Error)]
    #[error("the datapath failed")]
    struct Outer(#[source] io::Error);

    #[test]
    fn a_refusal_keeps_its_causes_over_a_wire() {
        let refused = Refused::because(RefusalReason::Host, &Outer(io::Error::other("no BPF")));
        let text = serde_json::to_string(&refused).unwrap();
        let read: Refused = serde_json::from_str(&text).unwrap();
        assert_eq!(read, refused);
        assert_eq!(
            chain(&read).map(ToString::to_string).collect::<Vec<_>>(),
            ["the datapath failed", "no BPF"]
        );
    }
}
