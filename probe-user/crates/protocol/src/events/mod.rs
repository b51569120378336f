//! Events: what observers saw and what netsplit did, one line of `events.jsonl` each.
//!
//! Each source, or group of sources, has a file with its payloads, their words, and their lanes in the picture of a run.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

mod address;
mod application;
mod by_hand;
mod client;
mod cut;
mod environment;
mod etcd;
mod event;
mod fault;
mod fencing;
mod gap;
mod group;
mod haproxy;
mod kind;
mod kubernetes;
mod masked;
mod method;
mod migration;
mod pair;
mod patroni;
mod pgbouncer;
mod places;
mod postgres;
mod server;
mod shutdown;
mod state;
mod step;
mod stored;
mod system;

pub use address::HeldAddresses;
pub use application::{
    AppCommand, AppEnded, AppExit, AppLateAnswer, AppLine, AppPeer, AppPlan, AppProbe, AppRounds, AppSocket,
    AppSockets, SocketEnd, SocketState, UnquotedLine,
};
pub use by_hand::{OtherCut, OtherCutEnded, Recording};
pub use client::{
    ClientRead, ClientReady, ClientWrite, NodeRows, Rows, RowsFound, RowsKept, RowsTwice, RowsUnread,
    TableRemoved, WriteOutcome,
};
pub use cut::{Applied, DoubtedCut, HitSummary, Reverted, Unenforced, closed_in_words, within_in_words};
pub use environment::{ClockOffset, Environment, HostSeen, LostAgent};
pub use etcd::{EtcdState, LeaderKey, LeaderLease, LeaderUnseen, MemberKey};
pub use etcd::{EtcdTerm, EtcdTimeout, FailedEndpoints, StoreMember};
pub use event::{Event, EventSink};
pub use fault::{EndedBy, FaultEnded, LastingFault};
pub use gap::{Checkpoint, Gap, GapCause, OrphanedActions, SeenAgain, Watched};
pub use group::InGroup;
pub use haproxy::ProxyView;
pub use haproxy::ServerState;
pub use kind::{Change, LaneState, Payload, Trouble};
pub use kubernetes::{KubernetesUnseen, PodState, ServiceState};
pub use method::{MemberWait, RunMethod};
pub use migration::migrate;
use netsplit_spec::proof::EdgeProbe;
pub use patroni::PatroniRound;
pub use patroni::SynchronousStandbys;
pub use patroni::{ClusterMember, ClusterView, LogEntry, LogUnread, MemberList, RestState};
pub use pgbouncer::PoolerState;
pub use places::{CutLink, CutLinks, Hosts, NeededPath, PathUse};
pub use postgres::LogicalSlots;
pub use postgres::{
    Inside, InsideState, OpenSession, PeerPort, PortState, ServerProcess, SmartShutdown, Standbys, Streaming,
    WalPosition, WalReceiver, inside_in_words,
};
pub use server::{Configured, LEFT_OUT, LogsLeftOut, ServerLine};
pub use shutdown::{ShutdownWait, Stopping};
pub use state::State;
pub use step::{Acted, Answered, LeftBehind, StepMark};
pub(crate) use system::NOT_READ_BACK;
pub use system::{CommandResult, NodeRole, Writable, WritesTo, roles_said_by};
pub use {
    client::{ClientTrouble, LastWrite, NameLookUp, NodeBehind},
    environment::MadeFrom,
    fencing::{KnownFencing, KnownFencings, SilentHost, TO_SWITCH_OFF, name_in_the_inventory},
    pair::{InSite, PairedSite},
    postgres::{AheadOfSource, TimelineEnd, TimelineHistory, WalReplay},
    step::{Revision, StepEffect, StepEffects},
};

use crate::traffic::RuleTraffic;
use kind::{NOTHING, as_recorded, kinds};
use netsplit_spec::{clients::ClientPlan, policy::WrittenCut};

// The order here is the order of the lanes in the picture of a run.
kinds! {
    /// The environment of the run. There is one such event, at the beginning.
    Environment(Environment),
    /// A step of the scenario began or ended.
    Step(StepMark),
    /// A cut came into force on `node`.
    Applied(Applied),
    /// A cut ended on `node`.
    Reverted(Reverted),
    /// A rule on `node` hit packets. There is an event for the first hit, then at most one event per second.
    Hit(HitSummary),
    /// The result of a probe on an edge of the cut on `node`.
    Probe(EdgeProbe),
    /// What `node` says of its own role, in a system that Patroni does not manage.
    Role(NodeRole),
    /// Whether `node` leads and acknowledges writes, in a system that commands describe.
    Writable(Writable),
    /// The client `app` writes to `node` from now on, in a system that commands describe.
    WritesTo(WritesTo),
    /// A command has ended on `node` in another way than before. `before` is about the same command.
    Command(CommandResult),
    /// The key of the member `node` in the DCS. `null` while the key does not exist.
    MemberKey(Option<MemberKey>),
    /// What Patroni's REST API on `node` answers to `GET /patroni`.
    Rest(RestState),
    /// What a client gets when it connects to the PostgreSQL port of `node`.
    Port(PortState),
    /// What another node gets when it connects to a port of `node`. Only for nodes on different hosts.
    PeerPort(PeerPort),
    /// The state of netsplit's open session with PostgreSQL on `node`. netsplit keeps the session as long as it lives.
    OpenSession(OpenSession),
    /// What PostgreSQL on `node` reports about itself over its Unix socket.
    Inside(InsideState),
    /// The WAL position of PostgreSQL on `node`, read together with `inside`. There is at most one event per second.
    Lsn(WalPosition),
    /// The standbys that stream from `node`, from its `pg_stat_replication`. `null` while PostgreSQL does not answer.
    Replication(Option<Standbys>),
    /// Whether PostgreSQL on `node` receives WAL, from its own `pg_stat_wal_receiver`. `null` while PostgreSQL does not answer.
    Receiver(Option<WalReceiver>),
    /// The virtual addresses that the machine `node` holds. `null` while netsplit does not see the machine.
    Addresses(Option<HeldAddresses>),
    /// The first process of PostgreSQL or of Patroni on `node`. `before` is about the same program.
    Process(ServerProcess),
    /// The leader key in the DCS. `null` while no node holds it.
    LeaderKey(Option<LeaderKey>),
    /// How long the leader key still lives. `null` while no node holds it. netsplit reads it only for a live view, once per second.
    Lease(Option<LeaderLease>),
    /// It is unknown who holds the leader key from this moment on.
    LeaderUnseen(LeaderUnseen),
    /// The state of `node` in `HAProxy`. `before` is about the same proxy.
    Server(ServerState),
    /// The pod of `node`, as the API server describes it. `null` while there is no such pod.
    Pod(Option<PodState>),
    /// The nodes to which a Service of Kubernetes leads. `before` is about the same Service.
    Service(ServiceState),
    /// The pod of `node`, or a Service, is unknown until the next `pod` or `service` event about it.
    KubernetesUnseen(KubernetesUnseen),
    /// The number of clients of the pgbouncer on `node` that wait for a connection to PostgreSQL.
    Pooler(PoolerState),
    /// Whether etcd answers netsplit's observer.
    EtcdReachable(EtcdState),
    /// The members as `patronictl list` prints them at this moment. The list shows the content of the DCS, not which members can
    /// be reached. netsplit reads it from etcd, if the DCS is etcd. Then it is known even if no REST API answers.
    List(MemberList),
    /// The members as Patroni's REST API lists them (`GET /cluster`). `node` is the node that answered.
    Cluster(ClusterView),
    /// A new entry in Patroni's log on `node`. An entry without a level and a text means that netsplit can read the log.
    Log(LogEntry),
    /// netsplit cannot read the log on `node` from this moment on.
    LogUnread(LogUnread),
    /// A client of the run. There is one such event for each client, before the first step.
    Client(ClientPlan),
    /// A client has found or made its table.
    ClientReady(ClientReady),
    /// A read of a client ended. `node` is the node that answered.
    ClientRead(ClientRead),
    /// The rows of the client `app` after the run, compared with its writes. `node` is the leader, where netsplit read the rows.
    RowsFound(RowsFound),
    /// The rows of all clients after the run. `node` is the leader, where netsplit read the rows.
    RowsKept(RowsKept),
    /// The rows of all clients that `node`, which does not lead, has after the run.
    NodeRows(NodeRows),
    /// netsplit could not read the rows back.
    RowsUnread(RowsUnread),
    /// netsplit has removed a client's table.
    TableRemoved(TableRemoved),
    /// An event of another group than the first.
    InGroup(InGroup),
    /// netsplit lost the connection to its agent on a host.
    LostAgent(LostAgent),
    /// netsplit did not see something from this moment on.
    Gap(Gap),
    /// netsplit sees something again.
    SeenAgain(SeenAgain),
    /// The effect of an action may have ended too early.
    OrphanedActions(OrphanedActions),
    /// The run has checked what it rests on.
    Checkpoint(Checkpoint),
    /// netsplit met a problem while it watched the cluster. The problem says nothing about the state of the cluster.
    Trouble(Trouble),
    /// A cut is not in force on an interface of `node`. There is one such event for each cut and interface.
    Unenforced(Unenforced),
    /// Packets may have a way around a cut, or netsplit could not probe each of its pairs of hosts.
    DoubtedCut(DoubtedCut),
    /// A stop, a pause, a lost link or a loss of power is over on `node`.
    FaultEnded(FaultEnded),
    /// The rows of all clients that the leader has more than once after the run.
    RowsTwice(RowsTwice),
    /// PostgreSQL on `node` is stopping, and waits for open sessions.
    SmartShutdown(SmartShutdown),
    /// A new line in the log of another server than Patroni on the machine `node`.
    ServerLine(ServerLine),
    /// The settings that were in force when the run began.
    Configured(Configured),
    /// The hosts of the run, with their sites. There is one such event, before the first step.
    Hosts(Hosts),
    /// The links between these hosts that a cut hits. There is one such event for each cut.
    CutLinks(CutLinks),
    /// The logical slots of PostgreSQL on `node`. A server that has never had one has no such event.
    LogicalSlots(LogicalSlots),
    /// The history of the WAL timeline of PostgreSQL on `node`. There is none for timeline 1, or if netsplit may not read the file.
    TimelineHistory(TimelineHistory),
    /// Whether the standby on `node` has WAL that its source lacks. A server that has never had any has no such event.
    AheadOfSource(AheadOfSource),
    /// PostgreSQL on `node` is still shutting down. `null` when that is over.
    Stopping(Option<Stopping>),
    /// An application of the run. There is one such event for each, before it starts.
    AppPlan(AppPlan),
    /// A probe of an application ended.
    AppProbe(AppProbe),
    /// A new line in the output of an application, or of its load.
    AppLine(AppLine),
    /// An application, or its load, has ended by itself.
    AppEnded(AppEnded),
    /// The connections of an application have changed. netsplit looks once a second.
    AppSockets(AppSockets),
    /// Who leads etcd. There is one such event at the beginning, and one after each election. netsplit looks once a second.
    EtcdTerm(EtcdTerm),
    /// The election timeout of the member of etcd on the machine `node`, when netsplit began to watch.
    EtcdTimeout(EtcdTimeout),
    /// The record is a recording: netsplit did nothing to the cluster. There is one such event, at the beginning.
    Recording(Recording),
    /// A cut of another command is in force on `node`. netsplit looks five times a second.
    OtherCut(OtherCut),
    /// Such a cut is over on `node`. The event has the last moment at which it was known to be in force.
    OtherCutEnded(OtherCutEnded),
    /// The synchronous standbys in the DCS. There is no such event until synchronous mode is on.
    Synchronous(SynchronousStandbys),
    /// Patroni on `node` has queried its PostgreSQL, as it does in each round. Only with `log.deduplicate_heartbeat_logs`.
    PatroniRound(PatroniRound),
    /// A probe of an application has succeeded after its time limit.
    AppLateAnswer(AppLateAnswer),
    /// Rounds of concurrent requests have ended: once before the fault, and once after the recovery.
    AppRounds(AppRounds),
    /// How far the standby `node` has replayed its WAL, read together with `lsn`. There is at most one event per second.
    Replay(WalReplay),
    /// A client's write has failed, and this is the acknowledged one before it.
    LastWrite(LastWrite),
    /// `node` has not caught up with the leader, in a system that commands describe. There is an event for each look after the clients have ended.
    NodeBehind(NodeBehind),
    /// The file from which netsplit made the scenario. Missing if the scenario was read from a file as it stands.
    MadeFrom(MadeFrom),
    /// The ports and peers of a cut, as its policy names them. There is one such event for each cut.
    Written(WrittenCut),
    /// The packets that a rule on `node` has hit so far, by peer and port. The events become rarer while the cut lasts. The last one is at its end.
    Traffic(RuleTraffic),
    /// What each step of the scenario does. There is one such event, before the first step.
    StepEffects(StepEffects),
    /// The revision of what the run waits for. There is one such event, before the first step.
    Revision(Revision),
    /// The client that the `trouble` event before it is about.
    ClientTrouble(ClientTrouble),
    /// The endpoints of etcd that have all failed. The event comes just before etcd is unreachable, if their number is new.
    FailedEndpoints(FailedEndpoints),
    /// Whether a client of PostgreSQL fails at the look-up of its host. The event comes just before its first write, and before each that differs.
    NameLookUp(NameLookUp),
    /// The nodes to which the `HAProxy` on the machine `node` sends clients. `null` while that `HAProxy` does not answer.
    ProxyView(Option<ProxyView>),
    /// What the member of etcd on the machine `node` says of itself. netsplit looks once a second.
    StoreMember(StoreMember),
    /// The fencings that `node` knows of. netsplit looks twice a second.
    Fencings(KnownFencings),
    /// The host of `node` fell silent. A pod has no such event.
    SilentHost(SilentHost),
    /// A site that is a cluster of its own. There is one such event for each, before the first step.
    PairedSite(PairedSite),
    /// An event of the Patroni, the store or the `HAProxy` of such a site.
    InSite(InSite),
    /// The record lacks lines that `--logs` would keep. There is at most one such event.
    LogsLeftOut(LogsLeftOut),
}

/// A payload with its place in [`Observation`].
pub trait OfKind: Payload {
    const KIND: EventKind;

    /// Makes an observation of a change.
    fn observation(change: Change<Self>) -> Observation;

    /// Returns the change, if the observation is of this kind.
    fn change(observation: &Observation) -> Option<&Change<Self>>;
}

/// The source of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Source {
    /// The scenario: its steps and its environment.
    Scenario,
    /// netsplit, when it applies or reverts a cut.
    Cut,
    /// The kernel: the packets that a rule hits, and the addresses of a machine.
    Kernel,
    /// netsplit's probes, which test whether a cut works.
    Prober,
    /// Patroni: its REST API, read from outside the node, and its process.
    Patroni,
    /// A server's log, read on the node.
    Log,
    /// etcd, which netsplit watches for changes.
    Etcd,
    /// PostgreSQL: its port, read from outside the node, its Unix socket, and its process.
    Postgres,
    /// `HAProxy`'s stats socket.
    Haproxy,
    /// The console of pgbouncer.
    Pgbouncer,
    /// The API server of Kubernetes.
    Kubernetes,
    /// netsplit's clients, which write and read numbered rows as applications do.
    Client,
    /// The commands of `[system]` and of the scenario, and the servers that `[system]` names.
    System,
    /// netsplit's agent on a host, or the connection to the agent.
    Agent,
    /// One that this version of netsplit does not know.
    #[schemars(skip)]
    #[serde(other)]
    Unknown,
}

/// Prints the source as it is written in `events.jsonl`.
impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&as_recorded(self))
    }
}
