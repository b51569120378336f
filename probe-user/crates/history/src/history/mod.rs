//! What the clients did and met, and which node had which role: all that the figures rest on.
//!
//! Only `read` knows the events of a product. The types here, and the code that uses them, are the same for every system.

mod application;
mod client;
mod defect;
mod ending;
mod other_cuts;
mod places;
mod reachable;
mod read;
mod unreplicated;
mod unseen;

pub use application::{ApplicationHistory, LONGEST_PROOF, STEADY};
pub use client::{ClientHistory, Stops};
pub use defect::{Defect, RecoveryDoubt};
pub use ending::{Intervention, OutageEnd};
pub use other_cuts::CutByHand;
pub use places::{ActionDone, Layout, LinksCut, Place};
pub(crate) use read::read_client;
pub use read::{blind_spots, rows_found_events, unseen, went_down_with_its_node};
pub(crate) use unreplicated::Doubt as ReplicationDoubt;
pub use unreplicated::{HARMFUL_WAIT, Replication, UnreplicatedTime, WaitEnd, WriteWait};

use std::{collections::BTreeMap, net::IpAddr};

use crate::{Fencing, MarkedTwice, Reader, TwoPrimaries, Unseen, Wal, Zero, copies::Divergence};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::Rows;
use netsplit_spec::clients::Counts;

/// The operations of all clients of a run, and the roles of its nodes.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The clients, `app` first.
    pub clients: Vec<ClientHistory>,
    /// Why there are no clients, if there are none.
    pub no_client: &'static str,
    /// The rows that each store had after the run. A store that was not read is missing.
    pub kept: BTreeMap<String, Rows>,
    /// The rows that each store had more than once. A store that was not searched for them is missing.
    pub(crate) twice: BTreeMap<String, Rows>,
    /// Why the rows were not read back, if a system's own description or commands are the reason.
    pub unread: Option<String>,
    pub roles: RoleHistory,
    /// The writes that only some nodes have. `None` if no nodes were compared.
    pub(crate) diverged: Option<Divergence>,
    /// The nodes that the cluster has fenced.
    pub fencings: Vec<Fencing>,
    /// The hosts that were seen to go down, each with its last sign of life. A host that a step may only have hidden is missing.
    pub(crate) went_down: Vec<(String, BootInstant)>,
    /// The times in which a cut was in force.
    pub cuts: Vec<(BootInstant, BootInstant)>,
    /// When the first cut or action began, and when the fault was over. `None` if nothing was done to the cluster. In a
    /// recording, anything can have been done at any time.
    pub fault: Option<(BootInstant, BootInstant)>,
    /// The nodes that were peers at the first fault.
    pub(crate) peers: Vec<String>,
    /// Whether the run itself made a fault.
    pub(crate) has_own_fault: bool,
    /// The cuts of other commands.
    pub(crate) other_cuts: Vec<CutByHand>,
    /// When something else than a step, or than its own time, ended the fault of an action.
    pub(crate) undone: Vec<BootInstant>,
    /// When cuts were ended by the run or by their leases.
    pub reverts: Vec<BootInstant>,
    /// The actions that can have ended an outage. The judge adds them, because only the scenario says what each one does.
    pub interventions: Vec<Intervention>,
    /// When the steps ended, if a fault was still in force then.
    pub clean_up: Option<BootInstant>,
    /// When the lead last went to another node, if it did after the first fault.
    pub last_takeover: Option<BootInstant>,
    /// Whether the rows were read from a leader that may have lost them later, because the clients had ended in an outage.
    pub was_read_too_early: bool,
    /// The gaps of the pods' labels, and of the Service for writes.
    pub kubernetes_gaps: Vec<Unseen>,
    /// The hosts, and what was done to them.
    pub layout: Layout,
    /// The applications of `--app`. They are not among the clients.
    pub applications: Vec<ApplicationHistory>,
    /// The clients that read, with the reads that had no answer.
    pub(crate) readers: Vec<Reader>,
    /// The WAL positions of the nodes.
    pub wal: Wal,
    /// How the writes reached the standbys. `None` if the record does not show that.
    pub replication: Option<Replication>,
    /// For each group with clients in several sites: these clients as one.
    pub(crate) any_site: Vec<ClientHistory>,
}

/// Which nodes were writable, and which machines held an address that leads to the writable one.
#[derive(Clone, Debug, Default)]
pub struct RoleHistory {
    /// How many members the cluster has.
    pub members: usize,
    /// Whether a client beside each member showed which were writable. Otherwise the members said it themselves.
    pub by_clients: bool,
    /// The members whose role was not seen all the time, each with the reason.
    pub unseen: Vec<String>,
    /// Whether netsplit watched whether any node is writable.
    pub was_writability_watched: bool,
    /// The times in which several nodes were writable.
    pub two_writable: Vec<TwoPrimaries>,
    /// A node that does not lead, and was writable when netsplit last saw it.
    pub last_seen_writable: Option<String>,
    /// A node that was writable, although the cluster only replays another one.
    pub writable_in_a_copy: Option<String>,
    /// The times in which several machines held a virtual address. `None` if no machine was seen to hold one.
    pub two_holders: Option<Vec<(IpAddr, TwoPrimaries)>>,
    /// The machines whose addresses were not seen all the time.
    pub unseen_holders: Vec<String>,
    /// The times in which several pods had the primary's label.
    pub two_labelled: MarkedTwice,
    /// The times in which the Service for writes led to several pods.
    pub two_endpoints: MarkedTwice,
}

impl History {
    /// Returns the moment from which the figures count. A fault can come before the zero.
    pub fn start(&self, zero: Zero) -> BootInstant {
        self.fault.map_or(zero.at, |(begin, _)| begin.min(zero.at))
    }

    /// Returns the clients that count for a run's figures, whatever its limits are.
    pub fn counted(&self) -> impl DoubleEndedIterator<Item = &ClientHistory> + Clone {
        self.clients.iter().filter(|client| client.counts() == Counts::Always)
    }

    pub fn client(&self, name: &str) -> Option<&ClientHistory> {
        self.clients.iter().find(|client| client.name == name)
    }

    /// Returns the rows that the client's store had after the run.
    pub(crate) fn kept_for(&self, client: &ClientHistory) -> Option<&Rows> {
        self.kept.get(client.store.as_ref()?)
    }

    /// Returns whether a time without an acknowledgement is an outage of this client. It is none for a client beside a node if only the
    /// leader takes writes, and the lead has moved.
    pub fn has_outages(&self, client: &ClientHistory, zero: BootInstant) -> bool {
        let wrote_before =
            |it: &ClientHistory| it.is_beside() && it.acknowledged().any(|write| write.end <= zero);
        let all_take_writes = || self.clients.iter().filter(|it| wrote_before(it)).count() > 1;
        !client.is_beside() || wrote_before(client) && (self.last_takeover.is_none() || all_take_writes())
    }

    /// Returns how many of these rows, which the client saw, were gone after the run. `None` if that is unknown.
    pub(crate) fn gone_of(&self, client: &ClientHistory, seen: &Rows) -> Option<usize> {
        let kept = self.kept_for(client)?;
        let gone = |(writer, [first, last]): (&str, [u64; 2])| {
            (first..=last).filter(|id| !kept.has(writer, *id)).count()
        };
        Some(seen.ranges().map(gone).sum())
    }
}
