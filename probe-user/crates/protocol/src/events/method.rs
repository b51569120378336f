//! How a run waited and measured. A verdict asks no more of a record than its run has waited for.

use serde::{Deserialize, Serialize};

use super::{Event, Payload};
use netsplit_base::clock::BootInstant;

/// How a run waited and measured. A record without this event has the [default](Self::default).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct RunMethod {
    pub member_wait: MemberWait,
    /// Whether a node was back only when it served clients, and away also while its PostgreSQL was silent.
    pub waits_until_nodes_serve: bool,
    /// The moment from which the run did not wait for the standbys' positions to move. `None` if it always did.
    pub standbys_may_rest_from: Option<BootInstant>,
    /// Whether the run asked a standby itself where no list could show its stream.
    pub asks_standbys: bool,
    /// Whether `traffic` came within a second of the first packets of each peer and port.
    pub has_prompt_traffic: bool,
    /// Whether the default limits cover all clients, doubled writes and lost slots, and warnings can decide the verdict.
    pub has_strict_defaults: bool,
    /// Whether the agent of `app` compared its rows with its writes. It may then know writes that the record lacks.
    pub agent_compares_rows: bool,
    /// The moments at which a state became unknown because of a connection that was lost before.
    pub late_losses: Vec<BootInstant>,
}

/// What `member-back` waited for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberWait {
    /// The nodes are listed as serving again, the standbys have caught up, and reads are answered.
    Work,
    /// The same, but not for a node that was still listed when the fault ended, and left afterwards.
    WorkFromTheFirstListing,
    /// That is unknown, because the run saw none of its standbys from inside.
    Unknown,
    /// The nodes are listed. The run did not ask its standbys what they have replayed.
    Listing,
}

impl Default for RunMethod {
    fn default() -> Self {
        Self {
            member_wait: MemberWait::Work,
            waits_until_nodes_serve: true,
            standbys_may_rest_from: None,
            asks_standbys: true,
            has_prompt_traffic: true,
            has_strict_defaults: true,
            agent_compares_rows: false,
            late_losses: Vec::new(),
        }
    }
}

impl RunMethod {
    /// Returns the method of a record. `ordered` must be in order.
    pub fn of(ordered: &[&Event]) -> Self {
        let mut at_the_start = ordered.iter().take_while(|event| event.boot_ns == ordered[0].boot_ns);
        at_the_start.find_map(|event| event.after()).cloned().unwrap_or_default()
    }
}

impl Payload for RunMethod {}
