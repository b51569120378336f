//! What each figure can rest on. `words` has the sentences.

use std::fmt;

use super::{Figure, Speeds};
use crate::{OutageEnd, Unseen, copies::Divergence, history::ReplicationDoubt};
use netsplit_spec::system::Word;

/// A fact that can become [`Figure::rests_on`]. A plain text is none.
pub(super) trait RestsOn: fmt::Display + Copy {}

impl RestsOn for Basis<'_> {}
impl RestsOn for OutageBasis<'_> {}
impl RestsOn for CountBasis {}
impl RestsOn for LossBasis<'_> {}
impl RestsOn for ReadBasis<'_> {}
impl RestsOn for ReplicationBasis<'_> {}
impl RestsOn for OverlapBasis<'_> {}
impl RestsOn for PlaceBasis<'_> {}
impl RestsOn for LatencyBasis<'_> {}
impl RestsOn for Surplus<'_> {}
impl RestsOn for &Divergence {}

/// What several kinds of figures can rest on.
#[derive(Clone, Copy)]
pub(super) enum Basis<'a> {
    NothingRecorded,
    NoWriter,
    /// A reason that the record or another figure has only in words.
    Quoted {
        why: &'a str,
    },
    ClientUnseen {
        client: &'a str,
        why: &'a str,
    },
    /// The figure of one client decides that of all.
    OfClient {
        client: &'a str,
        figure: &'a Figure,
    },
    /// The figure of one group decides that of all.
    OfGroup {
        group: Word,
        figure: &'a Figure,
    },
    SlotsAtPromotions,
    /// The cluster's own outage, beside a longer one of an application.
    OfCluster {
        figure: &'a Figure,
    },
}

/// What the longest outage rests on.
#[derive(Clone, Copy)]
pub(super) enum OutageBasis<'a> {
    LongestWait,
    LongestOfSeveral {
        client: &'a str,
    },
    NeverSeen {
        why: &'a str,
    },
    NeverAcknowledged,
    BehindCut {
        gap: &'a Unseen,
    },
    EndUnseen {
        gap: &'a Unseen,
    },
    /// The cluster was not seen to end the longest outage.
    CutShort {
        end: &'a OutageEnd,
    },
    /// The same for a later outage, which might have become the longest one.
    LaterCutShort {
        end: &'a OutageEnd,
    },
    LongGap {
        at_most_s: f64,
        gap: &'a Unseen,
    },
    ShortGap {
        at_most_s: f64,
    },
}

/// The change to a scenario whose fault ended before the outage had reached its limit.
pub(super) enum OutageAdvice {
    WaitForWrites { limit_s: f64 },
    CutLonger { limit_s: f64 },
}

/// What the number and the sum of the outages rest on.
#[derive(Clone, Copy)]
pub(super) enum CountBasis {
    AllStops,
    ClientUnseen,
    RtoIsBound,
}

/// What the number of lost writes rests on.
#[derive(Clone, Copy)]
pub(super) enum LossBasis<'a> {
    ReadBack { acknowledged: u64, clients: &'a [&'a str] },
    AllUnread,
    Unread { client: &'a str },
    TwoWritableAtClientsEnd,
    TwoWritableAtReading,
    LastSeenWritable { node: &'a str },
    ClientUnseen { client: &'a str, gap: &'a Unseen },
    ReadTooEarly,
}

/// What the age of the stalest read, or the outage of reads, rests on.
#[derive(Clone, Copy)]
pub(super) enum ReadBasis<'a> {
    Stalest {
        client: &'a str,
    },
    NoReader,
    NoAnswer {
        client: &'a str,
    },
    ClientUnseen {
        client: &'a str,
        why: &'a str,
    },
    KeptWritesUnknown,
    /// Reads had no answer for longer than the limit of their age.
    Unanswered {
        client: &'a str,
        seconds: f64,
    },
    LongestWait {
        client: &'a str,
    },
    StillUnanswered {
        client: &'a str,
    },
    NoWorkingReader,
}

/// What the time rests on for which a write had reached no standby.
#[derive(Clone, Copy)]
pub(super) enum ReplicationBasis<'a> {
    Positions,
    NoLongWait,
    LimitTooShort,
    NoPositions,
    Doubt { doubt: &'a ReplicationDoubt },
}

/// What a time rests on in which two nodes were writable, held an address, or were marked as the primary.
#[derive(Clone, Copy)]
pub(super) enum OverlapBasis<'a> {
    RolesAndClients { members: usize },
    WatchedInside { members: usize },
    MembersUnseen { reasons: &'a [String] },
    WritableInStandbyCluster { node: &'a str },
    StillWritable,
    AddressesWatched,
    AddressesUnseen { machines: &'a [String] },
    StillHeld,
    ApiServerWatched,
    ApiServerUnseen,
    StillMarked,
    UntilRevert,
    UntilStep { step: &'a str },
    UntilCleanUp,
}

/// What the time of a stranded place rests on.
#[derive(Clone, Copy)]
pub(super) enum PlaceBasis<'a> {
    ClientInEach { places: usize },
    OnePlace,
    Unfinished,
    AsLongAsFault,
    ClientUnseen { client: &'a str, why: &'a str },
    ClientSilent { client: &'a str },
}

/// What the latency rests on.
#[derive(Clone, Copy)]
pub(super) enum LatencyBasis<'a> {
    NoFault,
    ClientUnseen { gap: &'a Unseen },
    NoAcknowledgement,
    Measured { slowest: SlowestClient<'a> },
}

/// One of the things that a number of writes rests on which are stored although they should not be.
#[derive(Clone, Copy)]
pub(super) enum SurplusBasis<'a> {
    NoneFound,
    Found { client: &'a str, writes: u64 },
    Unread { client: &'a str },
    Unrecorded { gap: &'a Unseen },
    NoWriter,
}

/// All that such a number rests on.
#[derive(Clone, Copy)]
pub(super) struct Surplus<'a>(pub(super) &'a [SurplusBasis<'a>]);

/// The client whose latency is the figure, and what a reader can compare it with.
#[derive(Clone, Copy)]
pub(super) struct SlowestClient<'a> {
    pub(super) name: &'a str,
    /// Whether it writes by a system's commands.
    pub(super) by_commands: bool,
    pub(super) p99_before_ms: Option<u64>,
    /// The speeds of the first client. It writes most often, so its rate shows most.
    pub(super) of_first: &'a Speeds,
    /// The number of its writes under the fault that had no acknowledgement.
    pub(super) unacknowledged: usize,
}
