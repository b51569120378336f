//! The messages between a controller and an agent: plain data, so that both can run on different hosts.
//!
//! An [`Agent`] does on its host what a controller asks, and sends its observations as events. Only the agent needs privileges.
//! An agent that was opened for a cluster reverts its cuts when it ends, undoes what actions left behind, and stops its observers.

mod action;
mod check;
mod connection;
mod discovered;
mod refusal;
mod slots;

pub use action::{
    ActionOutcome, ActionRequest, LinkChange, LinkRequest, Operation, PatroniChange, PatroniRequest, PutBack,
    Signal, Via,
};
pub use action::{Scripts, SiteRequest, UndoScript};
pub use check::{Ability, CheckResult, Risk};
pub use connection::{Connection, Side, Transport};
pub use discovered::{
    Discovered, FoundHaproxy, FoundInPod, FoundPatroni, FoundPgbouncer, PatroniChoice, Survey,
};
pub use discovered::{FoundMachine, FoundPostgres};
pub use refusal::{RefusalReason, Refused};
pub use slots::Slots;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::Duration,
};

use derive_more::TryInto;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{
    cut::{self, BackendChoice, Cut, CutId, CutStatus, PlannedHooks},
    events::{ClientReady, HostSeen, NodeRole},
    explain::Decision,
    paths::{Attempt, MachineFacts, Tried},
    traffic::CutTraffic,
};
use netsplit_base::clock::BootInstant;
use netsplit_spec::{
    clients::{ClientOrder, ClusterIdentity},
    cluster::{Misplaced, Node, PodAddresses, Protected, Target},
    packet::Packet,
    policy::{Found, Lookup, NodePlan, Plan, Roles},
    proof::{self, EdgeProbe, PlannedEdge, ProbeMet, RuleHits},
    secrets::SecretDigests,
};

/// The part of netsplit that works on one host. It carries out several requests at the same time.
pub trait Agent: Sync {
    /// Carries out a request, and returns when it is done. Gives up early when `stop` returns true.
    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused>;

    /// Fails if [`Request::Prepare`] would refuse such a cut, and changes nothing. The controller answers this for its hosts, because only it
    /// knows all ways to them.
    fn rehearse_cut(&self, _cut: &cut::CutRehearsal) -> Result<(), Refused> {
        Ok(())
    }

    /// Returns how long the host of a machine has sent nothing.
    fn silence_of(&self, _machine: &str) -> Duration {
        Duration::ZERO
    }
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
    /// Find the addresses that a policy needs on a target. Answer: what was [`Found`].
    LookUp(Target, Lookup),
    /// Describe the host. Answer: [`HostFacts`].
    Describe,
    /// Ask the configuration store which node has which role now. Answer: [`Roles`].
    Roles,
    /// Run the system's `role` on each node that the agent can enter. Answer: a [`NodeRole`] for each.
    NodeRoles,
    /// Read the passwords in the configuration of each Patroni that the agent can enter. Answer: their [`SecretDigests`].
    SecretDigests,
    /// Run the system's `read` on a node. Answer: the ids that it printed.
    ReadIds {
        node: String,
        /// The value of `NETSPLIT_RUN`.
        run: String,
        within: Duration,
    },
    /// Run these commands again and again on the nodes that the agent can enter, and send their results as events. They end with the observers.
    Repeat(Vec<RepeatedCommand>),
    /// Ask the Patronis from the observer's place which cluster they manage. Answer: its [`ClusterIdentity`].
    ClusterIdentity,
    /// Let clients use only the cluster with this identity. Their host may reach nothing but a load balancer, and so cannot ask for it.
    ExpectCluster(ClusterIdentity),
    /// Say which nodes have no data, for each group in its order. Clients that choose a node leave them out.
    WithoutData(Vec<Vec<String>>),
    /// Reach the pods at these addresses from now on, in place of those in the inventory. Observers and clients go on.
    Moved(PodAddresses),
    /// Say which hooks would enforce each rule of a node, without changing anything. Answer: a [`PlannedHooks`] for each.
    Preview {
        node: NodePlan,
        /// The backend that would enforce them.
        choice: BackendChoice,
    },
    /// Load a node's rules where no real packet meets them, and run the programs on these packets. Answer: a [`Decision`] for each.
    Decide {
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
    /// Describe the cluster as the chosen Patroni at this target knows it, and the target's `HAProxy`. Answer: [`Discovered`].
    Discover(Target, PatroniChoice),
    /// Prepare a cut on all its nodes, without an effect on packets yet. Answer: its [`CutId`].
    Prepare(Box<cut::CutRequest>, WhenBusy),
    /// Make the kernel put a prepared cut in force by itself at a moment, on all nodes or none. Answered before that moment;
    /// refused if it has passed. A cut on several hosts starts on all of them at once this way.
    Arm {
        cut: CutId,
        /// When it starts, on the host's boot clock.
        at: BootInstant,
    },
    /// Put a prepared cut in force, on all nodes or none. If it is armed, wait until it has started. Answer: the [`Cut`].
    Commit(CutId),
    /// Discard a prepared cut. If it is armed, it does not start, or ends if it has started.
    Abandon(CutId),
    /// Send the cut's hits, and the results of probing its edges, as events until it is reverted.
    Follow { cut: CutId, edges: Vec<PlannedEdge> },
    /// Probe each edge of a cut once, and store the results with the cut. Answer: its status on each node.
    Prove { cut: CutId, edges: Vec<PlannedEdge> },
    /// Send these probes at the same time, each from its own place. Answer: what each met.
    Probe(Vec<proof::PlannedProbe>),
    /// Read a cut's counters, and look whether these servers have a link. Answer: [`Counted`].
    Count { cut: CutId, servers: Vec<Target> },
    /// Store the results of probes with a cut, for `netsplit status`.
    Note { cut: CutId, probes: Vec<EdgeProbe> },
    /// Try what this host can do. Answer: a [`CheckResult`] for each thing that was tried.
    Examine,
    /// Try what a run needs of the cluster. Answer: a [`CheckResult`] for each thing that was tried.
    Inspect,
    /// Reserve the cluster's nodes on the host for a run, until the session ends. Refused while another run uses one of them.
    Reserve(Reservation),
    /// Read all cuts from the kernel. Answer: their status on each node.
    Status,
    /// Find the other hosts on the same kernel that have cuts which [`Request::Status`] does not list. Answer: [`OtherHosts`].
    /// Unreadable cuts count only at these places, or on the whole host if there are none.
    OtherHosts(Vec<Target>),
    /// End a cut. The end on each node is also sent as an event, unless the lease had ended the cut before. Answer: the cut's status on each
    /// node, with the last counters.
    Revert(CutId, CutNodes),
    /// Remove everything that netsplit created on the host. Answer: [`Removed`].
    RevertAll {
        /// Whether the other hosts that share its kernel lose their cuts, too.
        every_host: bool,
    },
    /// Start the observers.
    Watch(Watching),
    /// Wait until every observer has made its first observation.
    Seen { within: Duration },
    /// Start the clients that join `app`. They end with the observers.
    StartClients(ClientsOrder),
    /// Stop these clients. On several hosts, they must all have stopped before one host reads the rows back.
    EndClients,
    /// Stop the observers, and read the client's rows back.
    EndWatch {
        /// How long that may take.
        last_check: Duration,
    },
    /// Carry out an action on the cluster. Answer: the [`ActionOutcome`].
    Act(ActionRequest),
    /// Undo what actions left behind, the last action first. Answer: [`PutBack`].
    PutBack,
    /// End the maintenance mode that another host's agent has begun, if it is still that one. Answer: [`PutBack`].
    EndMaintenance,
    /// Kill an earlier agent of this controller, whose process [`Hello`](crate::wire::Hello) names. So it undoes nothing when its connection
    /// ends. Does nothing if it has ended.
    KillAgent((u32, u64)),
    /// Find what runs have left behind on the host, if their agent was killed or their controller is gone. `undo` ends such agents, too.
    /// Answer: [`PutBack`], with what is still left in `failed`. `done` also names the changes that are left to runs that go on.
    LeftBehind { undo: bool },
    /// Refuse a plan that would cut a protected address or the agent's SSH session, and change nothing. Only the host knows its tunnels.
    CheckWayIn { plan: Plan, cut_own_session: bool, protect: Vec<Protected> },
    /// Look for what the clients would disturb, and change nothing. Answer: a [`CheckResult`] for each route that was tried.
    Dependents,
    /// Read the logical slots of the nodes, and change nothing. Answer: [`Slots`].
    Slots,
    /// Ask the cluster from the observer's place for its settings. Answer: [`Configured`](crate::events::Configured).
    Settings,
    /// Read on a node what a twin copies, and measure the round trips from there to these servers. Changes nothing. Answer: [`Survey`].
    Survey { node: String, servers: Vec<SocketAddr> },
    /// Watch the machines that the agent can enter for this long, and change nothing. Answer: each connection that was open, or that began.
    Connections(Duration),
    /// Run the `undo` of one step ahead of [`Request::PutBack`], unless it has run. An earlier agent may have done the step. Answer: [`PutBack`].
    Undo {
        script: UndoScript,
        /// Whether the host has booted since the step, so that it has no note of the script.
        has_booted: bool,
    },
    /// Set an application up and start it, wait until its probe succeeds, and start its load. All that ends with the observers.
    StartApplication(Box<netsplit_spec::application::ApplicationOrder>),
    /// Begin rounds of concurrent requests to an application that has recovered. An event has their result.
    SendRounds {
        /// The application's name.
        application: String,
        /// Its place.
        place: Target,
    },
    /// Send the cuts of other commands as events. [`Request::Watch`] includes that, except in a pod, where another agent has the privileges.
    WatchCuts,
    /// The cluster has reported at this moment that it has fenced a node. If its host is silent, it counts as down.
    Fenced { node: String, at: BootInstant },
    /// Read whom a machine connects to, and change nothing. `connects` has the connection strings of its clients. Answer: its facts.
    ReadMachine { machine: Box<Node>, connects: Vec<String>, with_passwords: bool },
    /// Make these connections from a machine, at the same time. Answer: the outcomes of each.
    TryPaths { machine: Box<Node>, attempts: Vec<Attempt> },
    /// Describe a machine of a system that a file describes. Answer: what was found.
    DiscoverMachine(Target),
    /// Read from the kernel whom the rules of all cuts have hit. Answer: their tables.
    Traffic,
}

/// What an agent does while another controller changes the host's cuts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WhenBusy {
    Wait,
    /// Refuse at once, with [`RefusalReason::Busy`].
    Refuse,
}

/// The nodes on which a cut ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CutNodes {
    All,
    /// Those at these targets, as [`Request::Status`] names them. The cut stays in force on its other nodes, and no event is sent.
    At(Vec<Target>),
}

/// What an agent answers. Each [`Request`] names the type of its answer; it is `Done` if the request names none.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, TryInto)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    Done,
    Found(Vec<Found>),
    Host(HostFacts),
    Roles(Roles),
    NodeRoles(BTreeMap<String, NodeRole>),
    SecretDigests(SecretDigests),
    Slots(Slots),
    Ids(Vec<u64>),
    Identity(ClusterIdentity),
    Hooks(Vec<PlannedHooks>),
    Decisions(Vec<Decision>),
    Misplaced(Option<Misplaced>),
    Namespace(NamespaceId),
    Discovered(Box<Discovered>),
    Prepared(CutId),
    Cut(Cut),
    Met(Vec<ProbeMet>),
    Counted(Counted),
    Findings(Vec<CheckResult>),
    Parts(Vec<CutStatus>),
    OtherHosts(OtherHosts),
    Removed(Removed),
    Outcome(ActionOutcome),
    PutBack(PutBack),
    Configured(crate::events::Configured),
    Survey(Survey),
    Connections(Vec<Connection>),
    Machine(Box<MachineFacts>),
    Tried(Vec<Vec<Tried>>),
    Traffic(CutTraffic),
    FoundMachine(Box<FoundMachine>),
}

/// A command of a scenario, and a node on which it runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepeatedCommand {
    pub node: String,
    pub command: String,
    pub timeout: Duration,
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
    pub hosts: BTreeMap<String, HostSeen>,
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
    pub other_hosts: OtherHosts,
}

/// The other hosts on a kernel that have cuts, such as containers. Each host has a name that no host on another kernel has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherHosts {
    /// The host that answers.
    pub own: String,
    /// The hosts whose cuts it neither lists nor ends.
    pub others: BTreeSet<String>,
    /// Whether the host itself may have cuts that it does not list, because it cannot read them.
    #[serde(default)]
    pub has_unreadable_cuts: bool,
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

/// The clients that join `app` once it has made its table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientsOrder {
    pub clients: Vec<ClientOrder>,
    /// The table that `app` has made, and its database.
    pub app: ClientReady,
    /// How many agents have run these clients before. Each agent numbers its rows in a range of its own.
    pub restarts: u64,
}

#[cfg(test)]
mod tests {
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
}
