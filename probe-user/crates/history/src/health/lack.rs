//! The things that a cluster can lack.

use std::{net::IpAddr, time::Duration};

use super::servers::{ServerFailure, SharedServer};
use crate::{Unseen, View};
use netsplit_protocol::events::{CommandResult, NodeRole, PortState, RestState, TimelineEnd};
use netsplit_spec::system::SystemKind;

/// One reason why a cluster is not healthy, or not ready for a fault.
pub(super) enum Lack<'a> {
    Cluster(ClusterLack),
    Node {
        node: &'a str,
        lacks: Vec<NodeLack<'a>>,
    },
    /// The node is down, or its role is unknown.
    NotUp {
        node: &'a str,
        role: &'a NodeRole,
    },
    /// The system's command `ready` does not succeed.
    NotReady {
        node: &'a str,
        result: &'a CommandResult,
    },
    NoAcknowledgement {
        error: Option<&'a str>,
    },
    /// A client that connects for each write fails with this error.
    NoNewConnections {
        client: String,
        error: String,
    },
    /// A reader's attempts have failed for this long.
    NoReads {
        client: String,
        length: Duration,
    },
    SeveralHolders {
        address: IpAddr,
        machines: Vec<String>,
    },
    /// An `HAProxy` or a member of etcd that worked before the fault.
    Server {
        machine: String,
        server: SharedServer,
        failure: ServerFailure,
    },
    /// A gap hides whether something works.
    Unseen {
        gap: Unseen,
    },
    NoReadYet {
        client: String,
    },
    /// The standby has not received the clients' table.
    NoTable {
        node: &'a str,
    },
    UnsteadyClient {
        client: &'a str,
        why: Unsteady<'a>,
        last_error: Option<&'a str>,
        kind: SystemKind,
    },
}

impl<'a> Lack<'a> {
    pub(super) fn of_node(node: &'a str, lack: NodeLack<'a>) -> Self {
        Self::Node { node, lacks: vec![lack] }
    }

    /// Returns whether netsplit only fails to see something in this view. Every other lack was seen to be wrong.
    pub(super) fn is_unseen(&self, view: &View) -> bool {
        match self {
            Self::Cluster(ClusterLack::LeaderKeyUnread) | Self::Unseen { .. } => true,
            // A node whose role is unknown can be the leader.
            Self::Cluster(ClusterLack::NoLeader) => {
                view.roles.iter().any(|(_, role)| matches!(role, NodeRole::Unknown(_)))
            }
            Self::Node { lacks, .. } => matches!(lacks[..], [NodeLack::NotSeenYet]),
            Self::NotUp { role, .. } => matches!(role, NodeRole::Unknown(_)),
            Self::NotReady { result, .. } => result.exit.is_none(),
            _ => false,
        }
    }
}

/// What a cluster lacks that is no matter of a single node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterLack {
    NoLeader,
    SeveralLeaders { nodes: Vec<String> },
    LeaderKeyUnread,
    LeaderKeyFree,
    LeaderOutsideInventory { leader: String },
    EtcdSilent,
    NoPrimaryInProxy { leader: String, kind: SystemKind },
    NoSynchronousStandby,
    NoStandbyLeader,
    SeveralWritable { nodes: Vec<String> },
    WritableInStandbyCluster { node: String },
    WritableWithoutKey { node: String, leader: String },
    LeaderNotWritable { leader: String },
}

impl ClusterLack {
    /// Returns the names of the nodes that it is about, so that a caller can replace them.
    pub fn names_mut(&mut self) -> Vec<&mut String> {
        match self {
            Self::NoLeader
            | Self::LeaderKeyUnread
            | Self::LeaderKeyFree
            | Self::EtcdSilent
            | Self::NoStandbyLeader
            | Self::NoSynchronousStandby => Vec::new(),
            Self::SeveralLeaders { nodes } | Self::SeveralWritable { nodes } => nodes.iter_mut().collect(),
            Self::LeaderOutsideInventory { leader }
            | Self::NoPrimaryInProxy { leader, .. }
            | Self::LeaderNotWritable { leader } => vec![leader],
            Self::WritableInStandbyCluster { node } => vec![node],
            Self::WritableWithoutKey { node, leader } => vec![node, leader],
        }
    }
}

/// What is wrong with one node.
pub(super) enum NodeLack<'a> {
    NotSeenYet,
    PodGone,
    PodTerminating,
    PodWithoutAddress,
    MemberKeyGone,
    MemberNotRunning {
        state: &'a str,
    },
    Rest(&'a RestState),
    Port(&'a PortState),
    DownInProxy,
    NotStreaming,
    OldTimeline {
        timeline: u32,
    },
    /// It leads a standby cluster, and does not replay the other cluster.
    NotReplaying,
    /// It lacks the WAL that its leader has written for this long.
    Behind {
        stage: WalStage,
        length: Duration,
        is_paused: bool,
    },
    NotCaughtUpYet,
    /// It has WAL on the leader's timeline that the leader has not written.
    BeyondLeader,
    /// Its timeline is neither the leader's nor an ancestor of that, although it can have the same number.
    OtherHistory {
        timeline: u32,
    },
    /// It has replayed its timeline beyond the position at which the leader's history leaves that.
    BeyondFork {
        end: TimelineEnd,
    },
    /// It has replayed more WAL than the server from which it streams has.
    AheadOfSource,
    /// Its pgbouncer answered before the fault.
    SilentPooler,
    /// No client of its pgbouncer waited before the fault.
    QueueInPooler {
        length: Duration,
    },
    PoolerNotSeenYet,
    /// It leads a standby cluster, and received WAL steadily before the fault.
    NothingFromSource,
}

/// How far a standby takes its leader's WAL.
#[derive(Clone, Copy)]
pub(super) enum WalStage {
    Received,
    Replayed,
}

/// Why a client's session does not write steadily.
pub(super) enum Unsteady<'a> {
    Gap(&'a Unseen),
    NoWrite,
    Idle { length: Duration },
    RecentOutage { length: Duration },
    SlowWrite { took: Duration },
    Unacknowledged,
    TooFewWrites { count: usize },
}
