//! The first thing that was missing in a long phase, for a write or for a takeover.
//!
//! [`scene`] says what is missing at one moment, [`timeline`] asks it throughout the outage, and [`obstacles`] chooses for each phase.
//! A DCS without a majority is the root of the other things, so [`quorum`] says it first.

mod absence;
mod majority;
mod obstacles;
mod paths;
mod quorum;
mod scene;
mod timeline;
mod words;

use std::{mem::discriminant, net::IpAddr, time::Duration};

use crate::causes::{ClosedPaths, PhaseState, look_ups::FailedLookUp, phases::LONG};
use absence::How;
pub(crate) use absence::{Absence, Away, absences};
use netsplit_spec::cluster::Server;
pub(crate) use obstacles::Obstacles;
pub(crate) use quorum::LostQuorum;

/// What a write or a takeover needs, and did not have.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Missing {
    /// Each `HAProxy` is away.
    Proxy(Vec<Away>),
    /// An operator has taken the leader out of `HAProxy`.
    EnabledServer { leader: String, status: String },
    /// `HAProxy`'s check of the writable leader fails.
    GoodCheck { leader: String, check: String },
    /// A cut has closed these paths.
    Path(Wanted, ClosedPaths),
    /// The clients' virtual address is on no machine, or on one that does not lead to the leader.
    Address { address: IpAddr, holders: Vec<String>, away: Vec<Away> },
    /// Of two holders of the clients' virtual address, this one has just given it up.
    Announcement { address: IpAddr, old_holder: String },
    /// A program did not get the address of a name.
    LookUp(FailedLookUp),
    /// The leader's pgbouncer does not answer.
    Pooler { leader: String, away: Option<Away>, is_served: bool },
    /// Clients wait in the leader's pgbouncer.
    PooledConnection { leader: String },
    /// Requests to the store fail, although too few members are away to explain that.
    Store(Vec<Away>),
    /// No majority of the voters is up and connected. `closed` is there if enough of them are up; it is empty if the ports are unknown.
    Majority { of: Voters, count: usize, away: Vec<Away>, closed: Option<ClosedPaths> },
    /// Each machine that the system has only for its decisions is away.
    Witness(Vec<Away>),
    /// Each node that could take over, or confirm a commit, is away.
    Standby(Vec<Away>),
    /// A server beside the database, such as repmgrd, is away on each standby or on most nodes.
    Manager(Vec<Away>),
    /// Maintenance mode is on.
    Permission,
    /// The new leader is still in recovery.
    Promotion { leader: String },
    /// The leader is no standby, and its transactions are read-only.
    WritableTransactions,
    /// The leader, or a server on it, is away.
    Leader(Away),
    /// The leaders of other groups are away. Some systems then refuse the writes of all groups.
    OtherLeaders(Vec<Away>),
    /// Some of the nodes that a commit can need are away.
    Confirmation(Vec<Away>),
    /// Nothing else is known, and the client differs from the observer only by its proxy.
    AnswerOfTheProxy { leader: String },
}

/// Why a path is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wanted {
    ByClients,
    ByTheProxy,
    ForChecks,
    ByOwnPatroni,
    ToTheStore,
    ToTheWitness,
    ForReplication,
    /// The leader of another system needs its followers.
    ByTheLeader,
}

/// Who decides by majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Voters {
    Store,
    Nodes,
    LeadersOfGroups,
}

impl Missing {
    fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Path(own, _), Self::Path(other, _)) => own == other,
            _ => discriminant(self) == discriminant(other),
        }
    }

    /// Returns whether the lines of a late takeover say it for each standby.
    fn is_about_standbys(&self) -> bool {
        matches!(self, Self::Standby(_) | Self::Manager(_) | Self::Path(Wanted::ToTheStore, _))
    }

    fn is_the_quorum(&self) -> bool {
        matches!(self, Self::Majority { of: Voters::Store, .. })
    }

    fn is_the_leader(&self) -> bool {
        matches!(self, Self::Leader(_))
    }

    fn blocks_a_takeover(&self) -> bool {
        matches!(self, Self::Majority { .. } | Self::Witness(_) | Self::Standby(_) | Self::Manager(_))
    }

    /// Returns the machines that it names, if the leader can be among them.
    fn away(&self) -> &[Away] {
        match self {
            Self::Majority { away, .. } | Self::Manager(away) | Self::Store(away) | Self::Proxy(away) => away,
            Self::Leader(away) => std::slice::from_ref(away),
            _ => &[],
        }
    }

    /// Returns whether it can be the reason for a phase in this state.
    fn can_explain(&self, state: PhaseState) -> bool {
        use PhaseState as State;
        let has_no_primary = matches!(state, State::NoLeader | State::LeaderDown | State::LeaderReadOnly);
        let commits_wait = commits_wait_in(state);
        match self {
            Self::Path(Wanted::ByClients | Wanted::ByTheProxy, paths) if paths.are_partial() => {
                !has_no_primary && !commits_wait
            }
            Self::Proxy(_)
            | Self::Address { .. }
            | Self::LookUp(FailedLookUp::OfTheClient | FailedLookUp::OfTheProxy { .. })
            | Self::Path(Wanted::ByClients | Wanted::ByTheProxy, _)
            | Self::EnabledServer { .. }
            | Self::Pooler { .. }
            | Self::OtherLeaders(_) => !has_no_primary,
            // The wait for a dead leader's key, and for a standby, needs no name.
            Self::LookUp(_) => !matches!(state, State::LeaderDown) && !commits_wait,
            Self::AnswerOfTheProxy { .. } => state == State::LeaderUnreachable,
            Self::Announcement { .. } => state == State::LeaderUnreachable || state.is_of_the_client(),
            // netsplit watches one `HAProxy`. If the client uses another one, only its errors show the failed check.
            Self::Path(Wanted::ForChecks, _) => matches!(state, State::NoRoute | State::Refused),
            Self::GoodCheck { .. } | Self::Path(Wanted::ByOwnPatroni, _) => state == State::NoRoute,
            Self::PooledConnection { .. } => !has_no_primary && !commits_wait,
            // The phase says that already.
            Self::Leader(Away { how: How::Down | How::NotRunning(Server::Postgres), .. }) => {
                state == State::NoLeader
            }
            Self::Store(_) | Self::Path(Wanted::ToTheWitness | Wanted::ToTheStore, _) | Self::Permission => {
                has_no_primary
            }
            Self::Promotion { .. } | Self::WritableTransactions => state == State::LeaderReadOnly,
            // The closed stream is the nearer reason.
            Self::Majority { of: Voters::Store, closed: Some(_), .. } if state == State::WaitsForStandby => {
                false
            }
            Self::Path(Wanted::ByTheLeader, _) => commits_wait || state == State::Refused,
            Self::Confirmation(_) | Self::Path(Wanted::ForReplication, _) => commits_wait,
            Self::Majority { .. }
            | Self::Witness(_)
            | Self::Standby(_)
            | Self::Manager(_)
            | Self::Leader(_) => !state.is_of_the_client(),
        }
    }

    /// Returns how long it must be missing to count as a reason. keepalived moves an address faster than observers confirm other things.
    fn shortest_time(&self) -> Duration {
        match self {
            Self::Address { .. } => Duration::ZERO,
            _ => LONG,
        }
    }

    fn is_partial(&self) -> bool {
        matches!(self, Self::Path(_, paths) | Self::Majority { closed: Some(paths), .. } if paths.are_partial())
    }

    /// Returns whether it can have mattered, although clients write again without a change in it. A leader gives a standby up, for example.
    fn can_be_given_up(&self) -> bool {
        matches!(
            self,
            Self::Standby(_)
                | Self::Confirmation(_)
                | Self::Path(Wanted::ForReplication, _)
                | Self::Leader(_)
                | Self::Announcement { .. }
                | Self::AnswerOfTheProxy { .. }
        )
    }
}

fn commits_wait_in(state: PhaseState) -> bool {
    matches!(state, PhaseState::LeaderStalled | PhaseState::WaitsForStandby)
}
