//! A change that matters, as it is written in `result.json` and on the timeline.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use netsplit_base::clock::BootInstant;
use netsplit_spec::system::Word;

/// A change that matters, such as a lost leader key.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Transition {
    /// When the change happened, on the boot clock.
    #[serde(rename = "at_boot_ns")]
    pub at: BootInstant,
    /// When the change happened, in seconds from the [start of the fault](crate::Zero), to the millisecond.
    pub at_s: f64,
    /// The earliest moment at which the change can have happened, in seconds from the start of the fault. Missing unless a gap came before it: `at_s`
    /// is then only the moment at which netsplit saw it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earliest_s: Option<f64>,
    /// What the change happened to: a node's name, `cluster`, `clients` or `etcd`.
    pub subject: String,
    /// The group in which it happened. Missing if the system has no groups, or if the change concerns all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<Word>,
    /// The kind of change.
    pub what: TransitionKind,
    /// The state before the change, in a few words. For some kinds of change, it is another detail.
    pub from: Option<String>,
    /// The state after the change, in a few words. For some kinds of change, it is another detail.
    pub to: Option<String>,
    /// How often Patroni's log has this decision or traceback. Missing if it has it once.
    #[serde(default = "once", skip_serializing_if = "is_once")]
    pub times: u32,
}

fn once() -> u32 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_once(times: &u32) -> bool {
    *times == 1
}

impl Transition {
    /// Makes a change that was seen once, and in time.
    pub fn new(
        at: BootInstant,
        at_s: f64,
        subject: &str,
        what: TransitionKind,
        from: Option<String>,
        to: Option<String>,
    ) -> Self {
        Self {
            at,
            at_s,
            earliest_s: None,
            subject: subject.to_owned(),
            group: None,
            what,
            from,
            to,
            times: 1,
        }
    }

    /// Returns whether a node other than this one took the leader key.
    pub fn elects_another_than(&self, leader: Option<&str>) -> bool {
        let is_elected = self.what == TransitionKind::LeaderElected && !self.is_among_peers();
        (is_elected || self.what == TransitionKind::LeaderMoved) && self.to.as_deref() != leader
    }

    /// Returns whether a change of the leader is one among peers. Their leader is the node that the application writes to.
    pub fn is_among_peers(&self) -> bool {
        self.subject == "clients"
    }
}

/// The kind of change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TransitionKind {
    /// A cut is in force on the node. `to` says what the cut does.
    CutInForce,
    /// The cut hit its first packet on the node.
    CutHit,
    /// The cut is no longer in force on the node. `to` is the reason.
    CutReverted,
    /// netsplit no longer knows which cuts are in force on the node. `to` is the reason. Only `netsplit watch` reports this change.
    CutsUnknown,
    /// netsplit knows which cuts are in force on the node, after a time in which it did not. Only `netsplit watch` reports this change.
    CutsKnown,
    /// No node is the leader. Under Patroni, the leader key is gone.
    LeaderLost,
    /// A node leads again. `from` is the last node that led before.
    LeaderElected,
    /// The lead went directly from one node to another.
    LeaderMoved,
    /// The node says another role: `leader`, `follower`, `peer` or `none`, or it is `down` or `unknown`, with the reason.
    RoleChanged,
    /// The node says that it leads, and the client beside it gets acknowledgements. `to` is `peer` for a peer.
    NodeWritable,
    /// The node no longer leads, or acknowledges no write. `to` is `peer` for a peer.
    NodeNotWritable,
    /// The node's member key is gone.
    MemberLost,
    /// The node's member key exists again.
    MemberBack,
    /// `patronictl list` prints another state for the member. `to` is empty if it prints none.
    ListState,
    /// Patroni's maintenance mode begins.
    MaintenanceBegins,
    /// Patroni's maintenance mode ends.
    MaintenanceEnds,
    /// The replica in `subject` begins to stream. `to` is the node that it streams from.
    StreamingBegins,
    /// The replica in `subject` no longer streams. `from` is the node that it streamed from.
    StreamingEnds,
    /// Patroni's log has a traceback. `to` is the exception.
    Traceback,
    /// Patroni's log has a harmless traceback: a client of the REST API closed its connection too early. `to` is the exception.
    BenignTraceback,
    /// Patroni decided to demote its primary. `to` is the reason.
    Demoted,
    /// No node leads, and Patroni decided not to promote its standby. `to` is the reason.
    NotPromoted,
    /// Patroni cannot reach the configuration store, but keeps its primary because of failsafe mode.
    FailsafeHolds,
    /// Patroni on the primary chose other synchronous standbys. `to` names them. It is `*` if commits wait for any standby.
    SynchronousChanged,
    /// Patroni ran `pg_rewind`, which failed. `to` is the node to rewind from.
    RewindFailed,
    /// Patroni's REST API answers again.
    RestAnswers,
    /// Patroni's REST API no longer answers.
    RestSilent,
    /// Patroni's REST API reports another role for the node.
    RestRole,
    /// Patroni's REST API answers with another HTTP status.
    RestStatus,
    /// PostgreSQL's port accepts new clients again.
    PortAccepts,
    /// PostgreSQL's port no longer accepts new clients. `to` is what a client meets instead.
    PortFails,
    /// `HAProxy` now sends clients to the node. `to` names the proxy.
    ServerUp,
    /// `HAProxy` no longer sends clients to the node. `to` names the proxy.
    ServerDown,
    /// A node leads, but `HAProxy` has no server UP as primary. So clients cannot write. `to` is the leader.
    NoPrimaryBegins,
    /// `HAProxy` has a primary again, or no node leads. `from` is the leader of that time. `to` is how long `HAProxy` had no primary.
    NoPrimaryEnds,
    /// PostgreSQL on the node reports that it would accept a write.
    PostgresWritable,
    /// PostgreSQL on the node reports that it would refuse a write.
    PostgresReadOnly,
    /// PostgreSQL no longer answers over its Unix socket.
    PostgresStopped,
    /// A primary began a new WAL timeline.
    TimelineGrew,
    /// Writes stopped: from this time on, no write was acknowledged.
    WritesStopped,
    /// A write was acknowledged again. `from` says how long no write was acknowledged.
    WritesBack,
    /// Two or more nodes would accept writes. `to` names them.
    TwoPrimariesBegin,
    /// At most one node accepts writes again.
    TwoPrimariesEnd,
    /// The machine holds a virtual address now. `to` is the address.
    AddressTaken,
    /// The machine no longer holds a virtual address. `to` is the address.
    AddressGivenUp,
    /// Two or more machines hold a virtual address. `from` is the address, and `to` names them.
    TwoHoldersBegin,
    /// These machines no longer hold the virtual address together. `from` is the address, and `to` says how long they did.
    TwoHoldersEnd,
    /// The node's pod is `ready`, `not ready`, `being deleted` or `gone`. `to` says which.
    PodChanged,
    /// The node has a new pod.
    PodCreated,
    /// The kubelet has restarted the database's container.
    ContainerRestarted,
    /// The node's pod has the primary's label now.
    PrimaryLabelled,
    /// The node's pod no longer has the primary's label.
    PrimaryUnlabelled,
    /// The Service for writes leads to other pods. `from` is its name, and `to` names them. It is `null` if there are none.
    WriteServiceChanged,
    /// The same for the Service for reads.
    ReadServiceChanged,
    /// Two or more pods have the primary's label. `to` names them.
    TwoLabelledBegin,
    /// These pods no longer have the primary's label together. `from` names them, and `to` says how long they had.
    TwoLabelledEnd,
    /// The Service for writes leads to two or more pods. `to` names them.
    TwoEndpointsBegin,
    /// The Service for writes no longer leads to all of these pods. `from` names them, and `to` says how long it did.
    TwoEndpointsEnd,
    /// The API server no longer says the state of the node's pod, or of the Service in `from`. `to` is the reason.
    KubernetesUnknown,
    /// The API server says that state again. `to` is the state.
    KubernetesKnown,
    /// etcd no longer answers netsplit.
    EtcdUnreachable,
    /// etcd answers netsplit again.
    EtcdReachable,
}

impl TransitionKind {
    /// Returns whether the cluster caused this change, and not our cut or our own probes. Such a change counts as detection.
    ///
    /// If one of our probes (a port, a REST API, a write) meets the cut, this shows that the cut works, not that the cluster
    /// noticed it.
    pub fn is_reaction(self) -> bool {
        matches!(
            self,
            Self::LeaderLost
                | Self::LeaderElected
                | Self::LeaderMoved
                | Self::RoleChanged
                | Self::MemberLost
                | Self::MemberBack
                | Self::RestRole
                | Self::RestStatus
                | Self::ServerUp
                | Self::ServerDown
                | Self::PostgresWritable
                | Self::PostgresReadOnly
                | Self::PostgresStopped
                | Self::TimelineGrew
        )
    }

    /// Returns whether the leader lost the leader key: the key is gone, or another node holds it.
    pub fn ends_a_leadership(self) -> bool {
        matches!(self, Self::LeaderLost | Self::LeaderMoved)
    }

    /// Returns whether a short failure of an observer can look like this change, or two observers that see one change at different moments.
    /// A quick return is then no change.
    pub fn may_flap(self) -> bool {
        matches!(
            self,
            Self::RestAnswers
                | Self::RestSilent
                | Self::PortAccepts
                | Self::PortFails
                | Self::EtcdUnreachable
                | Self::EtcdReachable
                | Self::ListState
                | Self::NodeWritable
                | Self::NodeNotWritable
                | Self::NoPrimaryBegins
                | Self::NoPrimaryEnds
        )
    }
}
